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
            return write!(f, "\nreplay: dynamo-sim --seed {} --gray --trace", options.seed);
        }
        let mutant = options.mutant.map(|mutant| format!(" --mutant {}", mutant.name())).unwrap_or_default();
        let rough = if options.is_rough { " --rough" } else { "" };
        if options.setup.has_local_quorums() {
            return write!(
                f,
                "\n{options:#?}\nreplay: dynamo-sim --seed {} --sites{rough} --trace",
                options.seed
            );
        }
        let focus = if options.is_focused { " --conditional" } else { "" };
        let typed = if options.is_focused_on_types { " --typed" } else { "" };
        let races = if options.races.is_some() { " --races" } else { "" };
        let overload = if options.overload.is_some() { " --overload" } else { "" };
        let zones = if options.setup.wan.is_some() && options.overload.is_none() { " --zones" } else { "" };
        let replicas = if options.setup.changes_replicas() { " --replicas" } else { "" };
        write!(
            f,
            "\n{options:#?}\nreplay: dynamo-sim --seed {}{races}{overload}{rough}{focus}{typed}{zones}{replicas}{mutant} --trace",
            options.seed
        )
    }
}
