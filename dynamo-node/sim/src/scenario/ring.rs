//! Membership and ring changes in a scripted scenario.

use std::collections::BTreeMap;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::record::row::Row;
use dynamo_types::error::Failure;
use dynamo_types::id::{OperationId, PlanId, RequestId};
use dynamo_types::wire::admin::{AdminResult, Commit, Done};
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};

use super::{Cluster, NodeHandle, RequestOptions, TIMEOUT_MS, admin_author};
use crate::clock::EPOCH_MS;
use crate::event::Alarm;
use crate::mutant::Mutant;
use crate::setup::{SIBLINGS, Setup};
use crate::trace::Trace;
use crate::world::{StepResult, World};

impl Cluster {
    /// Starts a settled cluster, and spare nodes that wait to join.
    pub fn with_spares(nodes: usize, spares: usize) -> Self {
        Self::with_setup(Setup { spares, ..Setup::of(nodes) })
    }

    /// Starts a cluster, and waits until all nodes have caught up.
    pub fn with_setup(setup: Setup) -> Self {
        Self::with_mutant(setup, None)
    }

    /// Like [`Self::with_setup`], with a deliberate bug.
    pub fn with_mutant(mut setup: Setup, mutant: Option<Mutant>) -> Self {
        setup.config.flaws = mutant.map_or(setup.config.flaws, Mutant::flaws);
        let mut world = World::new(7, setup, mutant, Trace::default());
        (0..world.machines.len()).for_each(|position| world.start(position));
        let mut cluster = Self { world, bucket: SIBLINGS, responses: BTreeMap::new() };
        cluster.settle();
        cluster
    }

    /// Sends ten puts per millisecond through one node without waiting for responses, and returns how many
    /// were acknowledged. An acknowledged put that a quorum read could miss is reported in [`World::pending_violations`].
    pub fn puts(&mut self, number: usize, keys: &[String]) -> usize {
        self.puts_as(Input::Client, number, keys)
    }

    /// Like [`Self::puts`], with another kind of input.
    pub fn puts_as(
        &mut self,
        input: impl Fn(CallId, Request) -> Input,
        number: usize,
        keys: &[String],
    ) -> usize {
        let mut asked: BTreeMap<CallId, (Row, RequestId)> = BTreeMap::new();
        let mut acknowledged = 0;
        let began_us = self.world.now_us;
        for (key, wait_us) in keys.iter().map(|key| (Some(key), 100)).chain([(None, 5_000_000)]) {
            if let Some(key) = key {
                let options = RequestOptions { strict: Some(true), ..RequestOptions::default() };
                let verb = Verb::Put(super::node::put(self.bucket, key, Some(key), options));
                let id = RequestId(self.world.rng.draw_u128());
                let sent_ms = EPOCH_MS + self.world.now_us / 1_000;
                let request = Request::new(id, sent_ms, 1_000, verb);
                let call = self.world.ask(number - 1, |call| input(call, request));
                asked.insert(call, (self.row(key), id));
            }
            let until_us = self.world.now_us + wait_us;
            self.world.alarm(wait_us, Alarm::Pause);
            while self.world.now_us < until_us {
                if let Some(StepResult::Replied(call, reply)) = self.world.step()
                    && let Reply::Client(Response { result: Ok(Answer::Written(written)), .. }) = *reply
                    && let Some((row, id)) = asked.remove(&call)
                {
                    acknowledged += 1;
                    let dots = self.world.observer.dots.get(&id).cloned().unwrap_or_default();
                    self.world.acknowledged(
                        number - 1,
                        row,
                        dots,
                        written.replicas.saturating_sub(written.fallbacks),
                        began_us,
                    );
                }
            }
        }
        acknowledged
    }

    /// The simulated time.
    pub fn now_ms(&self) -> u64 {
        self.world.now_us / 1_000
    }

    /// The members in the newest metadata that any node has adopted.
    pub fn members(&self) -> Vec<usize> {
        let mut members: Vec<usize> = self.world.members().into_iter().map(|at| at + 1).collect();
        members.sort_unstable();
        members
    }

    /// The voter that coordinates rebalancing while it is up.
    ///
    /// # Panics
    /// If there are no voters.
    pub fn first_voter(&self) -> usize {
        let first = self.world.current_state().voters().next().expect("a voter");
        self.world.position_of(first).expect("a machine") + 1
    }

    /// Sends an admin request.
    ///
    /// # Panics
    /// If the node does not respond.
    pub fn admin(&mut self, number: usize, command: Command) -> AdminResult {
        match self.call(number - 1, |call| Input::Command(call, admin_author(), command)) {
            Some(Reply::Command(result)) => result,
            other => panic!("an administrator was answered with {other:?}"),
        }
    }

    /// Sends concurrent admin requests, and returns the responses in request order.
    ///
    /// # Panics
    /// If a node does not respond.
    pub fn admins(&mut self, asked: impl IntoIterator<Item = (usize, Command)>) -> Vec<AdminResult> {
        let ask = |(number, command): (usize, Command)| {
            self.world.ask(number - 1, |call| Input::Command(call, admin_author(), command))
        };
        let calls: Vec<CallId> = asked.into_iter().map(ask).collect();
        self.world.alarm(TIMEOUT_MS * 1_000, Alarm::Pause);
        let mut responses: BTreeMap<CallId, AdminResult> = BTreeMap::new();
        while responses.len() < calls.len() {
            match self.world.step() {
                Some(StepResult::Replied(call, reply)) => {
                    if let Reply::Command(result) = *reply {
                        responses.insert(call, result);
                    }
                }
                None | Some(StepResult::Alarm(Alarm::Pause)) => panic!("an administrator was not answered"),
                Some(_) => {}
            }
        }
        calls.iter().filter_map(|call| responses.remove(call)).collect()
    }

