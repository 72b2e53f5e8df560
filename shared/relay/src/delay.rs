//! A queue that sends each packet a fixed time after it arrived, in order.
//!
//! It has its own thread, because a thread's sleep is precise to about 0.1 ms and a tokio timer is not.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::mpsc::{self, SyncSender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Further packets are dropped, as by a router with a full queue. Over 400 MB/s of 1,200-byte packets at 40 ms.
const PACKETS_MAX: usize = 16_384;

pub(crate) struct DelayLine {
    latency: Duration,
    queue: SyncSender<Delayed>,
}

struct Delayed {
    due: Instant,
    socket: Arc<UdpSocket>,
    to: SocketAddr,
    payload: Vec<u8>,
}

impl DelayLine {
    /// The thread ends once the line is dropped and empty.
    pub(crate) fn start(latency: Duration) -> io::Result<(Self, JoinHandle<()>)> {
        let (queue, packets) = mpsc::sync_channel::<Delayed>(PACKETS_MAX);
        let thread = thread::Builder::new().name("relay-delay".into()).spawn(move || {
            for packet in packets {
                thread::sleep(packet.due.saturating_duration_since(Instant::now()));
                send(&packet.socket, &packet.payload, packet.to);
            }
        })?;
        Ok((Self { latency, queue }, thread))
    }

    pub(crate) fn send(&self, socket: &Arc<UdpSocket>, payload: &[u8], to: SocketAddr) {
        if self.latency.is_zero() {
            return send(socket, payload, to);
        }
        let due = Instant::now() + self.latency;
        let _ = self.queue.try_send(Delayed { due, socket: Arc::clone(socket), to, payload: payload.into() });
    }
}

/// Sends immediately. A failure is packet loss, which UDP allows.
pub(crate) fn send(socket: &UdpSocket, payload: &[u8], to: SocketAddr) {
    let _ = socket.send_to(payload, to);
}
