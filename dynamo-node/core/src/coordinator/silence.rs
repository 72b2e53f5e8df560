//! Notices within milliseconds that a near node has stopped, while a put waits for it.
//!
//! The verdict belongs to one shard, and only reroutes puts. It bridges the time until the node's own probes have one.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;

use crate::context::Context;
use crate::interface::message::{Body, VoteRequest};
use crate::record::row::Row;
use crate::time::Instant;
use crate::view::View;

/// On a quiet LAN, a node is probed after this long without a response, and has that long to answer.
const PROBE_AFTER_MS: u64 = 2;
const ANSWER_WITHIN_MS: u64 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// It has responded since the timer was set.
    Heard,
    Expected,
    Probed,
    /// Its probe is overdue, so puts go elsewhere.
    Silent,
    /// Its probe is still unanswered a little later, so puts may also fence it. That fails the updates that it is running.
    Absent,
}

impl State {
    fn is_silent(self) -> bool {
        matches!(self, Self::Silent | Self::Absent)
    }
}

#[derive(Debug)]
struct Watch {
    state: State,
    due: Instant,
    /// Routes the probe to a shard that the put needs.
    row: Row,
}

/// The nodes that one shard watches.
#[derive(Debug, Default)]
pub(super) struct Silence(BTreeMap<NodeId, Watch>);

impl Silence {
    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|watch| watch.state.is_silent())
    }

    pub(super) fn is_absent(&self, node: NodeId) -> bool {
        self.0.get(&node).is_some_and(|watch| watch.state == State::Absent)
    }

    pub(super) fn is_anyone_silent(&self) -> bool {
        self.0.values().any(|watch| watch.state.is_silent())
    }

    /// Notes that a put waits for a node.
    pub(super) fn expect(
        &mut self,
        cx: &Context<'_>,
        view: View<'_>,
        node: NodeId,
        row: impl FnOnce() -> Row,
    ) {
        if is_watchable(cx, view, node) && !self.0.contains_key(&node) {
            let due = cx.now.monotonic.plus_ms(probe_after_ms(view));
            self.0.insert(node, Watch { state: State::Expected, due, row: row() });
        }
    }

    /// Probes a node at once, because another has found it silent.
    pub(super) fn suspect(&mut self, cx: &mut Context<'_>, view: View<'_>, node: NodeId, row: &Row) {
        if is_watchable(cx, view, node) && !self.0.contains_key(&node) {
            probe(cx, node, row);
            let due = cx.now.monotonic.plus_ms(answer_within_ms(view, node));
            self.0.insert(node, Watch { state: State::Probed, due, row: row.clone() });
        }
    }

    pub(super) fn heard(&mut self, cx: &Context<'_>, view: View<'_>, node: NodeId) {
        if let Some(watch) = self.0.get_mut(&node) {
            if watch.state.is_silent() {
                watch.due = cx.now.monotonic.plus_ms(probe_after_ms(view));
            }
            watch.state = State::Heard;
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.0.values().map(|watch| watch.due).min()
    }

    /// Fires the timers. Returns the nodes that have become silent or absent.
    pub(super) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        view: View<'_>,
        is_awaited: impl Fn(&Context<'_>, NodeId) -> bool,
    ) -> Vec<NodeId> {
        let now = cx.now.monotonic;
        let mut silent = Vec::new();
        self.0.retain(|&node, watch| {
            let answer_ms = answer_within_ms(view, node);
            let (state, wait_ms) = match watch.state {
                _ if now < watch.due => return true,
                // This node was stalled itself, so the answer may be waiting.
                State::Probed | State::Silent if now.since_ms(watch.due) > answer_ms / 2 => {
                    (watch.state, answer_ms / 2)
                }
                State::Probed => {
                    silent.push(node);
                    (State::Silent, ANSWER_WITHIN_MS)
                }
                State::Silent => {
                    silent.push(node);
                    (State::Absent, cx.config.reroute_after_ms)
                }
                State::Absent => return false,
                _ if !is_awaited(cx, node) => return false,
                State::Heard => (State::Expected, probe_after_ms(view)),
                State::Expected => {
                    probe(cx, node, &watch.row);
                    (State::Probed, answer_ms)
                }
            };
            watch.state = state;
            watch.due = now.plus_ms(wait_ms.max(1));
            true
        });
        silent
    }
}

fn probe_after_ms(view: View<'_>) -> u64 {
    PROBE_AFTER_MS + view.members.responses.write_jitter_ms()
}

/// A node that is steadily a little slow would otherwise lose its partitions, and take them back, again and again.
fn answer_within_ms(view: View<'_>, node: NodeId) -> u64 {
    let responses = &view.members.responses;
    ANSWER_WITHIN_MS + (2 * responses.jitter_ms()).max(responses.tolerated_delay_ms(node))
}

/// Without epochs, leaving a node early would break the order. After a restart, a probe is lost until the nodes connect.
fn is_watchable(cx: &Context<'_>, view: View<'_>, node: NodeId) -> bool {
    view.state().has_epochs()
        && node != cx.me.node
        && !view.members.is_far(node)
        && !view.members.may_be_connecting(cx, node)
}

fn probe(cx: &mut Context<'_>, node: NodeId, row: &Row) {
    let probe = VoteRequest::probe(cx.ids.operation(), row.clone());
    cx.send(node, Body::AskVote(Box::new(probe)));
}
