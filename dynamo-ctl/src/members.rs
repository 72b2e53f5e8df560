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

/// Between two looks at whether a change has reached everybody.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// How long one node may take to say what it knows: one that is gone is not waited for.
const SPREAD_LOOK_MAX: Duration = Duration::from_millis(500);

/// The cluster, and whom to ask about it.
pub struct Members {
    /// As whoever knows most tells it.
    pub view: ClusterView,
    observer: Observer,
    order: Vec<SocketAddr>,
}

impl Members {
    /// Asks every address of the profile; the newest view counts.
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

    /// The same, to ask every member how it is, and waiting no longer than this for each answer: there may be nobody at an address of
    /// the profile.
    pub async fn find_within(app: &mut App, within: Duration) -> Result<Self, Stop> {
        app.may_see_nodes()?;
        Self::ask(app.observer().await?.with_timeout(within)).await
    }

    /// Asks again: whoever was known before, so that it does not matter which of them are still there.
    pub async fn refresh(&mut self) -> Result<(), Problem> {
        let (view, answered) = self.observer.newest_cluster(&self.order).await?;
        self.order = order(answered, &self.order, &view);
        self.view = view;
        Ok(())
    }

    /// The same, waiting no longer than this for each answer.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.observer = self.observer.with_timeout(timeout);
        self
    }

    /// Whom to ask, the best informed first.
    pub fn order(&self) -> &[SocketAddr] {
        &self.order
    }

    /// What a plan of these changes on top of what is staged would do.
    pub async fn plan(&self, changes: PlanQuery) -> Result<Plan, Problem> {
        let planned = self.observer.preview_of_any(&self.order, changes).await;
        planned.map_err(|error| what_to_try_apart(error.into()))
    }

    /// Ways to balance what is there.
    pub async fn proposals(
        &self,
        objective: Objective,
        moves_max: Option<u32>,
    ) -> Result<Vec<Proposal>, Problem> {
        Ok(self.observer.proposals_of_any(&self.order, objective, moves_max).await?)
    }

    /// The ring, partition by partition.
    pub async fn ring(&self) -> Result<RingView, Problem> {
        Ok(self.observer.ring_of_any(&self.order).await?)
    }

    /// The declared state, as clients know it.
    pub async fn map(&self) -> Result<ClusterMap, Problem> {
        Ok(self.observer.map_of_any(&self.order).await?)
    }

    /// How these members stand; whoever has not answered in time is shown to be silent.
    pub async fn statuses_of(
        &self,
        within: Duration,
        chosen: impl Fn(&NodeView) -> bool,
    ) -> Answers<NodeStatus> {
        let members = self.view.nodes.iter().filter(|node| is_member(node) && chosen(node));
        self.observer.status_of_each(&census::each(members, within)).await
    }

    /// What these members take in or give up at this moment; whoever has not answered in time is shown to be silent.
    pub async fn transfers_of(
        &self,
        within: Duration,
        chosen: impl Fn(&NodeView) -> bool,
    ) -> Answers<Vec<Transfer>> {
        let members = self.view.nodes.iter().filter(|node| is_member(node) && chosen(node));
        self.observer.transfers_of_each(&census::each(members, within)).await
    }

    /// Has a member make a change. A change whose answer was lost is not asked for again.
    pub async fn change(&self, app: &mut App, change: &Admin) -> Result<Done, Stop> {
        let asked = self.administrator(app).await?.ask_first_of(&self.order, change).await;
        asked.map_err(|error| change_failed(error, where_to_look(change)))
    }

    /// The same for a command.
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

    /// Has each of these nodes do something of its own, all at the same time.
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

    /// Waits until every member that answers has this version of the declared state, or for so long; who has it not yet.
    pub async fn until_known(&self, version: u64, within: Duration) -> Vec<Name> {
        let is_there = |node: &&NodeView| node.liveness != Some(Liveness::Down);
        self.until_known_by(self.members().filter(is_there), version, within).await
    }

    /// The same, of these.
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

    /// Those who hold data, or are to.
    pub fn members(&self) -> impl Iterator<Item = &NodeView> {
        self.view.nodes.iter().filter(|node| is_member(node))
    }

    /// The same, and those who were given up for lost and still stand in replica lists.
    pub fn with_lost(&self) -> impl Iterator<Item = &NodeView> {
        self.view.nodes.iter().filter(|node| is_member(node) || node.status == Status::Lost)
    }

    /// Somebody who looks at single nodes.
    pub fn observer(&self) -> &Observer {
        &self.observer
    }

    /// The member that a name or an id means.
    pub fn member(&self, typed: &Name) -> Result<&NodeView, Problem> {
        lookup::find(&self.view.nodes, typed, lookup::Candidates::Members)
    }

    /// The node that waits and is meant by a name or an id. It can join under its name.
    pub fn newcomer(&self, typed: &Name) -> Result<&NodeView, Problem> {
        let node = lookup::find(&self.view.nodes, typed, lookup::Candidates::Newcomers)?;
        lookup::has_own_name(&self.view.nodes, node)?;
        Ok(node)
    }

    /// The node that a name or an id means, member or not.
    pub fn known(&self, typed: &Name) -> Result<&NodeView, Problem> {
        lookup::find(&self.view.nodes, typed, lookup::Candidates::Anybody)
    }

    /// The operation whose id begins so.
    pub fn operation(&self, id: &str) -> Result<&Operation, Problem> {
        operation(&self.view.operations, id)
    }

    /// The operation under way, else the last that ended.
    pub fn latest_operation(&self) -> Result<&Operation, Problem> {
        let operations = &self.view.operations;
        operations
            .iter()
            .find(|operation| !operation.state.is_over())
            .or_else(|| operations.first())
            .ok_or_else(|| Problem::new(Exit::NotFound, "no-operation", "there have been no ring changes"))
    }

    /// What a node is called, or its id where it is not known any more.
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

/// Where it shows whether a change was made.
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

/// Nodes say what to try behind what they refuse; people look for it on a line of its own.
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

/// Why this node, and no other, has not done what it was asked to do.
pub fn not_done_by(node: impl Display, error: ClientError) -> Problem {
    if !matches!(error, ClientError::NoNodeReachable { .. }) {
        return error.into();
    }
    let why = error.cause().unwrap_or_else(|| error.to_string());
    Problem::new(Exit::Unavailable, "node-unreachable", format!("{node} is unreachable"))
        .because(why)
        .try_this("run `dynamo-ctl status` to see which nodes are down")
}

/// An answer that is to another question.
pub fn strange() -> Problem {
    Problem::new(Exit::Other, "strange-answer", "unexpected response from the node")
        .try_this("check that dynamo-ctl and the nodes run the same version")
}

/// What a node is called, or its id where it is not known any more.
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

/// Whoever answered, then whoever did not, then every other member. Among those that answered, joining and leaving
/// members come last: one that loses its membership during a change never reports the outcome.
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

/// How long a change may take to reach the members, before those who lack it are named.
const SPREAD_MAX: Duration = Duration::from_secs(3);

/// Waits until members know of a change, so that whatever is asked next is answered in its light, whoever answers.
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
