//! An API for scripted scenarios: `let mut t = Cluster::of(3); t.node(2).stop();`
//!
//! Nodes are numbered from one. Time advances only while the script waits, and faults occur only on request.
//! Misuse panics.

mod gateway;
mod node;
mod ring;
mod updates;

use std::collections::BTreeMap;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::record::Content;
use dynamo_core::record::row::Row;
use dynamo_types::error::Failure;
use dynamo_types::id::BucketId;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::admin::{AdminResult, Init, InitMember};
use dynamo_types::wire::client::Got;
use dynamo_types::wire::control::Command;
use dynamo_types::wire::plan::Author;
use dynamo_types::wire::rpc::Answer;

use crate::disk_checks::differences;
use crate::event::Alarm;
use crate::fault;
use crate::machine::name;
use crate::network::{NetworkFault, Rule, Side};
use crate::setup::{SIBLINGS, Setup};
use crate::trace::Trace;
use crate::world::{StepResult, World};

pub use node::{NodeHandle, RequestOptions};

/// How long a scenario waits for a response.
const TIMEOUT_MS: u64 = 20_000;

/// The cluster of a scripted scenario.
#[derive(Debug)]
pub struct Cluster {
    pub world: World,
    /// The bucket of all keys. At first it is the one that keeps siblings.
    pub bucket: BucketId,
    /// Responses that arrived while the script was waiting for something else.
    responses: BTreeMap<CallId, Result<Answer, Failure>>,
}

impl Cluster {
    /// Starts a cluster with N=3 and R=W=2, and waits until all nodes have caught up.
    pub fn of(nodes: usize) -> Self {
        let mut cluster = Self::waiting(nodes, true);
        cluster.settle();
        cluster
    }

    /// Starts the nodes, as members or waiting for bootstrap, without waiting for them to catch up.
    pub fn waiting(nodes: usize, founded: bool) -> Self {
        let setup = Setup { founded, ..Setup::of(nodes) };
        let mut world = World::new(7, setup, None, Trace::default());
        (0..nodes).for_each(|position| world.start(position));
        let mut cluster = Self { world, bucket: SIBLINGS, responses: BTreeMap::new() };
        cluster.advance(1_000);
        cluster
    }

    /// A node, counted from one.
    pub fn node(&mut self, number: usize) -> NodeHandle<'_> {
        let position = number.checked_sub(1).filter(|&position| position < self.world.machines.len());
        NodeHandle { position: position.expect("a node of this cluster"), cluster: self }
    }

    /// The nodes that own a key, in order.
    pub fn owners(&self, key: &str) -> Vec<usize> {
        let state = self.world.current_state();
        let owners = state.ring.owners(state.partitions.of(self.row(key).token()));
        owners.iter().filter_map(|&owner| self.world.position_of(owner)).map(|at| at + 1).collect()
    }

    /// The nodes that do not own a key.
    pub fn others(&self, key: &str) -> Vec<usize> {
        let owners = self.owners(key);
        (1..=self.world.machines.len()).filter(|number| !owners.contains(number)).collect()
    }

    /// Cuts these nodes off from all others.
    pub fn split(&mut self, side: &[usize]) {
        let side = Side::of(side.iter().map(|number| number - 1));
        for (from, to) in [(side, side.others()), (side.others(), side)] {
            self.world.network.add(Rule { from, to, what: NetworkFault::Cut });
        }
        self.world.update_links();
    }

    /// Ends all faults and starts all nodes.
    pub fn heal(&mut self) {
        fault::heal(&mut self.world);
    }

    /// Advances simulated time.
    pub fn advance(&mut self, ms: u64) {
        let until_us = self.world.now_us + ms * 1_000;
        self.world.alarm(ms * 1_000, Alarm::Pause);
        while self.world.now_us < until_us {
            self.step();
        }
        assert_eq!(self.world.contract_violation, None);
        assert_eq!(self.world.hint_lost, None);
    }

    /// Runs until the running nodes have caught up and no deliverable hint remains.
    ///
    /// # Panics
    /// If that takes longer than a minute.
    pub fn settle(&mut self) {
        self.advance(2_000);
        let settled = (0..60).any(|_| {
            self.advance(1_000);
            self.is_settled()
        });
        assert!(settled, "the cluster did not settle: {:?}", differences(&self.world));
    }

    /// Describes the first inconsistency among the disks, if any.
    pub fn differences(&self) -> Option<String> {
        differences(&self.world)
    }

    /// Bootstraps a cluster of all nodes through the first one.
    pub fn init(&mut self) -> AdminResult {
        let state = &self.world.metadata.state;
        let members = state.members.iter().map(|(&node, member)| InitMember {
            node,
            name: member.name.clone(),
            address: member.address,
            zone: member.zone.clone(),
            weight: member.weight,
        });
        let init = Init {
            name: name("sim"),
            quorum: state.quorum,
            partitions: state.partitions,
            strict: state.strict,
            durability: state.durability,
            value_bytes_max: state.value_bytes_max,
            buckets: Vec::new(),
            members: members.collect(),
        };
        match self.call(0, |call| Input::Command(call, admin_author(), Command::Init(init))) {
            Some(Reply::Command(result)) => result,
            other => panic!("an administrator was answered with {other:?}"),
        }
    }

    /// The row of a key in the current bucket.
    pub fn row(&self, key: &str) -> Row {
        Row::new(self.bucket, key_of(key))
    }

    fn is_settled(&mut self) -> bool {
        // A new member must first learn that it has joined.
        let running: Vec<usize> =
            self.world.members().into_iter().filter(|&at| self.world.machine(at).is_running()).collect();
        if self.world.member_with_stale_metadata().is_some() && running.len() == self.world.members().len() {
            return false;
        }
        let names: Vec<_> = running.iter().map(|&position| self.world.machine(position).me.node).collect();
        running.iter().all(|&position| {
            let keeps = &self.world.machine(position).disk.live.hints;
            let deliverable = keeps.keys().any(|owner| names.contains(owner));
            let status = self.node(position + 1).status();
            !deliverable && status.partitions_compared == status.partitions_owned
        })
    }

    /// Sends a request and runs until its reply. `None` on a timeout.
    pub(crate) fn call(&mut self, position: usize, question: impl FnOnce(CallId) -> Input) -> Option<Reply> {
        let call = self.world.ask(position, question);
        self.world.alarm(TIMEOUT_MS * 1_000, Alarm::Attempt(0, call));
        loop {
            match self.world.step()? {
                StepResult::Replied(answered, reply) if answered == call => return Some(*reply),
                StepResult::Alarm(Alarm::Attempt(_, given_up)) if given_up == call => return None,
                _ => {}
            }
        }
    }
}

/// The values that a get found, in order; a tombstone is `(deleted)`.
pub fn values(got: &Got) -> Vec<String> {
    let text = |value: &Value| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let shown = got.siblings.iter().map(|sibling| sibling.value.as_ref().map_or_else(deleted, text));
    let mut values: Vec<String> = shown.collect();
    values.sort();
    values
}

fn describe(content: &Content) -> String {
    match content {
        Content::Value(value) => String::from_utf8_lossy(value.as_bytes()).into_owned(),
        Content::Tombstone => deleted(),
    }
}

fn deleted() -> String {
    "(deleted)".to_owned()
}

fn key_of(key: &str) -> Key {
    Key::new(key.to_owned()).expect("a short key")
}

/// The author of all admin requests in a scenario.
fn admin_author() -> Author {
    Author { name: "admin".to_owned(), serial: "01".to_owned() }
}
