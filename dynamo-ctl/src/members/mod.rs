//! The newest available cluster view, and failover between members.
//!
//! Requests go first to the node with the newest metadata, then to the profile's addresses, then to the other
//! members.

mod commands;
pub(crate) mod freshness;
pub mod lookup;
pub(crate) mod lost;
pub(crate) mod pages;
mod queries;

use std::fmt::Display;
use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::ClientError;
use dynamo_ops::{Answers, Observer, poll};
use dynamo_types::id::NodeId;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::cluster::{ClusterView, NodeView, RingView, Status};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::operation::{Operation, Transfer};

use self::lookup::NodeRef;
use crate::app::{App, Intent, peer_cache};
use crate::exit::Exit;
use crate::problem::{Problem, Stop};

/// A cluster view, and the nodes to send requests to.
pub struct Members {
    /// The view of the node with the newest metadata.
    pub view: ClusterView,
    observer: Observer,
    order: Vec<SocketAddr>,
    /// The nodes whose views were compared.
    responders: Vec<SocketAddr>,
}

impl Members {
    /// Queries every address of the profile and keeps the newest view. A command that changes something also confirms it.
    pub async fn find(app: &mut App) -> Result<Self, Stop> {
        let observer = app.observer().await?;
        let mut members = Self::ask(observer).await?;
        if app.intent != Intent::Read {
            app.may_be_stale = !Box::pin(members.confirm(app)).await;
        }
        Ok(members)
    }

    async fn ask(observer: Observer) -> Result<Self, Stop> {
        let seeds = observer.current_addresses();
        let (view, answered) = observer.newest_cluster(&seeds).await?;
        peer_cache(view.cluster).meet(lookup::serving(&view.nodes).map(|node| node.address));
        let order = order(answered.clone(), &seeds, &view);
        Ok(Self { view, observer, order, responders: answered })
    }

    /// Like [`Self::find`], for commands that query every member's status. `within` limits each request,
    /// since some of the profile's addresses may be dead.
    pub async fn find_within(app: &mut App, within: Duration) -> Result<Self, Stop> {
        app.check_may_monitor()?;
        Self::ask(app.observer().await?.with_timeout(within)).await
    }

    /// Fetches the view again from all known nodes, so that any of them may have failed.
    pub async fn refresh(&mut self) -> Result<(), Problem> {
        self.order = order(self.order.clone(), &self.observer.current_addresses(), &self.view);
        let (view, answered) = self.observer.newest_cluster(&self.order).await?;
        self.order = order(answered.clone(), &self.order, &view);
        self.view = view;
        self.responders = answered;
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
    ) -> Answers<NodeReport> {
        self.observer.report_of_each(&poll::each(self.members().filter(|node| chosen(node)), within)).await
    }

    /// Fetches the current transfers of the chosen members. A member that times out yields an error.
    pub async fn transfers_of(
        &self,
        within: Duration,
        chosen: impl Fn(&NodeView) -> bool,
    ) -> Answers<Vec<Transfer>> {
        let targets = poll::each(self.members().filter(|node| chosen(node)), within);
        self.observer.transfers_of_each(&targets).await
    }

    /// The joining, active and leaving members.
    pub fn members(&self) -> impl Iterator<Item = &NodeView> {
        lookup::serving(&self.view.nodes)
    }

    /// The members, including lost ones that are still in replica lists.
    pub fn with_lost(&self) -> impl Iterator<Item = &NodeView> {
        self.view.nodes.iter().filter(|node| !matches!(node.status, Status::Waiting | Status::Left))
    }

    /// The observer, for querying individual nodes.
    pub fn observer(&self) -> &Observer {
        &self.observer
    }

    /// Finds a member by name, id or address.
    pub fn member(&self, typed: impl Into<NodeRef>) -> Result<&NodeView, Problem> {
        lookup::find(&self.view.nodes, &typed.into(), lookup::Candidates::Members)
    }

    /// The named member, or else all members.
    pub fn selected(&self, only: Option<impl Into<NodeRef>>) -> Result<Vec<NodeView>, Problem> {
        let Some(name) = only else { return Ok(self.members().cloned().collect()) };
        Ok(vec![self.member(name)?.clone()])
    }

    /// Finds a pending node by name, id or address, and checks that its name is free.
    pub fn newcomer(&self, typed: impl Into<NodeRef>) -> Result<&NodeView, Problem> {
        let node = lookup::find(&self.view.nodes, &typed.into(), lookup::Candidates::Pending)?;
        lookup::check_name_is_free(&self.view.nodes, node)?;
        Ok(node)
    }

    /// Finds any node by name, id or address.
    pub fn known(&self, typed: impl Into<NodeRef>) -> Result<&NodeView, Problem> {
        lookup::find(&self.view.nodes, &typed.into(), lookup::Candidates::Any)
    }

