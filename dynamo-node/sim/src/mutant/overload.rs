//! The runs that expose mutants of the handling of overload and slow nodes.

use super::Mutant;
use crate::options::{Arrival, Options, Overload};

impl Mutant {
    /// Replaces the run by one with an overload or a gray failure, if this mutant needs that.
    pub(super) fn expose_overload(self, options: &mut Options) {
        let seed = options.seed;
        *options = match self {
            Self::UnboundedQueue => Options::with_overload(seed, Some(Overload::Burst(2))),
            Self::HidesSlowDisk => Options::with_overload(seed, Some(Overload::SlowDisk)),
            Self::AdmitsAnySize => {
                Options::with_overload(seed, Some(Overload::Batches(Arrival::InFourBatches)))
            }
            Self::IgnoresOutliers | Self::RestartsTimeouts => Options::with_gray_failure(seed),
            _ => return,
        };
        options.mutant = Some(self);
        options.setup.config.flaws = self.flaws();
        // `UnboundedQueue` is a bug of `world::lanes`, which streams bypass.
        options.setup.has_streams &= self != Self::UnboundedQueue;
    }
}
