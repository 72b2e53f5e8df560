//! The runs that expose mutants of the handling of overload.

use super::Mutant;
use crate::options::{Options, Overload};

impl Mutant {
    /// Replaces the run by one with an overload, if this mutant needs that.
    pub(super) fn expose_overload(self, options: &mut Options) {
        let overload = match self {
            Self::UnboundedQueue => Overload::Burst(2),
            Self::HidesSlowDisk => Overload::SlowDisk,
            _ => return,
        };
        *options = Options { mutant: Some(self), ..Options::with_overload(options.seed, Some(overload)) };
        // `UnboundedQueue` is a bug of `world::lanes`, which streams bypass.
        options.setup.has_streams = false;
    }
}
