//! The options of a run in which administrators change the replication factor.

use dynamo_types::quorum::Quorum;

use super::Options;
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
    pub(super) fn draw_replication_factors(&mut self, rng: &mut Rng) {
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
        setup.nodes = nodes;
        setup.spares = spares;
        setup.replication_factors = factors.to_vec();
        setup.quorum = Quorum::new(n, r, w).expect("no more than N");
        if !setup.has_majority_quorums() {
            // These clients need a majority, which no explicit R or W is for every N.
            self.conditional = None;
            self.typed = None;
        }
        // The checks allow for what the shortest list tolerates.
        let losses: Vec<Class> = self.classes.extract_if(.., |class| class.loses_data()).collect();
        if self.tolerates_a_loss() && !losses.is_empty() {
            self.classes.push(rng.pick(&losses));
        }
    }
}
