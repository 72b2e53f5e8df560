//! What `doctor` and `metrics` do beyond a survey. None of it changes anything.
//!
//! | module | purpose |
//! |---|---|
//! | `gateways` | chooses the ports to try, and confirms their failures |
//! | `probe`, `tls` | try one port |
//! | `changes` | reads the end of the audit logs |
//! | `profile` | finds stale addresses in the profile |

mod changes;
mod gateways;
mod probe;
pub(crate) mod profile;
mod tls;

use std::collections::BTreeMap;

use dynamo_client::findings::Diagnosis;
use dynamo_client::findings::background::Activity;
use dynamo_client::findings::checkup::{Checkup, excuse_restart};
use futures_util::future::join_all;
use shared::wire::audit::AuditLine;
use shared::wire::control::FromReport;

pub(crate) use self::changes::add_changes;
use crate::prelude::*;
use crate::survey::Survey;

/// Examines the nodes that responded to the survey, and updates its findings.
pub(crate) async fn run(app: &App, members: &Members, survey: &mut Survey) {
    let (gateways, starts, warnings, tails, background, profile) = tokio::join!(
        Box::pin(gateways::probe_all(app, members, survey)),
        ask(members, survey, Query::StartCheck),
        ask(members, survey, Query::Warnings),
        ask::<Vec<AuditLine>>(members, survey, Query::AuditTail),
        ask(members, survey, Query::Background),
        Box::pin(profile::check(app, members)),
    );
    let activities = Activity::summarise(&background.into_values().collect::<Vec<_>>());
    let transfer_limit = members.view.limits.bytes_per_second;
    let audited = tails
        .iter()
        .flat_map(|(&node, lines)| lines.iter().filter_map(move |line| changes::change(node, line)))
        .collect();
    survey.findings = survey.snapshot.diagnose_with(&Checkup {
        gateways,
        starts,
        warnings,
        audited,
        activities,
        transfer_limit,
    });
    excuse_restart(&survey.snapshot, &mut survey.findings);
    if let Some(note) = profile {
        let resolved = survey.findings.iter().position(Diagnosis::is_past);
        survey.findings.insert(resolved.unwrap_or(survey.findings.len()), note);
    }
}

/// Leaves out the nodes that fail. The client does not send a query to a release that lacks it.
async fn ask<T: FromReport>(members: &Members, survey: &Survey, query: Query) -> BTreeMap<NodeId, T> {
    let ask =
        async |node: &NodeView| Some((node.node, members.observer().fetch(node.address, &query).await.ok()?));
    join_all(survey.responding().map(|(node, _)| ask(node))).await.into_iter().flatten().collect()
}
