//! Reports this node's identity and status.

use std::collections::BTreeSet;

use dynamo_types::id::NodeId;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::status::{DrainStatus, Whoami};

use super::Sources;
use crate::context::Context;
use crate::interface::effect::Service;
use crate::view::View;

/// `hints` has the store's count for each owner. The runtime adds the measurements and the store's status.
pub(super) fn status(
    cx: &Context<'_>,
    view: View<'_>,
    sources: &Sources<'_>,
    hints: &[(NodeId, u64)],
) -> Box<NodeReport> {
    let now = cx.now.monotonic;
    let members = view.members;
    let mut report = Box::<NodeReport>::default();
    for peer in members.liveness.iter() {
        let mut link = PeerLink::new(peer.node, view.state().name_of(peer.node));
        link.liveness = peer.liveness;
        link.since_ms = now.since_ms(peer.since);
        link.hints = hints.iter().find(|(owner, _)| *owner == peer.node).map_or(0, |&(_, count)| count);
        link.state_version = peer.version_id.map(|version_id| version_id.version);
        link.machines = members.addresses.machines_of(peer.node, now);
        link.purge_blocker = sources.purger.blocker(peer.node);
        link.outlier = members.responses.outlier(peer.node, now);
        link.hinted_ms = if link.hints > 0 { sources.hints.kept_ms(now, peer.node) } else { 0 };
        let remote_site = if members.is_remote(peer.node) { view.state().site_of(peer.node) } else { None };
        link.remote_site = remote_site.map(ToString::to_string);
        report.peers.push(link);
    }
    report.drain = members.draining_since.map(|since| DrainStatus {
        since_ms: now.since_ms(since),
        coordinating: sources.coordinating as u64,
        hints: hints
            .iter()
            .filter(|(owner, _)| members.is_up(*owner) && !members.is_remote(*owner))
            .map(|(_, count)| count)
            .sum(),
    });
    report.is_site_incomplete = members.is_site_incomplete;
    report.awaited_hints = members.site_backlog.awaited_hints();
    let diverged: BTreeSet<NodeId> = members.diverged.iter().copied().chain(members.rivals.nodes()).collect();
    report.diverged = diverged.into_iter().map(|node| view.state().name_of(node)).collect();
    report.is_suspended = members.service == Service::Suspended;
    report.lacks_votes = members.without_votes.contains(&members.me);
    report.whoami = whoami(cx, Some(view));
    report.uptime_ms = now.since_ms(sources.started);
    report.partitions_owned = members.replicas.served();
    report.partitions_compared = members.replicas.caught_up();
    report.awaited_after_loss = members.awaited_after_loss();
    report.lacking = members.replicas.lacking().collect();
    report.reaping = sources.purger.show(now);
    report.counters = cx.counters.clone();
    report.comparisons = sources.anti_entropy.running(now);
    report.background_percent = Some(cx.background_percent());
    report
}

pub(super) fn whoami(cx: &Context<'_>, view: Option<View<'_>>) -> Whoami {
    // `upgrade finish` of release 0.7 proceeds only if all members report the same protocol.
    let awaits_upgrade = view.is_some_and(|view| view.state().requires_upgrade());
    Whoami {
        cluster: cx.me.cluster,
        node: cx.me.node,
        name: cx.me.name.clone(),
        address: cx.me.address,
        zone: cx.me.zone.clone(),
        boot: cx.boot,
        state_version: view.map(|view| view.state().version),
        program: cx.me.program.version.clone(),
        serial: None,
        speaks: if awaits_upgrade { Protocol::OLDEST_LIVE } else { cx.me.program.speaks },
    }
}
