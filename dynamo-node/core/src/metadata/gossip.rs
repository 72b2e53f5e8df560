//! Spreads the cluster metadata by gossip: a digest to a random member, a delta in return (Dynamo §4.8.1).
//!
//! Only members receive the metadata. Waiting nodes are recorded, and removed ones get an eviction notice
//! (`Farewell`). Metadata of another lineage is adopted only if it records branching from ours; other
//! mismatches are reported.

use std::collections::BTreeMap;
use std::sync::Arc;

use shared::id::NodeId;
use shared::wire::cluster::Program;

use crate::context::Context;
use crate::durable::Me;
use crate::effect::{Effect, Notice};
use crate::membership::Members;
use crate::message::{ActorsKnown, Body, Delta, Digest, Newcomer};
use crate::state::consensus::Base;
use crate::state::{ClusterState, Declared, Edition};
use crate::time::Instant;
use crate::version::directory::ActorDirectory;

/// The minimum interval between requests to a peer that appears to know more.
///
/// Received metadata counts only once it is synced. Without a limit, two nodes would meanwhile exchange
/// digests at link speed, and duplicated messages would multiply.
const ASK_AGAIN_MS: u64 = 200;

/// The gossip timer and rate limits.
#[derive(Debug, Default)]
pub(crate) struct Gossip {
    last_round: Option<Instant>,
    /// When each peer was last asked for newer metadata.
    asked: BTreeMap<NodeId, Instant>,
    /// The earliest time to ask any peer for newer metadata.
    ask_from: Instant,
    /// When each peer's digest was last answered with a digest.
    asked_back: BTreeMap<NodeId, Instant>,
}

/// How a peer's metadata relates to this node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stand {
    Same,
    TheirsIsNewer,
    OursIsNewer,
    Forked,
}

/// The local state that gossip spreads.
#[derive(Clone, Copy)]
pub(crate) struct Known<'a> {
    pub(crate) declared: Option<(&'a Arc<Declared>, Base)>,
    pub(crate) actors: &'a ActorDirectory,
}

impl Gossip {
    /// Sends a digest to a random member if a round is due. A node without metadata knows no members, and
    /// sends it to every connected peer.
    pub(crate) fn tick(
        &mut self,
        cx: &mut Context<'_>,
        known: Known<'_>,
        members: &Members,
        linked: impl Iterator<Item = NodeId>,
    ) {
        let now = cx.now.monotonic;
        if self.last_round.is_some_and(|last| now < last.plus_ms(cx.config.gossip_interval_ms)) {
            return;
        }
        self.last_round = Some(now);
        for asked in [&mut self.asked, &mut self.asked_back] {
            asked.retain(|_, asked| now < asked.plus_ms(ASK_AGAIN_MS));
        }
        let Some((declared, _)) = known.declared else {
            for peer in linked {
                send_digest(cx, peer, known, members, false);
            }
            return;
        };
        let me = cx.me.node;
        let state = &declared.state;
        // Include unknown seeds: this node and all the members that it knows may have left the cluster.
        let unknown =
            linked.filter(|node| !state.members.contains_key(node) && !state.left.contains_key(node));
        let others: Vec<NodeId> =
            state.members.keys().copied().filter(|&node| node != me).chain(unknown).collect();
        let drawn = cx.entropy.draw_below(others.len());
        if let Some(&peer) = others.get(drawn) {
            send_digest(cx, peer, known, members, false);
        }
    }

    /// Makes the next round due immediately.
    pub(crate) fn hurry(&mut self) {
        self.last_round = None;
    }

