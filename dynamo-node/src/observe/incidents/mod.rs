//! Tracks a node's [`Vitals`]: recent incidents, and the last machine description from each peer.
//!
//! Everything is held in memory with monotonic timestamps, which are converted to wall time on request.

mod outages;
mod siblings;

use std::collections::{BTreeMap, VecDeque};

use dynamo_core::durable::Recovery;
use dynamo_core::time::Now;
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::observed::checkup::{ReceivedStartFailure, StartFailure};
use dynamo_types::wire::observed::vitals::{
    Absentee, DiskReading, Episode, EpisodeKind, LastWords, Loss, Machine, Vitals,
};
use dynamo_types::wire::status::Liveness;

use self::outages::Outages;
use self::siblings::SiblingScan;
use crate::diagnostics::warnings::HAS_FINDING;

const HOUR_MS: u64 = 3_600_000;
const EPISODES_MAX: usize = 32;

/// The longest cause or hint that is kept from a peer.
const TEXT_BYTES_MAX: usize = 1024;

/// The runtime wakes at least once a second, so a longer gap means that the process was paused.
const PAUSE_THRESHOLD_MS: u64 = 1_500;

/// A disk is slow if its mean sync time reaches this for two consecutive seconds. A spinning disk takes a
/// tenth of it.
const SLOW_SYNC_US: u64 = 100_000;

/// A sync time measurement expires after this long.
const SYNC_TTL_MS: u64 = 5_000;

/// The disk usage sampling interval, and the approximate number of readings reported.
const DISK_INTERVAL_MS: u64 = 10_000;
const DISK_READINGS: usize = 8;

/// The history from which a node's vitals are built.
#[derive(Debug)]
pub(crate) struct Monitor {
    pub(crate) machine: Machine,
    pub(crate) sibling_scan: SiblingScan,
    /// The store's recovery outcome and boot number at open.
    opened: (Recovery, Boot),
    peers: BTreeMap<NodeId, PeerHistory>,
    /// The last one of each peer, and when it arrived.
    start_failures: BTreeMap<NodeId, (u64, StartFailure)>,
    episodes: VecDeque<Episode>,
    disk: VecDeque<DiskReading>,
    syncs: Syncs,
    /// The mean time of the last syncs that completed.
    last_sync_us: u64,
    awake_ms: u64,
    /// When the last process pause ended.
    resumed_ms: u64,
    adopted_ms: u64,
}

#[derive(Debug, Default)]
struct PeerHistory {
    boot: Boot,
    heard_ms: u64,
    /// The silent interval before the peer's boot number changed. Cleared by its next machine description.
    gap_ms: Option<(u64, u64)>,
    machine: Option<Machine>,
    outages: Outages,
}

#[derive(Debug, Default)]
struct Syncs {
    count: u64,
    total_us: u64,
    at_ms: u64,
    mean_us: u64,
    mean_before_us: u64,
}

fn ms(now: Now) -> u64 {
    now.monotonic.0 / 1000
}

/// Converts monotonic milliseconds to wall time.
fn wall_clock(now: Now) -> impl Fn(u64) -> u64 + Copy {
    move |at_ms| now.wall.0.saturating_sub(ms(now).saturating_sub(at_ms))
}

impl Monitor {
    pub(crate) fn new(machine: Machine, recovery: Recovery, boot: Boot) -> Self {
        Self {
            machine,
            sibling_scan: SiblingScan::default(),
            opened: (recovery, boot),
            peers: BTreeMap::new(),
            start_failures: BTreeMap::new(),
            episodes: VecDeque::new(),
            disk: VecDeque::new(),
            syncs: Syncs::default(),
            last_sync_us: 0,
            awake_ms: 0,
            resumed_ms: 0,
            adopted_ms: 0,
        }
    }

    /// Records a turn of the runtime, and detects a pause since the previous one.
    pub(crate) fn on_turn(&mut self, now: Now) {
        let from_ms = std::mem::replace(&mut self.awake_ms, ms(now));
        if from_ms > 0 && ms(now).saturating_sub(from_ms) >= PAUSE_THRESHOLD_MS {
            self.resumed_ms = ms(now);
            self.add(EpisodeKind::Pause, from_ms, Some(ms(now)));
        }
    }

    /// Records a new metadata version, and drops non-members that have been silent for an hour.
    pub(crate) fn on_metadata(&mut self, now: Now, is_member: impl Fn(NodeId) -> bool) {
        self.adopted_ms = ms(now);
        self.peers.retain(|&node, history| is_member(node) || history.heard_ms + HOUR_MS > ms(now));
        self.start_failures.retain(|&node, _| is_member(node));
    }

    /// Records why a peer cannot start. Returns the failure, unless it repeats the current one.
    pub(crate) fn on_start_failure(
        &mut self,
        now: Now,
        node: NodeId,
        mut failure: StartFailure,
    ) -> Option<StartFailure> {
        for text in [&mut failure.cause, &mut failure.hint] {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        }
        let is_new = self.start_failure(node).is_none_or(|(_, known)| *known != failure);
        self.start_failures.insert(node, (ms(now), failure.clone()));
        is_new.then_some(failure)
    }

