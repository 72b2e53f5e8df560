//! Spreads the cluster metadata by gossip: a digest to a random member, a delta in return (Dynamo §4.8.1).
//!
//! Only members receive the metadata. Waiting nodes are recorded, and dismissed joiners get an eviction notice.
//! Metadata of another lineage is adopted only if it records branching from ours; other
//! mismatches are reported.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::id::NodeId;

use super::learning::eviction_notice;
use crate::context::Context;
use crate::durable::NodeIdentity;
use crate::interface::effect::Effect;
use crate::interface::message::{ActorSummary, Body, Delta, Digest, NodeInfo};
use crate::metadata::consensus::Base;
use crate::metadata::{ClusterMetadata, VersionId};
use crate::peers::Members;
use crate::time::Instant;
use crate::version::directory::ActorDirectory;

/// The minimum interval between requests to a peer that appears to know more.
///
/// Received metadata counts only once it is synced. Without a limit, two nodes would meanwhile exchange
/// digests at link speed, and duplicated messages would multiply.
const REQUEST_INTERVAL_MS: u64 = 200;

/// The gossip timer and rate limits.
#[derive(Debug, Default)]
pub(crate) struct Gossip {
    last_round: Option<Instant>,
    /// When each peer was last asked for newer metadata.
    requested_at: BTreeMap<NodeId, Instant>,
    /// The earliest time to ask any peer for newer metadata.
    next_request_at: Instant,
    /// When each peer's digest was last answered with a digest.
    replied_at: BTreeMap<NodeId, Instant>,
}

/// How a peer's metadata relates to this node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    Same,
    TheirsIsNewer,
    OursIsNewer,
    Forked,
}

/// The local state that gossip spreads.
#[derive(Clone, Copy)]
pub(crate) struct GossipState<'a> {
    pub(crate) metadata: Option<(&'a Arc<ClusterMetadata>, Base)>,
    pub(crate) actors: &'a ActorDirectory,
    /// Whether the metadata may be on the losing side of an override. A joiner could not return from there.
    pub(crate) may_be_overruled: bool,
}

impl Gossip {
    /// Sends a digest to a random member if a round is due. A node without metadata knows no members, and
    /// sends it to every connected peer.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        known: GossipState<'_>,
        members: &Members,
        linked: impl Iterator<Item = NodeId>,
    ) {
        let now = cx.now.monotonic;
        if self.last_round.is_some_and(|last| now < last.plus_ms(cx.config.gossip_interval_ms)) {
            return;
        }
        self.last_round = Some(now);
        for requested_at in [&mut self.requested_at, &mut self.replied_at] {
            requested_at.retain(|_, requested_at| now < requested_at.plus_ms(REQUEST_INTERVAL_MS));
        }
        let Some((metadata, _)) = known.metadata else {
            for peer in linked {
                send_digest(cx, peer, known, members, false);
            }
            return;
        };
        let me = cx.me.node;
        let state = &metadata.state;
        for (node, address) in members.rivals.lost() {
            cx.effects.push(Effect::SetAddress(node, address));
            send_digest(cx, node, known, members, false);
        }
        // Include unknown seeds: this node and all the members that it knows may have left the cluster.
        let linked: Vec<NodeId> = linked.filter(|node| !state.left.contains_key(node)).collect();
        let unknown = linked.iter().copied().filter(|node| !state.members.contains_key(node));
        // A digest for an unconnected member would be dropped, which wastes the round.
        let is_reachable = |node: &NodeId| *node != me && (linked.is_empty() || linked.contains(node));
        let others: Vec<NodeId> = state.members.keys().copied().filter(is_reachable).chain(unknown).collect();
        let index = cx.entropy.draw_below(others.len());
        if let Some(&peer) = others.get(index) {
            send_digest(cx, peer, known, members, false);
        }
    }

    /// Makes the next round due immediately.
    pub(crate) fn hurry(&mut self) {
        self.last_round = None;
    }

    /// Sends a digest to a newly connected peer. It reports a new address or release, and asks whether this node was removed.
    pub(crate) fn announce(cx: &mut Context<'_>, known: GossipState<'_>, members: &Members, node: NodeId) {
        if known.metadata.is_some() {
            send_digest(cx, node, known, members, false);
        }
    }

    /// When the next round is due.
    pub(crate) fn deadline(&self, interval_ms: u64) -> Option<Instant> {
        self.last_round.map(|last| last.plus_ms(interval_ms))
    }

    /// Requests a peer's metadata if its version is unknown to this node. Rate limited.
    pub(crate) fn catch_up(
        &mut self,
        cx: &mut Context<'_>,
        known: GossipState<'_>,
        members: &Members,
        peer: NodeId,
        theirs: VersionId,
    ) {
        let ours = known.metadata.map(|(metadata, _)| metadata.state.version_id());
        let is_known = ours.is_some_and(|ours| {
            ours == theirs || (ours.lineage == theirs.lineage && ours.version > theirs.version)
        });
        let now = cx.now.monotonic;
        // Limit requests across all peers, since each responds with the whole metadata.
        if !is_known && now >= self.next_request_at && try_acquire(&mut self.requested_at, peer, now) {
            self.next_request_at =
                now.plus_ms(known.metadata.map_or(0, |(metadata, _)| metadata.state.pause_ms() / 4));
            send_digest(cx, peer, known, members, false);
        }
    }

    /// Handles a digest: sends what the peer lacks, and requests what this node lacks.
    pub(crate) fn on_digest(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        theirs: &Digest,
        known: GossipState<'_>,
        members: &mut Members,
    ) {
        let now = cx.now.monotonic;
        let is_waiting = |members: &Members| members.waiting.iter(now).any(|(node, ..)| node == from);
        let was_waiting = is_waiting(members);
        record_node_info(cx, from, theirs, known, members);
        if let Some((metadata, _)) = known.metadata {
            if !was_waiting && is_waiting(members) {
                // Announce the waiting node now. An administrator who sees it here may stage its join on any
                // member.
                let me = cx.me.node;
                for &member in metadata.state.members.keys().filter(|&&member| member != me) {
                    send_digest(cx, member, known, members, false);
                }
            }
            let Members { addresses, liveness, .. } = members;
            addresses.on_message(cx, &metadata.state, (from, liveness.boot_of(from)), theirs.sender.address);
            // A peer with older metadata may report outdated addresses.
            if theirs.state.is_some_and(|base| base.version_id.version >= metadata.state.version) {
                addresses.on_gossiped(cx, &metadata.state, &theirs.moved, |node| liveness.is_up(node));
            }
        }
        let should_reply = answer_digest(cx, from, theirs, known);
        if should_reply
            && (try_acquire(&mut self.replied_at, from, now) || flaw!(cx.config, answers_every_digest))
        {
            send_digest(cx, from, known, members, true);
        }
    }
}

