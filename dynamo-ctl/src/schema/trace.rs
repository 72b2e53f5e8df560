//! The steps of a traced request, as JSON and as a waterfall.

use std::collections::BTreeMap;

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::client::ClockEntry;
use dynamo_types::wire::conditional::{RoundEvent, RoundPhase, RoundStep, UpdateTrace};
use dynamo_types::wire::trace::{Trace, TraceEvent, TraceStep};
use dynamo_types::wire::update::Version;
use serde::Serialize;

use crate::output::{Column, Item, Tone, cell};
use crate::schema::clock::{ClockEntryForm, disambiguate_incarnations, format_clock};
use crate::units::format_micros;

/// The width of a bar, in characters.
const BAR: u64 = 28;

/// What the marks in a bar mean.
pub const LEGEND: &str = "> request, = waiting, | response, x failure, Q quorum, + read repair or hint";

/// A trace event. Fields that do not apply to its step are null.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct EventForm {
    /// Microseconds since the coordinator began.
    pub at_us: u64,
    pub node: String,
    pub node_id: String,
    pub step: &'static str,
    /// In a consensus round: read, prepare, accept or commit. In a convergent update: read or replicate.
    pub phase: Option<&'static str>,
    pub stands_in_for: Option<String>,
    pub clock: Option<Vec<ClockEntryForm>>,
    pub dots: Option<Vec<ClockEntryForm>>,
    pub same: Option<bool>,
    pub counts: Option<bool>,
    pub note: Option<String>,
    pub durability: Option<Durability>,
    pub reached: Option<u8>,
    pub reason: Option<String>,
    #[serde(skip)]
    bar: String,
    #[serde(skip)]
    time: String,
    #[serde(skip)]
    part: NodeRole,
}

/// A node's role in a request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum NodeRole {
    /// A replica in a read.
    #[default]
    Read,
    /// The coordinator of a read.
    ReadCoordinator,
    /// A replica in a write.
    Write,
    /// The coordinator of a write.
    WriteCoordinator,
    /// A convergent update, whose quorums need not be majorities.
    Convergent,
}

/// The events of a get or put, in order.
pub fn events(trace: &Trace, is_write: bool, map: &ClusterMap) -> Vec<EventForm> {
    waterfall(&trace.events, trace.coordinator, is_write, map)
}

/// Whether an update that was allowed to run without consensus did so.
pub fn is_convergent(trace: &UpdateTrace) -> bool {
    match &trace.result {
        Ok(updated) => updated.version == Version::unknown(),
        Err(Failure::NoMajority { .. }) => false,
        Err(_) => {
            trace.events.iter().all(|event| matches!(event.phase, RoundPhase::Read | RoundPhase::Replicate))
        }
    }
}

/// The events of an update, in order and with their phases.
pub fn rounds(trace: &UpdateTrace, is_convergent: bool, map: &ClusterMap) -> Vec<EventForm> {
    let convert = |event: &RoundEvent| {
        let step = match &event.step {
            RoundStep::Sent => TraceStep::Asked { stands_in_for: None },
            RoundStep::Acknowledged => {
                TraceStep::Answered { clock: vec![], dots: vec![], same: false, counts: true, note: None }
            }
            RoundStep::Majority => TraceStep::Quorum { reached: trace.needed },
            RoundStep::Failed(reason) => TraceStep::Failed { reason: reason.clone() },
            RoundStep::Retry(us) => {
                TraceStep::Failed { reason: format!("round abandoned; retrying in {}", format_micros(*us)) }
            }
            other => TraceStep::Failed { reason: format!("{other:?}") },
        };
        TraceEvent { at_us: event.at_us, node: event.node, step }
    };
    let steps: Vec<_> = trace.events.iter().map(convert).collect();
    let forms = waterfall(&steps, trace.proposer, false, map).into_iter().zip(&trace.events);
    forms
        .map(|(form, event)| EventForm {
            phase: Some(event.phase.name()),
            clock: None,
            dots: None,
            same: None,
            // The trace has only W.
            reached: if is_convergent && event.phase == RoundPhase::Read { None } else { form.reached },
            part: if is_convergent { NodeRole::Convergent } else { form.part },
            ..form
        })
        .collect()
}