    /// A later message shows that the peer has started after all.
    fn start_failure(&self, node: NodeId) -> Option<&(u64, StartFailure)> {
        let heard_ms = self.peers.get(&node).map_or(0, |history| history.heard_ms);
        self.start_failures.get(&node).filter(|(at_ms, _)| *at_ms > heard_ms)
    }

    /// Records a message from a peer.
    pub(crate) fn on_message(&mut self, now: Now, node: NodeId, boot: Boot) {
        let history = self.peers.entry(node).or_default();
        let from_ms = history.heard_ms;
        // Workers report late and out of order.
        history.heard_ms = from_ms.max(ms(now));
        if std::mem::replace(&mut history.boot, boot) != boot && history.machine.is_some() {
            history.gap_ms.get_or_insert((from_ms, ms(now)));
        }
    }

    /// Records a peer's machine description. Returns an audit message, to follow the peer's name, if it
    /// started or finished a rebuild.
    pub(crate) fn on_machine(&mut self, node: NodeId, machine: Machine) -> Option<String> {
        let loss = machine.loss;
        let pid = machine.pid;
        let history = self.peers.get_mut(&node)?;
        let before = history.machine.replace(machine);
        // A restored node raises its boot number without restarting, and in a container every start has the
        // same pid.
        if let Some(((from_ms, until_ms), before)) = history.gap_ms.take().zip(before.as_ref())
            && (before.pid != pid || until_ms - from_ms >= PAUSE_THRESHOLD_MS)
        {
            let was_stopped = before.last_words == Some(LastWords::Stopped);
            history.outages.restarted(from_ms, until_ms, was_stopped);
            self.add(EpisodeKind::Restart { node, was_stopped }, from_ms, Some(until_ms));
        }
        let before = before.and_then(|before| before.loss);
        match (before, loss) {
            (_, Some(loss)) if before != Some(loss) => Some(format!("{}; rebuild started", loss.words())),
            (Some(_), None) => Some("finished rebuilding".to_owned()),
            _ => None,
        }
    }

    /// Whether a peer has announced that it is shutting down.
    pub(crate) fn has_stopped(&self, node: NodeId) -> bool {
        let machine = self.peers.get(&node).and_then(|history| history.machine.as_ref());
        machine.is_some_and(|machine| machine.last_words == Some(LastWords::Stopped))
    }

    /// Records whether the store is missing data. `boot` is the current boot number, which may have risen
    /// since the store opened.
    pub(crate) fn set_missing_data(&mut self, now: Now, lacks: bool, boot: Boot) {
        let (recovery, opened_as) = self.opened;
        let loss = lacks.then_some(match recovery {
            Recovery::Fresh => Loss::Empty,
            Recovery::LostData | Recovery::Intact if boot > opened_as => Loss::OldCopy,
            Recovery::LostData | Recovery::Intact => Loss::Incomplete,
        });
        if loss == self.machine.loss {
            return;
        }
        self.machine.loss = loss;
        let is_refill = |episode: &&mut Episode| {
            matches!(episode.kind, EpisodeKind::Refill(_)) && episode.until_ms.is_none()
        };
        match (self.episodes.iter_mut().find(is_refill), loss) {
            (Some(episode), Some(loss)) => episode.kind = EpisodeKind::Refill(loss),
            (Some(episode), None) => episode.until_ms = Some(ms(now)),
            (None, Some(loss)) => self.add(EpisodeKind::Refill(loss), ms(now), None),
            (None, None) => {}
        }
    }

    /// Records one second's readings. `count` and `total_us` are the number and duration of syncs since
    /// startup, and `pending_ms` is the age of the oldest unfinished store operation.
    pub(crate) fn observe(
        &mut self,
        now: Now,
        status: &NodeReport,
        (count, total_us): (u64, u64),
        pending_ms: u64,
    ) {
        let at_ms = ms(now);
        let store = &status.store;
        self.observe_peers(at_ms, status);
        if self.machine.loss.is_none() && status.partitions_compared == status.partitions_owned {
            // The node has caught up, so a later loss is unrelated to how the store was opened.
            self.opened = (Recovery::Intact, status.whoami.boot);
        }
        let completed_us = (total_us - self.syncs.total_us).checked_div(count - self.syncs.count);
        self.last_sync_us = completed_us.unwrap_or(self.last_sync_us);
        // A hung disk completes no sync. On a slow one, an operation waits for two.
        let pending_us = Some(pending_ms * 1_000).filter(|&us| us >= 1_000_000 && us > 2 * self.last_sync_us);
        if let Some(mean_us) = completed_us.or(pending_us) {
            self.syncs = Syncs { count, total_us, at_ms, mean_us, mean_before_us: self.syncs.mean_us };
        } else if at_ms > self.syncs.at_ms + SYNC_TTL_MS.max(self.syncs.mean_us / 500) {
            self.syncs.mean_us = 0;
        }
        self.judge_disk(now);
        self.set(now, EpisodeKind::RefusedWrites, store.refuses_writes.is_some());
        self.machine.is_disk_full =
            store.refuses_writes.is_some() && store.disk_free_bytes < self.machine.disk_free_bytes_min;
        if self.disk.back().is_none_or(|last| at_ms >= last.at_ms + DISK_INTERVAL_MS) {
            self.disk.push_back(DiskReading {
                at_ms,
                free_bytes: store.disk_free_bytes,
                used_bytes: store.disk_used_bytes,
            });
        }
        self.disk.retain(|reading| reading.at_ms + HOUR_MS > at_ms);
        self.episodes.retain(|episode| episode.until_ms.is_none_or(|until_ms| until_ms + HOUR_MS > at_ms));
    }

