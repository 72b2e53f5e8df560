//! The faults, and a cluster of one zone whose first node can have them.

use std::fs;
use std::iter;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use clap::ValueEnum;
use dynamo_relay::{Link, Node, Packet, Relay};
use dynamo_testkit::machine::{Machine, set_disk_slow};
use dynamo_testkit::network::free_address;
use tokio::time::{Instant, sleep_until};

use super::requests::VALUE_BYTES;
use crate::BoxError;
use crate::data::Values;
use crate::options::Locations;
use crate::scenario::open_loop::intermittently;
use crate::scenario::rig::{CACHE_BYTES, Rig};
use crate::scenario::traffic::{send_all, set};

/// Zones of the relay only: the nodes do not know them.
const IMPAIRED: &str = "impaired";
const HEALTHY: &str = "healthy";

const PARTITIONS: u32 = 64;
const DISK_LATENCY: Duration = Duration::from_millis(400);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Fault {
    /// No fault, which shows the noise of this machine.
    None,
    /// A round trip of 200 ms.
    Delay,
    /// 10% packet loss in each direction.
    Loss,
    /// 0.3 Mbit/s in each direction.
    Bandwidth,
    /// The node can send, but not receive.
    InboundCut,
    /// The node can receive, but not send.
    OutboundCut,
    /// The node is cut off for 1.5 s in every 3 s.
    Flapping,
    /// The process is stopped for 0.7 s in every 2 s.
    Pauses,
    /// The process is stopped for the first 70% of the time.
    LongPause,
    /// Each disk read takes 400 ms, and the data exceeds the cache.
    SlowReads,
    /// Each sync takes 400 ms.
    SlowSyncs,
}

impl Fault {
    /// The number of keys that are stored beforehand.
    pub(super) fn keys(self) -> usize {
        if self == Self::SlowReads { 24_000 } else { 1_200 }
    }

    fn machine(self) -> Machine {
        let healthy = Machine::default();
        match self {
            Self::SlowReads => Machine { read_latency: DISK_LATENCY, ..healthy },
            Self::SlowSyncs => {
                Machine { sync_latency: DISK_LATENCY, commit_latency: DISK_LATENCY, ..healthy }
            }
            _ => healthy,
        }
    }
}

/// All QUIC traffic passes through the relay, so a network fault affects Rust clients too.
pub(super) struct Lan {
    pub(super) rig: Rig,
    relay: Relay,
    impaired: SocketAddr,
}

impl Lan {
    /// Starts a healthy cluster with the keys and the machine for this fault.
    pub(super) async fn start(locations: &Locations, nodes: usize, fault: Fault) -> Result<Self, BoxError> {
        let rig = Rig::new(locations, nodes, PARTITIONS).await?;
        let relay = Relay::start(Link::default(), HEALTHY)?;
        // An impaired link has this MTU. If it began with the fault, it would be a second fault.
        relay.drop_if(Packet::exceeds_mtu);
        // The stopped nodes' ports look free until the relay has bound them.
        let advertised = (1..=nodes).map(|node| address_of(&rig, node)).collect::<Result<Vec<_>, _>>()?;
        let free = iter::repeat_with(free_address).filter(|address| !advertised.contains(address));
        for (node, listen) in (1..=nodes).zip(free) {
            attach(&rig, &relay, node, listen)?;
        }
        let impaired = *advertised.first().ok_or("the cluster has no nodes")?;
        let mut lan = Self { rig, relay, impaired };
        let rig = &mut lan.rig;
        let values = Values::new(VALUE_BYTES);
        rig.start_all(fault.machine()).await?;
        // The first write creates the bucket.
        for keys in [0..1, 1..fault.keys()] {
            send_all(rig.redis, keys, |number| set(number, &values.get(number))).await?;
        }
        if fault == Fault::SlowReads {
            // The restart moves the keys from memory to tables.
            rig.settings.push((CACHE_BYTES, 4 << 20));
            rig.start(1, fault.machine()).await?;
            rig.settle().await?;
            rig.await_health().await?;
        }
        Ok(lan)
    }

    /// Starts the fault with the period. A constant fault outlasts it, so that the last requests get no relief.
    pub(super) async fn impair(&self, fault: Fault, period: Range<Instant>) -> Result<(), BoxError> {
        let relay = &self.relay;
        let cluster = &self.rig.cluster;
        let node = Some(self.impaired);
        let ms = Duration::from_millis;
        let length = period.end - period.start;
        sleep_until(period.start).await;
        match fault {
            Fault::None => {}
            Fault::Delay => relay.set_link(ms(100).into()),
            Fault::Loss => relay.set_link(Link { loss_ppm: 100_000, ..Link::default() }),
            Fault::Bandwidth => relay.set_link(Link { bits_per_second: 300_000, ..Link::default() }),
            Fault::InboundCut => relay.drop_if(move |packet| packet.exceeds_mtu() || packet.to == node),
            Fault::OutboundCut => relay.drop_if(move |packet| packet.exceeds_mtu() || packet.from == node),
            Fault::Flapping => intermittently((ms(1500), ms(3000)), period, || Ok(Cut::new(relay))).await?,
            Fault::Pauses => intermittently((ms(700), ms(2000)), period, || cluster.freeze(1)).await?,
            Fault::LongPause => {
                intermittently((length * 7 / 10, length), period, || cluster.freeze(1)).await?;
            }
            Fault::SlowReads | Fault::SlowSyncs => set_disk_slow(&cluster.home, true)?,
        }
        Ok(())
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        // A graceful stop would wait for the impaired node.
        self.rig.cluster.kill_started_nodes();
    }
}

/// The address in a node's configuration.
fn address_of(rig: &Rig, node: usize) -> Result<SocketAddr, BoxError> {
    let config = fs::read_to_string(rig.cluster.path(node, "node.toml"))?;
    let address = config.lines().find_map(|line| line.strip_prefix("listen = "));
    Ok(address.ok_or("node.toml has no listen address")?.trim_matches('"').parse()?)
}

/// Moves a stopped node to a new port behind the relay. It still advertises the old one. The first node is the impaired one.
fn attach(rig: &Rig, relay: &Relay, node: usize, listen: SocketAddr) -> Result<(), BoxError> {
    let advertised = address_of(rig, node)?;
    let file = rig.cluster.path(node, "node.toml");
    let config = fs::read_to_string(&file)?;
    fs::write(file, config.replacen("\nlisten = ", &format!("\nlisten = \"{listen}\"\nadvertise = "), 1))?;
    let zone = if node == 1 { IMPAIRED } else { HEALTHY };
    relay.attach(&Node { advertised, listen, zone: zone.to_owned() })?;
    Ok(())
}

/// The impaired node is cut off until this is dropped.
struct Cut<'a>(&'a Relay);

impl<'a> Cut<'a> {
    fn new(relay: &'a Relay) -> Self {
        relay.set_cut(IMPAIRED, true);
        Self(relay)
    }
}

impl Drop for Cut<'_> {
    fn drop(&mut self) {
        self.0.set_cut(IMPAIRED, false);
    }
}
