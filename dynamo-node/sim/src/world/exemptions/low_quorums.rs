//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Lower quorums":
//!
//! > A request with a lower R or W, or without a sync, gets only what its own quorum provides.
//!
//! Normalises a request's R or W while the replication factor changes.
//!
//! A write and a later read can meet lists of different lengths, so their counts cannot be added up. In such
//! runs the history normalises every count to N=3, R=2, W=2:
//!
//! | Count | The request waited for |
//! |---|---|
//! | 3 | all owners |
//! | 2 | the quorum of each list that it used |
//! | 1 | fewer |
//!
//! The count is derived from the request and the metadata. What the coordinator reports cannot lower it.
//!
//! During a ring change, one below every configured value may reach only outdated replicas.

use dynamo_core::metadata::ClusterState;
use dynamo_types::id::NodeId;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Token;

use crate::machine::Machine;
use crate::world::World;

/// Whether a count is an R or a W.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Read,
    Write,
}

impl Access {
    fn of(self, quorum: Quorum) -> u8 {
        if self == Self::Read { quorum.r() } else { quorum.w() }
    }
}

/// The N, R and W of a replica list.
pub(crate) fn quorum_of(state: &ClusterState, list: &[NodeId]) -> Quorum {
    if state.local_quorums {
        return state.quorum;
    }
    let n = u8::try_from(list.len()).unwrap_or(u8::MAX);
    state.quorum.resized(n).unwrap_or(state.quorum)
}

/// Whether a write had fewer copies than any W that is configured now. A plan cannot know of it.
pub(in crate::world) fn is_below_every_setting(state: &ClusterState, replicas: u8) -> bool {
    state.ring.lists().iter().all(|list| replicas < state.min_write_quorum(list))
}

impl World {
    /// The N, R and W that counts are normalised to.
    pub(crate) fn scale(&self) -> Quorum {
        if self.setup.changes_replicas() { Quorum::DEFAULT } else { self.setup.quorum }
    }

    /// The R or W that a client sends for a normalised count.
    pub(crate) fn explicit(&self, count: u8) -> u8 {
        self.scale().scale(count, self.current_state().quorum.n())
    }

    /// The R or W of a client that needs at least this normalised count. No explicit number is a majority of
    /// every N, so it uses the default if N changes.
    pub(crate) fn at_least(&self, access: Access, count: u8) -> Option<u8> {
        (!self.setup.changes_replicas()).then(|| access.of(self.setup.quorum).max(count))
    }

    /// The oldest metadata version by which a request that begins now can be coordinated.
    pub(crate) fn oldest_version(&self) -> u64 {
        let serves = |machine: &&Machine| {
            let node = machine.node.as_ref();
            !machine.is_destroyed && node.is_none_or(|node| node.metadata().is_some() && !node.has_left())
        };
        let editions = self.machines.iter().filter(serves).filter_map(|machine| machine.version_id);
        editions.map(|version_id| version_id.version).min().unwrap_or(0)
    }

    /// The count of a request that has just succeeded, by any version since `oldest`. A listing has no token.
    pub(crate) fn counted(&self, access: Access, asked: Option<u8>, oldest: u64, token: Option<Token>) -> u8 {
        let is_tuned = self.setup.tuning.is_some() && asked.is_none();
        let tuned = if is_tuned { self.lowest_of_buckets(access, oldest) } else { None };
        if !self.setup.changes_replicas() {
            return asked.unwrap_or(access.of(self.setup.quorum).min(tuned.unwrap_or(u8::MAX)));
        }
        let count = |(cluster, list): (Quorum, Quorum)| {
            let waited_for = match asked {
                None => access.of(list).min(tuned.unwrap_or(u8::MAX)),
                // That version refuses the request.
                Some(asked) if asked > cluster.n() => return None,
                Some(asked) if list.n() > cluster.n() => cluster.scale(asked, list.n()),
                Some(asked) => asked,
            };
            Some(1 + u8::from(waited_for >= access.of(list)) + u8::from(waited_for >= list.n()))
        };
        self.quorums_since(oldest, token).filter_map(count).min().unwrap_or(1)
    }

    /// The lowest R or W that any bucket has had of its own, in the versions since `oldest`.
    fn lowest_of_buckets(&self, access: Access, oldest: u64) -> Option<u8> {
        let states = self.registry.states.iter().filter(|metadata| metadata.state.version >= oldest);
        let buckets = states.flat_map(|metadata| metadata.state.buckets.values());
        buckets.filter_map(|bucket| if access == Access::Read { bucket.r } else { bucket.w }).min()
    }

    /// While N changes, losing a majority of the shortest list can take a write of any count.
    pub(crate) fn normalise_loss(&self, copies: u8) -> u8 {
        if self.setup.changes_replicas() && 2 * u16::from(copies) >= self.setup.smallest_factor().into() {
            u8::MAX
        } else {
            copies
        }
    }

    /// The quorums of the cluster and of each of a key's lists, in every version since `oldest`.
    fn quorums_since(&self, oldest: u64, token: Option<Token>) -> impl Iterator<Item = (Quorum, Quorum)> {
        let states = self.registry.states.iter().map(|metadata| &metadata.state);
        states.filter(move |state| state.version >= oldest).flat_map(move |state| {
            let partitions = state.partitions.iter();
            partitions
                .filter(move |&partition| token.is_none_or(|token| state.partitions.of(token) == partition))
                .flat_map(|partition| state.placed(partition).lists())
                .map(|list| (state.quorum, quorum_of(state, list)))
        })
    }

    /// Whether a key's lists differ in length.
    pub(crate) fn is_resizing(&self, token: Token) -> bool {
        let state = self.current_state();
        let placed = state.placed(state.partitions.of(token));
        placed.next.is_some_and(|next| next.len() != placed.current.len())
    }

    /// All current replica lists, including both lists of a moving partition.
    pub(crate) fn lists(&self) -> impl Iterator<Item = &[NodeId]> {
        let state = self.current_state();
        state.partitions.iter().flat_map(|partition| state.placed(partition).lists())
    }

    /// Whether some list has another length than the cluster's N.
    pub fn has_mixed_factors(&self) -> bool {
        self.lists().any(|list| list.len() != usize::from(self.current_state().quorum.n()))
    }
}
