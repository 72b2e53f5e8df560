//! How a node differs from the median of its peers, and since when.

use dynamo_types::id::Name;
use dynamo_types::shell::printable;
use dynamo_types::wire::observed::evidence::{READING_SECONDS, Reading};

use super::{Cause, Witness};
use crate::format::{abbreviate, ms, size, time};

/// A figure is the median of this many readings, so that one hiccup does not count.
const READINGS: usize = 3;

/// A node is compared within its zone if that has this many other nodes. Sites differ in their clients and links.
const ZONE_PEERS_MIN: usize = 2;

/// One field of a [`Reading`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Figure {
    SchedulingDelay,
    Stall,
    Sync,
    RoundTrip,
    Cpu,
    Memory,
    Network,
    Requests,
}

impl Figure {
    /// Causes come before their effects: a starved or stalled node also seems to have a slow disk and slow links.
    const ALL: [Self; 8] = [
        Self::SchedulingDelay,
        Self::Stall,
        Self::Sync,
        Self::RoundTrip,
        Self::Cpu,
        Self::Memory,
        Self::Network,
        Self::Requests,
    ];

    pub fn of(self, reading: &Reading) -> u64 {
        match self {
            Self::SchedulingDelay => reading.scheduling_delay_us,
            Self::Stall => reading.stall_us,
            Self::Sync => reading.sync_us,
            Self::RoundTrip => reading.round_trip_us,
            Self::Cpu => reading.cpu_us,
            Self::Memory => reading.memory_bytes,
            Self::Network => reading.sent_bytes,
            Self::Requests => reading.requests,
        }
    }

    /// A lower value is harmless, whatever the peers have.
    pub(super) fn floor(self) -> u64 {
        match self {
            Self::SchedulingDelay => 1_000,
            Self::Stall => 100_000,
            Self::Sync | Self::RoundTrip => 20_000,
            Self::Cpu => 250_000,
            Self::Memory => 512 << 20,
            Self::Network => 2 << 20,
            Self::Requests => 100,
        }
    }

    /// How many times the peers' value stands out. Times vary more than amounts.
    fn ratio(self) -> u64 {
        match self {
            Self::Cpu | Self::Memory => 2,
            Self::Network => 3,
            _ => 4,
        }
    }

    fn stands_out(self, value: u64, usual: u64) -> bool {
        value >= self.floor().max(usual.saturating_mul(self.ratio()))
    }

    /// The value with its unit.
    pub fn text(self, value: u64) -> String {
        match self {
            Self::Cpu => format!("{}%", value / 10_000),
            Self::Memory => size(value),
            Self::Network => format!("{}/s", size(value)),
            Self::Requests => format!("{value}/s"),
            _ => ms(u32::try_from(value).unwrap_or(u32::MAX)),
        }
    }

    fn predicate(self, value: u64) -> String {
        let text = self.text(value);
        match self {
            Self::SchedulingDelay => format!("waits {text} for a CPU"),
            Self::Stall => format!("stalls for {text}"),
            Self::Sync => format!("takes {text} to sync its disk"),
            Self::RoundTrip => format!("is {text} from its nearest peer"),
            Self::Cpu => format!("uses {text} of a core"),
            Self::Memory => format!("uses {text} of memory"),
            Self::Network => format!("sends {text}"),
            Self::Requests => format!("receives {value} requests/s"),
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Self::SchedulingDelay => "check its CPU limit, and what else runs on its host",
            Self::Stall => "check its host for CPU limits, swapping and paused virtual machines",
            Self::Sync => "check its disk, and what else uses it",
            Self::RoundTrip => "check its network",
            Self::Cpu | Self::Memory | Self::Network | Self::Requests => {
                "compare its clients and settings with those of its peers"
            }
        }
    }
}

/// A figure in which a node is far above its peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Difference {
    pub figure: Figure,
    pub value: u64,
    /// The median of the peers.
    pub usual: u64,
    /// How long it has lasted. `None` if it began before the oldest reading.
    pub for_ms: Option<u64>,
}

impl Difference {
    /// For example `waits 12.0ms for a CPU (its peers: 0.1ms; began 45s ago)`.
    pub fn text(&self) -> String {
        let began = self.for_ms.map_or_default(|for_ms| format!("; began {} ago", time(for_ms)));
        format!("{} (its peers: {}{began})", self.figure.predicate(self.value), self.figure.text(self.usual))
    }
}

/// One node beside its peers.
#[derive(Debug, Clone)]
pub struct Comparison<'a> {
    pub name: &'a Name,
    /// The nodes that it was compared with.
    pub peers: Vec<Witness<'a>>,
    /// Causes first.
    pub differences: Vec<Difference>,
    /// The settings in which it differs from most peers, as `name = value`.
    pub settings: Vec<String>,
}

