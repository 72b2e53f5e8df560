//! Waits while nodes deliver or drop hints, and reports the outcome for each.

use dynamo_types::wire::hint::HintsView;
use dynamo_types::wire::observed::background::JobKind;

use crate::command::hint::read::HintReports;
use crate::poll::Poller;
use crate::prelude::*;
use crate::progress::{Display, Gauge, Mode, Progress};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

const RESUME_HINT: &str = "the nodes continue in the background; check progress with `dynamo-ctl hint list`";

/// The outcome for the hints that one node holds for one owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    /// Not started, as in a dry run.
    Would,
    /// In progress.
    Begun,
    /// All hints were delivered or dropped.
    Done,
    /// Some hints remain.
    Stays,
    /// The node was unreachable or rejected the request.
    Failed,
}

/// The progress of one node's hints for one owner.
#[derive(Debug, Serialize)]
pub(crate) struct DeliveryRow {
    pub(super) node: String,
    pub(super) owner: String,
    #[serde(skip)]
    pub(super) node_id: NodeId,
    #[serde(skip)]
    pub(super) owner_id: NodeId,
    /// The number of hints at the start.
    pub(super) before: u64,
    /// The number of hints at the latest poll.
    pub(super) left: u64,
    pub(super) outcome: Outcome,
    /// Why hints remain, or why the request failed.
    pub(super) why: Option<String>,
    #[serde(skip)]
    pub(super) problem: Option<Problem>,
}

impl DeliveryRow {
    /// One initial row for each holder and owner, optionally restricted to one owner.
    pub(super) fn all(members: &Members, kept: &HintReports, owner: Option<NodeId>) -> Vec<Self> {
        let of_node = |(node, view): &(NodeView, HintsView)| {
            let wanted = view.kept.iter().filter(|kept| owner.is_none_or(|owner| kept.owner == owner));
            let line = |kept: &dynamo_types::wire::hint::HintsKept| Self {
                node: node.name.to_string(),
                owner: members.name_of(kept.owner),
                node_id: node.node,
                owner_id: kept.owner,
                before: kept.count,
                left: kept.count,
                outcome: Outcome::Would,
                why: None,
                problem: None,
            };
            wanted.map(line).collect::<Vec<_>>()
        };
        kept.responses.iter().flat_map(of_node).collect()
    }

    fn fail(&mut self, problem: Problem) {
        self.outcome = Outcome::Failed;
        self.why = Some(problem.why().to_owned());
        self.problem = Some(problem);
    }
}

/// Sends the request to each node, and marks its rows as started or failed.
pub(super) async fn begin(
    app: &mut App,
    members: &Members,
    nodes: &[NodeView],
    change: &Command,
    lines: &mut [DeliveryRow],
) -> Result<(), Stop> {
    let answers = members.command_each(app, nodes, change).await?;
    for (node, answer) in nodes.iter().zip(answers) {
        for line in lines.iter_mut().filter(|line| line.node_id == node.node) {
            match &answer {
                Ok(Done::Begun) => line.outcome = Outcome::Begun,
                Ok(_) => line.fail(unexpected_response()),
                Err(problem) => line.fail(problem.clone()),
            }
        }
    }
    Ok(())
}

/// Polls until no row is in progress or the timeout expires. `update_outcome` updates a row's outcome from its node's
/// report.
pub(super) async fn follow(
    app: &mut App,
    members: &Members,
    nodes: &[NodeView],
    lines: &mut [DeliveryRow],
    progress: Mode,
    update_outcome: impl Fn(&mut DeliveryRow, &HintsView),
) -> Result<(), Stop> {
    app.if_interrupted = Some(RESUME_HINT.to_owned());
    let poller = Poller::new(POLL_INTERVAL, Some(app.timeout()));
    let mut display = Display::new(progress, &app.output);
    loop {
        let kept = HintReports::of(members, nodes.to_vec()).await;
        for (node, view) in &kept.responses {
            let of_node =
                |line: &&mut DeliveryRow| line.node_id == node.node && line.outcome == Outcome::Begun;
            for line in lines.iter_mut().filter(of_node) {
                let still = view.kept.iter().find(|kept| kept.owner == line.owner_id);
                line.left = still.map_or(0, |kept| kept.count);
                update_outcome(line, view);
            }
        }
        let is_over = lines.iter().all(|line| line.outcome != Outcome::Begun);
        if progress != Mode::None {
            let activity = members.activity(JobKind::Handoff).await;
            display.show_with(&DeliveryHead::of(lines, false), activity.as_ref(), &mut app.output)?;
        }
        if is_over || !poller.again().await {
            break;
        }
    }
    display.clear();
    app.if_interrupted = None;
    Ok(())
}

/// Fails if any row has failed or is unfinished. Those of a dry run pass.
pub(super) fn check_outcomes(lines: &[DeliveryRow], not_finished: &str) -> Result<(), Problem> {
    let of = |outcome: Outcome| lines.iter().filter(move |line| line.outcome == outcome);
    if of(Outcome::Failed).count() == lines.len()
        && let Some(problem) = lines.iter().find_map(|line| line.problem.clone())
    {
        return Err(problem);
    }
    if let Some(line) = of(Outcome::Failed).chain(of(Outcome::Stays)).next() {
        let stay: u64 = of(Outcome::Failed).chain(of(Outcome::Stays)).map(|line| line.left).sum();
        let why = line.why.clone().unwrap_or_default();
        return Err(Problem::new(
            Exit::Partly,
            "hints-stay",
            format!("{} still pending", count(stay, "hint")),
        )
        .because(format!("on {} for {}: {why}", line.node, line.owner)));
    }
    if of(Outcome::Begun).next().is_some() {
        let left: u64 = of(Outcome::Begun).map(|line| line.left).sum();
        return Err(Problem::new(
            Exit::NotFinished,
            "not-finished",
            format!("{} {not_finished}", count(left, "hint")),
        )
        .with_hint(RESUME_HINT));
    }
    Ok(())
}

/// Hint totals over all rows.
#[derive(Debug, Serialize)]
pub(super) struct DeliveryHead {
    pub(super) dry_run: bool,
    pub(super) before: u64,
    pub(super) left: u64,
}

impl DeliveryHead {
    pub(super) fn of(lines: &[DeliveryRow], dry_run: bool) -> Self {
        let sum = |read: fn(&DeliveryRow) -> u64| lines.iter().map(read).sum();
        Self { dry_run, before: sum(|line| line.before), left: sum(|line| line.left) }
    }
}

impl Progress for DeliveryHead {
    fn is_over(&self) -> bool {
        self.left == 0
    }

    fn whole(&self) -> Gauge {
        let done = self.before.saturating_sub(self.left);
        let text = format!("{done} of {} delivered", self.before);
        Gauge { name: "hints".to_owned(), permille: (done * 1000).checked_div(self.before), text }
    }
}

impl Item for DeliveryRow {
    const KIND: &str = "hints";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("FOR", |row| cell(&row.owner)),
        Column::new("BEFORE", |row| cell(row.before)),
        Column::new("LEFT", |row| cell(row.left)),
        Column::new("OUTCOME", |row| match row.outcome {
            Outcome::Would => cell("would start"),
            Outcome::Begun => cell("running").warning(),
            Outcome::Done => cell("done").good(),
            Outcome::Stays => cell("incomplete").warning(),
            Outcome::Failed => cell("not started").bad(),
        }),
        Column::new("REASON", |row: &Self| or_dash(row.why.as_ref())),
    ];

    fn name(&self) -> String {
        self.owner.clone()
    }
}
