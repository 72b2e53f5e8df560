//! Keeps Paxos safe when a voter loses its stored votes.
//!
//! A wiped, truncated or restored voter could vote twice. Suppose A and C decide a version without B. If C is
//! then wiped, it could decide a different one with B.
//!
//! So a node that may have lost votes draws a new random *storage id*. Its responses carry the `lost_votes`
//! flag until a metadata version records that id; it cannot have voted on any later version. The node
//! proposes that version itself. The rebalance coordinator does so for joiners, which cannot tell being new
//! from being wiped.
//!
//! A proposer needs a majority of all voters, not counting flagged responses. Any two such quorums share a
//! node that still has its earlier vote.
//!
//! A proposer also proceeds when every voter has responded. Otherwise a cluster whose majority lost its votes
//! could never decide anything again. If a whole majority has lost them, the proposer must also hear from every
//! joiner. An earlier decision is then missed only if no member has it any more.
//!
//! - A voter whose store was wiped, truncated or restored could vote twice. It draws a new storage id, and its votes count
//!   only after a version records that id. To avoid deadlock, a proposal also proceeds if every voter has responded. If a
//!   majority has lost its votes, a joiner may be the only node with the newest version. The proposer must then also reach
//!   every joiner and find none of them ahead, or else it needs an override.

use dynamo_types::id::NodeId;

use super::durable_state::DurableState;
use crate::context::Context;
use crate::durable::PersistentState;
use crate::interface::pending::AfterSync;
use crate::metadata::ClusterState;
use crate::time::Instant;
use crate::view::View;

/// The retry delay while no quorum responds.
const RETRY_MS: u64 = 30_000;

/// The retry delay otherwise. The rebalance coordinator may record the id meanwhile.
const RETRY_WITH_QUORUM_MS: u64 = 1_000;

/// Whether this node may have lost votes on the successor of its stored version.
pub(crate) fn may_have_lost_votes(persisted: &PersistentState, me: NodeId) -> bool {
    persisted.metadata.state.storage_ids.get(&me) != persisted.storage_id.as_ref()
}

/// Registers this node's storage id in the metadata, so that its votes count again.
#[derive(Debug, Default)]
pub(crate) struct StorageIdRegistration {
    last_attempt: Option<Instant>,
}

impl StorageIdRegistration {
    /// Drafts the version that records this node's storage id, if that is needed and an attempt is due.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        durable_state: &mut DurableState,
        view: View<'_>,
    ) -> Option<ClusterState> {
        let me = cx.me.node;
        let state = view.state();
        let now = cx.now.monotonic;
        let persisted = durable_state.submitted()?;
        // Wait until the last submitted version is synced.
        let is_synced = persisted.metadata.state.version_id() == state.version_id();
        if !is_synced || !may_have_lost_votes(persisted, me) || !state.voters().any(|voter| voter == me) {
            return None;
        }
        let delay_ms = if view.reaches_quorum() { RETRY_WITH_QUORUM_MS } else { RETRY_MS };
        if self.last_attempt.is_some_and(|last_attempt| now < last_attempt.plus_ms(delay_ms)) {
            return None;
        }
        self.last_attempt = Some(now);
        let storage_id = persisted.storage_id.unwrap_or_else(|| renew(cx, durable_state));
        let mut next = state.successor(view.base.hash);
        next.set_storage_id(me, storage_id);
        Some(next)
    }
}

/// Draws a new storage id after a possible loss of votes. Further votes do not count until a version records
/// it.
pub(crate) fn renew(cx: &mut Context<'_>, durable_state: &mut DurableState) -> u64 {
    let storage_id = cx.entropy.draw_u64();
    durable_state.change(cx, |persisted| persisted.storage_id = Some(storage_id), AfterSync::Nothing);
    storage_id
}