    /// Finds an operation by id prefix.
    pub fn operation(&self, id: &str) -> Result<&Operation, Problem> {
        operation(&self.view.operations, id)
    }

    pub fn running_operation(&self) -> Option<&Operation> {
        self.view.operations.iter().find(|operation| !operation.state.is_over())
    }

    /// Without an id, the running operation, or else the most recent one.
    pub fn operation_or_latest(&self, id: Option<&str>) -> Result<&Operation, Problem> {
        if let Some(id) = id {
            return self.operation(id);
        }
        self.running_operation()
            .or_else(|| self.view.operations.first())
            .ok_or_else(|| Problem::new(Exit::NotFound, "no-operation", "there have been no ring changes"))
    }

    /// The node's name, or its id if it is not in the view.
    pub fn name_of(&self, node: NodeId) -> String {
        name_of(&self.view, node)
    }
}

/// Converts the error of a request to one specific node, so that it does not suggest that all nodes are
/// unreachable.
pub fn node_error(node: impl Display, error: ClientError) -> Problem {
    if !matches!(error, ClientError::NoNodeReachable { .. }) {
        return error.into();
    }
    let why = error.cause().unwrap_or_else(|| error.to_string());
    Problem::new(Exit::Unavailable, "node-unreachable", format!("{node} is unreachable"))
        .because(why)
        .with_hint("run `dynamo-ctl status` to see which nodes are down")
}

/// The error for a response of the wrong type.
pub fn unexpected_response() -> Problem {
    Problem::new(Exit::Other, "strange-answer", "unexpected response from the node")
        .with_hint("check that dynamo-ctl and the nodes run the same version")
}

/// The node's name, or its id if it is not in the view.
pub fn name_of(view: &ClusterView, node: NodeId) -> String {
    let known = view.nodes.iter().find(|known| known.node == node);
    known.map_or_else(|| node.to_string(), |known| known.name.to_string())
}

fn operation<'a>(operations: &'a [Operation], id: &str) -> Result<&'a Operation, Problem> {
    let with_prefix =
        || operations.iter().filter(|known| !id.is_empty() && known.id.to_string().starts_with(id));
    let unknown = |error: String| {
        let unknown = Problem::new(Exit::NotFound, "unknown-operation", error);
        match operations.first().map(|latest| latest.id) {
            Some(latest) => {
                unknown.with_hint(format!("the latest is {latest}; run `dynamo-ctl op list` to see all"))
            }
            None => unknown.because("there have been no ring changes"),
        }
    };
    match (with_prefix().next(), with_prefix().count()) {
        (Some(found), 1) => Ok(found),
        (Some(_), _) => Err(unknown(format!("`{id}` matches several operations"))),
        (None, _) => Err(unknown(format!("operation `{id}` not found"))),
    }
}

/// The failover order: nodes that responded, nodes that did not, then all other members. Within the first
/// group, joining and leaving members come last, because a node that loses its membership during a change
/// never reports the outcome.
fn order(answered: Vec<SocketAddr>, queried: &[SocketAddr], view: &ClusterView) -> Vec<SocketAddr> {
    let members = lookup::serving(&view.nodes).map(|node| node.address);
    let mut order = answered;
    order.sort_by_key(|address| {
        view.nodes
            .iter()
            .any(|node| node.address == *address && matches!(node.status, Status::Joining | Status::Leaving))
    });
    for address in queried.iter().copied().chain(members) {
        if !order.contains(&address) {
            order.push(address);
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use dynamo_client::Attempts;
    use dynamo_client::internal::{Attempt, AttemptError};
    use dynamo_types::error::Failure;

    use super::*;
    use crate::schema::sample;

    #[test]
    fn failover_prefers_responders_and_includes_all_members() {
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
    fn unreachable_node_is_not_reported_as_a_cluster_outage() {
        let refused =
            Attempt { node: "127.0.0.1:7403".into(), cause: AttemptError::Failure(Failure::UnknownBucket) };
        let gone = ClientError::NoNodeReachable { attempts: Attempts::new(vec![refused]) };
        let problem = node_error("node-3", gone);
        assert_eq!((problem.exit.code(), problem.error.as_str()), (11, "node-3 is unreachable"));
        assert!(problem.cause.unwrap().starts_with("127.0.0.1:7403: "));
    }

    #[test]
    fn finds_an_operation_by_id_prefix() {
        let operations = sample::view().operations;
        let id = operations[0].id.to_string();
        assert_eq!(operation(&operations, &id[..6]).unwrap().id, operations[0].id);
        assert_eq!(operation(&operations, "").unwrap_err().exit.code(), 4);
        let unknown = operation(&operations, "ffff").unwrap_err();
        assert!(unknown.hint.unwrap().contains(&id));
    }
}
