//! `conflict watch`: polls the conflict indexes in token order, and reports what changed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use shared::id::BucketId;

use super::memory::{Memory, Transition, TransitionKind};
use super::survey::{Conditions, Coverage, Surveyor};
use crate::command::place::KeyLines;
use crate::form::conflict::ConflictForm;
use crate::output::Format;
use crate::prelude::*;
use crate::stdio;
use crate::units::duration;

/// The watch fails once no node has responded for this long.
const SILENCE_MAX: Duration = Duration::from_mins(2);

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
    conditions: Conditions,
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

impl Verb for ConflictWatch {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl conflict watch",
        "dynamo-ctl conflict watch --resolved --interval 10s >> conflicts.jsonl",
        "dynamo-ctl conflict watch --bucket default -o name -0 | xargs -0 -n1 dynamo-ctl conflict resolve --union --",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        tokio::select! {
            ended = self.watch(app) => ended,
            () = stdio::nobody_reads() => Err(Stop::ClosedPipe),
        }
    }
}

impl ConflictWatch {
    async fn watch(&self, app: &mut App) -> Result<Exit, Stop> {
        let mut surveyor = Surveyor::new(app).await?;
        let bucket = self.bucket.as_ref().map(|name| surveyor.bucket(name)).transpose()?;
        let mut memory = Memory::default();
        let mut company = Company::default();
        let mut names = Names::default();
        loop {
            names.learn(&surveyor.map);
            let (happened, coverage) = self.look(&surveyor, bucket, &mut memory).await?;
            company.note(&coverage, &mut app.output)?;
            if memory.is_full() && !company.has_said_full {
                company.has_said_full = true;
                app.output.note("too many conflicts to track: part of the ring is not being watched");
            }
            for happened in &happened {
                self.tell(&mut app.output, &surveyor, &names, happened)?;
            }
            app.output.flush()?;
            tokio::time::sleep(self.interval).await;
            // On failure, keep the old member list; the next poll reports unreachable nodes.
            let _ = surveyor.refresh().await;
        }
    }

    /// Polls all members once.
    async fn look(
        &self,
        surveyor: &Surveyor,
        bucket: Option<BucketId>,
        memory: &mut Memory,
    ) -> Result<(Vec<Transition>, Coverage), Problem> {
        let now_ms = now_ms();
        let mut survey = surveyor.survey(&self.conditions.at_any_time().asked(bucket, now_ms)?);
        let mut look = memory.look();
        while let Some(next) = survey.next().await {
            let fits = self.conditions.fit(&next.note, now_ms);
            if !look.see(next, surveyor.nodes(), fits) {
                break;
            }
        }
        let coverage = survey.end();
        let happened = look.end(&coverage.silent_nodes);
        Ok((happened, coverage))
    }

    fn tell(
        &self,
        output: &mut Output,
        surveyor: &Surveyor,
        names: &Names,
        happened: &Transition,
    ) -> std::io::Result<()> {
        let is_wanted = match happened.what {
            TransitionKind::Existing => self.existing,
            TransitionKind::Resolved => self.resolved,
            TransitionKind::Arisen | TransitionKind::Changed => true,
        };
        if !is_wanted {
            return Ok(());
        }
        let (map, now_ms) = (&surveyor.map, now_ms());
        let (encoding, nodes) = (self.conditions.key_encoding, surveyor.nodes());
        let mut conflict = ConflictForm::new(&happened.conflict, map, nodes, encoding, now_ms);
        if let Some(name) = names.0.get(&happened.conflict.bucket) {
            conflict.bucket.clone_from(name);
        }
        if output.format() == Format::Name {
            return KeyLines::new(encoding, self.null).print(output, &conflict.written);
        }
        output.json_line("conflict-event", &Event { what: happened.what, seen: moment(now_ms), conflict })
    }
}

/// Bucket names by id. Deleted buckets are retained, so that their last events use the familiar name.
#[derive(Debug, Default)]
struct Names(BTreeMap<BucketId, String>);

impl Names {
    fn learn(&mut self, map: &ClusterMap) {
        self.0.extend(map.buckets.iter().map(|(id, bucket)| (*id, bucket.name.to_string())));
    }
}

/// Tracks which nodes respond, so that each change is reported once.
#[derive(Debug, Default)]
struct Company {
    silent: BTreeSet<String>,
    has_said_full: bool,
    /// When the last responding node became unreachable.
    alone_since: Option<Instant>,
}

impl Company {
    fn note(&mut self, coverage: &Coverage, output: &mut Output) -> Result<(), Problem> {
        let silent: BTreeSet<String> = coverage.silent_names().into_iter().collect();
        for name in silent.difference(&self.silent) {
            output.note(&format!("cannot query {name}; conflicts that exist only there are not reported"));
        }
        for name in self.silent.difference(&silent) {
            output.note(&format!("{name} is reachable again"));
        }
        self.silent = silent;
        if !coverage.is_nobody_there() {
            self.alone_since = None;
            return Ok(());
        }
        let since = *self.alone_since.get_or_insert_with(Instant::now);
        if since.elapsed() <= SILENCE_MAX {
            return Ok(());
        }
        let problem =
            Problem::new(Exit::NoNode, "no-node-reachable", "timed out waiting for any node to respond");
        Err(problem.try_this("run `dynamo-ctl status` to see which nodes are down"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::form::sample;

    #[test]
    fn a_deleted_bucket_keeps_its_name() {
        let (mut names, mut map) = (Names::default(), sample::map());
        let (id, bucket) =
            map.buckets.iter().next().map(|(id, bucket)| (*id, bucket.name.to_string())).unwrap();
        names.learn(&map);
        map.buckets.clear();
        names.learn(&map);
        assert_eq!(names.0[&id], bucket);
    }
}
