//! The newest available cluster view, and failover between members.
//!
//! Requests go first to the node with the newest metadata, then to the profile's addresses, then to the other
//! members.

mod queries;

use std::fmt::Display;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::{Administrator, Answers, ClientError, Observer, census};
use futures_util::future::join_all;
use shared::id::{Name, NodeId, OperationId};
use shared::map::ClusterMap;
use shared::wire::admin::{Admin, Done};
use shared::wire::cluster::{ClusterView, NodeView, RingView, Status};
use shared::wire::control::Command;
use shared::wire::look::{Liveness, NodeStatus, Whoami};
use shared::wire::operation::{Operation, Transfer};
use shared::wire::plan::{Objective, Plan, Proposal};
use shared::wire::replication::PlanQuery;

use crate::app::{App, acquaintances};
use crate::exit::Exit;
use crate::lookup;
use crate::poll::Poller;
use crate::problem::{Problem, StateAfter, Stop};
use crate::text::few;

/// The interval between checks that a change has reached every member.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The timeout of each such check, so that a dead node does not delay the command.
const SPREAD_LOOK_MAX: Duration = Duration::from_millis(500);

/// A cluster view, and the nodes to send requests to.
pub struct Members {
    /// The view of the node with the newest metadata.
    pub view: ClusterView,
    observer: Observer,
    order: Vec<SocketAddr>,
}

impl Members {
    /// Queries every address of the profile and keeps the newest view.
    pub async fn find(app: &mut App) -> Result<Self, Stop> {
        let observer = app.observer().await?;
        Self::ask(observer).await
    }

    async fn ask(observer: Observer) -> Result<Self, Stop> {
        let (view, answered) = observer.newest_cluster(observer.addresses()).await?;
        let members = view.nodes.iter().filter(|node| is_member(node));
        acquaintances(view.cluster).meet(members.map(|node| node.address));
        let order = order(answered, observer.addresses(), &view);
        Ok(Self { view, observer, order })
    }

    /// Like [`Self::find`], for commands that query every member's status. `within` limits each request,
    /// since some of the profile's addresses may be dead.
    pub async fn find_within(app: &mut App, within: Duration) -> Result<Self, Stop> {
        app.may_see_nodes()?;
        Self::ask(app.observer().await?.with_timeout(within)).await
    }

    /// Fetches the view again from all known nodes, so that any of them may have failed.
    pub async fn refresh(&mut self) -> Result<(), Problem> {
        let (view, answered) = self.observer.newest_cluster(&self.order).await?;
        self.order = order(answered, &self.order, &view);
        self.view = view;
        Ok(())
    }

