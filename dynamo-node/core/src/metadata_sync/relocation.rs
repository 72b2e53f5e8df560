//! Records changed member addresses (`peers/addresses`) in the cluster metadata.

use std::net::SocketAddr;

use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::metadata::ClusterState;
use crate::metadata::consensus::Base;
use crate::time::Instant;
use crate::view::View;

/// How long a node waits for a moved member to record its own address before doing it instead.
const PEER_DELAY_MS: u64 = 2_000;

/// The bounds of the exponential backoff between attempts. Without it, two machines with one certificate
/// would flip their address as fast as versions can be decided.
const BACKOFF_MS: u64 = 500;
const BACKOFF_MS_MAX: u64 = 30_000;

/// The backoff resets after this long without an attempt.
const BACKOFF_RESET_MS: u64 = 120_000;

/// Jitter, so that nodes do not propose the same change simultaneously.
const JITTER_MS: usize = 300;

/// Proposes a metadata version with the changed addresses.
#[derive(Debug, Default)]
pub(crate) struct Relocation {
    next: Option<Scheduled>,
    /// The time of the last attempt, and the backoff after it in milliseconds.
    last: Option<(Instant, u64)>,
}

/// A scheduled proposal.
#[derive(Debug)]
struct Scheduled {
    at: Instant,
    base: Base,
    moved: Vec<(NodeId, SocketAddr)>,
}

impl Relocation {
    /// Drafts the version with the changed addresses, if an attempt is due.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Option<ClusterState> {
        let state = view.state();
        let now = cx.now.monotonic;
        let own = state.members.get(&cx.me.node)?;
        let has_moved = own.address != cx.me.address;
        let mut moved = view.members.addresses.moved();
        moved.extend(has_moved.then_some((cx.me.node, cx.me.address)));
        if moved.is_empty() || !state.voters().any(|voter| voter == cx.me.node) {
            self.next = None;
            return None;
        }
        let backoff_until = self.last.map_or(now, |(last, pause_ms)| last.plus_ms(pause_ms));
        let same = self.next.take().filter(|next| next.base == view.base && next.moved == moved);
        let next = same.unwrap_or_else(|| {
            let delay_ms = if has_moved { 0 } else { PEER_DELAY_MS };
            let at = now.plus_ms(delay_ms + cx.entropy.draw_below(JITTER_MS) as u64);
            Scheduled { at, base: view.base, moved }
        });
        if now < next.at || now < backoff_until {
            self.next = Some(next);
            return None;
        }
        let recent = self.last.filter(|(last, _)| now < last.plus_ms(BACKOFF_RESET_MS));
        let pause_ms = recent.map_or(BACKOFF_MS, |(_, pause_ms)| (pause_ms * 2).min(BACKOFF_MS_MAX));
        self.last = Some((now, pause_ms));
        let mut state = state.successor(view.base.hash);
        next.moved.iter().for_each(|&(node, address)| state.relocate(node, address));
        self.next = Some(next);
        Some(state)
    }
}

impl ClusterState {
    /// Updates a member's address, including its copies in a running ring change.
    fn relocate(&mut self, node: NodeId, address: SocketAddr) {
        let transition = self.transition.iter_mut();
        let others = transition.flat_map(|transition| [&mut transition.origin, &mut transition.target]);
        for members in std::iter::once(&mut self.members).chain(others) {
            if let Some(member) = members.get_mut(&node) {
                member.address = address;
            }
        }
    }
}
