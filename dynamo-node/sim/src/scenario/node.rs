//! One node of a scripted scenario: faults, requests and disk inspection.

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::store::change::{Change, leaf_of, leaf_share};
use dynamo_types::context::Context;
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, RequestId};
use dynamo_types::key::Value;
use dynamo_types::level::Durability;
use dynamo_types::wire::client::{Ancestry, Get, Got, Put, Written};
use dynamo_types::wire::control::{Query, Report};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::rpc::{Answer, Request, Stamping, Verb};

use super::{Cluster, describe, key_of, values};
use crate::clock::EPOCH_MS;
use crate::disk::{Lag, Stop};

/// Per-request overrides of the cluster's settings.
#[derive(Debug, Clone, Default)]
pub struct RequestOptions {
    /// R of a get.
    pub r: Option<u8>,
    /// W of a put.
    pub w: Option<u8>,
    /// Whether only owners count.
    pub strict: Option<bool>,
    pub durability: Option<Durability>,
    pub context: Option<Context>,
    /// Set this to retry a request. `None` draws a new id.
    pub id: Option<RequestId>,
    /// How a put ranks under last-writer-wins.
    pub stamping: Stamping,
}

/// A handle to one node of a scenario.
#[derive(Debug)]
pub struct NodeHandle<'a> {
    pub(super) cluster: &'a mut Cluster,
    pub(super) position: usize,
}