/// Checks the rate limit for a peer, and records the request if it is allowed.
fn try_acquire(requested_at: &mut BTreeMap<NodeId, Instant>, peer: NodeId, now: Instant) -> bool {
    if requested_at.get(&peer).is_some_and(|requested_at| now < requested_at.plus_ms(REQUEST_INTERVAL_MS)) {
        return false;
    }
    requested_at.insert(peer, now);
    true
}

/// Sends a peer what its digest lacks. Returns whether to send it this node's digest too.
fn answer_digest(cx: &mut Context<'_>, from: NodeId, theirs: &Digest, known: GossipState<'_>) -> bool {
    let Some((metadata, _)) = known.metadata else {
        cx.effects.push(Effect::SetAddress(from, theirs.sender.address));
        return theirs.state.is_some();
    };
    let relation = compare(known.metadata, theirs.state, &theirs.ancestors);
    let is_member = metadata.state.members.contains_key(&from);
    if !is_member {
        // `node/outsiders` answers the nodes that have left.
        if relation == Relation::OursIsNewer
            && theirs.state.is_some()
            && !metadata.state.left.contains_key(&from)
        {
            cx.effects.push(Effect::SetAddress(from, theirs.sender.address));
            cx.send(from, eviction_notice(&metadata.state, from, None));
        }
        return false;
    }
    let is_withheld = known.may_be_overruled && metadata.state.is_joining(from);
    let newer = (relation == Relation::OursIsNewer && !is_withheld).then(|| Arc::clone(metadata));
    let ours = known.actors.counts();
    let (missing, wants_counts) = match &theirs.actors {
        ActorSummary::Tag(tag) => (Vec::new(), *tag != known.actors.tag()),
        ActorSummary::Counts(theirs) => {
            let missing: Vec<_> = ours
                .iter()
                .filter(|&&(node, count)| count > count_of(theirs, node))
                .map(|&(node, _)| (node, known.actors.of(node)))
                .collect();
            let is_behind = theirs.iter().any(|&(node, count)| count > count_of(&ours, node));
            // If a delta is sent, a digest would only trigger another digest.
            let wants = is_behind && missing.is_empty();
            (missing, wants)
        }
    };
    if newer.is_some() || !missing.is_empty() {
        cx.send(from, Body::Delta(Delta { metadata: newer, actors: missing }));
    }
    relation == Relation::TheirsIsNewer || wants_counts
}

