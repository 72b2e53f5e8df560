//! A queue that sends each packet at its due time.
//!
//! It has its own thread, because a thread's sleep is precise to about 0.1 ms and a tokio timer is not.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread::{self, JoinHandle};
use std::time::Instant;

/// Further packets are dropped, as by a router with a full queue. Over 400 MB/s of 1,200-byte packets at 40 ms.
const PACKETS_MAX: usize = 16_384;

pub(crate) struct DelayLine {
    queue: SyncSender<(Instant, Delayed)>,
}

struct Delayed {
    socket: Arc<UdpSocket>,
    to: SocketAddr,
    payload: Vec<u8>,
}

impl DelayLine {
    /// The thread ends once the line is dropped.
    pub(crate) fn start() -> io::Result<(Self, JoinHandle<()>)> {
        let (queue, packets) = mpsc::sync_channel(PACKETS_MAX);
        let thread = thread::Builder::new().name("relay-delay".into()).spawn(move || deliver(&packets))?;
        Ok((Self { queue }, thread))
    }

    pub(crate) fn send(&self, due: Instant, socket: &Arc<UdpSocket>, payload: &[u8], to: SocketAddr) {
        let _ =
            self.queue.try_send((due, Delayed { socket: Arc::clone(socket), to, payload: payload.into() }));
    }
}

fn deliver(packets: &Receiver<(Instant, Delayed)>) {
    let mut held = BTreeMap::<(Instant, u64), Delayed>::new();
    for number in 0.. {
        while let Some(entry) = held.first_entry().filter(|entry| entry.key().0 <= Instant::now()) {
            let packet = entry.remove();
            send(&packet.socket, &packet.payload, packet.to);
        }
        let received = match held.keys().next() {
            Some((due, _)) => packets.recv_timeout(due.saturating_duration_since(Instant::now())),
            None => packets.recv().map_err(RecvTimeoutError::from),
        };
        match received {
            Ok((due, packet)) if held.len() < PACKETS_MAX => _ = held.insert((due, number), packet),
            Err(RecvTimeoutError::Disconnected) => return,
            _ => {}
        }
    }
}

/// Sends immediately. A failure is packet loss, which UDP allows.
pub(crate) fn send(socket: &UdpSocket, payload: &[u8], to: SocketAddr) {
    let _ = socket.send_to(payload, to);
}