impl NodeHandle<'_> {
    /// Kills the process.
    pub fn stop(&mut self) {
        self.cluster.world.stop(self.position, Stop::Killed);
    }

    pub fn lose_power(&mut self) {
        self.cluster.world.stop(self.position, Stop::PowerLost);
    }

    /// Starts the node from its disk.
    pub fn start(&mut self) {
        self.cluster.world.start(self.position);
    }

    /// Cuts the power and erases the disk.
    pub fn wipe(&mut self) {
        self.lose_power();
        self.cluster.world.wipe(self.position);
    }

    /// Backs up the disk's synced contents.
    pub fn back_up(&mut self) {
        self.cluster.world.back_up(self.position);
    }

    /// Cuts the power and restores the backup.
    pub fn restore(&mut self) {
        self.lose_power();
        self.cluster.world.restore(self.position);
    }

    /// Pauses the process for `ms` milliseconds.
    pub fn freeze(&mut self, ms: u64) {
        self.cluster.world.freeze(self.position, ms * 1_000);
    }

    /// Closes its connections, each of which opens again within 150 ms.
    pub fn reset_connections(&mut self) {
        self.cluster.world.reset_connections(self.position);
    }

    /// Makes the wall clock jump.
    pub fn jump(&mut self, ms: i64) {
        self.cluster.world.jump_clock(self.position, ms);
    }

    /// Makes a key's record unreadable.
    pub fn corrupt(&mut self, key: &str) {
        let row = self.cluster.row(key);
        self.cluster.world.machine_mut(self.position).disk.live.damaged.insert(row);
    }

    /// Slows the disk down by this factor.
    pub fn slow_down(&mut self, times: u64) {
        self.cluster.world.machine_mut(self.position).disk.slowness = times;
    }

    /// Makes every read take `ms` milliseconds longer.
    pub fn delay_reads(&mut self, ms: u64) {
        self.cluster.world.machine_mut(self.position).disk.read_lag =
            Lag { by_us: ms * 1_000, until_us: u64::MAX };
    }

    /// Delays all writes for `ms` milliseconds.
    pub fn stall_writes(&mut self, ms: u64) {
        let until_us = self.cluster.world.now_us + ms * 1_000;
        self.cluster.world.machine_mut(self.position).disk.stall(until_us);
    }

    /// Takes a key's record off the disk, as if the node had never had it.
    pub fn erase_record(&mut self, key: &str) {
        let row = self.cluster.row(key);
        let disk = &mut self.cluster.world.machine_mut(self.position).disk;
        for contents in [&mut disk.live, &mut disk.durable] {
            let Some(record) = contents.objects.remove(&row) else { continue };
            let delta = leaf_share(&row, record.hash()).wrapping_neg();
            contents.apply(&Change::Leaf { leaf: leaf_of(row.token()), delta });
        }
    }

    /// Writes a value without a context.
    ///
    /// # Panics
    /// If it is not acknowledged.
    pub fn put(&mut self, key: &str, value: &str) -> Written {
        self.write(key, Some(value), RequestOptions::default()).expect("the put is acknowledged")
    }

    /// Reads the values of a key, in order.
    ///
    /// # Panics
    /// If the read fails.
    pub fn get(&mut self, key: &str) -> Vec<String> {
        values(&self.read(key, &RequestOptions::default()).expect("the get is answered"))
    }

    /// Writes a value, or a tombstone.
    pub fn write(
        &mut self,
        key: &str,
        value: Option<&str>,
        options: RequestOptions,
    ) -> Result<Written, Failure> {
        let call = self.begin_write(key, value, options);
        match self.cluster.answer(call)? {
            Answer::Written(written) => Ok(written),
            other => panic!("a put was answered with {other:?}"),
        }
    }

    /// Sends a write without waiting for its response.
    pub fn begin_write(&mut self, key: &str, value: Option<&str>, options: RequestOptions) -> CallId {
        self.begin(options.id, options.stamping, Verb::Put(put(self.cluster.bucket, key, value, options)))
    }

    /// Reads a key.
    pub fn read(&mut self, key: &str, options: &RequestOptions) -> Result<Got, Failure> {
        let get = Get { bucket: self.cluster.bucket, key: key_of(key), r: options.r, strict: options.strict };
        match self.request(options.id, Verb::Get(get))? {
            Answer::Got(got) => Ok(got),
            other => panic!("a get was answered with {other:?}"),
        }
    }

    /// The sorted values of a key on this node's disk, ignoring hints.
    pub fn holds(&mut self, key: &str) -> Vec<String> {
        let record = self.cluster.world.machine(self.position).disk.object(&self.cluster.row(key));
        let siblings = record.into_iter().flat_map(|record| record.siblings.values());
        let mut values: Vec<String> = siblings.map(|sibling| describe(&sibling.content)).collect();
        values.sort();
        values
    }

    /// The number of hints that this node stores.
    pub fn hints(&mut self) -> usize {
        self.cluster.world.machine(self.position).disk.live.hint_count()
    }

    /// Requests the node's status.
    ///
    /// # Panics
    /// If it does not respond.
    pub fn status(&mut self) -> NodeReport {
        match self.cluster.call(self.position, |call| Input::Query(call, Query::Status)) {
            Some(Reply::Query(Ok(Report::Status(status)))) => *status,
            other => panic!("an onlooker was answered with {other:?}"),
        }
    }

    /// Runs any request.
    pub fn request(&mut self, id: Option<RequestId>, verb: Verb) -> Result<Answer, Failure> {
        let call = self.begin(id, Stamping::default(), verb);
        self.cluster.answer(call)
    }

    /// Sends a request without waiting for its response.
    pub fn begin(&mut self, id: Option<RequestId>, stamping: Stamping, verb: Verb) -> CallId {
        let world = &mut self.cluster.world;
        let id = id.unwrap_or(RequestId(world.rng.draw_u128()));
        let sent_ms = EPOCH_MS + world.now_us / 1_000;
        let mut request = Request::new(id, sent_ms, 5_000, verb);
        request.options.reads_collections = true;
        request.options.stamping = stamping;
        world.ask(self.position, |call| Input::Client(call, request))
    }
}

pub(super) fn put(bucket: BucketId, key: &str, value: Option<&str>, options: RequestOptions) -> Put {
    let RequestOptions { w, strict, durability, context, .. } = options;
    let value = value.map(|value| Value::from(value.to_owned()));
    Put {
        bucket,
        key: key_of(key),
        value,
        context,
        w,
        strict,
        durability,
        time_to_live_ms: None,
        ancestry: Ancestry::Context,
        protects_unseen: false,
    }
}
