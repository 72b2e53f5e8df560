//! What a run found, and how to replay it.

use std::fmt;

use crate::check::Violation;
use crate::coverage::Coverage;
use crate::options::Options;
use crate::trace::Trace;

/// The result of a run.
#[derive(Debug)]
pub struct Report {
    pub options: Options,
    /// A hash of all events.
    pub hash: u64,
    pub events: u64,
    /// The simulated duration.
    pub world_us: u64,
    pub coverage: Coverage,
    /// The first violation of each check.
    pub violations: Vec<Violation>,
    /// Empty unless tracing was enabled.
    pub trace: Trace,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { options, hash, events, world_us, .. } = self;
        write!(f, "seed {} hash {hash:016x} events {events} seconds {}", options.seed, world_us / 1_000_000)?;
        if self.violations.is_empty() {
            return Ok(());
        }
        self.violations.iter().try_for_each(|violation| write!(f, "\nVIOLATION {violation}"))?;
        if let Some(profile) = &options.gray {
            let setup = &options.setup;
            let zones = if setup.zones == 0 { setup.nodes } else { setup.zones };
            write!(
                f,
                "\nnodes {}, zones {zones}, shards {}, {profile}",
                setup.nodes,
                setup.config.shards.get()
            )?;
        } else {
            write!(f, "\n{options:?}")?;
        }
        let mutant = options.mutant.map_or_default(|mutant| format!(" --mutant {}", mutant.name()));
        write!(f, "\nreplay: dynamo-sim --seed {}{}{mutant} --trace", options.seed, options.presets)
    }
}