    /// Sends a digest to a newly connected peer if this node's address differs from the metadata.
    pub(crate) fn greet(cx: &mut Context<'_>, known: Known<'_>, members: &Members, node: NodeId) {
        let own = known.declared.and_then(|(declared, _)| declared.state.members.get(&cx.me.node));
        if own.is_some_and(|own| own.address != cx.me.address) {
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
        known: Known<'_>,
        members: &Members,
        peer: NodeId,
        theirs: Edition,
    ) {
        let ours = known.declared.map(|(declared, _)| declared.state.edition());
        let is_known = ours.is_some_and(|ours| {
            ours == theirs || (ours.lineage == theirs.lineage && ours.version > theirs.version)
        });
        let now = cx.now.monotonic;
        // Limit requests across all peers, since each responds with the whole metadata.
        if !is_known && now >= self.ask_from && is_time(&mut self.asked, peer, now) {
            self.ask_from =
                now.plus_ms(known.declared.map_or(0, |(declared, _)| declared.state.pause_ms() / 4));
            send_digest(cx, peer, known, members, false);
        }
    }

    /// Handles a digest: sends what the peer lacks, and requests what this node lacks.
    pub(crate) fn hear_digest(
        &mut self,
        cx: &mut Context<'_>,
        from: NodeId,
        theirs: &Digest,
        known: Known<'_>,
        members: &mut Members,
    ) {
        let now = cx.now.monotonic;
        let waits = |members: &Members| members.waiting.iter(now).any(|(node, ..)| node == from);
        let waited = waits(members);
        note_newcomers(cx, from, theirs, known, members);
        if let Some((declared, _)) = known.declared {
            if !waited && waits(members) {
                // Announce the waiting node now. An administrator who sees it here may stage its join on any
                // member.
                let me = cx.me.node;
                for &member in declared.state.members.keys().filter(|&&member| member != me) {
                    send_digest(cx, member, known, members, false);
                }
            }
            let Members { addresses, liveness, .. } = members;
            addresses.hear(cx, &declared.state, (from, liveness.boot_of(from)), theirs.sender.address);
            // A peer with older metadata may report outdated addresses.
            if theirs.state.is_some_and(|base| base.edition.version >= declared.state.version) {
                addresses.hear_of(cx, &declared.state, &theirs.moved, |node| liveness.is_up(node));
            }
        }
        let asks_back = answer_digest(cx, from, theirs, known);
        if asks_back && (is_time(&mut self.asked_back, from, now) || cx.config.flaws.answers_every_digest) {
            send_digest(cx, from, known, members, true);
        }
    }
}

/// Checks the rate limit for a peer, and records the request if it is allowed.
fn is_time(asked: &mut BTreeMap<NodeId, Instant>, peer: NodeId, now: Instant) -> bool {
    if asked.get(&peer).is_some_and(|asked| now < asked.plus_ms(ASK_AGAIN_MS)) {
        return false;
    }
    asked.insert(peer, now);
    true
}

/// Sends a peer what its digest lacks. Returns whether to send it this node's digest too.
fn answer_digest(cx: &mut Context<'_>, from: NodeId, theirs: &Digest, known: Known<'_>) -> bool {
    let Some((declared, _)) = known.declared else {
        cx.effects.push(Effect::Introduce(from, theirs.sender.address));
        return theirs.state.is_some();
    };
    let stand = compare(known.declared, theirs.state, &theirs.ancestors);
    let is_member = declared.state.members.contains_key(&from);
    if !is_member {
        let has_left = declared.state.left.contains_key(&from);
        if has_left || (theirs.state.is_some() && stand == Stand::OursIsNewer) {
            cx.effects.push(Effect::Introduce(from, theirs.sender.address));
            cx.send(from, farewell(&declared.state, from));
            return false;
        }
        // The peer may be a member in a newer version.
        return theirs.state.is_some() && stand == Stand::TheirsIsNewer;
    }
    if stand == Stand::Forked {
        cx.publish(Notice::Forked { node: from });
        return false;
    }
    let newer = (stand == Stand::OursIsNewer).then(|| Arc::clone(declared));
    let ours = known.actors.counts();
    let (lacking, wants_counts) = match &theirs.actors {
        ActorsKnown::Tag(tag) => (Vec::new(), *tag != known.actors.tag()),
        ActorsKnown::Counts(theirs) => {
            let lacking: Vec<_> = ours
                .iter()
                .filter(|&&(node, count)| count > count_of(theirs, node))
                .map(|&(node, _)| (node, known.actors.of(node)))
                .collect();
            let is_behind = theirs.iter().any(|&(node, count)| count > count_of(&ours, node));
            // If a delta is sent, a digest would only trigger another digest.
            let wants = is_behind && lacking.is_empty();
            (lacking, wants)
        }
    };
    if newer.is_some() || !lacking.is_empty() {
        cx.send(from, Body::Delta(Delta { declared: newer, actors: lacking }));
    }
    stand == Stand::TheirsIsNewer || wants_counts
}

/// The eviction notice for a node that is not a member in `state`.
pub(crate) fn farewell(state: &ClusterState, node: NodeId) -> Body {
    Body::Farewell { version: state.version, for_good: state.left.contains_key(&node) }
}

/// Returns `newer` if it supersedes the local metadata and lists this node as a member.
pub(crate) fn newer_in(
    me: &Me,
    newer: Arc<Declared>,
    declared: Option<&Arc<Declared>>,
) -> Option<Arc<Declared>> {
    // Skip the expensive hash. It only distinguishes forks at the same version, of which neither is newer.
    let unhashed = |declared: &Declared| Base { edition: declared.state.edition(), hash: 0 };
    let (theirs, declared) = (unhashed(&newer), declared.map(|declared| (declared, unhashed(declared))));
    let belongs = newer.state.cluster == me.cluster && newer.state.members.contains_key(&me.node);
    let stand = compare(declared, Some(theirs), &newer.state.ancestors);
    (belongs && stand == Stand::TheirsIsNewer).then_some(newer)
}

/// This node's description for gossip.
pub(crate) fn newcomer(cx: &Context<'_>, members: &Members) -> Newcomer {
    Newcomer {
        name: cx.me.name.clone(),
        address: cx.me.address,
        zone: cx.me.zone.clone(),
        load: members.loads.get(&cx.me.node).copied(),
        program: Some(cx.me.program.clone()),
    }
}

fn note_newcomers(
    cx: &mut Context<'_>,
    from: NodeId,
    theirs: &Digest,
    known: Known<'_>,
    members: &mut Members,
) {
    let now = cx.now.monotonic;
    let state = known.declared.map(|(declared, _)| &declared.state);
    let is_known = |node: NodeId| {
        node == cx.me.node
            || state.is_some_and(|state| state.members.contains_key(&node) || state.left.contains_key(&node))
    };
    if let Some(load) = theirs.sender.load {
        members.loads.insert(from, load);
    }
    if state.is_some_and(|state| state.members.contains_key(&from)) {
        members.programs.insert(from, theirs.sender.program.clone().unwrap_or_else(Program::first));
    }
    if theirs.state.is_none() && !is_known(from) {
        cx.effects.push(Effect::Introduce(from, theirs.sender.address));
        members.waiting.heard_of(from, theirs.sender.clone(), 0, now);
    }
    for (node, newcomer, ago_ms) in &theirs.waiting {
        if !is_known(*node) {
            members.waiting.heard_of(*node, newcomer.clone(), *ago_ms, now);
        }
    }
}

fn count_of(counts: &[(NodeId, u32)], node: NodeId) -> u32 {
    counts.iter().find(|(of, _)| *of == node).map_or(0, |&(_, count)| count)
}

fn send_digest(cx: &mut Context<'_>, to: NodeId, known: Known<'_>, members: &Members, in_full: bool) {
    let state = known.declared.map(|(declared, _)| &declared.state);
    let actors = if in_full {
        ActorsKnown::Counts(known.actors.counts())
    } else {
        ActorsKnown::Tag(known.actors.tag())
    };
    let waiting = members.waiting.iter(cx.now.monotonic);
    let digest = Digest {
        state: known.declared.map(|(_, base)| base),
        ancestors: state.map(|state| state.ancestors.clone()).unwrap_or_default(),
        actors,
        sender: newcomer(cx, members),
        your_boot: members.liveness.boot_of(to).max(members.incarnations.boot_of(to)),
        waiting: waiting.map(|(node, newcomer, ago_ms)| (node, newcomer.clone(), ago_ms)).collect(),
        moved: members.addresses.moved(),
    };
    cx.send(to, Body::Digest(Box::new(digest)));
}

/// Compares metadata versions. Across lineages, a branch is newer than the versions up to its branch point,
/// and anything else is a fork.
pub(crate) fn compare(
    ours: Option<(&Arc<Declared>, Base)>,
    theirs: Option<Base>,
    their_ancestors: &[Edition],
) -> Stand {
    let (Some((declared, ours)), Some(theirs)) = (ours, theirs) else {
        return match (ours, theirs) {
            (None, Some(_)) => Stand::TheirsIsNewer,
            (Some(_), None) => Stand::OursIsNewer,
            _ => Stand::Same,
        };
    };
    let (mine, other) = (ours.edition, theirs.edition);
    let has_branched_after = |ancestors: &[Edition], of: Edition| {
        ancestors.iter().any(|at| at.lineage == of.lineage && at.version >= of.version)
    };
    if mine.lineage != other.lineage {
        return if has_branched_after(their_ancestors, mine) {
            Stand::TheirsIsNewer
        } else if has_branched_after(&declared.state.ancestors, other) {
            Stand::OursIsNewer
        } else {
            Stand::Forked
        };
    }
    match mine.version.cmp(&other.version) {
        std::cmp::Ordering::Less => Stand::TheirsIsNewer,
        std::cmp::Ordering::Greater => Stand::OursIsNewer,
        std::cmp::Ordering::Equal if ours.hash == theirs.hash => Stand::Same,
        std::cmp::Ordering::Equal => Stand::Forked,
    }
}
