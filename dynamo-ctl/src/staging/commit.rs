//! Checks just before a commit that nothing blocks the plan.

use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::status::Liveness;

use crate::poll::Poller;
use crate::prelude::*;
use crate::schema::plan::{BlockerForm, PlanFile, PlanForm};
use crate::staging::plan_with;

/// A suspect node either responds again or is marked down within this time.
const SUSPECT_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Fetches a plan, waiting while its only blockers are suspect nodes.
pub(crate) async fn after_suspects_settle(
    members: &mut Members,
    fetch: impl AsyncFn(&Members) -> Result<PlanFile, Problem>,
) -> Result<PlanFile, Problem> {
    let poller = Poller::new(POLL_INTERVAL, Some(SUSPECT_TIMEOUT));
    loop {
        let plan = fetch(members).await?;
        if poller.is_over() {
            return Ok(plan);
        }
        members.refresh().await?;
        if !is_blocked_only_by_suspects(&plan.plan, &members.view) {
            return Ok(plan);
        }
        poller.again().await;
    }
}

/// Whether a staged plan whose commit was refused is worth another try, because nodes were only briefly suspect.
pub(crate) async fn plan_is_still_free(members: &mut Members, plan: &PlanForm) -> bool {
    tokio::time::sleep(POLL_INTERVAL).await;
    let fetch = async |members: &Members| plan_with(members, PlanQuery::default()).await;
    let again = after_suspects_settle(members, fetch).await;
    again.is_ok_and(|again| again.plan.blockers.is_empty() && again.plan.plan == plan.plan)
}

/// Whether the plan is blocked only by nodes that are unreachable but not yet marked down.
fn is_blocked_only_by_suspects(plan: &PlanForm, view: &ClusterView) -> bool {
    let is_down = |name: &String| {
        let node = view.nodes.iter().find(|node| node.name.as_str() == name);
        node.is_none_or(|node| node.liveness == Some(Liveness::Down))
    };
    let is_suspect =
        |blocker: &BlockerForm| blocker.code == "unreachable" && !blocker.node.as_ref().is_none_or(is_down);
    !plan.blockers.is_empty() && plan.blockers.iter().all(is_suspect)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn commit_waits_for_suspect_but_not_down_nodes() {
        let mut plan = PlanFile::new(&sample::plan(), 8, 3).plan;
        let unreachable = |node: &str| BlockerForm {
            node: Some(node.to_owned()),
            code: "unreachable".to_owned(),
            reason: String::new(),
            partitions: Vec::new(),
            may_insist: true,
        };
        for (nodes, is_waited_for) in
            [(&[][..], false), (&["node-2"], true), (&["node-3"], false), (&["node-2", "node-3"], false)]
        {
            plan.blockers = nodes.iter().map(|node| unreachable(node)).collect();
            assert_eq!(is_blocked_only_by_suspects(&plan, &sample::view()), is_waited_for, "{nodes:?}");
        }
    }
}