    /// Sets the timeout of each request.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.observer = self.observer.with_timeout(timeout);
        self
    }

    /// The addresses to try, starting with the node that has the newest metadata.
    pub fn order(&self) -> &[SocketAddr] {
        &self.order
    }

    /// Previews the plan for the staged changes plus `changes`.
    pub async fn plan(&self, changes: PlanQuery) -> Result<Plan, Problem> {
        let planned = self.observer.preview_of_any(&self.order, changes).await;
        planned.map_err(|error| what_to_try_apart(error.into()))
    }

    /// Proposals for rebalancing the ring.
    pub async fn proposals(
        &self,
        objective: Objective,
        moves_max: Option<u32>,
    ) -> Result<Vec<Proposal>, Problem> {
        Ok(self.observer.proposals_of_any(&self.order, objective, moves_max).await?)
    }

    /// Fetches the owners of each partition.
    pub async fn ring(&self) -> Result<RingView, Problem> {
        Ok(self.observer.ring_of_any(&self.order).await?)
    }

    /// Fetches the client's view of the cluster metadata.
    pub async fn map(&self) -> Result<ClusterMap, Problem> {
        Ok(self.observer.map_of_any(&self.order).await?)
    }

    /// Fetches the status of the chosen members. A member that times out yields an error.
    pub async fn statuses_of(
        &self,
        within: Duration,
        chosen: impl Fn(&NodeView) -> bool,
    ) -> Answers<NodeStatus> {
        let members = self.view.nodes.iter().filter(|node| is_member(node) && chosen(node));
        self.observer.status_of_each(&census::each(members, within)).await
    }

    /// Fetches the current transfers of the chosen members. A member that times out yields an error.
    pub async fn transfers_of(
        &self,
        within: Duration,
        chosen: impl Fn(&NodeView) -> bool,
    ) -> Answers<Vec<Transfer>> {
        let members = self.view.nodes.iter().filter(|node| is_member(node) && chosen(node));
        self.observer.transfers_of_each(&census::each(members, within)).await
    }

    /// Sends an admin request to one member. It is not retried if the response is lost.
    pub async fn change(&self, app: &mut App, change: &Admin) -> Result<Done, Stop> {
        let asked = self.administrator(app).await?.ask_first_of(&self.order, change).await;
        asked.map_err(|error| change_failed(error, where_to_look(change)))
    }

    /// Like [`Self::change`], for a [`Command`].
    pub async fn command(&self, app: &mut App, command: &Command) -> Result<Done, Stop> {
        let asked = self.administrator(app).await?.command(&self.order, command).await;
        let shows = match command {
            Command::SetBucket { .. } => "`dynamo-ctl bucket list`",
            Command::SetToken { .. } | Command::IssueToken(_) => "`dynamo-ctl token list`",
            _ => "`dynamo-ctl cluster show`",
        };
        asked.map_err(|error| change_failed(error, shows))
    }

    /// Stages changes, all or none.
    pub async fn stage(&self, app: &mut App, changes: PlanQuery) -> Result<Done, Stop> {
        let asked = self.administrator(app).await?.stage(&self.order, changes).await;
        asked.map_err(|error| change_failed(error, "`dynamo-ctl plan show`"))
    }

    async fn administrator(&self, app: &mut App) -> Result<Administrator, Stop> {
        let addresses: Vec<String> = self.order.iter().map(SocketAddr::to_string).collect();
        Ok(app.administrator_at(&addresses).await?.with_timeout(app.timeout()))
    }

    /// Sends a node-local admin request to each of `nodes` concurrently.
    pub async fn change_each(
        &self,
        app: &mut App,
        nodes: &[NodeView],
        change: &Admin,
    ) -> Result<Vec<Result<Done, Problem>>, Stop> {
        let addresses: Vec<String> = nodes.iter().map(|node| node.address.to_string()).collect();
        let administrator = app.administrator_at(&addresses).await?.with_timeout(app.timeout());
        let ask = async |node: &NodeView| {
            administrator.ask(node.address, change).await.map_err(|error| not_done_by(&node.name, error))
        };
        Ok(join_all(nodes.iter().map(ask)).await)
    }

    /// Waits up to `within` for every responding member to reach this metadata version. Returns those that
    /// have not.
    pub async fn until_known(&self, version: u64, within: Duration) -> Vec<Name> {
        let is_there = |node: &&NodeView| node.liveness != Some(Liveness::Down);
        self.until_known_by(self.members().filter(is_there), version, within).await
    }

    /// Like [`Self::until_known`], for the given members.
    pub async fn until_known_by(
        &self,
        members: impl Iterator<Item = &NodeView>,
        version: u64,
        within: Duration,
    ) -> Vec<Name> {
        let members: Vec<&NodeView> = members.collect();
        let addresses: Vec<SocketAddr> = members.iter().map(|node| node.address).collect();
        let observer = self.observer.clone().with_timeout(SPREAD_LOOK_MAX);
        let poller = Poller::new(POLL_INTERVAL, Some(within));
        loop {
            let answers = observer.whoami_of_all(&addresses).await;
            let is_behind = |answer: &Result<Whoami, ClientError>| {
                answer.as_ref().is_ok_and(|whoami| whoami.state_version < Some(version))
            };
            let behind = members.iter().zip(&answers).filter(|(_, (_, answer))| is_behind(answer));
            let behind: Vec<Name> = behind.map(|(node, _)| node.name.clone()).collect();
            if behind.is_empty() || !poller.again().await {
                return behind;
            }
        }
    }

    /// The joining, active and leaving members.
    pub fn members(&self) -> impl Iterator<Item = &NodeView> {
        self.view.nodes.iter().filter(|node| is_member(node))
    }

    /// The members, including lost ones that are still in replica lists.
    pub fn with_lost(&self) -> impl Iterator<Item = &NodeView> {
        self.view.nodes.iter().filter(|node| is_member(node) || node.status == Status::Lost)
    }

    /// The observer, for querying individual nodes.
    pub fn observer(&self) -> &Observer {
        &self.observer
    }

    /// Finds a member by name or id.
    pub fn member(&self, typed: &Name) -> Result<&NodeView, Problem> {
        lookup::find(&self.view.nodes, typed, lookup::Candidates::Members)
    }

    /// Finds a pending node by name or id, and checks that its name is free.
    pub fn newcomer(&self, typed: &Name) -> Result<&NodeView, Problem> {
        let node = lookup::find(&self.view.nodes, typed, lookup::Candidates::Newcomers)?;
        lookup::has_own_name(&self.view.nodes, node)?;
        Ok(node)
    }

    /// Finds any node by name or id.
    pub fn known(&self, typed: &Name) -> Result<&NodeView, Problem> {
        lookup::find(&self.view.nodes, typed, lookup::Candidates::Anybody)
    }

    /// Finds an operation by id prefix.
    pub fn operation(&self, id: &str) -> Result<&Operation, Problem> {
        operation(&self.view.operations, id)
    }

    /// The running operation, or else the most recent one.
    pub fn latest_operation(&self) -> Result<&Operation, Problem> {
        let operations = &self.view.operations;
        operations
            .iter()
            .find(|operation| !operation.state.is_over())
            .or_else(|| operations.first())
            .ok_or_else(|| Problem::new(Exit::NotFound, "no-operation", "there have been no ring changes"))
    }

    /// The node's name, or its id if it is not in the view.
    pub fn name_of(&self, node: NodeId) -> String {
        name_of(&self.view, node)
    }
}

