//! Builds this node's view of the cluster for status requests.

use std::collections::BTreeMap;

use dynamo_types::id::{Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{ClusterView, NodeView, PartitionView, RingView, Status as ReportedStatus};
use dynamo_types::wire::operation::Operation;

use crate::admin::rebalance::Rebalance;
use crate::admin::recovery::Recovery;
use crate::context::Context;
use crate::metadata::{ClusterState, Member, Status};
use crate::peers::liveness::PeerSnapshot;
use crate::ring::placement::Candidate;
use crate::ring::sites::Sites;
use crate::view::View;

/// Everything except the replica lists.
pub(super) fn overview(cx: &Context<'_>, view: View<'_>, rebalance: &Rebalance) -> ClusterView {
    let state = view.state();
    let stalled = rebalance.stalls.describe(view, cx.now);
    let stalled_on = if stalled.is_some() { rebalance.stalls.stalled_on(view, cx.now) } else { Vec::new() };
    let recovery = if state.transition.is_none() { Recovery::of(view, cx.now) } else { None };
    ClusterView {
        cluster: state.cluster,
        name: state.name.clone(),
        lineage: format!("{:016x}", state.lineage),
        version: state.version,
        ring_version: state.ring_version,
        quorum: state.quorum,
        partitions: state.partitions.count(),
        nodes: nodes(cx, view),
        staged: state.staged.clone(),
        operations: operations(state, stalled),
        limits: state.limits,
        history: state.history.clone(),
        revoked: state.revoked.values().cloned().collect(),
        protocol: state.protocol,
        stalled_on,
        accepted_risks: state.accepted_risks.clone(),
        recovery: recovery.as_ref().map(ToString::to_string),
    }
}

/// The replica lists.
pub(super) fn ring(state: &ClusterState) -> RingView {
    let describe = |partition: PartitionId| {
        let placed = state.placed(partition);
        let transition = state.transition.as_ref();
        let moving = transition.and_then(|transition| transition.moves.get(&partition));
        PartitionView {
            owners: placed.readers().to_vec(),
            next: moving.map(|moving| moving.next.clone()),
            phase: placed.phase,
        }
    };
    RingView { ring_version: state.ring_version, partitions: state.partitions.iter().map(describe).collect() }
}

/// The average size of one replica of a partition, from the loads that the owners report.
pub(super) fn bytes_per_partition(view: View<'_>) -> u64 {
    let state = view.state();
    let mut replicas = state.ring.replica_counts();
    if view.members.replicas.lacks_data() || state.is_joining(view.members.me) {
        // A store that is being filled says nothing about the size of a partition.
        replicas.remove(&view.members.me);
    }
    let known = view.members.loads.iter().filter_map(|(node, load)| {
        let held = replicas.get(node).copied().filter(|&held| held > 0)?;
        Some((load.stored_bytes, held))
    });
    let (bytes, held) = known.fold((0_u64, 0_u64), |(all, held), (bytes, of)| {
        (all.saturating_add(bytes), held.saturating_add(of))
    });
    bytes.checked_div(held).unwrap_or(0)
}

fn operations(state: &ClusterState, stalled: Option<String>) -> Vec<Operation> {
    let running = state.transition.as_ref().map(|transition| Operation { stalled, ..transition.describe() });
    // Nobody waits for the dismissed joiners that an ended one remembers.
    let ended = state.operations.iter().map(|ended| Operation { dropping: Vec::new(), ..ended.clone() });
    running.into_iter().chain(ended).collect()
}

fn nodes(cx: &Context<'_>, view: View<'_>) -> Vec<NodeView> {
    let state = view.state();
    let peers: BTreeMap<NodeId, PeerSnapshot> =
        view.members.liveness.iter().map(|peer| (peer.node, peer)).collect();
    let mut held: BTreeMap<NodeId, (u32, u32)> = BTreeMap::new();
    for (_, placed) in state.all_placed() {
        for (place, &node) in state.by_site(placed.readers()).flat_map(|owners| owners.iter().enumerate()) {
            let (all, first) = held.entry(node).or_default();
            *all += 1;
            *first += u32::from(place == 0);
        }
    }
    let final_members = match &state.transition {
        Some(transition) if transition.is_cancelled => &transition.origin,
        Some(transition) => &transition.target,
        None => &state.members,
    };
    let candidates: Vec<Candidate> =
        final_members.iter().map(|(&node, member)| member.candidate(node)).collect();
    let running = state.transition.as_ref().filter(|transition| !transition.is_cancelled);
    let resize = running.and_then(|transition| state.replication.operations.get(&transition.operation));
    let final_n = resize.map_or(state.quorum.n(), |change| change.to);
    // If these members cannot form a valid ring, all ideal shares are zero.
    let ideals = Sites::of(candidates, state.local_quorums).ideal_millireplicas(&state.ring, final_n);
    let member = |(&node, member): (&NodeId, &Member)| {
        let (replicas, first_replicas) = held.get(&node).copied().unwrap_or_default();
        let peer = peers.get(&node);
        let load = view.members.loads.get(&node);
        NodeView {
            node,
            name: member.name.clone(),
            address: member.address,
            zone: member.zone.clone(),
            weight: member.weight,
            status: status(member.status),
            liveness: peer.map(|peer| peer.liveness),
            since_ms: peer.map_or(0, |peer| cx.now.monotonic.since_ms(peer.since)),
            replicas,
            first_replicas,
            ideal_millireplicas: ideals.get(&node).copied().unwrap_or(0),
            state_version: match peer {
                Some(peer) => peer.version_id.map(|version_id| version_id.version),
                None => Some(state.version),
            },
            boot: peer.map_or(Some(cx.boot), |peer| Some(peer.boot)),
            is_draining: view.members.is_draining(node),
            stored_bytes: load.map(|load| load.stored_bytes),
            disk_free_bytes: load.map(|load| load.free_bytes),
            program: if node == cx.me.node {
                Some(cx.me.program.clone())
            } else {
                view.members.programs.get(&node).cloned()
            },
        }
    };
    let mut nodes: Vec<NodeView> = state.members.iter().map(member).collect();
    nodes.extend(non_members(cx, view));
    nodes.sort_by(|one, other| (&one.name, one.node).cmp(&(&other.name, other.node)));
    nodes
}

/// Waiting nodes and former members.
fn non_members(cx: &Context<'_>, view: View<'_>) -> Vec<NodeView> {
    let bare = |node: NodeId, name: Name, status: ReportedStatus| NodeView {
        node,
        name,
        address: std::net::SocketAddr::from(([0, 0, 0, 0], 0)),
        zone: "none".parse().expect("a valid name"),
        weight: 0,
        status,
        liveness: None,
        since_ms: 0,
        replicas: 0,
        first_replicas: 0,
        ideal_millireplicas: 0,
        state_version: None,
        boot: None,
        is_draining: false,
        stored_bytes: None,
        disk_free_bytes: None,
        program: None,
    };
    let waiting = view.members.waiting.iter(cx.now.monotonic).map(|(node, newcomer, ago_ms)| NodeView {
        address: newcomer.address,
        zone: newcomer.zone.clone(),
        since_ms: ago_ms,
        stored_bytes: newcomer.load.map(|load| load.stored_bytes),
        disk_free_bytes: newcomer.load.map(|load| load.free_bytes),
        program: newcomer.program.clone(),
        ..bare(node, newcomer.name.clone(), ReportedStatus::Waiting)
    });
    let left = view.state().left.iter().map(|(&node, name)| bare(node, name.clone(), ReportedStatus::Left));
    waiting.chain(left).collect()
}

fn status(status: Status) -> ReportedStatus {
    match status {
        Status::Joining => ReportedStatus::Joining,
        Status::Active => ReportedStatus::Active,
        Status::Leaving => ReportedStatus::Leaving,
        Status::Lost => ReportedStatus::Lost,
    }
}
