//! Tracks in which partitions this node's "not found" counts towards a read quorum (rule P7).
//!
//! A restarted replica may have missed acknowledged writes. It has caught up once it has run anti-entropy
//! with enough other owners and no reachable member holds hints for it. After data loss, none of its
//! responses count until then. Peers need not have caught up themselves, so a cluster recovers from a full
//! outage unaided.

use std::collections::{BTreeMap, BTreeSet};

use shared::id::NodeId;
use shared::token::PartitionId;

use super::voting::Voting;
use crate::comparison::Course;
use crate::context::Context;
use crate::message::{Body, Standing};
use crate::state::ClusterState;
use crate::time::Instant;

/// How much of what another owner holds of a partition a comparison has brought here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// All of it.
    Whole,
    /// Not the records that the owner could not read. It may have refilled them when it is asked again.
    Gaps { again_at: Instant },
}

/// The owners that a partition was compared with.
type Comparisons = BTreeMap<NodeId, Coverage>;

/// The hints that one member keeps for this node.
#[derive(Debug, Clone, Copy)]
struct Coming {
    /// The fewest that it has reported.
    count: u64,
    /// Until when comparisons wait for them to get fewer.
    awaited_until: Instant,
}

/// The progress of a node that lost data.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rebuild {
    pub(crate) partitions_done: u32,
    pub(crate) partitions_total: u32,
    /// What comparisons have brought, in this start.
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// When the first record arrived.
    pub(crate) since: Option<Instant>,
}

/// What a start has learned of what it may have missed.
#[derive(Debug, Default)]
pub(crate) struct CaughtUp {
    lost_data: bool,
    /// Whether this start began without a metadata version. Its disk may be new, though the first version that it heard gives it nothing.
    began_empty: bool,
    /// Partitions whose data was set aside since the start (rule P9).
    lost: BTreeSet<PartitionId>,
    /// Partitions in which data was lacking, and that are whole again, until somebody takes note.
    refilled: Vec<PartitionId>,
    /// Partitions that were compared with an intact owner since their last loss.
    restored: BTreeSet<PartitionId>,
    /// Partitions owned here, with the owners they were compared with since the start; taken out when they count.
    waiting: BTreeMap<PartitionId, Comparisons>,
    /// Those of them that may count by now. A large ring is not looked through after each comparison.
    changed: BTreeSet<PartitionId>,
    /// Partitions that this node answers for, clockwise.
    answered: Vec<PartitionId>,
    /// Members that have said, since this start, that they keep no hints for this node.
    hintless: BTreeSet<NodeId>,
    /// What is known of the hints at other members.
    coming: BTreeMap<NodeId, Coming>,
    /// When the others were last asked for hints.
    asked: Option<Instant>,
    /// Of the current rebuild. Its partitions are those that count again.
    rebuilt: Rebuild,
    /// Votes on keys take longer to count.
    pub(crate) voting: Voting,
}

impl CaughtUp {
    /// Begins a start on a metadata version: nothing is compared yet.
    pub(crate) fn begin(&mut self, state: &ClusterState, me: NodeId, lost_data: bool) {
        self.lost_data = lost_data;
        self.voting.begin(state, me, lost_data);
        self.answered = state.answered_by(me).collect();
        self.waiting = self.answered.iter().map(|&partition| (partition, Comparisons::new())).collect();
        // The others may say only now that the store is a copy, when part of it is set aside already.
        self.lost.retain(|partition| self.answered.binary_search(partition).is_ok());
        self.changed = self.waiting.keys().copied().collect();
        self.restored.clear();
        self.hintless.clear();
        self.coming.clear();
        self.asked = None;
        self.rebuilt = Rebuild::default();
    }

    /// The same for a start that was told its first version by another node.
    pub(crate) fn begin_empty(&mut self, state: &ClusterState, me: NodeId, lost_data: bool) {
        self.begin(state, me, lost_data);
        self.began_empty = true;
    }

    /// Whether a version may rest on transfers into a store that this node no longer has.
    ///
    /// A new store draws a `memory` (rule P12) and keeps it on disk. The version that hands a partition over names the memory of the
    /// store that was filled. So a mismatch shows a wipe even after a restart, when `began_empty` is forgotten.
    fn may_be_wiped(&self, state: &ClusterState, me: NodeId, memory: Option<u64>) -> bool {
        self.began_empty || is_unnamed(state, me, memory)
    }

