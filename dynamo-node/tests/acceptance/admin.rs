//! Runs admin commands through `dynamo-ctl`, and waits for their effects.

use std::time::Duration;

use dynamo_client::ClientError;
use dynamo_testkit::await_until;
use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::cluster::{ClusterView, NodeView, Status};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::status::Liveness;

use crate::dataset::describe_error;
use crate::fixture::{Fixture, is_caught_up};

/// A generous timeout for steps that take seconds on an idle machine.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_mins(3);

/// A rate at which a few hundred kilobytes take many seconds.
const THROTTLED_RATE: &str = "20KiB";

/// The documented exit codes of `op wait`.
const DONE: i32 = 0;
const NOT_FINISHED: i32 = 8;
pub(crate) const CANCELLED: i32 = 14;

/// The timeout of one `op wait`. It must be below the testkit's timeout for a command.
const OP_WAIT_TIMEOUT: &str = "40s";

impl Fixture {
    /// A node's name, as `dev` and the testkit give it.
    pub(crate) fn name(n: usize) -> String {
        format!("node-{n}")
    }

    /// Starts another node, and waits until the members see it waiting to join.
    pub(crate) fn add(&mut self, zone: Option<&str>) -> usize {
        let n = self.cluster.add(zone);
        self.await_waiting(n);
        n
    }

    /// Waits until every reachable member sees the node waiting, since `dynamo-ctl` may ask any of them.
    pub(crate) fn await_waiting(&self, n: usize) {
        self.await_node(n, "it is seen waiting", |node| node.status == Status::Waiting);
        let waits = |node: &NodeView| node.name.as_str() == Self::name(n) && node.status == Status::Waiting;
        for member in self.members() {
            let knows = || self.view_of(member).is_none_or(|view| view.nodes.iter().any(waits));
            assert!(await_until(LONG_TIMEOUT, knows), "node-{member} does not hear of node-{n}");
        }
    }

