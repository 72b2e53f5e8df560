//! Formats a plan's changes, cost, risks and blockers.

use std::collections::BTreeMap;

use dynamo_types::id::Name;

use dynamo_ops::findings::loss_risk;
use dynamo_types::wire::risk::LossRisk;

use crate::exit::Exit;
use crate::output::{Format, Output, table_lines};
use crate::problem::{Problem, Stop};
use crate::schema::change::describe;
use crate::schema::plan::{BlockerForm, PlanFile, PlanForm};
use crate::text::{aligned, becomes, join_truncated};
use crate::units::{count, format_bytes, format_duration, percent};
use crate::units::{format_timestamp, now_ms};

/// Maximum node pairs shown without `-o wide`.
const PAIRS_SHOWN_MAX: usize = 16;

/// Maximum partitions listed as examples.
const EXAMPLES_MAX: usize = 5;

/// Describes the plan's changes and their effects.
pub(crate) fn summary(plan: &PlanForm) -> Vec<String> {
    let id = plan.plan.as_deref().unwrap_or("without an id");
    let mut lines = vec![format!("plan {id}  from ring version {}", plan.base_ring_version)];
    lines.extend(plan.changes.iter().map(|change| format!("  {}", describe(std::slice::from_ref(change)))));
    lines.extend(plan.quorum_after.map(|after| format!("resulting quorums: {after} (N is {} now)", plan.n)));
    if plan.partitions > 0 {
        lines.extend(effects(plan));
    }
    lines
}

/// What to review before a commit.
pub(crate) fn overview(plan: &PlanForm) -> Vec<String> {
    [summary(plan), blockers_and_warnings(plan)].concat()
}

/// Like [`overview`], with the table of nodes.
pub(crate) fn review(plan: &PlanFile) -> Vec<String> {
    [summary(&plan.plan), table_lines(&plan.items), blockers_and_warnings(&plan.plan)].concat()
}

/// What it means to declare a member lost.
pub(crate) fn loss(node: &Name) -> String {
    format!(
        "{node} will be treated as permanently lost: data stored only there will be gone, and it can never rejoin under this name."
    )
}

/// The partitions that the operation's progress counts, and how many of them move no data.
pub(crate) fn partitions_changed(plan: &PlanForm) -> String {
    let all = count(plan.moves.len() as u64, "partition");
    match plan.reordered() {
        0 => format!("{all} will change owners"),
        reordered => format!("{all} will change owners ({reordered} only in order, which moves no data)"),
    }
}

fn effects(plan: &PlanForm) -> [String; 6] {
    let time = match plan.estimate_ms() {
        Some(ms) => format!("about {} at the current limits", format_duration(ms.max(1000))),
        None => "no rate limit".to_owned(),
    };
    let examples = join_truncated(&plan.live_replicas_examples, EXAMPLES_MAX);
    let n = plan.quorum_after.map_or(plan.n, |after| after.n.min(plan.n));
    let is_whole = plan.live_replicas_least >= n;
    let examples =
        if examples.is_empty() || is_whole { String::new() } else { format!(" (partitions {examples})") };
    let minimum = match plan.replicas_moved_least {
        least if least == plan.replicas_moved => "the minimum possible".to_owned(),
        least => format!("lower bound: {least}"),
    };
    let permille = |permille: u32| percent(permille.into());
    [
        partitions_changed(plan),
        format!("{} will move ({minimum})", count(plan.replicas_moved.into(), "replica")),
        format!("{} to copy, {time}", format_bytes(plan.bytes)),
        format!("live replicas during the change: at least {} of {n}{examples}", plan.live_replicas_least),
        format!(
            "partitions with the best possible zone spread: {} of {}",
            becomes(&plan.zoned_before.to_string(), &plan.zoned_after.to_string()),
            plan.partitions
        ),
        format!(
            "skew: {} (how far the most loaded node is above its share)",
            becomes(&permille(plan.skew_before_permille), &permille(plan.skew_after_permille))
        ),
    ]
}

/// Lists the transfers by source and target node.
pub(crate) fn pairs(plan: &PlanForm, all: bool) -> Vec<String> {
    let shown = if all { plan.pairs.len() } else { PAIRS_SHOWN_MAX };
    let mut rows = Vec::new();
    for pair in plan.pairs.iter().take(shown) {
        let route = format!("  {} -> {}", pair.source, pair.target);
        rows.push(vec![route, count(pair.partitions.into(), "replica"), format_bytes(pair.bytes)]);
    }
    let mut lines = aligned(&rows);
    let more = plan.pairs.len().saturating_sub(shown);
    if more > 0 {
        lines.push(format!("  and {}; -o wide shows all", count(more as u64, "more pair")));
    }
    lines
}

