//! A UDP relay that emulates a network of zones on the loopback interface, without privileges.
//!
//! Each node listens on a private port, and the relay binds the address that the node advertises. A client gets
//! such a proxy socket with its first packet. The relay forwards a packet from the proxy of its sender, so both
//! ends see consistent addresses and replies pass through the relay too.
//!
//! | module | purpose |
//! |---|---|
//! | `zones` | which packets cross zones, which zones are cut off, and byte counts |
//! | `router` | the proxy sockets and forwarding |
//! | `links` | the latency, bandwidth and loss between zones |
//! | `delay` | holds packets back until they are due |
//!
//! The relay does not add jitter or carry TCP.

mod delay;
mod links;
mod router;
mod zones;

use std::io;
use std::net::SocketAddr;
use std::thread::{self, JoinHandle};

use tokio::sync::oneshot;

use delay::DelayLine;
pub use links::Link;
use links::Links;
use router::{Router, SharedRouter};
pub use zones::Zone;

/// A node behind the relay. Both addresses must be IPv4 loopback addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The address that peers and clients use. The relay binds it.
    pub advertised: SocketAddr,
    /// The address that the node binds.
    pub listen: SocketAddr,
    pub zone: String,
}

/// What a [filter](Relay::drop_if) sees of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet {
    /// The advertised address of the sender, or `None` for a client.
    pub from: Option<SocketAddr>,
    /// The advertised address of the receiver, or `None` for a client.
    pub to: Option<SocketAddr>,
    /// The size of the UDP payload.
    pub bytes: usize,
}

impl Packet {
    /// Whether it is too large for Ethernet, and so for a link with limited bandwidth or with loss.
    pub fn exceeds_mtu(self) -> bool {
        self.bytes + links::HEADER_BYTES > links::MTU
    }
}

/// A running relay. Dropping it releases its ports.
pub struct Relay {
    router: SharedRouter,
    stop: Option<oneshot::Sender<()>>,
    threads: Vec<JoinHandle<()>>,
}

impl Relay {
    /// Starts a relay without nodes. Packets between zones cross such a `link`, and clients are in
    /// `client_zone`.
    pub fn start(link: impl Into<Link>, client_zone: &str) -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let (delay, sending) = DelayLine::start()?;
        let router = Router::start(runtime.handle().clone(), delay, link.into(), client_zone);
        let (stop, stopped) = oneshot::channel();
        let receiving = thread::Builder::new().name("relay".into()).spawn(move || {
            let _ = runtime.block_on(stopped);
        })?;
        Ok(Self { router, stop: Some(stop), threads: vec![receiving, sending] })
    }

    /// Puts a node behind the relay. For a known advertised address, updates the node's port and zone.
    pub fn attach(&self, node: &Node) -> io::Result<()> {
        self.router.lock().attach(node)
    }

    /// Sets the zone of new clients. Known clients keep theirs.
    pub fn place_clients(&self, zone: &str) {
        self.router.lock().zones.place_clients(zone);
    }

    /// Replaces the links between zones. Packets in flight arrive as they would have.
    pub fn set_link(&self, link: Link) {
        self.router.lock().links = Links::new(link);
    }

    /// Drops all packets between this zone and the others, or stops doing so. Packets in flight still arrive.
    pub fn set_cut(&self, zone: &str, is_cut: bool) {
        self.router.lock().zones.set_cut(zone, is_cut);
    }

    /// Also drops the packets for which `filter` holds, in place of any earlier filter.
    pub fn drop_if(&self, filter: impl FnMut(Packet) -> bool + Send + 'static) {
        self.router.lock().filter = Box::new(filter);
    }

    /// All zones, in order of first use.
    pub fn zones(&self) -> Vec<Zone> {
        self.router.lock().zones.list()
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.router.lock().close();
        self.stop = None;
        for thread in self.threads.drain(..) {
            // A thread that panicked has reported it already.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests;
