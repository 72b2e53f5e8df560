//! Compares each node's delays with those of the others.

use std::collections::BTreeMap;

use dynamo_types::id::{Name, NodeId};

use super::lateness::{Delay, late_after_ms};
use super::{Record, Responses};
use crate::config::Config;
use crate::context::Context;
use crate::time::Instant;

/// How often a silent peer is judged, until it is unresponsive.
const RECHECK_MS: u64 = 15;

/// A peer whose every reply takes this long is compared with the others' latest replies. Their peaks would hide it when
/// they are short of CPU.
const STEADY_MS: u64 = 100;

/// The time that a node has after a pause to work through the input that waited.
const CATCH_UP_MS: u64 = 500;

/// A member to judge, which may be this node.
#[derive(Debug, Clone, Copy)]
pub(in crate::peers) struct Subject<'a> {
    pub(in crate::peers) node: NodeId,
    /// The zone of a far member. All near ones form one site.
    pub(in crate::peers) site: Option<&'a Name>,
    /// Whether local quorums leave it out, so that its delays stretch no timeout.
    pub(in crate::peers) is_remote: bool,
    pub(in crate::peers) round_trip_ms: u64,
    pub(in crate::peers) is_reachable: bool,
}

/// One peak delay of each node in a group, in ascending order.
#[derive(Debug, Default)]
struct Peaks(Vec<u64>);

impl Peaks {
    fn add(&mut self, ms: u64) {
        self.0.insert(self.0.partition_point(|&other| other < ms), ms);
    }

    /// A middle value that no single node decides.
    fn typical(&self) -> u64 {
        self.0.last().and_then(|&highest| self.median_without(highest)).unwrap_or(0)
    }

    /// The median without one node's value; of two middle values, the higher. `None` if there is no other.
    fn median_without(&self, own: u64) -> Option<u64> {
        let middle = self.0.len().checked_sub(1)? / 2;
        self.0.get(middle + usize::from(own <= *self.0.get(middle)?)).copied()
    }
}

/// The nodes of a site, or of the cluster.
#[derive(Debug, Default)]
struct Group {
    replies: Peaks,
    /// Includes probes that are still unanswered, so that a delay which reaches all peers at once has no outlier.
    waits: Peaks,
    /// Like `waits`, with the latest reply instead of the peak.
    latest: Peaks,
    /// Without idle stores, which would make any working one look slow.
    disks: Peaks,
}

impl Record {
    fn silence_ms(&self, subject: &Subject<'_>, now: Instant, resumed: Instant) -> u64 {
        let waited_ms = self.probes.oldest().map_or(0, |sent| now.since_ms(sent.max(resumed)));
        waited_ms.saturating_sub(subject.round_trip_ms)
    }
}

/// How late a reply may be before requests fail over. A far link gets another round trip for a lost packet.
fn failover_after_ms(config: &Config, round_trip_ms: u64, usual_ms: u64) -> u64 {
    (config.reroute_after_ms / 2 + 4 * usual_ms).min(config.suspect_after_ms).max(1) + round_trip_ms
}

