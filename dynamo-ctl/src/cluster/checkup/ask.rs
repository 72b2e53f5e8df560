//! Sends one query to every responding node, and keeps track of those that do not answer.

use std::collections::BTreeMap;

use dynamo_client::ClientError;
use dynamo_ops::findings::checkup::Unanswered;
use dynamo_types::error::Failure;
use dynamo_types::wire::control::FromReport;
use dynamo_types::wire::status::Whoami;
use futures_util::future::join_all;

use crate::cluster::survey::Survey;
use crate::prelude::*;

pub(super) struct Answers<T> {
    pub(super) by_node: BTreeMap<NodeId, T>,
    pub(super) missing: Vec<Unanswered>,
}

/// `subject` says what the query checks.
pub(super) async fn ask<T: FromReport>(
    members: &Members,
    survey: &Survey,
    query: Query,
    subject: &'static str,
) -> Answers<T> {
    let asked = survey.responding().map(async |(node, report)| {
        let error = match fetch(members, node, &query).await {
            Ok(answer) => return Ok((node.node, answer)),
            Err(error) => error.cause().unwrap_or_else(|| error.to_string()),
        };
        let now = members.observer().fetch::<Whoami>(node.address, &Query::Whoami).await;
        let has_stopped = !now.is_ok_and(|now| now.boot == report.whoami.boot);
        Err(Unanswered { node: node.node, subject, error, has_stopped })
    });
    let mut answers = Answers { by_node: BTreeMap::new(), missing: Vec::new() };
    for result in join_all(asked).await {
        match result {
            Ok((node, answer)) => answers.by_node.extend(answer.map(|answer| (node, answer))),
            Err(unanswered) => answers.missing.push(unanswered),
        }
    }
    answers
}

/// `None` if the query does not apply. It tries twice, because one late response is no fault.
async fn fetch<T: FromReport>(
    members: &Members,
    node: &NodeView,
    query: &Query,
) -> Result<Option<T>, ClientError> {
    let attempt = async || match members.observer().fetch(node.address, query).await {
        Err(error) if error.failure().is_some_and(does_not_apply) => Ok(None),
        result => result.map(Some),
    };
    if let Ok(answer) = attempt().await {
        return Ok(answer);
    }
    attempt().await
}

/// The caller's role does not allow the query, or the node is not in service, which other findings report.
fn does_not_apply(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::NotAuthorised { .. }
            | Failure::Waiting { .. }
            | Failure::Left { .. }
            | Failure::Stopping { .. }
    )
}