fn change_failed(error: ClientError, where_to_look: &str) -> Stop {
    let mut problem = what_to_try_apart(Problem::from(error));
    if problem.outcome == StateAfter::Unknown {
        let told = std::mem::replace(
            &mut problem.error,
            "outcome unknown: the change may or may not have been made".to_owned(),
        );
        problem.cause = problem.cause_in_words().map(|who| format!("{told}; {who}"));
        problem.hint = Some(format!("check before retrying: {where_to_look}"));
    }
    problem.into()
}

/// The command that shows whether `change` was applied.
fn where_to_look(change: &Admin) -> &'static str {
    match change {
        Admin::SetBucket { .. } | Admin::DeleteBucket { .. } => "`dynamo-ctl bucket list`",
        Admin::SetCluster { .. } => "`dynamo-ctl cluster show`",
        Admin::Revoke { .. } => "`dynamo-ctl cert list-revoked`",
        Admin::IssueToken(_) | Admin::RevokeToken(_) => "`dynamo-ctl token list`",
        Admin::FinishUpgrade(_) => "`dynamo-ctl upgrade show`",
        _ => "`dynamo-ctl plan show`, `op list`",
    }
}

/// Moves the advice at the end of a node's refusal into the hint, which is printed on its own line.
fn what_to_try_apart(problem: Problem) -> Problem {
    const NOTHING_DONE: &str = ": nothing was staged";
    match problem.error.split_once(&format!("{NOTHING_DONE}; ")) {
        Some((what, hint)) => {
            let (error, hint) = (format!("{what}{NOTHING_DONE}"), hint.to_owned());
            Problem { error, ..problem }.try_this(hint)
        }
        None => problem,
    }
}

/// Converts the error of a request to one specific node, so that it does not suggest that all nodes are
/// unreachable.
pub fn not_done_by(node: impl Display, error: ClientError) -> Problem {
    if !matches!(error, ClientError::NoNodeReachable { .. }) {
        return error.into();
    }
    let why = error.cause().unwrap_or_else(|| error.to_string());
    Problem::new(Exit::Unavailable, "node-unreachable", format!("{node} is unreachable"))
        .because(why)
        .try_this("run `dynamo-ctl status` to see which nodes are down")
}

/// The error for a response of the wrong type.
pub fn strange() -> Problem {
    Problem::new(Exit::Other, "strange-answer", "unexpected response from the node")
        .try_this("check that dynamo-ctl and the nodes run the same version")
}

/// The node's name, or its id if it is not in the view.
pub fn name_of(view: &ClusterView, node: NodeId) -> String {
    let known = view.nodes.iter().find(|known| known.node == node);
    known.map_or_else(|| node.to_string(), |known| known.name.to_string())
}

