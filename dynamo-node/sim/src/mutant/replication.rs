//! The runs that expose the mutants of a change of the replication factor (rule P14).

use dynamo_types::quorum::Quorum;

use super::Mutant;
use crate::options::Options;

impl Mutant {
    /// Lets the replication factor alternate between 3 and 5, if this mutant needs that.
    pub(super) fn expose_replication(self, options: &mut Options) {
        let n = match self {
            Self::StayersSkipFilling => 5,
            Self::OneWriteQuorum => 3,
            _ => return,
        };
        let setup = &mut options.setup;
        setup.nodes = 5;
        setup.spares = 1;
        setup.replication_factors = vec![3, 5];
        setup.quorum = Quorum::majority(n).expect("a small N");
        // Later writes and anti-entropy soon hide a missed write.
        options.client_workload.keys = 32;
        setup.config.repair_interval_ms = 5_000;
    }
}
