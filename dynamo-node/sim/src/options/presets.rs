//! Presets fix some of a seed's draws. Any of them can be combined.

use std::fmt;

/// What every seed of a batch must have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of its own on the command line")]
pub struct Presets {
    /// Run each seed longer and with more faults.
    #[arg(long)]
    pub rough: bool,
    /// Focus each seed on conditional writes.
    #[arg(long)]
    pub conditional: bool,
    /// Focus each seed on counters, sets and maps.
    #[arg(long)]
    pub typed: bool,
    /// Put latency between the zones of each seed, and let whole zones fail.
    #[arg(long)]
    pub zones: bool,
    /// Change the replication factor in each seed. With --sites, use one other than 3.
    #[arg(long)]
    pub replicas: bool,
    /// Give each seed local quorums, with one to three sites.
    #[arg(long)]
    pub sites: bool,
    /// Race writes on few keys. Alone, it keeps the cluster healthy and checks that they have one order.
    #[arg(long)]
    pub races: bool,
    /// Race writes while one node at a time fails. Alone, it checks their order, and that none takes effect late.
    #[arg(long)]
    pub failover: bool,
    /// Overload each seed. Alone, it adds no other fault and checks that service returns.
    #[arg(long)]
    pub overload: bool,
    /// Impair one node. Alone, it adds no other fault and checks that 99.9% of requests take at most 300 ms.
    #[arg(long)]
    pub gray: bool,
    /// Destroy members in each seed, usually during a ring change.
    #[arg(long)]
    pub disaster: bool,
}

impl Presets {
    /// Whether they ask for more than a run that checks order or latency allows.
    pub(super) fn need_faults(self) -> bool {
        let promises = [self.races, self.failover, self.overload, self.gray].map(u8::from).iter().sum::<u8>();
        self.conditional
            || self.typed
            || self.zones
            || self.replicas
            || self.disaster
            || promises > 1
            || (self.gray && self.sites)
    }

    /// Whether they leave every draw open.
    pub fn are_open(self) -> bool {
        Self { rough: false, ..self } == Self::default()
    }
}

/// The flags, each after a space.
impl fmt::Display for Presets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = [
            (self.rough, "rough"),
            (self.conditional, "conditional"),
            (self.typed, "typed"),
            (self.zones, "zones"),
            (self.replicas, "replicas"),
            (self.sites, "sites"),
            (self.races, "races"),
            (self.failover, "failover"),
            (self.overload, "overload"),
            (self.gray, "gray"),
            (self.disaster, "disaster"),
        ];
        flags.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, flag)| write!(f, " --{flag}"))
    }
}
