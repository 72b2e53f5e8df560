//! The runs that expose mutants of the order of writes.

use super::Mutant;
use crate::options::Options;
use crate::races::Maintenance;

impl Mutant {
    /// Replaces the run by one with races, if this mutant needs that.
    pub(super) fn expose_races(self, options: &mut Options) {
        let maintenance = match self {
            Self::PutsSkipQueue | Self::FreesOutrankedTurn => Vec::new(),
            Self::SkipsHandover => vec![Maintenance::Drain; 6],
            _ => return,
        };
        *options = Options { mutant: Some(self), ..Options::with_races(options.seed) };
        options.setup.config.flaws = self.flaws();
        if let Some(profile) = &mut options.races {
            profile.maintenance = maintenance;
            profile.keys = 3;
        }
    }
}