impl<'a> Comparison<'a> {
    /// `all` may include the node itself.
    pub fn of(node: Witness<'a>, all: &[Witness<'a>]) -> Self {
        let mut peers: Vec<_> = all.iter().filter(|other| other.name != node.name).copied().collect();
        if peers.iter().filter(|peer| peer.zone == node.zone).count() >= ZONE_PEERS_MIN {
            peers.retain(|peer| peer.zone == node.zone);
        }
        let differences =
            Figure::ALL.into_iter().filter_map(|figure| difference(node, &peers, figure)).collect();
        Self { name: node.name, differences, settings: unlike_settings(node, &peers), peers }
    }

    pub fn difference(&self, figure: Figure) -> Option<&Difference> {
        self.differences.iter().find(|difference| difference.figure == figure)
    }

    /// The difference that can make it slow. More clients or traffic than its peers have is harmless by itself.
    pub fn culprit(&self) -> Option<&Difference> {
        let first = self.differences.first()?;
        match first.figure {
            Figure::Network | Figure::Requests => None,
            // Its own threads are what it waits for.
            Figure::SchedulingDelay => self.difference(Figure::Cpu).or(Some(first)),
            _ => Some(first),
        }
    }

    /// What makes it slow, without its name.
    pub fn predicate(&self) -> Option<String> {
        let culprit = self.culprit()?;
        let mut clauses = vec![culprit.text()];
        if culprit.figure == Figure::Cpu {
            clauses
                .extend(self.difference(Figure::Requests).map(|requests| format!("it {}", requests.text())));
        }
        clauses.extend(self.settings_clause());
        Some(printable(&clauses.join("; ")))
    }

    /// For example `unlike its peers, it has log.level = trace`.
    pub fn settings_clause(&self) -> Option<String> {
        (!self.settings.is_empty())
            .then(|| printable(&format!("unlike its peers, it has {}", abbreviate(&self.settings))))
    }

    pub fn cause(&self) -> Option<Cause> {
        let name = self.name;
        Some(Cause {
            text: format!("{name} {}", self.predicate()?),
            command: format!("node show {name}"),
            node: Some(name.to_string()),
            advice: self.culprit()?.figure.advice(),
        })
    }

    /// Every difference in one sentence. `None` until the node and a peer have enough readings.
    pub fn summary(&self, node: Witness<'_>) -> Option<String> {
        current(node, Figure::Cpu).and(usual(&self.peers, Figure::Cpu))?;
        let differences = self.differences.iter().map(|difference| format!("it {}", difference.text()));
        let clauses: Vec<String> = differences.chain(self.settings_clause()).collect();
        if clauses.is_empty() {
            return Some(
                "its CPU, disk, memory, links, clients and settings are like those of its peers".to_owned(),
            );
        }
        Some(clauses.join("; "))
    }
}

/// The lower median, so that one odd peer of two does not hide an odd node.
pub fn median(values: impl IntoIterator<Item = u64>) -> Option<u64> {
    let mut values = Vec::from_iter(values);
    values.sort_unstable();
    values.get(values.len().checked_sub(1)? / 2).copied()
}

/// A node's present value. `None` just after its start.
pub fn current(node: Witness<'_>, figure: Figure) -> Option<u64> {
    let latest = node.evidence.readings.last_chunk::<READINGS>()?;
    median(latest.iter().map(|reading| figure.of(reading)))
}

/// The median of the nodes' present values.
pub(super) fn usual(nodes: &[Witness<'_>], figure: Figure) -> Option<u64> {
    median(nodes.iter().filter_map(|node| current(*node, figure)))
}

fn difference(node: Witness<'_>, peers: &[Witness<'_>], figure: Figure) -> Option<Difference> {
    let value = current(node, figure)?;
    let usual = usual(peers, figure)?;
    if !figure.stands_out(value, usual) {
        return None;
    }
    let is_normal = |reading: &Reading| !figure.stands_out(figure.of(reading), usual);
    // One normal reading in between does not end it.
    let mut pairs = node.evidence.readings.array_windows().rev();
    let last_normal = pairs.find(|[one, next]| is_normal(one) && is_normal(next));
    let for_ms = last_normal.map(|[_, reading]| reading.age_ms.max(READING_SECONDS * 1_000));
    Some(Difference { figure, value, usual, for_ms })
}

fn unlike_settings(node: Witness<'_>, peers: &[Witness<'_>]) -> Vec<String> {
    let own = &node.evidence.settings;
    let mut names: Vec<&String> =
        peers.iter().flat_map(|peer| peer.evidence.settings.keys()).chain(own.keys()).collect();
    names.sort();
    names.dedup();
    names.retain(|name| {
        let alike = peers.iter().filter(|peer| peer.evidence.settings.get(*name) == own.get(*name));
        alike.count() * 2 < peers.len()
    });
    let describe = |name: &String| match own.get(name) {
        Some(value) => format!("{name} = {value}"),
        None => format!("the default {name}"),
    };
    names.into_iter().map(describe).collect()
}
