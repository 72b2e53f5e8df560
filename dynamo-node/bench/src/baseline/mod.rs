//! The baseline: three nodes that do only the network and disk work of the store.
//!
//! All three read and write each put with group commit, and two acknowledge it. A get reads two replicas, as
//! the store does under load. Messages are coalesced over QUIC with mutual TLS. There are no vector clocks,
//! membership or repair.
//!
//! | module | purpose |
//! |---|---|
//! | `identity` | the certificate shared by nodes and clients |
//! | `outbox` | coalesces queued frames onto a stream |
//! | `node` | coordinates requests and counts responses |
//! | `disk` | a thread that reads, writes and syncs |

mod disk;
pub(crate) mod identity;
mod node;
pub(crate) mod outbox;

use std::io::Read;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

use dynamo_transport::settings::taking_long_datagrams;
use quinn::{Endpoint, EndpointConfig, ServerConfig, TokioRuntime};

use crate::BoxError;
use crate::options::BaselineNode;

/// The first byte on a stream: whether a client or another node has opened it.
pub(crate) const CLIENT: u8 = b'C';
const NODE: u8 = b'N';

/// The opcode, which is the first byte of a payload.
pub(crate) const PUT: u8 = b'P';
pub(crate) const GET: u8 = b'G';

/// Binds an endpoint with the store's maximum datagram size.
pub(crate) fn endpoint(address: SocketAddr, server: Option<ServerConfig>) -> std::io::Result<Endpoint> {
    let config = taking_long_datagrams(EndpointConfig::default());
    Endpoint::new(config, server, UdpSocket::bind(address)?, Arc::new(TokioRuntime))
}

/// Runs one node until its standard input closes, so that it cannot outlive its parent.
pub(crate) fn run(options: &BaselineNode) -> Result<(), BoxError> {
    // Matches `dynamo-node`.
    #[cfg(target_os = "linux")]
    rustix::thread::disable_transparent_huge_pages(true)?;
    // One thread for the network and one for the disk. More would only add handoffs between threads.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let (ending, ended) = tokio::sync::oneshot::channel::<()>();
        std::thread::spawn(move || {
            let _ = std::io::stdin().read_to_end(&mut Vec::new());
            drop(ending);
        });
        tokio::select! {
            stopped = node::serve(options) => stopped,
            _ = ended => Ok(()),
        }
    })
}

/// Encodes an opcode, a length-prefixed key and a value.
pub(crate) fn payload(opcode: u8, key: &[u8], value: &[u8]) -> bytes::Bytes {
    let length = u8::try_from(key.len()).unwrap_or(u8::MAX);
    [&[opcode, length], key, value].concat().into()
}

/// The inverse of [`payload`].
fn parts(payload: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&[opcode, length], rest) = payload.split_first_chunk::<2>()?;
    let (key, value) = rest.split_at_checked(usize::from(length))?;
    Some((opcode, key, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payload_round_trips() {
        assert_eq!(parts(&payload(PUT, b"key", b"value")), Some((PUT, &b"key"[..], &b"value"[..])));
        assert_eq!(parts(&payload(GET, b"key", b"")), Some((GET, &b"key"[..], &b""[..])));
        assert_eq!(parts(&[PUT, 9, b'k']), None);
    }
}
