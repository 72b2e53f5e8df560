//! Adds to each finding the background work that cures it, and whatever holds that work up.

use dynamo_types::wire::observed::background::{JobKind, Limit};
use dynamo_types::wire::status::Liveness;

use crate::findings::background::Activity;
use crate::findings::checkup::Checkup;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Severity};
use crate::format::size;

pub(super) fn run_checks(snapshot: &ClusterSnapshot, checkup: &Checkup, findings: &mut Vec<Diagnosis>) {
    let mut unshown: Vec<&Activity> = checkup.activities.iter().collect();
    for finding in findings.iter_mut().filter(|finding| !finding.is_past()) {
        let Some(work) = cure(finding.code) else { continue };
        unshown.retain(|activity| activity.work != work.code());
        // No limit matters while the node that needs the data is away.
        let is_away = snapshot.nodes.iter().any(|node| {
            finding.node.as_deref() == Some(node.name.as_str())
                && (node.observed.is_err() || !snapshot.seen_by(node.node, Liveness::Down).is_empty())
        });
        if !is_away {
            let activity = checkup.activities.iter().find(|activity| activity.work == work.code());
            let progress = activity.map(Activity::lines).map(|[progress, _]| progress);
            *finding = with_limits(finding.clone().with_all_evidence(progress), checkup, activity);
        }
    }
    for activity in unshown {
        let [progress, _] = activity.lines();
        let finding = Diagnosis::new(Severity::Note, Check::BackgroundWork, progress, "status");
        findings.push(with_limits(finding, checkup, Some(activity)));
    }
}

fn cure(code: Check) -> Option<JobKind> {
    Some(match code {
        Check::Refill => JobKind::Rebuild,
        Check::Hints => JobKind::Handoff,
        Check::Operation | Check::Paused | Check::Stalled => JobKind::Transfer,
        Check::Uncompared | Check::ComparisonOverdue | Check::StalledRepair => JobKind::Repair,
        _ => return None,
    })
}

fn with_limits(mut finding: Diagnosis, checkup: &Checkup, activity: Option<&Activity>) -> Diagnosis {
    let bytes_per_second = checkup.transfer_limit;
    let is = |limit: Limit| activity.is_some_and(|activity| activity.limit == limit.code());
    let is_blocked = matches!(finding.code, Check::Paused | Check::Stalled | Check::StalledRepair)
        || is(Limit::Unreachable { node: String::new() });
    let is_limited = bytes_per_second > 0 && !is_blocked;
    // Handoff and anti-entropy obey the transfer limit too, but do not report when they wait for it.
    let reason = if is_limited && is(Limit::Hardware) { None } else { activity };
    let mut lines = Vec::from_iter(reason.map(|activity| activity.reason.clone()));
    if is(Limit::Maximum { percent: 0 }) {
        lines.push("to finish sooner, raise the cluster's --background-max".to_owned());
    }
    if is_limited {
        if !is(Limit::TransferRate { bytes_per_second }) {
            lines.push(format!("the transfer limit of {}/s per node applies", size(bytes_per_second)));
        }
        lines.push("to finish sooner, run `dynamo-ctl transfer limit --rate-bytes none`".to_owned());
        if finding.code == Check::Hints {
            finding.advice = "if the hints remain without that limit, check the node's disk space and log";
        }
    }
    finding.with_all_evidence(lines)
}
