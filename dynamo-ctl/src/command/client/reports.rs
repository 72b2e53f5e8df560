//! Asks the members for their client reports or slow logs.

use futures_util::future::join_all;
use shared::wire::clients::ClientsReport;
use shared::wire::control::{Query, Report};
use shared::wire::look::Liveness;

use crate::members::{not_done_by, strange};
use crate::prelude::*;

/// A node that is known to be down may delay a command only this long.
const DOWN_TIMEOUT: Duration = Duration::from_millis(700);

pub(in crate::command) struct Reports<T> {
    pub(in crate::command) answers: Vec<(Name, T)>,
    pub(in crate::command) failures: Vec<(Name, Problem)>,
}

impl Reports<ClientsReport> {
    pub(in crate::command) async fn of_clients(
        members: &Members,
        only: Option<&Name>,
    ) -> Result<Self, Problem> {
        let read = |report| if let Report::Clients(report) = report { Some(report) } else { None };
        Self::ask(members, only, |_| Query::Clients, read).await
    }
}

impl<T> Reports<T> {
    /// Fails only if `only` is not a member.
    pub(in crate::command) async fn ask(
        members: &Members,
        only: Option<&Name>,
        query: impl Fn(&Name) -> Query,
        read: fn(Report) -> Option<T>,
    ) -> Result<Self, Problem> {
        let nodes = match only {
            Some(name) => vec![members.member(name)?],
            None => members.members().collect(),
        };
        let impatient = members.observer().clone().with_timeout(DOWN_TIMEOUT);
        let asked = nodes.iter().map(async |node| {
            let observer =
                if node.liveness == Some(Liveness::Down) { &impatient } else { members.observer() };
            let answer = observer.query(node.address, &query(&node.name)).await;
            read(answer.map_err(|error| not_done_by(&node.name, error))?).ok_or_else(strange)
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
    pub(in crate::command) fn any(self) -> Result<Self, Problem> {
        match self.failures.first() {
            Some((_, problem)) if self.answers.is_empty() => Err(problem.clone()),
            _ => Ok(self),
        }
    }

    pub(in crate::command) fn iter(&self) -> impl Iterator<Item = &T> {
        self.answers.iter().map(|(_, report)| report)
    }

    pub(in crate::command) fn silent(&self) -> Vec<Name> {
        self.failures.iter().map(|(name, _)| name.clone()).collect()
    }

    /// The command's result after printing the reports: a partial failure if any node did not respond.
    pub(in crate::command) fn exit(&self) -> Result<Exit, Stop> {
        let Some((_, first)) = self.failures.first() else { return Ok(Exit::Ok) };
        let error = format!("the result omits the clients of {}", few(&self.silent(), 5));
        Err(Problem::new(Exit::Partly, "nodes-missing", error).because(first.why()).into())
    }
}
