//! Proves up to which time this node has every acknowledged write of its partitions (rule P24).
//!
//! A write has W copies, each on an owner or in a hint for one. So it reaches this node if the members first report
//! that they hold no hints, and this node then repairs from the other owners.
//!
//! A survey may leave out fewer than W nodes, so that one dead node does not stop the proof. That needs an earlier sync
//! point under the same ring, storage ids and W, because writes may otherwise have fewer copies. A node sends its sync
//! point to all members, stores it once per repair interval, and drops it when it loses data.
//!
//! No survey is taken during a ring change, so a long one widens the period. Under cluster protocol 7, sync points are
//! neither shared nor stored, and a commit leaves no finding. A request with a lower W than any bucket's can be lost
//! outside the period.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::protocol::encode_oldest;

use super::Members;
use crate::context::Context;
use crate::durable::SyncPoint;
use crate::interface::exchange::ExchangeResult;
use crate::interface::message::{HintSummary, Integrity};
use crate::metadata::ClusterState;
use crate::time::{Instant, Timestamp};

/// How many surveys are taken per repair interval, and how many may wait for their repairs.
const SURVEYS_PER_INTERVAL: u64 = 6;
const SURVEYS_MAX: usize = 16;

/// The sync points of all members, and the evidence for this node's next one.
#[derive(Debug, Default)]
pub(crate) struct SyncPoints {
    pub(crate) points: BTreeMap<NodeId, Arc<SyncPoint>>,
    /// What each member last reported, and the earliest time at which it can have counted that.
    hints: BTreeMap<NodeId, (HintSummary, Instant)>,
    /// When the last complete repair from each other owner began.
    repairs: BTreeMap<(NodeId, PartitionId), Instant>,
    /// The oldest first.
    surveys: VecDeque<Survey>,
    next_survey: Instant,
    /// The count of this node's data losses to which the evidence belongs.
    losses: u64,
}

/// The members' reports at one time.
#[derive(Debug)]
struct Survey {
    basis: u64,
    /// When the oldest of them was counted.
    began: Instant,
    ended: Instant,
    /// The nodes that did not report, or for which hints are held. They may have copies that no repair would bring.
    unproven: BTreeSet<NodeId>,
}

impl SyncPoints {
    pub(crate) fn record_hints(&mut self, node: NodeId, summary: HintSummary, reported: Instant) {
        let counted = Instant(reported.0.saturating_sub(summary.age_ms.saturating_mul(1_000)));
        self.hints.insert(node, (summary, counted));
    }

    /// A member's last report, as of now.
    pub(crate) fn hints_of(&self, node: NodeId, now: Instant) -> Option<HintSummary> {
        let &(summary, counted) = self.hints.get(&node)?;
        Some(HintSummary { age_ms: now.since_ms(counted) + 1, ..summary })
    }

    /// Records an exchange with an owner.
    pub(crate) fn record_repair(&mut self, result: ExchangeResult) {
        if result.is_peer_intact && !result.has_gaps {
            self.repairs.insert((result.peer, result.partition), result.started_at);
        }
    }

    /// Notes that a row is unreadable. An exchange goes on without merging into it.
    pub(crate) fn on_corruption(&mut self) {
        self.surveys.clear();
    }

    pub(super) fn retain(&mut self, state: &ClusterState) {
        self.points.retain(|node, _| state.members.contains_key(node));
        self.hints.retain(|node, _| state.members.contains_key(node));
        self.repairs.retain(|&(node, partition), _| state.placed(partition).readers().contains(&node));
    }

    /// Removes the newest survey whose repairs are complete, and all older ones.
    fn take_proven(&mut self, state: &ClusterState, me: NodeId) -> Option<Survey> {
        let mut oldest_repairs: BTreeMap<NodeId, Option<Instant>> = BTreeMap::new();
        for partition in state.served_by(me) {
            for &peer in state.placed(partition).readers().iter().filter(|&&peer| peer != me) {
                let began = self.repairs.get(&(peer, partition)).copied();
                let oldest = oldest_repairs.entry(peer).or_insert(began);
                *oldest = began.min(*oldest);
            }
        }
        let is_proven = |survey: &Survey| {
            let mut repairs = oldest_repairs.iter();
            repairs.all(|(peer, &began)| survey.unproven.contains(peer) || began > Some(survey.ended))
        };
        let newest = self.surveys.iter().rposition(is_proven)?;
        self.surveys.drain(..=newest).next_back()
    }
}

impl Members {
    /// Advances this node's sync point, or drops it after a data loss. Returns whether it has changed.
    pub(crate) fn advance_sync_point(&mut self, cx: &Context<'_>, state: &ClusterState) -> bool {
        let now = cx.now.monotonic;
        let me = self.me;
        if self.replicas.lacks_data() || self.sync.losses != self.replicas.losses() {
            self.sync.losses = self.replicas.losses();
            self.sync.repairs.clear();
            self.sync.surveys.clear();
            return self.sync.points.remove(&me).is_some();
        }
        // Copies also move between members during a ring change, so a survey could miss them.
        if now < self.sync.next_survey || state.transition.is_some() {
            return false;
        }
        self.sync.next_survey = now.plus_ms(cx.config.repair_interval_ms / SURVEYS_PER_INTERVAL);
        let basis = basis_of(state);
        self.sync.surveys.retain(|survey| survey.basis == basis);
        if let Some(survey) = self.survey(cx, state, basis) {
            // The old ones stay, or repairs that take long would never prove any.
            self.sync.surveys.truncate(SURVEYS_MAX - 1);
            self.sync.surveys.push_back(survey);
        }
        let Some(survey) = self.sync.take_proven(state, me) else { return false };
        let point = SyncPoint {
            at: Timestamp(cx.cluster_time.0.saturating_sub(now.since_ms(survey.began) + 1)),
            partitions: state.served_by(me).collect(),
            ring_version: state.ring_version,
            basis,
        };
        self.sync.points.insert(me, Arc::new(point));
        true
    }

    /// `None` if the nodes that it leaves unproven could hold every copy of a write.
    fn survey(&self, cx: &Context<'_>, state: &ClusterState, basis: u64) -> Option<Survey> {
        let now = cx.now.monotonic;
        let mut survey = Survey { basis, began: now, ended: now, unproven: BTreeSet::new() };
        for &node in state.members.keys() {
            let is_intact = self.is_up(node)
                && self.integrity_of(node) == Integrity::Intact
                && !self.without_votes.contains(&node);
            match self.sync.hints.get(&node) {
                Some(&(summary, counted)) if is_intact && summary.settled_at == Some(state.ring_version) => {
                    survey.began = survey.began.min(counted);
                    if summary.total > 0 && !flaw!(cx.config, syncs_despite_hints) {
                        survey.unproven.insert(summary.sole_owner?);
                    }
                }
                _ => _ = survey.unproven.insert(node),
            }
        }
        // Writes since the last sync point still have W copies, unless the basis has changed.
        let has_all_copies = self.sync.points.get(&self.me).is_some_and(|point| point.basis == basis);
        let copies = if has_all_copies { state.lowest_write_quorum() } else { 1 };
        (survey.unproven.len() < copies.into()).then_some(survey)
    }
}

/// A hash that changes when writes may have fewer copies than the lowest W: after a ring change, a wipe or a change of W.
fn basis_of(state: &ClusterState) -> u64 {
    let (_, bytes) = encode_oldest(&(state.ring_version, &state.storage_ids, state.lowest_write_quorum()));
    u64::from_be_bytes(*blake3::hash(&bytes).as_bytes().first_chunk().expect("a hash has 32 bytes"))
}