fn waterfall(steps: &[TraceEvent], coordinator: NodeId, is_write: bool, map: &ClusterMap) -> Vec<EventForm> {
    let end_us = steps.iter().map(|event| event.at_us).max().unwrap_or(0);
    let width = format_micros(end_us).len();
    let mut asked_us = BTreeMap::<NodeId, u64>::new();
    let form = |event: &TraceEvent| {
        if matches!(event.step, TraceStep::Asked { .. }) {
            asked_us.insert(event.node, event.at_us);
        }
        let since_us = asked_us.get(&event.node).copied();
        EventForm {
            bar: bar(event, since_us, end_us),
            time: format!("{:>width$}", format_micros(event.at_us)),
            part: match (is_write, event.node == coordinator) {
                (false, false) => NodeRole::Read,
                (false, true) => NodeRole::ReadCoordinator,
                (true, false) => NodeRole::Write,
                (true, true) => NodeRole::WriteCoordinator,
            },
            ..EventForm::new(event, map)
        }
    };
    let mut events: Vec<EventForm> = steps.iter().map(form).collect();
    let clocks = events.iter_mut().flat_map(|event| event.clock.iter_mut().chain(&mut event.dots));
    disambiguate_incarnations(clocks.flatten());
    events
}

impl EventForm {
    fn new(event: &TraceEvent, map: &ClusterMap) -> Self {
        let entries =
            |entries: &[ClockEntry]| entries.iter().map(|entry| ClockEntryForm::of(entry, map)).collect();
        let name = |node: &Option<NodeId>| node.map(|node| map.name_of(node));
        let mut form = Self {
            at_us: event.at_us,
            node: map.name_of(event.node),
            node_id: event.node.to_string(),
            ..Self::default()
        };
        match &event.step {
            TraceStep::Asked { stands_in_for } => {
                form.step = "asked";
                form.stands_in_for = name(stands_in_for);
            }
            TraceStep::Answered { clock, dots, same, counts, note } => {
                form.step = "answered";
                form.clock = Some(entries(clock));
                form.dots = Some(entries(dots));
                form.same = Some(*same);
                form.counts = Some(*counts);
                form.note.clone_from(note);
            }
            TraceStep::Minted { dot, clock } => {
                form.step = "minted";
                form.dots = Some(dot.iter().map(|dot| ClockEntryForm::of(dot, map)).collect());
                form.clock = Some(entries(clock));
            }
            TraceStep::Stored { stands_in_for, durability, counts } => {
                form.step = "stored";
                form.stands_in_for = name(stands_in_for);
                form.durability = Some(*durability);
                form.counts = Some(*counts);
            }
            TraceStep::Failed { reason } => {
                form.step = "failed";
                form.reason = Some(reason.clone());
            }
            TraceStep::Quorum { reached } => {
                form.step = "quorum";
                form.reached = Some(*reached);
            }
            TraceStep::Repaired => form.step = "repaired",
            TraceStep::Hinted => form.step = "hinted",
        }
        form
    }

    fn description(&self) -> String {
        if let Some(phase) = self.phase {
            let description = match self.step {
                "asked" => "sent",
                "answered" => "acknowledged",
                "quorum" if self.part == NodeRole::Convergent => "quorum reached",
                "quorum" => "majority reached",
                _ => self.reason.as_deref().unwrap_or_default(),
            };
            return format!("{phase}: {description}");
        }
        let fallback_for = self.stands_in_for.as_deref();
        let clock = || format_clock(self.clock.as_deref().unwrap_or_default());
        match self.step {
            "asked" => {
                let asked = match self.part {
                    NodeRole::Read | NodeRole::ReadCoordinator => "read requested",
                    NodeRole::Write | NodeRole::Convergent => "write sent",
                    NodeRole::WriteCoordinator => "write received",
                };
                fallback_for
                    .map_or_else(|| asked.to_owned(), |owner| format!("{asked}, as fallback for {owner}"))
            }
            "answered" => format!("{}; {}", self.describe_versions(), self.describe_counted()),
            "minted" => match self.dots.as_deref() {
                Some([dot]) => format!("assigned dot {}; vector clock {}", dot.notation(), clock()),
                _ => format!("duplicate request, not written again; vector clock {}", clock()),
            },
            "stored" => {
                let durability = self.durability.unwrap_or_default();
                let kept = fallback_for
                    .map_or_else(|| "stored".to_owned(), |owner| format!("stored as a hint for {owner}"));
                format!("{kept}, {durability}; {}", self.describe_counted())
            }
            "quorum" => {
                format!("quorum of {} reached; response sent to the client", self.reached.unwrap_or(0))
            }
            "repaired" => "stale replica; read repair sent".to_owned(),
            "hinted" => "write queued for hinted handoff".to_owned(),
            _ => self.reason.clone().unwrap_or_default(),
        }
    }