    /// Whether a version shows that this node was wiped: its store is new, and is to answer for a partition that it has not filled.
    pub(crate) fn is_wiped_under(
        &self,
        state: &ClusterState,
        me: NodeId,
        memory: Option<u64>,
        is_filled: impl Fn(PartitionId) -> bool,
    ) -> bool {
        self.may_be_wiped(state, me, memory)
            && gained(&self.answered, state.answered_by(me)).any(|partition| !is_filled(partition))
    }

    /// What was here of a partition is set aside: nothing that this node answers for it counts until it is refilled. False if it
    /// answers for it to nobody, and so lacks nothing.
    pub(crate) fn lose(&mut self, partition: PartitionId) -> bool {
        self.voting.lose(partition);
        let is_answered = self.answered.binary_search(&partition).is_ok();
        if is_answered {
            if !self.lacks_data() {
                self.rebuilt = Rebuild::default();
            }
            self.waiting.insert(partition, Comparisons::new());
            self.changed.insert(partition);
            self.lost.insert(partition);
            self.restored.remove(&partition);
        }
        is_answered
    }

    /// The same for rows that are two purge epochs behind.
    pub(crate) fn quarantine(&mut self, partition: PartitionId) -> bool {
        let had_votes = !self.voting.lacks_votes_in(partition);
        let is_answered = self.lose(partition);
        if had_votes && !is_answered {
            self.voting.await_transfer(partition);
        }
        is_answered
    }

    /// Whether anything is still to be compared.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Begins with a cluster that was founded this moment: there is nothing that could have been missed.
    pub(crate) fn begin_bootstrapped(&mut self, state: &ClusterState, me: NodeId) {
        self.begin(state, me, false);
        self.waiting.clear();
        self.voting = Voting::default();
    }

    /// Another version is in force: this node may answer for other partitions. One that was filled here since the start
    /// counts at once; one that was filled before it, or not at all, has to be compared first.
    pub(crate) fn moved(
        &mut self,
        [before, state]: [&ClusterState; 2],
        me: NodeId,
        memory: Option<u64>,
        is_filled: impl Fn(PartitionId) -> bool,
    ) {
        let may_be_wiped = self.may_be_wiped(state, me, memory);
        let answered: Vec<PartitionId> = state.answered_by(me).collect();
        self.waiting.retain(|partition, _| answered.binary_search(partition).is_ok());
        for (&partition, compared) in &mut self.waiting {
            // A former owner gets no writes any more: having been compared with it says nothing.
            let readers = state.placed(partition).readers();
            // Nor does an owner that stayed in a resize, and may have been compared with before it was filled.
            let is_resized = before.factor_of(before.placed(partition).readers()) != state.factor_of(readers);
            compared.retain(|peer, _| readers.contains(peer) && !is_resized);
        }
        for partition in gained(&self.answered, answered.iter().copied()) {
            // If the handover rests on an earlier store, that may have voted as an owner since.
            if is_unnamed(state, me, memory) || ((may_be_wiped || self.lost_data) && !is_filled(partition)) {
                self.voting.lose(partition);
            }
            if is_filled(partition) {
                self.voting.transferred(partition);
            } else {
                self.waiting.insert(partition, Comparisons::new());
                self.lost.extend(may_be_wiped.then_some(partition));
            }
        }
        self.changed = self.waiting.keys().copied().collect();
        self.answered = answered;
        self.voting.reconsider();
    }

    /// Whether the store lacks data that it once acknowledged, and was not refilled yet.
    pub(crate) fn lacks_data(&self) -> bool {
        (self.lost_data || !self.lost.is_empty()) && self.lacking().next().is_some()
    }