/// Lists the blockers by node, followed by the warnings.
pub(crate) fn blockers_and_warnings(plan: &PlanForm) -> Vec<String> {
    let mut by_node: BTreeMap<Option<&str>, Vec<&BlockerForm>> = BTreeMap::new();
    for blocker in &plan.blockers {
        by_node.entry(blocker.node.as_deref()).or_default().push(blocker);
    }
    let blockers = by_node.into_iter().flat_map(|(node, blockers)| {
        let title = format!("! blockers for {}:", node.unwrap_or("the cluster"));
        std::iter::once(title)
            .chain(blockers.into_iter().map(|blocker| format!("    {}", describe_blocker(blocker))))
    });
    let warnings = plan.warnings.iter().map(|warning| format!("warning: {warning}"));
    blockers.chain(plan.risk.iter().flat_map(writes_at_risk)).chain(warnings).collect()
}

/// Says which acknowledged writes may be lost.
pub(crate) fn writes_at_risk(risk: &LossRisk) -> Vec<String> {
    let now_ms = now_ms();
    let time = |at_ms| {
        format!("{} ({} ago)", format_timestamp(at_ms), format_duration(now_ms.saturating_sub(at_ms)))
    };
    let title = format!(
        "! writes that only {} acknowledged may be lost:",
        join_truncated(&risk.holders, EXAMPLES_MAX)
    );
    let lines = loss_risk::describe(risk, time).into_iter().map(|line| format!("    {line}"));
    std::iter::once(title).chain(lines).collect()
}

fn describe_blocker(blocker: &BlockerForm) -> String {
    let partitions = join_truncated(&blocker.partitions, EXAMPLES_MAX);
    let partitions = if partitions.is_empty() { partitions } else { format!(" (partitions {partitions})") };
    let insist = if blocker.may_insist { "; --force overrides it" } else { "" };
    format!("{}: {}{partitions}{insist}", blocker.code, blocker.reason)
}

/// A blocker's code and node.
fn short_label(blocker: &BlockerForm) -> String {
    format!("{} ({})", blocker.code, blocker.node.as_deref().unwrap_or("the cluster"))
}

/// The error for a blocked plan, if it is blocked. [`blockers_and_warnings`] has the full reasons.
pub(crate) fn blocked(plan: &PlanForm, insists: bool) -> Option<Problem> {
    let left: Vec<&BlockerForm> =
        plan.blockers.iter().filter(|blocker| !(insists && blocker.may_insist)).collect();
    let first = left.first()?;
    let reasons: Vec<String> = left.iter().map(|blocker| short_label(blocker)).collect();
    let problem = Problem::new(Exit::Refused, "blocked", "the plan is blocked").because(reasons.join(", "));
    Some(if left.iter().all(|blocker| blocker.may_insist) {
        problem.with_hint("fix the blockers, or override them with `dynamo-ctl plan commit --force`")
    } else if first.code == "transfer" {
        problem.with_hint("wait for the running operation with `dynamo-ctl op wait`")
    } else {
        problem.with_hint("fix the blockers, then check again with `dynamo-ctl plan show`")
    })
}

/// Prints a plan as a report, or in machine formats as the file that `plan apply` reads.
pub(crate) fn print(output: &mut Output, plan: PlanFile, first: Option<&str>) -> Result<(), Stop> {
    let is_wide = output.format() == Format::Wide;
    let mut lines: Vec<String> = first.map(str::to_owned).into_iter().collect();
    lines.extend(summary(&plan.plan));
    lines.extend(pairs(&plan.plan, is_wide));
    let after = blockers_and_warnings(&plan.plan);
    output.document_with_footer(&plan.into_document(lines), &after)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::schema::plan::PlanFile;
    use crate::schema::sample;

    fn printed(plan: PlanFile, format: Format) -> String {
        let (mut output, out, _) = captured(Some(format), false);
        print(&mut output, plan, None).unwrap();
        out.text()
    }

    fn sample() -> PlanFile {
        PlanFile::new(&sample::plan(), 8, 3)
    }

    #[test]
    fn a_plan_says_what_it_does_and_what_is_in_the_way() {
        insta::assert_snapshot!(printed(sample(), Format::Table));
    }

    #[test]
    fn pairs_are_truncated_unless_wide() {
        let mut plan = sample();
        let pair = plan.plan.pairs[0].clone();
        plan.plan.pairs = vec![pair; 40];
        assert!(printed(plan.clone(), Format::Table).contains("  and 24 more pairs; -o wide shows all"));
        assert_eq!(printed(plan, Format::Wide).matches("node-1 -> node-4").count(), 40);
    }

    #[test]
    fn a_minimal_plan_shows_only_its_changes() {
        let mut plan = sample();
        let PlanForm { cluster, base_ring_version, changes, .. } = plan.plan;
        plan.plan = PlanForm { cluster, base_ring_version, changes, ..PlanForm::default() };
        plan.items.clear();
        assert_eq!(
            printed(plan, Format::Table),
            "plan without an id  from ring version 3\n  join node-4 (weight 1)\n"
        );
    }

    #[test]
    fn force_overrides_only_overridable_blockers() {
        let mut plan = sample().plan;
        let problem = blocked(&plan, false).unwrap();
        assert_eq!((problem.exit.code(), problem.code), (9, "blocked"));
        assert!(problem.hint.unwrap().contains("--force"));
        assert_eq!(blocked(&plan, true), None);
        plan.blockers[0].may_insist = false;
        assert!(blocked(&plan, true).is_some());
    }
}
