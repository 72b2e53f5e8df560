//! Three members of etcd, spoken to as its own clients do: gRPC over HTTP/2, one connection to each member, linearizable gets.
//!
//! gRPC needs little of itself here: a message behind five bytes, and a status behind the answer. So there is no code made from etcd's
//! definitions, only the two requests of <https://etcd.io/docs/v3.4/learning/api/>, field by field.

use std::path::Path;
use std::process::Command;

use bytes::{BufMut, Bytes, BytesMut};
use h2::client::SendRequest;
use http::Request;
use tokio::net::TcpStream;

use super::servers::{self, LOOK_EVERY, Servers, UNTIL_READY};
use crate::Problem;

/// What a stream and a connection may have under way, bytes.
const WINDOW_BYTES: u32 = 8 * 1024 * 1024;

/// Where its journal may not grow beyond: far above what a benchmark writes.
const QUOTA_BYTES: &str = "8589934592";

pub(super) struct Connections(Vec<SendRequest<Bytes>>);

/// One worker's: a member's connection.
pub(crate) struct Hand(SendRequest<Bytes>);

pub(super) async fn start(directory: &Path) -> Result<(Servers, super::Connections), Problem> {
    let (clients, peers) = (servers::free_tcp::<3>()?, servers::free_tcp::<3>()?);
    let cluster = peers.map(|peer| format!("{}=http://{peer}", peer.port())).join(",");
    let mut children = Vec::new();
    for (client, peer) in clients.iter().zip(peers) {
        let (name, home) = (peer.port().to_string(), directory.join(format!("etcd-{}", peer.port())));
        let (client, peer) = (format!("http://{client}"), format!("http://{peer}"));
        let mut command = Command::new("etcd");
        command.args(["--name", &name, "--data-dir", "data", "--quota-backend-bytes", QUOTA_BYTES]);
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        command.args(["--initial-cluster", &cluster]);
        children.push(servers::spawn(&mut command, &home)?);
    }
    let servers = Servers::new(children);
    let serving = async {
        let mut connections = Vec::new();
        for client in clients {
            connections.push(loop {
                if let Ok(line) = connect(client).await
                    && Hand(line.clone()).put("ready", &Bytes::from_static(b"yes")).await.is_ok()
                {
                    break line;
                }
                tokio::time::sleep(LOOK_EVERY).await;
            });
        }
        connections
    };
    let connections = tokio::time::timeout(UNTIL_READY, serving).await.map_err(|_| "etcd does not serve")?;
    Ok((servers, super::Connections::Etcd(Connections(connections))))
}

async fn connect(member: std::net::SocketAddr) -> Result<SendRequest<Bytes>, Problem> {
    let stream = TcpStream::connect(member).await?;
    stream.set_nodelay(true)?;
    let mut builder = h2::client::Builder::new();
    builder.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    let (line, connection) = builder.handshake(stream).await?;
    tokio::spawn(connection);
    Ok(line)
}

impl Connections {
    pub(super) fn hand(&self, worker: usize) -> Result<Hand, Problem> {
        Ok(Hand(self.0.get(worker % self.0.len().max(1)).ok_or("etcd has no members")?.clone()))
    }
}

impl Hand {
    pub(super) async fn put(&mut self, key: &str, value: &Bytes) -> Result<(), Problem> {
        let mut put = BytesMut::new();
        put_field(&mut put, 1, key.as_bytes());
        put_field(&mut put, 2, value);
        self.call("/etcdserverpb.KV/Put", &put).await.map(|_| ())
    }

    /// How long the answer is if it has a key-value pair in it.
    pub(super) async fn get(&mut self, key: &str) -> Result<usize, Problem> {
        let mut range = BytesMut::new();
        put_field(&mut range, 1, key.as_bytes());
        let answer = self.call("/etcdserverpb.KV/Range", &range).await?;
        // An answer without a pair is no more than its header: four numbers.
        Ok(if has_pair(&answer) { answer.len() } else { 0 })
    }

    async fn call(&mut self, method: &str, message: &[u8]) -> Result<Bytes, Problem> {
        let request = Request::post(format!("http://etcd{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let mut framed = BytesMut::with_capacity(5 + message.len());
        framed.put_u8(0);
        framed.put_u32(u32::try_from(message.len())?);
        framed.put_slice(message);
        let mut line = self.0.clone().ready().await?;
        let (response, mut body) = line.send_request(request, false)?;
        body.send_data(framed.freeze(), true)?;
        let mut response = response.await?;
        let mut answer = BytesMut::new();
        while let Some(part) = response.body_mut().data().await {
            let part = part?;
            response.body_mut().flow_control().release_capacity(part.len())?;
            answer.extend_from_slice(&part);
        }
        let trailers = response.body_mut().trailers().await?;
        // Where there is no answer the status comes with the headers.
        let said = trailers.as_ref().unwrap_or(response.headers());
        match said.get("grpc-status").map(http::HeaderValue::as_bytes) {
            Some(b"0") => Ok(answer.freeze()),
            _ => Err(format!("etcd refuses: {:?}", said.get("grpc-message")).into()),
        }
    }
}

/// A field of bytes as protobuf has it: its number and type, its length in sevens of bits, the bytes.
fn put_field(message: &mut BytesMut, number: u8, bytes: &[u8]) {
    message.put_u8(number << 3 | 2);
    let mut length = bytes.len();
    while length >= 0x80 {
        message.put_u8(0x80 | length.to_le_bytes().first().copied().unwrap_or_default());
        length >>= 7;
    }
    message.put_u8(u8::try_from(length).unwrap_or_default());
    message.put_slice(bytes);
}

/// Whether the second field of a `RangeResponse`, the pairs, is there. It follows the first, a header of less than 128 bytes.
fn has_pair(answer: &[u8]) -> bool {
    let Some((&[_, _, _, _, _, 0x0a, header_bytes], rest)) = answer.split_first_chunk::<7>() else {
        return false;
    };
    rest.get(usize::from(header_bytes)) == Some(&(2 << 3 | 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_those_of_protobuf() {
        let mut message = BytesMut::new();
        put_field(&mut message, 1, b"key");
        assert_eq!(&message[..], b"\x0a\x03key");
        message.clear();
        put_field(&mut message, 2, &[7; 300]);
        assert_eq!(&message[..4], [0x12, 0xac, 0x02, 7]);
    }

    #[test]
    fn an_answer_has_a_pair_or_none() {
        let header = [0, 0, 0, 0, 9, 0x0a, 2, 0x18, 1];
        assert!(has_pair(&[&header[..], &[0x12, 3, 0x0a, 1, b'k'], &[0x20, 1]].concat()));
        assert!(!has_pair(&header));
        assert!(!has_pair(&[]));
    }
}