fn operation<'a>(operations: &'a [Operation], id: &str) -> Result<&'a Operation, Problem> {
    let begin_so =
        || operations.iter().filter(|known| !id.is_empty() && known.id.to_string().starts_with(id));
    let unknown = |error: String| {
        let known: Vec<OperationId> = operations.iter().map(|known| known.id).collect();
        let unknown = Problem::new(Exit::NotFound, "unknown-operation", error);
        match known.first() {
            Some(latest) => {
                unknown.try_this(format!("the latest is {latest}; run `dynamo-ctl op list` to see all"))
            }
            None => unknown.because("there have been no ring changes"),
        }
    };
    match (begin_so().next(), begin_so().count()) {
        (Some(found), 1) => Ok(found),
        (Some(_), _) => Err(unknown(format!("`{id}` matches several operations"))),
        (None, _) => Err(unknown(format!("operation `{id}` not found"))),
    }
}

fn is_member(node: &NodeView) -> bool {
    matches!(node.status, Status::Joining | Status::Active | Status::Leaving)
}

/// The failover order: nodes that responded, nodes that did not, then all other members. Within the first
/// group, joining and leaving members come last, because a node that loses its membership during a change
/// never reports the outcome.
fn order(answered: Vec<SocketAddr>, asked: &[SocketAddr], view: &ClusterView) -> Vec<SocketAddr> {
    let members = view.nodes.iter().filter(|node| is_member(node)).map(|node| node.address);
    let mut order = answered;
    order.sort_by_key(|address| {
        view.nodes
            .iter()
            .any(|node| node.address == *address && matches!(node.status, Status::Joining | Status::Leaving))
    });
    for address in asked.iter().copied().chain(members) {
        if !order.contains(&address) {
            order.push(address);
        }
    }
    order
}

/// How long to wait for a change to propagate before listing the members that lack it.
const SPREAD_MAX: Duration = Duration::from_secs(3);

/// Waits for a change to propagate, so that the next command sees it on any node.
pub(crate) async fn until_known(app: &mut App, members: &Members, version: u64) {
    let behind = members.until_known(version, SPREAD_MAX).await;
    if !behind.is_empty() {
        app.output.note(&format!(
            "the change has not reached {} yet; it will propagate by gossip",
            few(&behind, 8)
        ));
    }
}

#[cfg(test)]
mod tests {
    use dynamo_client::{Attempt, Attempts, Trouble};
    use shared::error::Failure;

    use super::*;
    use crate::form::sample;

    #[test]
    fn whoever_answered_is_asked_first_and_every_member_may_be_asked() {
        let address = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        let view = sample::view();
        let order = order(vec![address(7402)], &[address(7401), address(7402), address(9000)], &view);
        assert_eq!(order, [7402, 7401, 9000, 7403].map(address), "node-4 waits, and cannot say");
    }

    #[test]
    fn a_joiner_is_asked_after_the_active_members_that_answered() {
        let mut view = sample::view();
        view.nodes[0].status = Status::Joining;
        let [joiner, active] = [0, 1].map(|place| view.nodes[place].address);
        assert_eq!(order(vec![joiner, active], &[], &view)[..2], [active, joiner]);
    }

    #[test]
    fn that_one_node_is_gone_does_not_mean_that_all_are() {
        let refused =
            Attempt { node: "127.0.0.1:7403".into(), trouble: Trouble::Failure(Failure::UnknownBucket) };
        let gone = ClientError::NoNodeReachable { attempts: Attempts(vec![refused]) };
        let problem = not_done_by("node-3", gone);
        assert_eq!((problem.exit.code(), problem.error.as_str()), (11, "node-3 is unreachable"));
        assert!(problem.cause.unwrap().starts_with("127.0.0.1:7403: "));
    }

    #[test]
    fn an_operation_is_found_by_the_beginning_of_its_id() {
        let operations = sample::view().operations;
        let id = operations[0].id.to_string();
        assert_eq!(operation(&operations, &id[..6]).unwrap().id, operations[0].id);
        assert_eq!(operation(&operations, "").unwrap_err().exit.code(), 4);
        let unknown = operation(&operations, "ffff").unwrap_err();
        assert!(unknown.hint.unwrap().contains(&id));
    }
}
