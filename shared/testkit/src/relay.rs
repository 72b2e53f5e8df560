//! Drops chosen packets between the nodes of a cluster without zones.
//!
//! For latency and cuts between zones, start the cluster with `--zones` and use [`Cluster::cut`].

use std::fs;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dynamo_relay::{Node, Packet};

use crate::Cluster;

const ZONE: &str = "default";

/// Decides whether to drop a packet, from the numbers of its two nodes (the lower first) and its size.
type Filter = Box<dyn FnMut([usize; 2], usize) -> bool + Send>;

/// Carries all UDP traffic of a cluster. Packets from and to tools pass, unless the tools are [confined](Self::confine_tools).
pub struct Relay {
    rules: Arc<Mutex<Rules>>,
    _relay: dynamo_relay::Relay,
}

#[derive(Default)]
struct Rules {
    filter: Option<Filter>,
    /// The only nodes that tools reach, if they are confined.
    tools_reach: Option<Vec<usize>>,
}

impl Relay {
    /// Restarts the nodes on new ports, and takes over the addresses that they advertise.
    pub fn insert(cluster: &mut Cluster) -> Self {
        let addresses = cluster.addresses().to_vec();
        let relay = dynamo_relay::Relay::start(Duration::ZERO, ZONE).expect("threads can be started");
        for (n, &advertised) in (1..).zip(&addresses) {
            cluster.kill9(n);
            let listen = cluster.relocate(n, &addresses);
            let file = cluster.node(n).join("node.toml");
            let config = fs::read_to_string(&file).expect("the node has run");
            fs::write(file, format!("advertise = \"{advertised}\"\n{config}")).expect("the file is writable");
            relay.attach(&Node { advertised, listen, zone: ZONE.to_owned() }).expect("the port is free");
        }
        (1..=addresses.len()).for_each(|n| cluster.restart(n));
        let rules = Arc::new(Mutex::new(Rules::default()));
        let shared = Arc::clone(&rules);
        relay.drop_if(move |Packet { from, to, bytes }| {
            let number = |address| Some(addresses.iter().position(|node| Some(*node) == address)? + 1);
            lock(&shared).drops(number(from), number(to), bytes)
        });
        Self { rules, _relay: relay }
    }

    /// Drops the packets for which `filter([lower node, higher node], bytes)` holds, in place of any earlier filter.
    pub fn drop_if(&self, filter: impl FnMut([usize; 2], usize) -> bool + Send + 'static) {
        lock(&self.rules).filter = Some(Box::new(filter));
    }

    /// Cuts these nodes off from the others.
    pub fn split(&self, side: &[usize]) {
        let side = side.to_vec();
        self.drop_if(move |[one, other], _| side.contains(&one) != side.contains(&other));
    }

    /// Lets tools and clients reach only these nodes at their advertised addresses.
    pub fn confine_tools(&self, nodes: &[usize]) {
        lock(&self.rules).tools_reach = Some(nodes.to_vec());
    }

    /// Lets all packets pass.
    pub fn heal(&self) {
        *lock(&self.rules) = Rules::default();
    }
}

impl Rules {
    /// An endpoint without a node number is a tool.
    fn drops(&mut self, from: Option<usize>, to: Option<usize>, bytes: usize) -> bool {
        match (from, to) {
            (Some(one), Some(other)) => {
                self.filter.as_mut().is_some_and(|filter| filter([one.min(other), one.max(other)], bytes))
            }
            (Some(node), None) | (None, Some(node)) => {
                self.tools_reach.as_ref().is_some_and(|nodes| !nodes.contains(&node))
            }
            (None, None) => false,
        }
    }
}

fn lock(rules: &Mutex<Rules>) -> MutexGuard<'_, Rules> {
    rules.lock().unwrap_or_else(PoisonError::into_inner)
}