    /// Partitions in which it does.
    pub(crate) fn lacking(&self) -> impl Iterator<Item = PartitionId> + '_ {
        self.waiting.keys().copied().filter(|partition| self.lost_data || self.lost.contains(partition))
    }

    /// How far the rebuild is, if data is lacking. A partition is done once one owner's records are here.
    pub(crate) fn rebuild(&self) -> Option<Rebuild> {
        let mut rebuild = Rebuild { partitions_total: self.rebuilt.partitions_done, ..self.rebuilt };
        for compared in self.lacking().filter_map(|partition| self.waiting.get(&partition)) {
            rebuild.partitions_total += 1;
            rebuild.partitions_done += u32::from(!compared.is_empty());
        }
        self.lacks_data().then_some(rebuild)
    }

    /// Catching up has brought records.
    pub(crate) fn received(&mut self, now: Instant, course: Course) {
        if course.records > 0 {
            self.rebuilt.records += course.records;
            self.rebuilt.bytes += course.bytes;
            self.rebuilt.since.get_or_insert(now);
        }
    }

    /// How many partitions are owned here.
    pub(crate) fn owned(&self) -> u32 {
        u32::try_from(self.answered.len()).unwrap_or(u32::MAX)
    }

    /// In how many of them "not found" counts.
    pub(crate) fn compared(&self) -> u32 {
        let compared = self.answered.len().saturating_sub(self.waiting.len());
        u32::try_from(compared).unwrap_or(u32::MAX)
    }

    /// What this node's answers are worth in a partition that it owns.
    pub(crate) fn standing(&self, partition: PartitionId) -> Standing {
        match (self.waiting.contains_key(&partition), self.lost_data || self.lost.contains(&partition)) {
            (false, _) => Standing::Compared,
            (true, false) => Standing::Uncompared,
            (true, true) => Standing::LostData,
        }
    }

    /// The partitions that still want a comparison with this owner, which has stored that metadata version.
    pub(crate) fn wanting<'a>(
        &'a self,
        (peer, version): (NodeId, u64),
        state: &'a ClusterState,
        now: Instant,
    ) -> impl Iterator<Item = PartitionId> + 'a {
        let wants = move |(partition, compared): &(&PartitionId, &Comparisons)| {
            let readers = state.placed(**partition).readers();
            let is_due = match compared.get(&peer) {
                None => true,
                Some(&Coverage::Gaps { again_at }) => now >= again_at,
                Some(Coverage::Whole) => false,
            };
            readers.contains(&peer) && is_due && !self.is_enough(state, **partition, compared)
        };
        let for_votes = self.voting.wanting(state, (peer, version)).filter(|partition| {
            !self.waiting.contains_key(partition) && self.answered.binary_search(partition).is_ok()
        });
        self.waiting.iter().filter(wants).map(|(&partition, _)| partition).chain(for_votes)
    }

    /// A partition was compared with another owner, and everything that came of it is synced.
    pub(crate) fn compared_with(&mut self, partition: PartitionId, peer: NodeId, coverage: Coverage) {
        if let Some(compared) = self.waiting.get_mut(&partition) {
            let known = compared.entry(peer).or_insert_with(|| coverage);
            if *known != Coverage::Whole {
                *known = coverage;
            }
            self.changed.insert(partition);
        }
    }

    /// Notes a comparison with an owner that has lost nothing.
    pub(crate) fn restored(&mut self, partition: PartitionId) {
        self.restored.insert(partition);
    }

    /// Those of the rebuilt partitions that had no intact source.
    pub(crate) fn unrecovered(&self, rebuilt: &[PartitionId]) -> Vec<PartitionId> {
        rebuilt.iter().copied().filter(|partition| !self.restored.contains(partition)).collect()
    }

    /// The partitions in which data was lacking, and that are whole again since the last call.
    pub(crate) fn take_refilled(&mut self) -> Vec<PartitionId> {
        std::mem::take(&mut self.refilled)
    }

    /// A member keeps so many hints for this node.
    pub(crate) fn hints_at(&mut self, cx: &Context<'_>, member: NodeId, count: u64) {
        if count == 0 {
            self.hintless.insert(member);
        } else if self.coming.get(&member).is_none_or(|coming| count < coming.count) {
            // It reports once in `retry_after_ms`.
            let awaited_until = cx.now.monotonic.plus_ms(2 * cx.config.retry_after_ms);
            self.coming.insert(member, Coming { count, awaited_until });
        }
    }

    /// Whether comparisons wait for hints from one of these members. They would bring the same records a second time, and count only
    /// afterwards anyway. Lost data does not wait: it has one copy too few.
    pub(crate) fn awaits_hints(&self, mut reachable: impl Iterator<Item = NodeId>, now: Instant) -> bool {
        let is_awaited = |member: NodeId| {
            !self.hintless.contains(&member)
                && self.coming.get(&member).is_some_and(|coming| now < coming.awaited_until)
        };
        self.is_waiting() && !self.lacks_data() && reachable.any(is_awaited)
    }

    /// Asks a member for hints, unless it has said that it keeps none. Each is asked after a start even if nothing waits for it: its
    /// answer also tells whether it has met a later start.
    pub(crate) fn ask_hints_of(&mut self, cx: &mut Context<'_>, member: NodeId) {
        if !self.hintless.contains(&member) {
            // Until it answers, it may keep any number.
            self.hints_at(cx, member, u64::MAX);
            let life = cx.ids.life();
            cx.send(member, Body::AskHints { life });
        }
    }

    /// Whether it is time to ask again for hints; an answer may have been lost.
    pub(super) fn is_time_to_ask(&mut self, now: Instant, retry_after_ms: u64) -> bool {
        let is_time = self.asked.is_none_or(|asked| now >= asked.plus_ms(retry_after_ms));
        if is_time {
            self.asked = Some(now);
        }
        is_time
    }

    /// When it is next time to ask.
    pub(crate) fn deadline(&self, retry_after_ms: u64) -> Option<Instant> {
        self.asked.filter(|_| !self.waiting.is_empty()).map(|asked| asked.plus_ms(retry_after_ms))
    }

    /// Counts what may be counted now. True if that was the last of it.
    pub(crate) fn settle(
        &mut self,
        state: &ClusterState,
        mut reachable: impl Iterator<Item = NodeId>,
    ) -> bool {
        if self.waiting.is_empty() || !reachable.all(|member| self.hintless.contains(&member)) {
            return false;
        }
        for partition in std::mem::take(&mut self.changed) {
            if self.waiting.get(&partition).is_some_and(|compared| self.is_enough(state, partition, compared))
            {
                self.waiting.remove(&partition);
                self.voting.caught_up(partition);
                // What was set aside before a restart is not known here any more: any of them may have been.
                if self.lost.remove(&partition) || self.lost_data {
                    self.refilled.push(partition);
                    self.rebuilt.partitions_done += 1;
                }
            }
        }
        self.waiting.is_empty()
    }

    /// Resumes voting where that is safe.
    pub(crate) fn settle_votes(&mut self, state: &ClusterState, me: NodeId) {
        self.voting.settle(state, me, |partition| self.waiting.contains_key(&partition));
    }

    /// Whether these comparisons are enough. One with gaps proves nothing, but once every other owner has sent what it can read there is
    /// no more to be had. To wait on would be for ever: a damaged record is refilled only from owners that are whole.
    fn is_enough(&self, state: &ClusterState, partition: PartitionId, compared: &Comparisons) -> bool {
        let owners = state.placed(partition).readers().len();
        let whole = compared.values().filter(|coverage| **coverage == Coverage::Whole).count();
        whole >= self.needed(state, partition, owners) || compared.len() + 1 >= owners
    }

    /// With how many others a partition of so many owners must be compared.
    ///
    /// An acknowledged write is held by W owners. A node that lost nothing may be none of them: of its N-1 fellows at
    /// least W then hold it, and any N-W of them include one. A node that lost data may have been one of them: W-1
    /// fellows hold it, and it takes one more. It never trusts a single one: that may be an old copy, and not know it.
    fn needed(&self, state: &ClusterState, partition: PartitionId, owners: usize) -> usize {
        let written = state.write_quorum_least(state.placed(partition).readers());
        let others_without_it = owners.saturating_sub(usize::from(written));
        let is_lost = self.lost_data || self.lost.contains(&partition);
        let needed = if is_lost { (others_without_it + 1).max(2) } else { others_without_it };
        needed.min(owners.saturating_sub(1))
    }
}

/// Whether a version was decided without knowledge of this store.
fn is_unnamed(state: &ClusterState, me: NodeId, memory: Option<u64>) -> bool {
    memory.is_some_and(|memory| state.memories.get(&me) != Some(&memory))
}

/// The partitions of `now` that `before` lacks. Both are clockwise.
fn gained(
    before: &[PartitionId],
    now: impl Iterator<Item = PartitionId>,
) -> impl Iterator<Item = PartitionId> {
    let mut before = before.iter().peekable();
    now.filter(move |partition| {
        while before.next_if(|known| *known < partition).is_some() {}
        before.peek() != Some(&partition)
    })
}
