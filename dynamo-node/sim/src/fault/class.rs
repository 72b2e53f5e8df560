//! The kinds of faults.

/// A kind of fault, which a run enables or disables as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Class {
    /// Messages are lost.
    Loss,
    /// Messages arrive twice.
    Doubling,
    /// Messages are delayed.
    SlowNetwork,
    /// A few messages arrive very late, usually as duplicates.
    Stragglers,
    /// An asymmetric network partition.
    OneWay,
    /// A network partition into two sides.
    Split,
    /// Two machines cannot reach each other, but all others reach both.
    Rift,
    /// A key's owners are partitioned from the other nodes.
    OwnersAway,
    /// Messages from some machines are held and released out of order.
    Clog,
    /// The same, for the messages of a few protocols.
    Stall,
    /// A process crashes.
    Kill,
    /// A machine loses power.
    PowerCut,
    /// All machines lose power at once.
    Blackout,
    /// A disk is replaced by an empty one.
    Wipe,
    /// A disk is rolled back to a backup.
    Restore,
    SlowDisk,
    FullDisk,
    /// Some rows are temporarily unreadable.
    Damage,
    /// A process is paused and resumed.
    Freeze,
    /// A wall clock jumps, by up to a year.
    ClockJump,
    /// A node is drained as for a planned restart, and later undrained. This is not a fault, but overlaps
    /// with them.
    Drain,
    /// One or all machines restart at new addresses.
    Move,
    /// Some send queues are reported full, so writes avoid their links or are refused.
    Congestion,
    /// A zone and its clients are cut off from the others.
    ZoneCut,
    /// A zone loses power.
    ZoneCrash,
    /// A zone loses all its disks, once in a run. Its time depends on the ring, so `run::zones` schedules it.
    ZoneLoss,
    /// One node has the symptoms of a gray failure, once in a run.
    Gray,
    /// Many large writes arrive at one gateway.
    Burst,
    /// Any set of members is destroyed, and others may lose data, once in a run. `run::disaster` chooses it.
    Disaster,
}

impl Class {
    /// The faults of networks, processes, disks and clocks.
    pub const COMMON: [Self; 19] = [
        Self::Loss,
        Self::Doubling,
        Self::SlowNetwork,
        Self::Stragglers,
        Self::OneWay,
        Self::Split,
        Self::Rift,
        Self::OwnersAway,
        Self::Clog,
        Self::Kill,
        Self::PowerCut,
        Self::Blackout,
        Self::Wipe,
        Self::Restore,
        Self::SlowDisk,
        Self::FullDisk,
        Self::Damage,
        Self::Freeze,
        Self::ClockJump,
    ];

    /// The other classes that suit any layout.
    pub(crate) const OTHERS: [Self; 6] =
        [Self::Stall, Self::Drain, Self::Move, Self::Congestion, Self::Gray, Self::Burst];

    /// The classes that can be aimed at one node. Stalls and crashes are the most frequent.
    pub(crate) const AIMED: [Self; 14] = [
        Self::Stall,
        Self::Stall,
        Self::Stall,
        Self::Kill,
        Self::PowerCut,
        Self::PowerCut,
        Self::PowerCut,
        Self::Freeze,
        Self::OneWay,
        Self::SlowDisk,
        Self::Wipe,
        Self::Wipe,
        Self::Restore,
        Self::Damage,
    ];

    /// Whether it takes acknowledged writes from a disk.
    pub(crate) fn loses_data(self) -> bool {
        matches!(self, Self::Wipe | Self::Restore | Self::Damage | Self::ZoneLoss)
    }

    /// The minimum duration. A shorter fault would have no effect.
    pub(super) fn shortest_us(self) -> u64 {
        // Fallbacks coordinate only after the owners are marked down.
        if self == Self::OwnersAway { 2_000_000 } else { 100_000 }
    }

    /// The maximum duration, if each class occurs up to `often` times.
    pub(super) fn longest_us(self, often: u64) -> u64 {
        let longest_us = 16_000_000 / often.max(2);
        // Long enough for the other nodes to proceed without the paused one.
        let longest_us = if self == Self::Freeze { longest_us * 2 } else { longest_us };
        longest_us.max(self.shortest_us() + 500_000)
    }
}
