//! MTU discovery on paths with a standard, jumbo or shrinking MTU.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use dynamo_transport::{Connection, Endpoint, Role};
use dynamo_types::wire::Plane;
use tokio::net::UdpSocket;

use crate::fixture::{authority, deadline, echo, loopback, node, tool};

/// The maximum UDP payloads of standard Ethernet and of jumbo frames.
const ETHERNET_BYTES: usize = 1_472;
const JUMBO_BYTES: usize = 8_972;

/// A connection through a relay that drops oversized datagrams.
struct Path {
    connection: Connection,
    stats: Arc<MtuStats>,
    ends: [Endpoint; 2],
}

#[derive(Default)]
struct MtuStats {
    allowed_bytes: AtomicUsize,
    /// The numbers of forwarded datagrams above 1,400 bytes and above the Ethernet limit.
    full: AtomicUsize,
    long: AtomicUsize,
}

impl Path {
    async fn of(allowed_bytes: usize) -> Self {
        let authority = authority(1);
        let node = node(&authority);
        let tool = tool(&authority, Role::Client);
        echo(&node);
        let socket = UdpSocket::bind(loopback()).await.unwrap();
        let relay = socket.local_addr().unwrap();
        let called = node.local_addr();
        let stats = Arc::new(MtuStats { allowed_bytes: allowed_bytes.into(), ..MtuStats::default() });
        let seen = Arc::clone(&stats);
        tokio::spawn(async move {
            let mut datagram = vec![0; 65_536];
            let mut caller = called;
            while let Ok((bytes, from)) = socket.recv_from(&mut datagram).await {
                caller = if from == called { caller } else { from };
                if bytes <= seen.allowed_bytes.load(Relaxed) {
                    seen.full.fetch_add(usize::from(bytes > 1_400), Relaxed);
                    seen.long.fetch_add(usize::from(bytes > ETHERNET_BYTES), Relaxed);
                    _ = socket
                        .send_to(datagram.split_at(bytes).0, if from == called { caller } else { called })
                        .await;
                }
            }
        });
        Self { connection: tool.dial(relay, Plane::Client).await.unwrap(), stats, ends: [node, tool] }
    }

    /// Sends requests until the counter reaches 100.
    async fn ask_until(&self, counted: &AtomicUsize) {
        let give_up_at = deadline();
        while counted.load(Relaxed) < 100 {
            assert!(tokio::time::Instant::now() < give_up_at, "such datagrams are not sent");
            self.ask(20_000).await;
        }
    }

    async fn ask(&self, bytes: usize) {
        let request = Bytes::from(vec![7; bytes]);
        assert_eq!(self.connection.ask(request.clone(), deadline()).await, Ok(request));
    }
}

#[tokio::test]
async fn discovers_ethernet_mtu() {
    let path = Path::of(ETHERNET_BYTES).await;
    path.ask_until(&path.stats.full).await;
}

#[tokio::test]
async fn uses_jumbo_frames_and_survives_mtu_drop() {
    let path = Path::of(JUMBO_BYTES).await;
    path.ask_until(&path.stats.long).await;
    path.stats.allowed_bytes.store(ETHERNET_BYTES, Relaxed);
    for bytes in [20_000, 20_000, 20_000, 20_000, 20_000, 2_000, 1_000_000, 10] {
        path.ask(bytes).await;
    }
}

#[tokio::test]
async fn probes_distinguish_small_mtu_from_partition() {
    let path = Path::of(ETHERNET_BYTES).await;
    let [_, tool] = &path.ends;
    let relay = path.connection.remote_addr();
    let long = Duration::from_mins(1);
    let short = Duration::from_millis(100);
    assert!(tool.probe(relay, 1_200, long).await);
    path.ask(20_000).await;
    path.stats.allowed_bytes.store(1_100, Relaxed);
    assert!(tool.probe(relay, 16, long).await);
    assert!(!tool.probe(relay, 1_200, short).await);
    path.stats.allowed_bytes.store(0, Relaxed);
    assert!(!tool.probe(relay, 16, short).await);
}
