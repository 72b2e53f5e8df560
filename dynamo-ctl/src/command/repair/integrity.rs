//! What `repair verify` cannot find by reading records: discarded blocks, missing files and data loss.

use dynamo_ops::Observer;
use dynamo_types::wire::node::{NodeReport, StoreIntegrity};

use crate::app::consent::announce;
use crate::command::repair::scope::ScopeArgs;
use crate::prelude::*;

pub(super) async fn fetch(observer: &Observer, node: &NodeView) -> Result<StoreIntegrity, Problem> {
    let report = observer.fetch::<NodeReport>(node.address, &Query::Node).await;
    report.map(|report| report.integrity).map_err(|error| node_error(&node.name, error))
}

/// Acknowledges the loss of each selected node that reports one, and without a selection also what forced commits
/// have put at risk. Nothing changes unless all respond.
pub(super) async fn acknowledge(app: &mut App, scope: &ScopeArgs, dry_run: bool) -> Result<(), Stop> {
    let members = Members::find(app).await?;
    let mut affected = Vec::new();
    for node in scope.find(&members, &members.map().await?, None).await?.nodes {
        if fetch(members.observer(), &node).await?.loss.is_some() {
            affected.push(node);
        }
    }
    let accepted = if scope.selects_nodes() { &[] } else { members.view.accepted_risks.as_slice() };
    if affected.is_empty() && accepted.is_empty() {
        app.output.note("no data loss to acknowledge");
    }
    let verb = if dry_run { "would acknowledge" } else { "acknowledged" };
    if !accepted.is_empty() {
        let operations: Vec<_> = accepted.iter().map(|accepted| accepted.operation).collect();
        let loss = format!("the data loss of operation {}", join_truncated(&operations, 4));
        if !dry_run {
            announce(&mut app.output, &members.view.name, &format!("stop reporting {loss}"));
            members.apply(app, &Command::AcknowledgeRisks(operations), &["doctor"]).await?;
        }
        app.output.note(&format!("{verb} {loss}"));
    }
    for node in affected {
        if !dry_run {
            announce(
                &mut app.output,
                &members.view.name,
                &format!("stop reporting the data loss on {}", node.name),
            );
            let nodes = std::slice::from_ref(&node);
            members.command_each(app, nodes, &Command::AcknowledgeLoss).await?.pop().transpose()?;
        }
        app.output.note(&format!("{verb} the data loss on {}", node.name));
    }
    Ok(())
}

/// The text for the `FOUND` column.
pub(super) fn describe(integrity: &StoreIntegrity) -> impl Iterator<Item = String> {
    let corruptions = integrity.corruptions;
    [
        (corruptions > 0).then(|| format!("corrupt blocks or files since startup: {corruptions}")),
        integrity.missing_path.as_ref().map(|_| "data files are missing".to_owned()),
        integrity.loss.as_ref().map(|_| "unacknowledged data loss".to_owned()),
    ]
    .into_iter()
    .flatten()
}

/// Fails if an operator has to act.
pub(super) fn check(node: &str, integrity: &StoreIntegrity) -> Result<(), Problem> {
    let problem = |error: String| Problem::new(Exit::Degraded, "damage-left", error);
    if let Some(path) = &integrity.missing_path {
        return Err(problem(format!("{node} has lost its data files and is read-only"))
            .because(format!("{path} was removed or replaced"))
            .with_hint("take a backup before restarting the node; `dynamo-ctl doctor` has the steps"));
    }
    if integrity.loss.is_some() {
        return Err(problem(format!("{node} may have lost data permanently"))
            .because("no intact replica was left to rebuild it from")
            .with_hint("restore an earlier backup, then repeat this command with --acknowledge-loss"));
    }
    Ok(())
}