    /// Requests a node's plan for the staged changes.
    pub fn plan(&mut self, number: usize) -> PlanId {
        self.plan_of(number, Vec::new())
    }

    /// Requests a plan for the staged changes plus `changes`.
    ///
    /// # Panics
    /// If planning fails.
    pub fn plan_of(&mut self, number: usize, changes: Vec<Change>) -> PlanId {
        self.plan_for(number, PlanQuery::new(changes, None))
    }

    /// Requests a plan.
    ///
    /// # Panics
    /// If planning fails.
    pub fn plan_for(&mut self, number: usize, query: PlanQuery) -> PlanId {
        match self.call(number - 1, |call| Input::Query(call, Query::Plan(query))) {
            Some(Reply::Query(Ok(Report::Plan(plan)))) => plan.id,
            other => panic!("whoever asked for a plan was answered with {other:?}"),
        }
    }

    /// Stages, plans and commits changes through one node.
    pub fn change(&mut self, number: usize, changes: Vec<Change>) -> Result<OperationId, Failure> {
        self.commit(number, changes, false)
    }

    /// Like [`Self::change`], but overrides blockers as `--force` does.
    pub fn change_insisting(&mut self, number: usize, changes: Vec<Change>) -> Result<OperationId, Failure> {
        self.commit(number, changes, true)
    }

    fn commit(&mut self, number: usize, changes: Vec<Change>, insist: bool) -> Result<OperationId, Failure> {
        self.admin(number, Command::stage(changes, None))?;
        self.commit_staged(number, insist)
    }

    /// Stages a replication factor with these changes, reads the plan and commits it, through one node.
    ///
    /// # Panics
    /// If the node does not answer.
    pub fn change_replicas(
        &mut self,
        number: usize,
        replicas: u8,
        changes: Vec<Change>,
    ) -> Result<OperationId, Failure> {
        self.admin(number, Command::stage(changes, Some(replicas)))?;
        self.commit_staged(number, false)
    }

    /// Reads the plan of what is staged and commits it, through one node.
    ///
    /// # Panics
    /// If the node does not answer.
    pub fn commit_staged(&mut self, number: usize, insist: bool) -> Result<OperationId, Failure> {
        let plan = self.plan(number);
        match self.admin(number, Command::Commit(Commit { plan, insist, without_majority: None }))? {
            Done::Committed { operation, .. } => Ok(operation),
            other => panic!("a commit was answered with {other:?}"),
        }
    }

    /// Limits the number of partitions that move concurrently.
    ///
    /// # Panics
    /// If the request fails.
    pub fn limit(&mut self, number: usize, partitions_at_once: u32) {
        let limit = Command::Limit { bytes_per_second: None, partitions_at_once: Some(partitions_at_once) };
        self.admin(number, limit).expect("limits are set");
    }

    pub fn running(&self) -> Vec<usize> {
        let runs = |number: &usize| self.world.machine(number - 1).is_running();
        self.members().into_iter().filter(runs).collect()
    }

    /// Another running member with the newest metadata, that a load balancer would use.
    ///
    /// # Panics
    /// If there is none.
    pub fn another(&mut self, number: usize) -> NodeHandle<'_> {
        let newest = Some(self.world.current_state().version_id());
        let is_another = |other: &usize| {
            let machine = self.world.machine(other - 1);
            if machine.is_departing {
                return false;
            }
            // A node that decides its own departure leaves before any node adopts that version.
            let has_left = machine.node.as_ref().is_some_and(|node| node.has_left());
            *other != number && machine.version_id == newest && !has_left
        };
        let other = self.running().into_iter().find(is_another).expect("another member");
        self.node(other)
    }

    /// An operation's state, according to a member with the newest metadata.
    ///
    /// # Panics
    /// If the operation is unknown.
    pub fn operation(&mut self, operation: OperationId) -> OperationState {
        let newest = Some(self.world.current_state().version_id());
        let has_it = |number: &usize| self.world.machine(number - 1).version_id == newest;
        let number = self.running().into_iter().find(has_it).expect("a member with the newest state runs");
        self.operation_at(number, operation)
    }

    /// An operation's state, according to one node.
    ///
    /// # Panics
    /// If the operation is unknown.
    pub fn operation_at(&mut self, number: usize, operation: OperationId) -> OperationState {
        match self.call(number - 1, |call| Input::Query(call, Query::Cluster)) {
            Some(Reply::Query(Ok(Report::Cluster(cluster)))) => {
                let known = cluster.operations.into_iter().find(|known| known.id == operation);
                known.expect("a known operation").state
            }
            other => panic!("an onlooker was answered with {other:?}"),
        }
    }

    /// Waits up to a minute for an operation to end. Returns whether it did.
    pub fn await_operation(&mut self, operation: OperationId) -> bool {
        (0..120).any(|_| {
            self.advance(500);
            let is_over = self.operation(operation).is_over();
            is_over && self.world.current_state().transition.is_none()
        })
    }
}