impl Responses {
    /// Updates all verdicts. Returns the peers that have become unresponsive, and when to judge again at the latest.
    pub(in crate::peers) fn judge(
        &mut self,
        cx: &Context<'_>,
        subjects: &[Subject<'_>],
    ) -> (Vec<NodeId>, Instant) {
        let now = cx.now.monotonic;
        let me = cx.me.node;
        let (all, sites) = self.groups(cx, subjects);
        let own_ms = self.own_delay_ms(cx);
        let mut unresponsive = Vec::new();
        let mut again = Instant(u64::MAX);
        let mut jitter_ms = own_ms;
        self.usual_near_ms = own_ms;
        for subject in subjects {
            let Some(record) = self.records.get_mut(&subject.node) else { continue };
            let site = match sites.get(&subject.site) {
                Some(site) if subject.is_reachable => site,
                _ => {
                    record.lateness.hold(now);
                    continue;
                }
            };
            let usual = |peaks: fn(&Group) -> &Peaks, own| {
                peaks(site).median_without(own).or_else(|| peaks(&all).median_without(own))
            };
            let peak_ms = record.network.peak_ms();
            let silence_ms = record.silence_ms(subject, now, self.resumed);
            let usual_ms = usual(|group| &group.disks, record.disk.peak_ms()).unwrap_or(0);
            let disk = Delay { ms: record.disk.take_new_ms(now), usual_ms, is_disk: true };
            let ms = record.network.take_new_ms(now).max(silence_ms).saturating_sub(subject.round_trip_ms);
            let network = match usual(|group| &group.waits, peak_ms.max(silence_ms)) {
                Some(usual_ms) if subject.node != me => {
                    Delay { ms, usual_ms: usual_ms.max(own_ms), is_disk: false }
                }
                _ => Delay::default(),
            };
            let ms = record.shortest.ms().saturating_sub(subject.round_trip_ms);
            let steady = match site.latest.median_without(record.last_delay_ms.max(silence_ms)) {
                Some(usual_ms) if ms >= STEADY_MS => Delay { ms, usual_ms, is_disk: false },
                _ => Delay::default(),
            };
            if !flaw!(cx.config, ignores_outliers) {
                record.lateness.judge(now, [disk, steady, network]);
            }
            if subject.node == me {
                continue;
            }
            // A far link has delays of its own, which say nothing about the node.
            let usual_ms = match usual(|group| &group.replies, peak_ms) {
                Some(usual_ms) if subject.site.is_none() => usual_ms,
                _ => peak_ms,
            };
            if !subject.is_remote {
                jitter_ms = jitter_ms.max(peak_ms.min(usual_ms));
            }
            if subject.site.is_none() {
                self.usual_near_ms = self.usual_near_ms.max(peak_ms.min(usual_ms));
            }
            let timeout_ms = failover_after_ms(cx.config, subject.round_trip_ms, usual_ms.max(own_ms));
            let was_overdue = record.is_overdue;
            record.is_overdue =
                silence_ms >= timeout_ms || (was_overdue && record.last_delay_ms >= timeout_ms);
            if record.is_overdue {
                unresponsive.extend((!was_overdue).then_some(subject.node));
            } else if record.probes.oldest().is_some() {
                let is_silent = silence_ms > late_after_ms(usual_ms.max(own_ms));
                again = again.min(now.plus_ms(if is_silent { RECHECK_MS } else { timeout_ms.div_ceil(2) }));
            }
        }
        self.usual_ms = jitter_ms.min(cx.config.forward_after_ms / 2);
        self.usual_disk_ms = all.disks.typical();
        self.update_reports(me, now, subjects);
        (unresponsive, again)
    }

    /// The delay that this node may add to the replies of its peers. A pause that is over adds none, unless it recurs.
    fn own_delay_ms(&self, cx: &Context<'_>) -> u64 {
        let Some(record) = self.records.get(&cx.me.node) else { return 0 };
        let was_paused = record.network.peak_ms() > cx.config.ping_interval_ms;
        if was_paused && cx.now.monotonic.since_ms(self.resumed) >= CATCH_UP_MS {
            return record.network.recurring_ms();
        }
        record.network.peak_ms()
    }

    fn groups<'a>(
        &self,
        cx: &Context<'_>,
        subjects: &[Subject<'a>],
    ) -> (Group, BTreeMap<Option<&'a Name>, Group>) {
        let mut all = Group::default();
        let mut sites = BTreeMap::<_, Group>::new();
        for subject in subjects.iter().filter(|subject| subject.is_reachable) {
            let Some(record) = self.records.get(&subject.node) else { continue };
            for group in [&mut all, sites.entry(subject.site).or_default()] {
                if subject.node != cx.me.node {
                    let peak_ms = record.network.peak_ms();
                    group.replies.add(peak_ms);
                    let silence_ms = record.silence_ms(subject, cx.now.monotonic, self.resumed);
                    group.waits.add(peak_ms.max(silence_ms));
                    group.latest.add(record.last_delay_ms.max(silence_ms));
                }
                if record.disk.peak_ms() > 0 {
                    group.disks.add(record.disk.peak_ms());
                }
            }
        }
        (all, sites)
    }
}
