//! Answers read-only status requests (*looks*) about this node and the cluster.

pub(crate) mod background;
mod cluster;
pub(crate) mod meter;
pub(crate) mod pages;

use shared::error::Failure;
use shared::id::NodeId;
use shared::wire::look::{DrainStatus, Look, NodeStatus, PeerStatus, Seen, StoreStatus, Whoami};
use shared::wire::plan::{Change, Plan};
use shared::wire::repair::{Comparison, Reaping, RepairStatus};
use shared::wire::replication::PlanQuery;

use crate::admin::draft::Surroundings;
use crate::admin::plan;
use crate::admin::rebalance::Rebalance;
use crate::anti_entropy::AntiEntropy;
use crate::context::Context;
use crate::effect::Reply;
use crate::ids::CallId;
use crate::pending::Pending;
use crate::reap::Reaper;
use crate::repair::Repairs;
use crate::store::Query;
use crate::time::{Instant, Now};
use crate::transfer::Transfers;
use crate::view::View;

/// Modules that have something to show.
pub(crate) struct Modules<'a> {
    pub(crate) transfers: &'a Transfers,
    pub(crate) rebalance: &'a Rebalance,
    pub(crate) reaper: &'a Reaper,
    pub(crate) anti_entropy: &'a AntiEntropy,
    pub(crate) repairs: &'a Repairs,
    pub(crate) has_left: bool,
}

/// Answers what can be answered at once; a status first asks the store for whom hints are kept.
pub(crate) fn ask(
    cx: &mut Context<'_>,
    view: Option<View<'_>>,
    modules: &Modules<'_>,
    call: CallId,
    look: &Look,
) {
    let seen = match (look, view) {
        (Look::Whoami, view) => Ok(Seen::Whoami(whoami(cx, view))),
        (_, None) if modules.has_left => Err(Failure::Left { node: cx.name() }),
        (_, None) => Err(Failure::Waiting { node: cx.name() }),
        (Look::Status, Some(_)) => return cx.query(Query::HintedOwners, Pending::Look(call)),
        (Look::Hints, Some(_)) => return cx.query(Query::HintedOwners, Pending::LookAtHints(call)),
        (Look::Conflicts(asked), Some(view)) => match pages::conflicts(cx, view, call, asked) {
            Ok(()) => return,
            Err(failure) => Err(failure),
        },
        (Look::Quarantine { after, limit }, Some(_)) => {
            return pages::quarantine(cx, call, after.clone(), *limit);
        }
        (look, Some(view)) => show(cx, view, modules, look),
    };
    cx.reply(call, Reply::Look(seen));
}

/// The plan of the staged changes and these.
pub(crate) fn preview(view: View<'_>, now: Now, query: &PlanQuery) -> Result<Plan, Failure> {
    let (state, surroundings) = (view.state(), Surroundings::of(view, view.members.me, now));
    let staged = state.staged.iter().map(|staged| staged.change.clone()).collect();
    plan::preview(surroundings.ground(state), staged, &query.changes, query.replicas)
}

fn show(cx: &Context<'_>, view: View<'_>, modules: &Modules<'_>, look: &Look) -> Result<Seen, Failure> {
    let state = view.state();
    let (me, now) = (cx.me.node, cx.now);
    let surroundings = || Surroundings::of(view, me, now);
    let staged = || -> Vec<Change> { state.staged.iter().map(|staged| staged.change.clone()).collect() };
    Ok(match look {
        Look::Map => Seen::Map(Box::new(state.to_map())),
        Look::Cluster => Seen::Cluster(Box::new(cluster::show(cx, view, modules.rebalance))),
        Look::Tokens(()) => Seen::Tokens(state.access_tokens.values().cloned().collect()),
        Look::Ring => Seen::Ring(Box::new(cluster::ring(state))),
        Look::Plan { changes } => {
            Seen::Plan(Box::new(preview(view, now, &PlanQuery::new(changes.clone(), None))?))
        }
        Look::Propose { objective, moves_max } => {
            let surroundings = surroundings();
            Seen::Proposals(plan::propose(&surroundings.ground(state), &staged(), *objective, *moves_max)?)
        }
        Look::Transfers => {
            let expected = if modules.transfers.is_active() { cluster::bytes_per_partition(view) } else { 0 };
            Seen::Transfers(modules.transfers.show(view, me, now.monotonic, expected))
        }
        Look::Repair => Seen::Repair(Box::new(RepairStatus {
            tasks: modules.repairs.tasks(),
            interval_ms: cx.config.repair_interval_ms,
            rounds: modules.anti_entropy.rounds(now.monotonic),
            comparisons: modules.anti_entropy.under_way(now.monotonic),
            reaping: modules.reaper.show(now.monotonic),
            // Filled in by whoever holds the store.
            quarantined: 0,
        })),
        _ => {
            let reason = "internal error: the request reached the wrong handler".to_owned();
            return Err(Failure::Malformed { reason });
        }
    })
}

/// What else a status tells of.
pub(crate) struct Rest {
    pub(crate) started: Instant,
    pub(crate) reaping: Reaping,
    /// Operations under way.
    pub(crate) coordinating: usize,
    /// Comparisons under way, the oldest first.
    pub(crate) comparisons: Vec<Comparison>,
}

/// A status, now that the store has said for whom hints are kept. What only the store knows is filled in by whoever holds it.
pub(crate) fn status(
    cx: &mut Context<'_>,
    view: View<'_>,
    call: CallId,
    hints: &[(NodeId, u64)],
    rest: Rest,
) {
    let now = cx.now.monotonic;
    let hints_for = |node| hints.iter().find(|(owner, _)| *owner == node).map_or(0, |&(_, count)| count);
    let peers = view.members.liveness.iter().map(|seen| PeerStatus {
        node: seen.node,
        liveness: seen.liveness,
        since_ms: now.since_ms(seen.since),
        hints: hints_for(seen.node),
        state_version: seen.edition.map(|edition| edition.version),
        machines: view.members.addresses.machines_of(seen.node, now),
    });
    let answering = hints.iter().filter(|(owner, _)| view.members.is_up(*owner));
    let drain = view.members.draining_since.map(|since| DrainStatus {
        since_ms: now.since_ms(since),
        coordinating: rest.coordinating as u64,
        hints: answering.map(|(_, count)| count).sum(),
    });
    let status = NodeStatus {
        whoami: whoami(cx, Some(view)),
        uptime_ms: now.since_ms(rest.started),
        peers: peers.collect(),
        partitions_owned: view.members.caught_up.owned(),
        partitions_compared: view.members.caught_up.compared(),
        reaping: rest.reaping,
        store: StoreStatus::default(),
        counters: cx.counters.clone(),
        drain,
        comparisons: rest.comparisons,
        lacking: view.members.caught_up.lacking().collect(),
        background_percent: Some(cx.background_percent()),
        vitals: None,
    };
    cx.reply(call, Reply::Look(Ok(Seen::Status(Box::new(status)))));
}

fn whoami(cx: &Context<'_>, view: Option<View<'_>>) -> Whoami {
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
        speaks: cx.me.program.speaks,
    }
}
