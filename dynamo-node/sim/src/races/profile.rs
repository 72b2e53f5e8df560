//! What happens to the cluster while clients race.

use crate::rng::Rng;

/// A planned operation. Where it needs a member, it usually takes the coordinator of a raced key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Maintenance {
    /// A node is drained, and the drain is undone.
    Drain,
    /// A node is drained, stopped and started again.
    Restart,
    /// A spare node joins.
    Join,
    /// A member leaves.
    Decommission,
    /// Spare nodes take the places of several owners in one plan, as when hardware is renewed.
    Renewal,
    /// The raced keys get other primaries or replicas.
    Rebalance,
    /// The clients pause until tombstones are being purged.
    Purge,
    /// The bucket is made linearizable.
    Convert,
}

/// The parameters of a run with races.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Profile {
    /// The operations, in order.
    pub maintenance: Vec<Maintenance>,
    /// How often one node is impaired afterwards.
    pub outages: u64,
    /// How many keys are raced at a time.
    pub keys: usize,
    /// How far each wall clock may be off, in milliseconds.
    pub skew_ms: u64,
}

impl Profile {
    /// Draws a profile with this many maintenance operations.
    pub fn draw(operations: u64, rng: &mut Rng) -> Self {
        use Maintenance::{Convert, Decommission, Drain, Join, Purge, Rebalance, Renewal, Restart};
        let kinds = [
            Drain,
            Drain,
            Restart,
            Restart,
            Restart,
            Join,
            Join,
            Decommission,
            Decommission,
            Rebalance,
            Rebalance,
            Renewal,
            Renewal,
            Purge,
            Convert,
        ];
        Self {
            maintenance: (0..operations).map(|_| rng.pick(&kinds)).collect(),
            outages: 0,
            keys: rng.pick(&[1, 2, 3]),
            skew_ms: rng.pick(&[0, 0, 5, 400, 20_000]),
        }
    }
}
