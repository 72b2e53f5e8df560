//! The proxy socket of each node and client, and forwarding between them.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Instant;

use socket2::{Domain, Socket, Type};
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

use crate::delay::{self, DelayLine};
use crate::links::{Link, Links};
use crate::zones::{Path, ZoneId, Zones};
use crate::{Node, Packet};

/// Holds a burst while the relay's thread is not scheduled. The system may grant less.
const SOCKET_BUFFER_BYTES: usize = 8 << 20;

/// UDP has no disconnect, so beyond this limit the least recently active client loses its proxy. Each proxy
/// uses two file descriptors.
const CLIENTS_MAX: usize = 256;

pub(crate) struct SharedRouter(Arc<Mutex<Router>>);

impl SharedRouter {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Router> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct Router {
    pub(crate) zones: Zones,
    pub(crate) links: Links,
    pub(crate) filter: Box<dyn FnMut(Packet) -> bool + Send>,
    /// Keyed by the address that the node or client has bound.
    proxies: HashMap<SocketAddr, Proxy>,
    /// `None` once the relay is stopping.
    delay: Option<DelayLine>,
    runtime: Handle,
    this: Weak<Mutex<Self>>,
}

/// The socket that represents a node or a client to the others.
struct Proxy {
    socket: Arc<UdpSocket>,
    /// `None` for a client.
    advertised: Option<SocketAddr>,
    zone: ZoneId,
    last_sent: Instant,
    receiver: AbortHandle,
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.receiver.abort();
    }
}

impl Router {
    pub(crate) fn start(runtime: Handle, delay: DelayLine, link: Link, client_zone: &str) -> SharedRouter {
        let mut zones = Zones::default();
        zones.place_clients(client_zone);
        SharedRouter(Arc::new_cyclic(|this| {
            let filter = Box::new(|_| false);
            let proxies = HashMap::new();
            Mutex::new(Self {
                zones,
                links: Links::new(link),
                filter,
                proxies,
                delay: Some(delay),
                runtime,
                this: this.clone(),
            })
        }))
    }

    pub(crate) fn attach(&mut self, node: &Node) -> io::Result<()> {
        let invalid = |reason: String| Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        for address in [node.advertised, node.listen] {
            if !address.is_ipv4() || !address.ip().is_loopback() {
                return invalid(format!("{address} is not an IPv4 loopback address"));
            }
        }
        let owner_of = |address| {
            let mut proxies = self.proxies.iter();
            proxies.find(|(_, proxy)| proxy.advertised == Some(address)).map(|(listen, _)| *listen)
        };
        // The relay would forward such a node's packets to itself for ever.
        if node.advertised == node.listen || owner_of(node.listen).is_some() {
            return invalid(format!("{} is both a listen address and an advertised address", node.listen));
        }
        let socket = match owner_of(node.advertised).and_then(|listen| self.proxies.remove(&listen)) {
            Some(known) => Arc::clone(&known.socket),
            None => bind(node.advertised)?,
        };
        let zone = self.zones.id(&node.zone);
        self.add(node.listen, socket, Some(node.advertised), zone)
    }

    pub(crate) fn close(&mut self) {
        self.proxies.clear();
        self.delay = None;
    }

    fn add(
        &mut self,
        owner: SocketAddr,
        socket: Arc<UdpSocket>,
        advertised: Option<SocketAddr>,
        zone: ZoneId,
    ) -> io::Result<()> {
        let _context = self.runtime.enter();
        let inbound = tokio::net::UdpSocket::from_std(socket.try_clone()?)?;
        let receiver = self.runtime.spawn(receive(inbound, owner, self.this.clone())).abort_handle();
        self.proxies.insert(owner, Proxy { socket, advertised, zone, last_sent: Instant::now(), receiver });
        Ok(())
    }

    fn add_client(&mut self, client: SocketAddr) -> io::Result<()> {
        let clients = || self.proxies.iter().filter(|(_, proxy)| proxy.advertised.is_none());
        if clients().count() >= CLIENTS_MAX
            && let Some((&oldest, _)) = clients().min_by_key(|(_, proxy)| proxy.last_sent)
        {
            self.proxies.remove(&oldest);
        }
        self.add(client, bind((Ipv4Addr::LOCALHOST, 0).into())?, None, self.zones.of_clients())
    }

    fn forward(&mut self, payload: &[u8], from: SocketAddr, to: SocketAddr) {
        let Some(&Proxy { advertised, zone, .. }) = self.proxies.get(&to) else { return };
        // Only a packet to a node introduces a client. If there is no socket for it, it will retransmit.
        if !self.proxies.contains_key(&from) && (advertised.is_none() || self.add_client(from).is_err()) {
            return;
        }
        let (Some(sender), Some(delay)) = (self.proxies.get_mut(&from), &self.delay) else { return };
        sender.last_sent = Instant::now();
        if (self.filter)(Packet { from: sender.advertised, to: advertised, bytes: payload.len() }) {
            return;
        }
        match self.zones.route(sender.zone, zone, payload.len()) {
            Path::Local => delay::send(&sender.socket, payload, to),
            Path::Remote => match self.links.cross((sender.zone, zone), payload.len(), sender.last_sent) {
                Some(due) if due > sender.last_sent => delay.send(due, &sender.socket, payload, to),
                Some(_) => delay::send(&sender.socket, payload, to),
                None => {}
            },
            Path::Cut => {}
        }
    }
}

/// Forwards the packets that arrive at a proxy to its owner.
async fn receive(socket: tokio::net::UdpSocket, owner: SocketAddr, router: Weak<Mutex<Router>>) {
    let mut buffer = vec![0; 1 << 16];
    loop {
        let Ok((bytes, from)) = socket.recv_from(&mut buffer).await else { continue };
        let Some(router) = router.upgrade().map(SharedRouter) else { return };
        router.lock().forward(buffer.split_at(bytes).0, from, owner);
    }
}

fn bind(address: SocketAddr) -> io::Result<Arc<UdpSocket>> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
    socket.set_send_buffer_size(SOCKET_BUFFER_BYTES)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(Arc::new(socket.into()))
}
