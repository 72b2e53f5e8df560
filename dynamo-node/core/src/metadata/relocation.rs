//! Records changed member addresses (`membership/addresses`) in the cluster metadata.

use std::net::SocketAddr;

use shared::id::NodeId;

use crate::context::Context;
use crate::state::ClusterState;
use crate::state::consensus::Base;
use crate::time::Instant;
use crate::view::View;

/// How long a member is left to say for itself where it is, before another node does it in its place, in milliseconds.
const FOR_OTHERS_MS: u64 = 2_000;

/// How long it rests after a try, in milliseconds: twice as long after each further one. Two machines with one certificate would else move their
/// member to and fro as fast as versions can be decided.
const AGAIN_MS: u64 = 500;
const AGAIN_MS_MAX: u64 = 30_000;

/// After so long without a try the next one counts as the first, in milliseconds.
const FORGOTTEN_AFTER_MS: u64 = 120_000;

/// Who wants the same at the same moment spreads over so many milliseconds.
const SPREAD_MS: usize = 300;

/// Proposes a metadata version with the changed addresses.
#[derive(Debug, Default)]
pub(crate) struct Relocating {
    next: Option<Next>,
    /// The last try, and how long it rests after it.
    last: Option<(Instant, u64)>,
}

/// When it is wanted, after which version, and for whom.
#[derive(Debug)]
struct Next {
    at: Instant,
    base: Base,
    moved: Vec<(NodeId, SocketAddr)>,
}

impl Relocating {
    /// Drafts the version that says where members are, if it is time to try.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>) -> Option<ClusterState> {
        let (state, now) = (view.state(), cx.now.monotonic);
        let own = state.members.get(&cx.me.node)?;
        let has_moved = own.address != cx.me.address;
        let mut moved = view.members.addresses.moved();
        moved.extend(has_moved.then_some((cx.me.node, cx.me.address)));
        if moved.is_empty() || !state.voters().any(|voter| voter == cx.me.node) {
            self.next = None;
            return None;
        }
        let rested = self.last.map_or(now, |(last, pause_ms)| last.plus_ms(pause_ms));
        let same = self.next.take().filter(|next| next.base == view.base && next.moved == moved);
        let next = same.unwrap_or_else(|| {
            let delay_ms = if has_moved { 0 } else { FOR_OTHERS_MS };
            let at = now.plus_ms(delay_ms + cx.entropy.draw_below(SPREAD_MS) as u64);
            Next { at, base: view.base, moved }
        });
        if now < next.at || now < rested {
            self.next = Some(next);
            return None;
        }
        let recent = self.last.filter(|(last, _)| now < last.plus_ms(FORGOTTEN_AFTER_MS));
        let pause_ms = recent.map_or(AGAIN_MS, |(_, pause_ms)| (pause_ms * 2).min(AGAIN_MS_MAX));
        self.last = Some((now, pause_ms));
        let mut state = state.successor(view.base.hash);
        next.moved.iter().for_each(|&(node, address)| state.relocate(node, address));
        self.next = Some(next);
        Some(state)
    }
}

impl ClusterState {
    /// A member is at another address.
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