/// Returns `newer` if it supersedes the local metadata and lists this node as a member.
pub(crate) fn accept_if_newer(
    me: &NodeIdentity,
    newer: Arc<ClusterMetadata>,
    metadata: Option<&Arc<ClusterMetadata>>,
) -> Option<Arc<ClusterMetadata>> {
    // Skip the expensive hash. It only distinguishes forks at the same version, of which neither is newer.
    let unhashed = |metadata: &ClusterMetadata| Base { version_id: metadata.state.version_id(), hash: 0 };
    let theirs = unhashed(&newer);
    let metadata = metadata.map(|metadata| (metadata, unhashed(metadata)));
    let belongs = newer.state.cluster == me.cluster && newer.state.members.contains_key(&me.node);
    let relation = compare(metadata, Some(theirs), &newer.state.ancestors);
    (belongs && relation == Relation::TheirsIsNewer).then_some(newer)
}

/// This node's description for gossip.
pub(crate) fn node_info(cx: &Context<'_>, members: &Members) -> NodeInfo {
    NodeInfo {
        name: cx.me.name.clone(),
        address: cx.me.address,
        zone: cx.me.zone.clone(),
        load: members.loads.get(&cx.me.node).copied(),
        program: Some(cx.me.program.clone()),
    }
}

fn record_node_info(
    cx: &mut Context<'_>,
    from: NodeId,
    theirs: &Digest,
    known: GossipState<'_>,
    members: &mut Members,
) {
    let now = cx.now.monotonic;
    let state = known.metadata.map(|(metadata, _)| &metadata.state);
    let is_known = |node: NodeId| {
        node == cx.me.node
            || state.is_some_and(|state| state.members.contains_key(&node) || state.left.contains_key(&node))
    };
    if let Some(load) = theirs.sender.load {
        members.loads.insert(from, load);
    }
    if state.is_some_and(|state| state.members.contains_key(&from)) {
        members.programs.extend(theirs.sender.program.clone().map(|program| (from, program)));
    }
    if theirs.state.is_none() && !is_known(from) {
        cx.effects.push(Effect::SetAddress(from, theirs.sender.address));
        members.waiting.record_seen(from, theirs.sender.clone(), 0, now);
    }
    for (node, node_info, ago_ms) in &theirs.waiting {
        if !is_known(*node) {
            members.waiting.record_seen(*node, node_info.clone(), *ago_ms, now);
        }
    }
}

fn count_of(counts: &[(NodeId, u32)], node: NodeId) -> u32 {
    counts.iter().find(|(of, _)| *of == node).map_or(0, |&(_, count)| count)
}

fn send_digest(
    cx: &mut Context<'_>,
    to: NodeId,
    known: GossipState<'_>,
    members: &Members,
    with_counts: bool,
) {
    let state = known.metadata.map(|(metadata, _)| &metadata.state);
    let actors = if with_counts {
        ActorSummary::Counts(known.actors.counts())
    } else {
        ActorSummary::Tag(known.actors.tag())
    };
    let waiting = members.waiting.iter(cx.now.monotonic);
    let digest = Digest {
        state: known.metadata.map(|(_, base)| base),
        ancestors: state.map_or_default(|state| state.ancestors.clone()),
        actors,
        sender: node_info(cx, members),
        your_boot: members.liveness.boot_of(to).max(members.incarnations.boot_of(to)),
        waiting: waiting.map(|(node, node_info, ago_ms)| (node, node_info.clone(), ago_ms)).collect(),
        moved: members.addresses.moved(),
    };
    cx.send(to, Body::Digest(Box::new(digest)));
}

/// Compares metadata versions. Across lineages, a branch is newer than the versions up to its branch point,
/// and anything else is a fork.
pub(crate) fn compare(
    ours: Option<(&Arc<ClusterMetadata>, Base)>,
    theirs: Option<Base>,
    their_ancestors: &[VersionId],
) -> Relation {
    let (Some((metadata, ours)), Some(theirs)) = (ours, theirs) else {
        return match (ours, theirs) {
            (None, Some(_)) => Relation::TheirsIsNewer,
            (Some(_), None) => Relation::OursIsNewer,
            _ => Relation::Same,
        };
    };
    let mine = ours.version_id;
    let other = theirs.version_id;
    let has_branched_after = |ancestors: &[VersionId], of: VersionId| {
        ancestors.iter().any(|at| at.lineage == of.lineage && at.version >= of.version)
    };
    if mine.lineage != other.lineage {
        return if has_branched_after(their_ancestors, mine) {
            Relation::TheirsIsNewer
        } else if has_branched_after(&metadata.state.ancestors, other) {
            Relation::OursIsNewer
        } else {
            Relation::Forked
        };
    }
    match mine.version.cmp(&other.version) {
        std::cmp::Ordering::Less => Relation::TheirsIsNewer,
        std::cmp::Ordering::Greater => Relation::OursIsNewer,
        std::cmp::Ordering::Equal if ours.hash == theirs.hash => Relation::Same,
        std::cmp::Ordering::Equal => Relation::Forked,
    }
}
