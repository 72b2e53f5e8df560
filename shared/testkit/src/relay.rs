//! A UDP relay on the loopback interface that drops chosen packets between the nodes of a cluster.

use std::collections::HashMap;
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use crate::Cluster;

/// A tool's socket is closed after this long without a packet.
const IDLE: Duration = Duration::from_secs(30);

/// Decides whether to drop a packet, from the numbers of its two nodes (the lower first) and its size.
type Filter = Box<dyn FnMut([usize; 2], usize) -> bool + Send>;

/// Carries all UDP traffic of a cluster. Packets from and to tools pass, unless the tools are [confined](Self::confine_tools).
pub struct Relay(Arc<Mutex<State>>);

struct State {
    /// Where the nodes really listen.
    nodes: Vec<SocketAddr>,
    /// The socket that represents each node and tool to the others.
    proxies: HashMap<SocketAddr, Arc<UdpSocket>>,
    filter: Filter,
    /// The only nodes that tools reach, if they are confined.
    tools_reach: Option<Vec<usize>>,
}

impl Relay {
    /// Restarts the nodes on new ports, and takes over the addresses that they advertise.
    pub fn insert(cluster: &mut Cluster) -> Self {
        let advertised = cluster.addresses().to_vec();
        let state = State {
            nodes: Vec::new(),
            proxies: HashMap::new(),
            filter: Box::new(|_, _| false),
            tools_reach: None,
        };
        let relay = Self(Arc::new(Mutex::new(state)));
        for (n, &address) in (1..).zip(&advertised) {
            cluster.kill9(n);
            let real = cluster.relocate(n, &advertised);
            let file = cluster.node(n).join("node.toml");
            let config = fs::read_to_string(&file).expect("the node has run");
            fs::write(file, format!("advertise = \"{address}\"\n{config}")).expect("the file is writable");
            let mut state = relay.state();
            state.nodes.push(real);
            state.proxies.insert(real, relay.proxy(address, real));
        }
        (1..=advertised.len()).for_each(|n| cluster.restart(n));
        relay
    }

    /// Drops the packets for which `filter([lower node, higher node], bytes)` holds, in place of any earlier filter.
    pub fn drop_if(&self, filter: impl FnMut([usize; 2], usize) -> bool + Send + 'static) {
        self.state().filter = Box::new(filter);
    }

    /// Cuts these nodes off from the others.
    pub fn split(&self, side: &[usize]) {
        let side = side.to_vec();
        self.drop_if(move |[one, other], _| side.contains(&one) != side.contains(&other));
    }

    /// Lets tools and clients reach only these nodes at their advertised addresses.
    pub fn confine_tools(&self, nodes: &[usize]) {
        self.state().tools_reach = Some(nodes.to_vec());
    }

    /// Lets all packets pass.
    pub fn heal(&self) {
        self.state().tools_reach = None;
        self.drop_if(|_, _| false);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Forwards what arrives at `address` to `real`, until the relay is dropped.
    fn proxy(&self, address: SocketAddr, real: SocketAddr) -> Arc<UdpSocket> {
        let socket = Arc::new(UdpSocket::bind(address).expect("the port is free"));
        socket.set_read_timeout(Some(IDLE)).expect("the timeout is not zero");
        let (inbound, relay) = (Arc::clone(&socket), Arc::downgrade(&self.0));
        thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            loop {
                let received = inbound.recv_from(&mut buffer);
                let Some(relay) = relay.upgrade().map(Self) else { return };
                if let Ok((bytes, from)) = received {
                    relay.forward(buffer.split_at(bytes).0, from, real);
                } else if !relay.state().nodes.contains(&real) {
                    relay.state().proxies.remove(&real);
                    return;
                }
            }
        });
        socket
    }

    fn forward(&self, packet: &[u8], from: SocketAddr, to: SocketAddr) {
        let mut state = self.state();
        let number = |address| Some(state.nodes.iter().position(|node| *node == address)? + 1);
        let is_dropped = match (number(from), number(to)) {
            (Some(one), Some(other)) => (state.filter)([one.min(other), one.max(other)], packet.len()),
            (Some(node), None) | (None, Some(node)) => {
                state.tools_reach.as_ref().is_some_and(|nodes| !nodes.contains(&node))
            }
            (None, None) => false,
        };
        if is_dropped {
            return;
        }
        let source =
            state.proxies.entry(from).or_insert_with(|| self.proxy(([127, 0, 0, 1], 0).into(), from));
        // UDP may lose a packet.
        let _ = source.send_to(packet, to);
    }
}