    /// Runs `dynamo-ctl`, which must succeed.
    pub(crate) fn ctl_ok(&self, arguments: &[&str]) -> String {
        let output = self.ctl(arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
        output.text().to_owned()
    }

    /// Stages a `node` subcommand and commits it. Returns the operation's id.
    pub(crate) fn commit(&self, change: &[&str]) -> String {
        self.ctl_ok(&[&["node"], change].concat());
        self.commit_staged()
    }

    /// Commits the staged changes. Returns the operation's id.
    pub(crate) fn commit_staged(&self) -> String {
        self.ctl_ok(&["plan", "commit", "--yes", "-o", "name"]).trim().to_owned()
    }

    /// Sends an admin request to the first node, without the validation in `dynamo-ctl`.
    pub(crate) fn ask(&self, change: &Command) -> Result<Done, Failure> {
        let first = [self.cluster.addresses()[0]];
        let asked = self.administrator.command(&first, change);
        self.runtime.block_on(asked).map_err(|error| match error {
            ClientError::Failed { failure, .. } => failure,
            other => panic!("{}", describe_error(&other)),
        })
    }

    /// Waits with `op wait` until an operation succeeds.
    pub(crate) fn await_operation(&self, id: &str) {
        self.await_end(id, DONE);
    }

    /// Waits until an operation ends, and asserts the exit code of `op wait`.
    pub(crate) fn await_end(&self, id: &str, code: i32) {
        let mut last = None;
        let has_ended = await_until(LONG_TIMEOUT, || {
            let output = self.ctl(&["op", "wait", id, "--progress", "plain", "--timeout", OP_WAIT_TIMEOUT]);
            let has_ended = output.code != NOT_FINISHED;
            last = Some(output);
            has_ended
        });
        let last = last.unwrap();
        assert!(
            has_ended && last.code == code,
            "operation {id} has not ended so: {last:?}\n{:#?}",
            self.view()
        );
    }

    /// Throttles transfers, so that a test can interrupt an operation.
    pub(crate) fn slow_down(&self) {
        self.ctl_ok(&["transfer", "limit", "--partitions", "4", "--rate-bytes", THROTTLED_RATE]);
    }

    /// Lifts the throttle, also for running transfers.
    pub(crate) fn speed_up(&self) {
        self.ctl_ok(&["transfer", "limit", "--partitions", "16", "--rate-bytes", "none"]);
    }

    /// Waits until an operation reports that it is stalled on this node.
    pub(crate) fn await_stall(&self, id: &str, n: usize) {
        let name = Self::name(n);
        self.await_view(&format!("operation {id} waits for {name}, and says so"), |view| {
            let operation = view.operations.iter().find(|operation| operation.id.to_string() == id);
            let stalled = operation.and_then(|operation| operation.stalled.as_ref());
            stalled.is_some_and(|reason| reason.contains(&name))
        });
    }

    /// Stages and commits a change, and waits for it to finish.
    pub(crate) fn apply_change(&self, change: &[&str]) {
        let operation = self.commit(change);
        self.await_operation(&operation);
    }

    /// Waits until some of an operation's partitions are moving and others are still queued.
    pub(crate) fn await_mid_transfer(&self, id: &str) {
        self.await_view(&format!("operation {id} is in the midst of it"), |view| {
            let operation = view.operations.iter().find(|operation| operation.id.to_string() == id);
            operation.is_some_and(|operation| {
                assert_eq!(operation.state, OperationState::Running, "it was over too soon: {operation:?}");
                is_mid_transfer(operation)
            })
        });
    }

    /// Waits until a node is receiving a transfer, and returns the source's number.
    pub(crate) fn await_source_of(&self, n: usize) -> usize {
        let mut source = None;
        let is_there = await_until(LONG_TIMEOUT, || {
            source = self.transfers_at(n).into_iter().find_map(|transfer| transfer.source);
            source.is_some()
        });
        assert!(is_there, "{} takes nothing in: {:#?}", Self::name(n), self.transfers_at(n));
        self.number_of(source.unwrap())
    }

    /// The rebalance coordinator, which is the member with the lowest id.
    pub(crate) fn rebalance_coordinator(&self) -> usize {
        let view = self.view().unwrap();
        let members = view.nodes.iter().filter(|node| is_member(node));
        self.number_of(members.map(|node| node.node).min().unwrap())
    }

    /// The testkit's number of a node.
    pub(crate) fn number_of(&self, node: NodeId) -> usize {
        let view = self.view().unwrap();
        let node = view.nodes.iter().find(|known| known.node == node).unwrap();
        let addresses = self.cluster.addresses();
        addresses.iter().position(|address| *address == node.address).unwrap() + 1
    }

    /// The members, by the testkit's numbers.
    pub(crate) fn members(&self) -> Vec<usize> {
        let addresses = self.cluster.addresses().to_vec();
        let view = self.view().unwrap();
        let is_there =
            |n: &usize| view.nodes.iter().any(|node| node.address == addresses[n - 1] && is_member(node));
        (1..=addresses.len()).filter(is_there).collect()
    }

    /// Polls the cluster view until it matches.
    pub(crate) fn await_view(&self, what: &str, wanted: impl Fn(&ClusterView) -> bool) {
        let mut last = None;
        let succeeded = await_until(LONG_TIMEOUT, || {
            last = self.view();
            last.as_ref().is_some_and(&wanted)
        });
        assert!(succeeded, "not in time: {what}; the cluster is {last:#?}");
    }

    /// Polls a node's entry in the cluster view until it matches.
    pub(crate) fn await_node(&self, n: usize, what: &str, wanted: impl Fn(&NodeView) -> bool) {
        let name = Self::name(n);
        self.await_view(&format!("{name}: {what}"), |view| {
            view.nodes.iter().any(|node| node.name.as_str() == name && wanted(node))
        });
    }

    /// Waits until every member has the newest metadata, has caught up, has no hints and sees all peers up.
    pub(crate) fn await_healthy(&self) {
        // After a full restart, the old connections are briefly unresponsive.
        self.await_view("somebody answers", |_| true);
        for n in self.members() {
            let mut last = None;
            let is_ready = await_until(LONG_TIMEOUT, || {
                last = self.status(n);
                let version = self.view().map(|view| view.version);
                last.as_ref().is_some_and(|status| {
                    status.whoami.state_version.is_some()
                        && status.whoami.state_version == version
                        && is_healthy(status)
                })
            });
            assert!(is_ready, "{} does not come to rest: {last:#?}\n{:#?}", Self::name(n), self.view());
        }
    }

    /// Waits until the members hold exactly N records per key in total, so that no replica is missing and no
    /// old copy remains.
    pub(crate) fn await_copies(&self, keys: usize) {
        let wanted = keys * usize::from(self.client.map().quorum.n());
        let members = self.members();
        let mut last = Vec::new();
        let succeeded = await_until(LONG_TIMEOUT, || {
            let records = |n: &usize| self.status(*n).map(|status| status.store.records);
            last = members.iter().map(records).collect();
            last.iter().flatten().sum::<u64>() == wanted as u64
        });
        assert!(succeeded, "of {keys} keys, {members:?} hold {last:?} copies, and {wanted} are wanted");
    }
}

fn is_member(node: &NodeView) -> bool {
    !matches!(node.status, Status::Waiting | Status::Left)
}

fn is_mid_transfer(operation: &Operation) -> bool {
    operation.joint > 0 && operation.waiting > 0
}

fn is_healthy(status: &NodeReport) -> bool {
    let all_up = status.peers.iter().all(|peer| peer.liveness == Liveness::Up && peer.hints == 0);
    is_caught_up(status) && status.store.hints == 0 && all_up
}
