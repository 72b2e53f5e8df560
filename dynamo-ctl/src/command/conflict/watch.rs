//! `conflict watch`: polls the conflict indexes in token order, and reports what changed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::filters::Filters;
use super::tracker::{ConflictTracker, Transition, TransitionKind};
use crate::args::data_args::KeyLines;
use crate::cluster::conflicts::{Coverage, Surveyor};
use crate::output::Format;
use crate::prelude::*;
use crate::schema::conflict::ConflictForm;
use crate::stdio;
use crate::units::duration;

/// The watch fails once no node has responded for this long.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_mins(2);

/// Report conflicts as they arise, as JSON lines.
///
/// Polls the conflict index of every member at each --interval. A line has the fields of `conflict list`, and
/// an `event`: `arisen`, `changed` (more, fewer or newer siblings), or with --resolved also `resolved`. With
/// -o name only the keys are printed.
///
/// A conflict arises when it first matches the filters, and is then followed until it is resolved, even if it
/// stops matching. Conflicts that exist at the start are reported only with --existing. An unreachable node
/// is reported once on standard error, and conflicts that exist only there do not count as resolved.
#[derive(Debug, Args)]
pub(super) struct ConflictWatch {
    /// Only this bucket [default: all].
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    #[command(flatten)]
    filters: Filters,
    /// Polling interval.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = duration)]
    interval: Duration,
    /// Also report resolved conflicts.
    #[arg(long)]
    resolved: bool,
    /// Report existing conflicts first.
    #[arg(long)]
    existing: bool,
    /// With -o name: end each key with NUL instead of a newline.
    #[arg(short = '0', long)]
    null: bool,
}

/// One line of output.
#[derive(Debug, Serialize)]
struct Event {
    #[serde(rename = "event")]
    what: TransitionKind,
    /// When the event was observed.
    seen: String,
    #[serde(flatten)]
    conflict: ConflictForm,
}

impl Subcommand for ConflictWatch {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict watch",
        "dynamo-ctl conflict watch --resolved --interval 10s >> conflicts.jsonl",
        "dynamo-ctl conflict watch --bucket default -o name -0 | xargs -0 -n1 dynamo-ctl conflict resolve --yes --",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        tokio::select! {
            result = self.watch(app) => result,
            () = stdio::stdout_closed() => Err(Stop::ClosedPipe),
        }
    }
}

impl ConflictWatch {
    async fn watch(&self, app: &mut App) -> Result<Exit, Stop> {
        let mut surveyor = Surveyor::new(app).await?;
        let bucket = self.bucket.as_ref().map(|name| surveyor.bucket(name)).transpose()?;
        let mut tracker = ConflictTracker::default();
        let mut reachability = Reachability::default();
        let mut names = BucketNames::default();
        loop {
            names.learn(&surveyor.map);
            let (transitions, coverage) = self.poll(&surveyor, bucket, &mut tracker).await?;
            reachability.note(&coverage, &mut app.output)?;
            if tracker.is_full() && !reachability.has_warned_full {
                reachability.has_warned_full = true;
                app.output.note("too many conflicts to track: part of the ring is not being watched");
            }
            for transition in &transitions {
                self.print_event(&mut app.output, &surveyor, &names, transition)?;
            }
            app.output.flush()?;
            tokio::time::sleep(self.interval).await;
            // On failure, keep the old member list; the next poll reports unreachable nodes.
            let _ = surveyor.refresh().await;
        }
    }

    /// Polls all members once.
    async fn poll(
        &self,
        surveyor: &Surveyor,
        bucket: Option<BucketId>,
        tracker: &mut ConflictTracker,
    ) -> Result<(Vec<Transition>, Coverage), Problem> {
        let now_ms = now_ms();
        let mut survey = surveyor.survey(&self.filters.without_volatile_filters().query(bucket, now_ms)?);
        let mut poll = tracker.poll();
        while let Some(next) = survey.next().await {
            let fits = self.filters.matches(&next.note, now_ms);
            if !poll.observe(next, &surveyor.nodes, fits) {
                break;
            }
        }
        let coverage = survey.end();
        let transitions = poll.end(&coverage.unreachable_nodes);
        Ok((transitions, coverage))
    }

    fn print_event(
        &self,
        output: &mut Output,
        surveyor: &Surveyor,
        names: &BucketNames,
        transition: &Transition,
    ) -> std::io::Result<()> {
        let is_wanted = match transition.what {
            TransitionKind::Existing => self.existing,
            TransitionKind::Resolved => self.resolved,
            TransitionKind::Arisen | TransitionKind::Changed => true,
        };
        if !is_wanted {
            return Ok(());
        }
        let map = &surveyor.map;
        let now_ms = now_ms();
        let encoding = self.filters.key_encoding;
        let nodes = &surveyor.nodes;
        let mut conflict = ConflictForm::new(&transition.conflict, map, nodes, encoding, now_ms);
        if let Some(name) = names.0.get(&transition.conflict.bucket) {
            conflict.bucket.clone_from(name);
        }
        if output.format() == Format::Name {
            return KeyLines::new(encoding, self.null).print(output, &conflict.written);
        }
        let event = Event { what: transition.what, seen: format_timestamp(now_ms), conflict };
        output.json_line("conflict-event", &event)
    }
}

/// Tracks which nodes respond, so that each change is reported once.
#[derive(Debug, Default)]
struct Reachability {
    silent: BTreeSet<String>,
    has_warned_full: bool,
    /// When the last responding node became unreachable.
    all_unreachable_since: Option<Instant>,
}

impl Reachability {
    fn note(&mut self, coverage: &Coverage, output: &mut Output) -> Result<(), Problem> {
        let silent: BTreeSet<String> = coverage.unreachable_names().into_iter().collect();
        for name in silent.difference(&self.silent) {
            output.note(&format!("cannot query {name}; conflicts that exist only there are not reported"));
        }
        for name in self.silent.difference(&silent) {
            output.note(&format!("{name} is reachable again"));
        }
        self.silent = silent;
        if !coverage.is_all_unreachable() {
            self.all_unreachable_since = None;
            return Ok(());
        }
        let since = *self.all_unreachable_since.get_or_insert_with(Instant::now);
        if since.elapsed() <= UNREACHABLE_TIMEOUT {
            return Ok(());
        }
        let problem =
            Problem::new(Exit::NoNode, "no-node-reachable", "timed out waiting for any node to respond");
        Err(problem.with_hint("run `dynamo-ctl status` to see which nodes are down"))
    }
}

/// Bucket names by id. Deleted buckets are retained, so that their last events use the familiar name.
#[derive(Debug, Default)]
struct BucketNames(BTreeMap<BucketId, String>);

impl BucketNames {
    fn learn(&mut self, map: &ClusterMap) {
        self.0.extend(map.buckets.iter().map(|(id, bucket)| (*id, bucket.name.to_string())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_deleted_bucket_keeps_its_name() {
        let mut names = BucketNames::default();
        let mut map = sample::map();
        let (id, bucket) =
            map.buckets.iter().next().map(|(id, bucket)| (*id, bucket.name.to_string())).unwrap();
        names.learn(&map);
        map.buckets.clear();
        names.learn(&map);
        assert_eq!(names.0[&id], bucket);
    }
}
