//! The runs that expose the mutants of per-key consensus (rule P17).

use super::Mutant;
use crate::conditional::{BucketKind, Profile, Usage};
use crate::options::Options;

impl Mutant {
    /// Replaces the plain workload by a conditional one, if this mutant needs that.
    pub(super) fn expose_consensus(self, options: &mut Options) {
        let key = match self {
            Self::PartitionActor => (BucketKind::Siblings, Usage::Session),
            Self::SingleClockExpiry => (BucketKind::Linearizable, Usage::Lease),
            Self::ReadThenWrite | Self::IgnoresPending | Self::FallbackVotes | Self::ResendsAfterSilence => {
                (BucketKind::Linearizable, Usage::Register)
            }
            _ => return,
        };
        options.setup.has_updates = true;
        options.client_workload.clients = 1;
        options.client_workload.think_ms = 2_000;
        options.conditional = Some(Profile {
            keys: vec![key],
            turn_ms: 1_000,
            pause_ms: 200,
            aimed_per_mille: 1_000,
            upgrade_us: None,
            wipes_joiner: false,
        });
    }
}
