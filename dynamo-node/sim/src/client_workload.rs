//! The behaviour of a run's clients, and how they choose their next operation.

use std::collections::{BTreeMap, VecDeque};

use dynamo_types::context::Context;
use dynamo_types::level::Durability;

use crate::history::WriteId;
use crate::world::World;

/// A client's request, before it is sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// An index into `History::test_keys`.
    pub test_key: usize,
    pub action: ClientAction,
    /// Whether only owners count.
    pub strict: Option<bool>,
    /// The normalised R or W.
    pub quorum: Option<u8>,
    /// The total timeout, including retries.
    pub timeout_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientAction {
    Read {
        /// Whether this is a final read, after healing.
        is_final: bool,
    },
    Write {
        context: Option<SavedContext>,
        deletes: bool,
        ttl_ms: Option<u64>,
        durability: Option<Durability>,
        /// Whether to tamper with the context, so that the write must be rejected.
        is_forged: bool,
    },
}

/// A context, and the writes that it covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedContext {
    pub context: Context,
    pub seen: Vec<WriteId>,
}

/// A client's saved contexts by key index, newest first.
pub(crate) type SavedContexts = BTreeMap<usize, VecDeque<SavedContext>>;

/// The parameters of a run's plain clients.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is drawn by itself")]
pub struct ClientWorkload {
    pub clients: usize,
    /// The number of keys with siblings. There is also one last-writer-wins key.
    pub keys: usize,
    /// The longest pause between two requests of a client.
    pub think_ms: u64,
    /// The share of requests that are writes.
    pub writes_per_mille: u64,
    /// The share of writes that have no context.
    pub blind_per_mille: u64,
    /// The share of writes that are deletions.
    pub deletes_per_mille: u64,
    /// The share of reads that are followed by a deletion of the values read.
    pub clears_per_mille: u64,
    /// The share of values that have a TTL.
    pub expires_per_mille: u64,
    /// Clients alternate between two halves of the keys with this period, so that deleted keys stay idle
    /// before they are rewritten. `None` uses all keys throughout.
    pub season_ms: Option<u64>,
    /// The upper bound of a request's timeout.
    pub timeout_max_ms: u64,
    /// A strict R and W for all requests. `None` draws them per request.
    pub quorums: Option<(u8, u8)>,
    /// Whether clients reuse the context returned by a write that left no siblings.
    pub chains: bool,
    /// Whether some writes are buffered only.
    pub buffers: bool,
    /// Whether more clients send Redis commands, so that most of those overlap.
    pub races: bool,
    /// Whether clients fail over between sites, and take their contexts along.
    pub changes_site: bool,
}

impl ClientWorkload {
    /// Draws a client's next request, given its saved contexts.
    pub(crate) fn choose_next(
        &self,
        world: &mut World,
        test_keys: usize,
        contexts: Option<&SavedContexts>,
    ) -> Job {
        let test_key = self.test_key(world, test_keys);
        let contexts = contexts.and_then(|contexts| contexts.get(&test_key));
        let writes = world.rng.chance(self.writes_per_mille);
        let action =
            if writes { self.write(world, contexts) } else { ClientAction::Read { is_final: false } };
        let rng = &mut world.rng;
        let strict = rng.pick(&[None, None, Some(true), Some(true), Some(false)]);
        let quorum = rng.pick(&[None, None, None, Some(1), Some(2), Some(3)]);
        let timeout_ms = rng.between(400, self.timeout_max_ms);
        let Some((r, w)) = self.quorums else {
            return Job { test_key, action, strict, quorum, timeout_ms };
        };
        let quorum = Some(if writes { w } else { r });
        Job { test_key, action, strict: Some(true), quorum, timeout_ms }
    }

    /// Sometimes returns a deletion of the values that a client has just read.
    pub(crate) fn clear(&self, world: &mut World, test_key: usize, context: &SavedContext) -> Option<Job> {
        let rng = &mut world.rng;
        if !rng.chance(self.clears_per_mille) {
            return None;
        }
        let action = ClientAction::Write {
            context: Some(context.clone()),
            deletes: true,
            ttl_ms: None,
            durability: None,
            is_forged: false,
        };
        let strict = rng.pick(&[None, Some(true)]);
        let quorum = self.quorums.map(|(_, w)| w);
        Some(Job { test_key, action, strict, quorum, timeout_ms: rng.between(400, self.timeout_max_ms) })
    }

    fn test_key(&self, world: &mut World, test_keys: usize) -> usize {
        let test_key = world.rng.index(test_keys);
        let season = self.season_ms.map_or(0, |season_ms| world.now_us / 1_000 / season_ms);
        let is_in_season = (test_key as u64 + season).is_multiple_of(2) || self.season_ms.is_none();
        if is_in_season { test_key } else { (test_key + 1) % test_keys }
    }

    fn write(&self, world: &mut World, contexts: Option<&VecDeque<SavedContext>>) -> ClientAction {
        let rng = &mut world.rng;
        let newest = contexts.and_then(|contexts| contexts.front()).cloned();
        let any = contexts.and_then(|contexts| contexts.get(rng.index(contexts.len()))).cloned();
        let is_older = any != newest;
        let (context, uses_older) = match rng.below(10) {
            _ if rng.chance(self.blind_per_mille) => (None, false),
            0..7 => (newest, false),
            _ => (any, is_older),
        };
        let is_forged = context.is_some() && rng.chance(15);
        let buffered = self.buffers && rng.chance(200);
        let deletes = rng.chance(self.deletes_per_mille);
        let ttl_ms = (!deletes && rng.chance(self.expires_per_mille)).then(|| rng.between(100, 2_000));
        if uses_older {
            world.coverage.count("older context used");
        }
        let durability = buffered.then_some(Durability::Buffered);
        ClientAction::Write { context, deletes, ttl_ms, durability, is_forged }
    }
}