    fn describe_versions(&self) -> String {
        let dots = self.dots.as_deref().unwrap_or_default();
        let clock = self.clock.as_deref().unwrap_or_default();
        if dots.is_empty() && clock.is_empty() {
            return "not found".to_owned();
        }
        let dots: Vec<String> = dots.iter().map(ClockEntryForm::notation).collect();
        let dots = if dots.is_empty() { "no versions".to_owned() } else { dots.join(" ") };
        let same = if self.same == Some(true) && self.part == NodeRole::Read {
            ", same as the coordinator"
        } else {
            ""
        };
        format!("has {dots}, clock {}{same}", format_clock(clock))
    }

    fn describe_counted(&self) -> String {
        let counts = if self.counts == Some(true) { "counted" } else { "not counted" };
        self.note.as_ref().map_or_else(|| counts.to_owned(), |note| format!("{counts}: {note}"))
    }

    fn tone(&self) -> Tone {
        match (self.step, self.counts) {
            ("failed", _) => Tone::Bad,
            (_, Some(false)) | ("repaired" | "hinted", _) => Tone::Warning,
            ("quorum", _) | (_, Some(true)) => Tone::Good,
            _ => Tone::Plain,
        }
    }
}

/// Draws an event on a timeline from 0 to `end_us`. A response also shows the wait since `since_us`, when the
/// request was sent.
fn bar(event: &TraceEvent, since_us: Option<u64>, end_us: u64) -> String {
    let place =
        |at_us: u64| (u128::from(at_us) * u128::from(BAR - 1)).checked_div(u128::from(end_us)).unwrap_or(0);
    let cells = |number: u128| usize::try_from(number).unwrap_or(0);
    let at = cells(place(event.at_us));
    let mark = match event.step {
        TraceStep::Asked { .. } => '>',
        TraceStep::Answered { .. } | TraceStep::Stored { .. } | TraceStep::Minted { .. } => '|',
        TraceStep::Failed { .. } => 'x',
        TraceStep::Quorum { .. } => 'Q',
        TraceStep::Repaired | TraceStep::Hinted => '+',
    };
    let from = match since_us {
        Some(since_us) if matches!(mark, '|' | 'x') => cells(place(since_us)).min(at),
        _ => at,
    };
    let cells = std::iter::repeat_n(' ', from).chain(std::iter::repeat_n('=', at - from)).chain([mark]);
    cells.collect()
}