    fn judge_disk(&mut self, now: Now) {
        let is_slow = self.syncs.mean_us.min(self.syncs.mean_before_us) >= SLOW_SYNC_US;
        // A disk near the threshold keeps crossing it, so only the first episode within an hour is logged.
        if is_slow && self.episodes.iter().all(|episode| episode.kind != EpisodeKind::SlowDisk) {
            tracing::warn!(name: HAS_FINDING, sync_ms = self.syncs.mean_us / 1_000, "disk syncs are slow");
        }
        self.set(now, EpisodeKind::SlowDisk, is_slow);
    }

    fn observe_peers(&mut self, at_ms: u64, status: &NodeReport) {
        for peer in &status.peers {
            let Some(history) = self.peers.get_mut(&peer.node) else { continue };
            // Neither a quick reconnect nor this node's own pause is an outage of the peer.
            let is_silent = at_ms >= history.heard_ms.max(self.resumed_ms) + PAUSE_THRESHOLD_MS;
            let last_words = history.machine.as_ref().and_then(|machine| machine.last_words.as_ref());
            match peer.liveness {
                Liveness::Down if is_silent => {
                    history.outages.down(history.heard_ms, last_words == Some(&LastWords::Stopped));
                }
                Liveness::Up => history.outages.up(at_ms, history.gap_ms.is_some()),
                Liveness::Down | Liveness::Suspect => {}
            }
        }
    }

    /// Adds a peer's outages to a report, and why it cannot start.
    pub(crate) fn describe_outages(&self, now: Now, link: &mut PeerLink) {
        if let Some(history) = self.peers.get(&link.node) {
            history.outages.describe(ms(now), wall_clock(now), link);
        }
        link.start_failure = self.start_failure(link.node).map(|(at_ms, failure)| {
            Box::new(ReceivedStartFailure {
                failure: failure.clone(),
                age_ms: ms(now).saturating_sub(*at_ms),
            })
        });
    }

    /// Builds the vitals to attach to `status`.
    pub(crate) fn vitals(&self, now: Now, status: &NodeReport) -> Vitals {
        let wall = wall_clock(now);
        let absent = status.peers.iter().filter(|peer| peer.liveness != Liveness::Up);
        let absentees = absent.filter_map(|peer| {
            let history = self.peers.get(&peer.node)?;
            Some(Absentee {
                node: peer.node,
                heard_ms: wall(history.heard_ms),
                machine: history.machine.clone(),
            })
        });
        let on_wall = |episode: &Episode| Episode {
            from_ms: wall(episode.from_ms),
            until_ms: episode.until_ms.map(wall),
            ..*episode
        };
        let disk = self.disk.iter().rev().step_by((self.disk.len() / DISK_READINGS).max(1)).rev();
        Vitals {
            wall_ms: now.wall.0,
            machine: self.machine.clone(),
            absentees: absentees.collect(),
            episodes: self.episodes.iter().map(on_wall).collect(),
            disk: disk.map(|reading| DiskReading { at_ms: wall(reading.at_ms), ..*reading }).collect(),
            crowded: if status.store.conflicts == 0 { Vec::new() } else { self.sibling_scan.crowded.clone() },
            sync_us: self.syncs.mean_us,
            adopted_ms: wall(self.adopted_ms),
        }
    }

    /// Begins or ends an episode.
    fn set(&mut self, now: Now, kind: EpisodeKind, is_active: bool) {
        match self.episodes.iter_mut().find(|episode| episode.kind == kind && episode.until_ms.is_none()) {
            Some(episode) if !is_active => episode.until_ms = Some(ms(now)),
            None if is_active => self.add(kind, ms(now), None),
            _ => {}
        }
    }

    fn add(&mut self, kind: EpisodeKind, from_ms: u64, until_ms: Option<u64>) {
        if self.episodes.len() >= EPISODES_MAX
            && let Some(oldest) = self.episodes.iter().position(|episode| episode.until_ms.is_some())
        {
            self.episodes.remove(oldest);
        }
        self.episodes.push_back(Episode { kind, from_ms, until_ms });
    }
}
