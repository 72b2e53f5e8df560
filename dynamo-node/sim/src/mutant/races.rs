//! The mutants of the order of writes and of failover, and the runs that expose them.

use dynamo_types::error::{Failure, Outcome};
use dynamo_types::wire::rpc::{Request, Response, Verb};

use super::Mutant;
use crate::options::Options;
use crate::races::Maintenance;
use crate::world::World;

impl Mutant {
    /// Replaces the run by one with races, if this mutant needs that.
    pub(super) fn expose_races(self, options: &mut Options) {
        let seed = options.seed;
        *options = match self {
            Self::PutsSkipQueue => with_maintenance(seed, Vec::new()),
            Self::SkipsHandover => with_maintenance(seed, vec![Maintenance::Drain; 6]),
            Self::IgnoresEpochs
            | Self::IgnoresAge
            | Self::FailsReroutedPuts
            | Self::WithholdsUnknownOutcomes => Options::with_failover(seed),
            _ => return,
        };
        options.mutant = Some(self);
        options.setup.config.flaws = self.flaws();
    }

    /// Applies the mutant to the response to a raced request. Returns whether its gateway gets the response.
    pub(crate) fn reaches_gateway(self, world: &World, request: &Request, response: &mut Response) -> bool {
        let is_rerouted = world
            .coordination
            .forwards(request.id)
            .windows(2)
            .any(|pair| matches!(pair, [(_, first), (_, next)] if first != next));
        let is_unknown = response.result.as_ref().is_err_and(|failure| failure.outcome() == Outcome::Unknown);
        match (self, &request.verb) {
            (Self::FailsReroutedPuts, Verb::Put(_)) if is_rerouted => {
                response.result = Err(Failure::OutcomeUnknown { needed: 1, reached: 0 });
                response.is_final = true;
            }
            (Self::WithholdsUnknownOutcomes, Verb::Update(_)) => return !is_unknown,
            _ => {}
        }
        true
    }
}

fn with_maintenance(seed: u64, maintenance: Vec<Maintenance>) -> Options {
    let mut options = Options::with_races(seed);
    if let Some(profile) = &mut options.races {
        profile.maintenance = maintenance;
        profile.keys = 3;
    }
    options
}