impl Item for EventForm {
    const KIND: &str = "event";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("AT", |row| cell(&row.time)),
        Column::new("", |row| cell(&row.bar).toned(row.tone())),
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("EVENT", |row| cell(row.description()).toned(row.tone())),
        Column::wide("ID", |row| cell(&row.node_id)),
    ];

    fn name(&self) -> String {
        format!("{} {}", self.node, self.step)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use dynamo_types::context::Context;
    use dynamo_types::error::Failure;
    use dynamo_types::wire::client::{Got, Written};
    use dynamo_types::wire::trace::TracedAnswer;

    use super::*;
    use crate::output::tests::captured;
    use crate::output::{Document, Format};
    use crate::schema::sample;
    use crate::schema::verdict::TraceOutcome;

    fn entry(node: u64, counter: u64) -> ClockEntry {
        ClockEntry { actor: node * 16, node: Some(NodeId(node)), counter, wall_ms: sample::NOON_MS }
    }

    fn event(at_us: u64, node: u64, step: TraceStep) -> TraceEvent {
        TraceEvent { at_us, node: NodeId(node), step }
    }

    fn answered(counter: u64, counts: bool, note: Option<&str>) -> TraceStep {
        let dots: Vec<ClockEntry> = (counter > 0).then(|| entry(1, counter)).into_iter().collect();
        let same = counter == 4;
        TraceStep::Answered { clock: dots.clone(), dots, same, counts, note: note.map(str::to_owned) }
    }

    /// A read in which node-1 is current, node-2 is stale and node-3 is down.
    pub(crate) fn read() -> Trace {
        let asked = || TraceStep::Asked { stands_in_for: None };
        let events = vec![
            event(12, 1, asked()),
            event(15, 2, asked()),
            event(18, 3, asked()),
            event(40, 1, answered(4, true, None)),
            event(900, 2, answered(3, true, None)),
            event(905, 1, TraceStep::Quorum { reached: 2 }),
            event(910, 2, TraceStep::Repaired),
            event(1310, 3, TraceStep::Failed { reason: "no answer for 1s".into() }),
        ];
        let got = Got {
            context: Context::new("seen").unwrap(),
            siblings: Vec::new(),
            clock: Vec::new(),
            replicas: 2,
            ancestors: Vec::new(),
        };
        Trace {
            coordinator: NodeId(1),
            owners: [1, 2, 3].map(NodeId).into(),
            needed: 2,
            events,
            result: Ok(TracedAnswer::Got(got)),
        }
    }

    fn printed(trace: &Trace, is_write: bool, format: Format) -> String {
        let (mut output, out, _) = captured(Some(format), false);
        let items = events(trace, is_write, &sample::map());
        output
            .document(&Document {
                kind: "trace",
                head: (),
                lines: vec![TraceOutcome::of(trace).line()],
                items,
            })
            .unwrap();
        out.text()
    }

    #[test]
    fn a_read_is_a_waterfall() {
        insta::assert_snapshot!(printed(&read(), false, Format::Table));
    }

    #[test]
    fn a_write_tells_who_minted_who_stored_and_for_whom() {
        let stored = |fallback_for: Option<u64>, counts| TraceStep::Stored {
            stands_in_for: fallback_for.map(NodeId),
            durability: Durability::Synced,
            counts,
        };
        let written = Written {
            context: None,
            siblings: 2,
            siblings_max: 64,
            replicas: 2,
            fallbacks: 1,
            durability: Durability::Synced,
        };
        let trace = Trace {
            events: vec![
                event(
                    0,
                    1,
                    TraceStep::Minted { dot: Some(entry(1, 5)), clock: vec![entry(1, 5), entry(2, 1)] },
                ),
                event(2, 2, TraceStep::Asked { stands_in_for: Some(NodeId(3)) }),
                event(2, 3, TraceStep::Failed { reason: "it is down".into() }),
                event(2, 3, TraceStep::Hinted),
                event(1_000_000, 1, stored(None, true)),
                event(2_500_000, 2, stored(Some(3), true)),
                event(2_500_000, 1, TraceStep::Quorum { reached: 2 }),
            ],
            result: Ok(TracedAnswer::Written(written)),
            ..read()
        };
        insta::assert_snapshot!(printed(&trace, true, Format::Table));
    }

    #[test]
    fn json_has_every_field_of_each_step() {
        let mut trace = read();
        trace.events.truncate(5);
        trace.events[4].step = answered(0, false, Some("it was not compared since it started"));
        trace.result = Err(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 1 });
        let lines = printed(&trace, false, Format::Jsonl);
        let last: serde_json::Value = serde_json::from_str(lines.lines().last().unwrap()).unwrap();
        assert_eq!(
            (&last["step"], &last["at_us"], &last["node"]),
            (&"answered".into(), &900.into(), &"node-2".into())
        );
        assert_eq!((&last["counts"], &last["dots"]), (&false.into(), &serde_json::json!([])));
        assert_eq!(last["note"], "it was not compared since it started");
        let verdict = TraceOutcome::of(&trace);
        assert_eq!((verdict.ok, verdict.code), (false, Some("quorum-not-met")));
        assert!(verdict.line().starts_with("failed: quorum not met: 1 of 2"), "{}", verdict.line());
    }

    #[test]
    fn formats_microseconds_compactly() {
        assert_eq!(
            [0, 999, 1_000, 12_345, 2_500_000].map(format_micros),
            ["0us", "999us", "1.00ms", "12.34ms", "2.50s"]
        );
    }
}
