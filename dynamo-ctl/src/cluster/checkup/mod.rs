//! What `doctor` and `metrics` do beyond a survey. None of it changes anything.
//!
//! | module | purpose |
//! |---|---|
//! | `ask` | queries the nodes, and notes those that do not answer |
//! | `gateways` | chooses the ports to try, and confirms their failures |
//! | `probe`, `tls` | try one port |
//! | `changes` | reads the end of the audit logs |
//! | `profile` | finds stale addresses in the profile |

mod ask;
mod changes;
mod gateways;
mod probe;
pub(crate) mod profile;
mod tls;

use dynamo_ops::findings::Diagnosis;
use dynamo_ops::findings::background::Activity;
use dynamo_ops::findings::checkup::{Checkup, excuse_restart};
use dynamo_types::wire::audit::AuditLine;

use self::ask::ask;
pub(crate) use self::changes::add_changes;
use crate::cluster::survey::Survey;
use crate::prelude::*;

/// Examines the nodes that responded to the survey, and updates its findings.
pub(crate) async fn run(app: &App, members: &Members, survey: &mut Survey) {
    let try_gateways = async {
        let configurations = ask(members, survey, Query::Configuration, "its configuration").await;
        (gateways::probe_all(app, members, survey, &configurations.by_node).await, configurations.missing)
    };
    let ((gateways, unconfigured), starts, warnings, tails, background, profile) = tokio::join!(
        Box::pin(try_gateways),
        Box::pin(ask(members, survey, Query::StartCheck, "its next start")),
        Box::pin(ask(members, survey, Query::Warnings, "its warnings")),
        Box::pin(ask::<Vec<AuditLine>>(members, survey, Query::AuditTail, "its audit log")),
        Box::pin(ask(members, survey, Query::Background, "its background work")),
        Box::pin(profile::check(app, members)),
    );
    let unanswered =
        [unconfigured, starts.missing, warnings.missing, tails.missing, background.missing].concat();
    let activities = Activity::summarise(&background.by_node.into_values().collect::<Vec<_>>());
    let transfer_limit = members.view.limits.bytes_per_second;
    let audited = tails
        .by_node
        .iter()
        .flat_map(|(&node, lines)| lines.iter().filter_map(move |line| changes::change(node, line)))
        .collect();
    survey.findings = survey.snapshot.diagnose_with(&Checkup {
        gateways,
        starts: starts.by_node,
        warnings: warnings.by_node,
        audited,
        activities,
        transfer_limit,
        unanswered,
    });
    excuse_restart(&survey.snapshot, &mut survey.findings);
    if let Some(note) = profile {
        let resolved = survey.findings.iter().position(Diagnosis::is_past);
        survey.findings.insert(resolved.unwrap_or(survey.findings.len()), note);
    }
}
