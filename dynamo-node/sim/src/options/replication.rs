//! The options of a run in which administrators change the replication factor.

use shared::quorum::Quorum;
use shared::wire::Protocol;

use super::Options;
use crate::administrators::AdminWorkload;
use crate::fault::Class;
use crate::rng::Rng;

/// The initial members and spares, and the values of N, the initial one first.
const LAYOUTS: [(usize, usize, &[u8]); 10] = [
    (1, 3, &[1, 3]),
    (1, 4, &[1, 2, 3, 5]),
    (3, 1, &[1, 3]),
    (3, 2, &[3, 1, 2, 4]),
    (3, 3, &[3, 5]),
    (4, 2, &[4, 3, 5]),
    (5, 1, &[3, 5]),
    (5, 1, &[5, 3]),
    (5, 2, &[5, 3]),
    (5, 1, &[5, 1, 2, 3]),
];

impl Options {
    /// Adds administrators who change the replication factor.
    #[must_use]
    pub fn changing_replicas(mut self) -> Self {
        if self.setup.changes_replicas() {
            return self;
        }
        let mut rng = Rng::new(self.seed ^ 0x04e5_12e0);
        if self.admin_workload.is_none() {
            self.admin_workload = Some(AdminWorkload::of(&self.classes, &mut rng));
            self.duration_us += 6_000_000;
        }
        let (nodes, spares, factors) = rng.pick(&LAYOUTS);
        let n = factors.first().copied().expect("an initial N");
        let majority = n / 2 + 1;
        let (r, w) = match rng.below(12) {
            0 => (1, n),
            1 => (n, 1),
            2 => (majority, n),
            3 => (n, majority),
            _ => (majority, majority),
        };
        let setup = &mut self.setup;
        (setup.nodes, setup.spares, setup.replication_factors) = (nodes, spares, factors.to_vec());
        setup.quorum = Quorum::new(n, r, w).expect("no more than N");
        // Every partition moves in each change.
        setup.partitions = setup.partitions.min(32);
        // Early releases refuse the change until they are upgraded.
        if !rng.chance(400) && setup.predates_consensus() {
            setup.protocol = Protocol::NEWEST;
        }
        if !setup.has_majority_quorums() {
            // These clients need a majority, which no explicit R or W is for every N.
            (self.conditional, self.typed) = (None, None);
        }
        self.lose_one_replica_at_most(&mut rng);
        self
    }

    /// The checks allow for what the shortest list tolerates.
    fn lose_one_replica_at_most(&mut self, rng: &mut Rng) {
        let losses: Vec<Class> = self.classes.iter().copied().filter(|class| class.loses_data()).collect();
        if !self.tolerates_a_loss() {
            self.keep_disks();
        } else if !losses.is_empty() {
            self.keep_disks();
            self.classes.push(rng.pick(&losses));
        }
    }
}
