//! The runs that expose the mutants of reads across zones (rule P10).

use dynamo_types::quorum::Quorum;

use super::Mutant;
use crate::options::Options;
use crate::wan::Wan;

impl Mutant {
    /// Spreads the cluster over distant zones, if this mutant needs that.
    pub(super) fn expose_distance(self, options: &mut Options) {
        // With near owners, a key has one coordinator, which rarely lacks the highest stamp.
        if !matches!(self, Self::DigestTrusted | Self::HidesHigherStamp) {
            return;
        }
        let setup = &mut options.setup;
        setup.nodes = 3;
        setup.zones = 3;
        setup.wan = Some(Wan { latencies_us: [15_000; 3], bytes_per_second: 125_000_000 });
        if self == Self::DigestTrusted {
            // A coordinator in the zone without a replica has no record to compare with.
            setup.quorum = Quorum::new(2, 2, 1).expect("no more than N");
            options.client_workload.quorums = Some((2, 1));
        }
    }
}
