//! Reconciles responses of different ages, so that an older response never overrides a newer one.

use std::collections::BTreeMap;

use dynamo_types::id::NodeId;
use dynamo_types::wire::node::PeerLink;
use dynamo_types::wire::observed::vitals::EpisodeKind;
use dynamo_types::wire::status::Liveness;

use super::source::{Silence, Source};
use crate::findings::Observed;
use crate::findings::facts::Background;

/// Two running nodes without contact for this long are partitioned. A node that starts or resumes reconnects
/// sooner.
const PARTITIONED_AFTER_MS: u64 = 3_000;

/// The time within which members detect an unresponsive peer, or learn a new metadata version.
pub const NOTICED_MS: u64 = 2_000;

/// The time within which a tool reconnects to a restarted node.
const RECONNECT_MS: u64 = 5_000;

/// The reports of the responding members, with their arrival times.
pub(super) type Reports = BTreeMap<NodeId, (u64, Observed)>;

/// The time of the node's last start, or the end of its last stall.
fn running_since_ms(at_ms: u64, report: &Observed) -> u64 {
    let stalls = report.episodes().filter(|episode| episode.kind == EpisodeKind::Pause);
    stalls.filter_map(|episode| episode.until_ms).fold(at_ms.saturating_sub(report.uptime_ms), u64::max)
}

/// When a node last heard from a peer that it considers suspect or down.
fn heard_ms(at_ms: u64, reporter: &Observed, peer: &PeerLink) -> u64 {
    // Without vitals, estimate it from the failure detector's default timeouts.
    let before_ms = if peer.liveness == Liveness::Down { 5_000 } else { 1_000 };
    let estimate = at_ms.saturating_sub(peer.since_ms.saturating_add(before_ms));
    reporter.absentee(peer.node).map_or(estimate, |absentee| absentee.heard_ms)
}

/// Marks a link between responding members `Down` only if both were running while it was silent.
pub(super) fn links(reports: &mut Reports) {
    let running: BTreeMap<NodeId, (u64, u64)> = reports
        .iter()
        .map(|(&node, (at_ms, report))| (node, (running_since_ms(*at_ms, report), *at_ms)))
        .collect();
    for (at_ms, reporter) in reports.values_mut() {
        let mut peers = std::mem::take(&mut reporter.peers);
        for peer in peers.iter_mut().filter(|peer| peer.liveness != Liveness::Up) {
            let Some(&(awake_ms, answered_ms)) = running.get(&peer.node) else { continue };
            let from_ms =
                heard_ms(*at_ms, reporter, peer).max(awake_ms).max(running_since_ms(*at_ms, reporter));
            let is_cut = answered_ms.min(*at_ms).saturating_sub(from_ms) >= PARTITIONED_AFTER_MS;
            peer.liveness = if is_cut { Liveness::Down } else { Liveness::Up };
        }
        reporter.peers = peers;
    }
}

/// Treats a node as having the `newest` metadata version unless it has had time to learn it.
pub(super) fn versions(reports: &mut Reports, newest: u64, is_changing: bool) {
    let ahead = reports.values().filter(|(_, report)| report.state_version == Some(newest));
    let adopted_ms = ahead.filter_map(|(_, report)| Some(report.vitals.as_ref()?.adopted_ms)).min();
    for (at_ms, report) in reports.values_mut() {
        let had_time = match adopted_ms {
            Some(adopted_ms) => {
                at_ms.saturating_sub(adopted_ms.max(running_since_ms(*at_ms, report))) >= NOTICED_MS
            }
            None => report.vitals.is_none() && !is_changing,
        };
        if !had_time {
            report.state_version = report.state_version.and(Some(newest));
        }
    }
}

/// Collects what is known about an unresponsive member.
pub(super) fn absence(
    node: NodeId,
    source: &Source,
    silence: Option<&Silence>,
    reports: &Reports,
) -> Background {
    let views = || {
        reports.values().filter_map(|(at_ms, reporter)| {
            Some((*at_ms, reporter, reporter.peers.iter().find(|peer| peer.node == node)?))
        })
    };
    let last = reports
        .values()
        .filter_map(|(_, reporter)| reporter.absentee(node))
        .max_by_key(|absentee| absentee.heard_ms);
    let missed = views().filter(|(.., peer)| peer.liveness != Liveness::Up);
    let estimate = missed.map(|(at_ms, reporter, peer)| heard_ms(at_ms, reporter, peer)).min();
    let is_heard_by_others = silence.is_some_and(|silence| {
        let is_heard = |(at_ms, _, peer): (u64, _, &PeerLink)| {
            peer.liveness == Liveness::Up
                && at_ms >= silence.first_ms + NOTICED_MS
                && at_ms.saturating_sub(peer.since_ms) + RECONNECT_MS <= silence.last_ms
        };
        views().any(is_heard) && last.is_none_or(|last| last.heard_ms + 2 * RECONNECT_MS < silence.last_ms)
    });
    Background {
        address: None,
        machine: last.and_then(|last| last.machine.clone()).or_else(|| source.machine.clone()),
        heard_ms: last.map(|last| last.heard_ms).or(source.answered_ms).or(estimate),
        is_heard_by_others,
    }
}
