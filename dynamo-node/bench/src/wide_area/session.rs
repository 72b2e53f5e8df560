//! One client's gets and puts. A put replaces what the session last wrote, as an application's would.

use std::collections::HashMap;
use std::net::SocketAddr;

use bytes::Bytes;
use dynamo_client::{Client, GetOptions, PutOptions};
use shared::context::Context;
use shared::id::Name;
use shared::key::{Key, Value};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::BoxError;
use crate::system::redis;

pub(super) enum Session {
    Quic { client: Client, bucket: Name, contexts: HashMap<String, Context> },
    Http { address: SocketAddr, bucket: Name, contexts: HashMap<String, String> },
    Redis(redis::WorkerSession),
}

impl Session {
    pub(super) async fn put(&mut self, key: &str, value: &Bytes) -> Result<(), BoxError> {
        match self {
            Self::Quic { client, bucket, contexts } => {
                let options = PutOptions { context: contexts.remove(key), ..PutOptions::default() };
                let written =
                    client.put(bucket, &Key::new(key.to_owned())?, Value(value.clone()), &options).await?;
                contexts.extend(written.context.map(|context| (key.to_owned(), context)));
            }
            Self::Http { address, bucket, contexts } => {
                let header = contexts.remove(key).unwrap_or_default();
                let (head, _) =
                    http(*address, &format!("PUT /v1/buckets/{bucket}/keys/{key}"), &header, value).await?;
                let context =
                    head.lines().find(|line| line.to_ascii_lowercase().starts_with("dynamo-context:"));
                contexts.extend(context.map(|line| (key.to_owned(), format!("{line}\r\n"))));
            }
            Self::Redis(connection) => connection.put(key, value).await?,
        }
        Ok(())
    }

    /// Returns the size of the key's values.
    pub(super) async fn get(&mut self, key: &str) -> Result<usize, BoxError> {
        match self {
            Self::Quic { client, bucket, .. } => {
                let got = client.get(bucket, &Key::new(key.to_owned())?, &GetOptions::default()).await?;
                Ok(got.siblings.iter().filter_map(|sibling| sibling.value.as_ref()).map(Value::len).sum())
            }
            Self::Http { address, bucket, .. } => {
                Ok(http(*address, &format!("GET /v1/buckets/{bucket}/keys/{key}"), "", &[]).await?.1.len())
            }
            Self::Redis(connection) => connection.get(key).await,
        }
    }
}

/// Returns the head and body of a successful response. With HTTP/1.0 the body is not chunked, and ends with the
/// connection; connecting over loopback adds about 0.1 ms.
pub(super) async fn http(
    address: SocketAddr,
    request: &str,
    headers: &str,
    body: &[u8],
) -> Result<(String, Vec<u8>), BoxError> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let head =
        format!("{request} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {}\r\n{headers}\r\n", body.len());
    stream.write_all(&[head.as_bytes(), body].concat()).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    let end = response.windows(4).position(|four| four == b"\r\n\r\n").ok_or("incomplete HTTP response")?;
    let body = response.split_off(end + 4);
    let head = String::from_utf8(response)?;
    if !head.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) {
        return Err(format!("{request}: {head}{}", String::from_utf8_lossy(&body)).into());
    }
    Ok((head, body))
}
