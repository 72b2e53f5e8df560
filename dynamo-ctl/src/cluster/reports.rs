//! Asks the members for their client reports or slow logs.

use dynamo_types::wire::control::FromReport;
use dynamo_types::wire::observed::clients::ClientsReport;
use futures_util::future::join_all;

use crate::prelude::*;

/// The summary of a list that is collected from several members.
#[derive(Debug, Serialize)]
pub(crate) struct Head {
    /// The members that did not respond.
    pub(crate) silent: Vec<Name>,
}

pub(crate) struct Reports<T> {
    pub(crate) answers: Vec<(Name, T)>,
    pub(crate) failures: Vec<(Name, Problem)>,
}

impl Reports<ClientsReport> {
    pub(crate) async fn of_clients(members: &Members, only: Option<&Name>) -> Result<Self, Problem> {
        Self::ask(members, only, |_| Query::Clients).await
    }
}

impl<T: FromReport> Reports<T> {
    /// Fails only if `only` is not a member.
    pub(crate) async fn ask(
        members: &Members,
        only: Option<&Name>,
        query: impl Fn(&Name) -> Query,
    ) -> Result<Self, Problem> {
        let nodes = members.selected(only)?;
        let asked = nodes.iter().map(async |node| {
            let observer = members.observer().for_liveness(node.liveness);
            observer
                .fetch(node.address, &query(&node.name))
                .await
                .map_err(|error| node_error(&node.name, error))
        });
        let mut reports = Self { answers: Vec::new(), failures: Vec::new() };
        for (node, answer) in nodes.iter().zip(join_all(asked).await) {
            match answer {
                Ok(report) => reports.answers.push((node.name.clone(), report)),
                Err(problem) => reports.failures.push((node.name.clone(), problem)),
            }
        }
        Ok(reports)
    }

    /// Fails if no node answered.
    pub(crate) fn any(self) -> Result<Self, Problem> {
        match self.failures.first() {
            Some((_, problem)) if self.answers.is_empty() => Err(problem.clone()),
            _ => Ok(self),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.answers.iter().map(|(_, report)| report)
    }

    pub(crate) fn silent(&self) -> Vec<Name> {
        self.failures.iter().map(|(name, _)| name.clone()).collect()
    }

    /// The command's result after printing the reports: a partial failure if any node did not respond.
    pub(crate) fn exit(&self) -> Result<Exit, Stop> {
        let Some((_, first)) = self.failures.first() else { return Ok(Exit::Ok) };
        let error = format!("the result omits the clients of {}", join_truncated(&self.silent(), 5));
        Err(Problem::new(Exit::Partly, "nodes-missing", error).because(first.why()).into())
    }
}
