//! Responds to read-only queries about this node and the cluster.

pub(crate) mod background;
mod cluster;
pub(crate) mod meter;
mod node;
mod pages;
pub(crate) mod stored;

use dynamo_types::error::Failure;
use dynamo_types::wire::access::AccessToken;
use dynamo_types::wire::control::{Query, QueryResult, Report};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::repair::RepairStatus;

use crate::admin::plan;
use crate::admin::rebalance::Rebalance;
use crate::admin::staging::{self, Observations};
use crate::anti_entropy::AntiEntropy;
use crate::context::Context;
use crate::hint::Hints;
use crate::ids::CallId;
use crate::interface::effect::Reply;
use crate::interface::pending::Pending;
use crate::purge::Purger;
use crate::repair::Repairs;
use crate::store::{Found, StoreQuery};
use crate::time::Instant;
use crate::transfer::Transfers;
use crate::view::View;

/// The parts of the node that reports are built from.
pub(crate) struct Sources<'a> {
    pub(crate) transfers: &'a Transfers,
    pub(crate) rebalance: &'a Rebalance,
    pub(crate) purger: &'a Purger,
    pub(crate) anti_entropy: &'a AntiEntropy,
    pub(crate) repairs: &'a Repairs,
    pub(crate) hints: &'a Hints,
    /// The number of client operations in progress.
    pub(crate) coordinating: usize,
    pub(crate) started: Instant,
    pub(crate) has_left: bool,
}

/// Responds to a query, or starts the store read that it needs. `found` is the result of that read.
pub(crate) fn handle(
    cx: &mut Context<'_>,
    view: Option<View<'_>>,
    sources: &Sources<'_>,
    call: CallId,
    query: Query,
    found: Option<Found>,
) {
    let result = match view {
        _ if query == Query::Whoami => Ok(Report::Whoami(node::whoami(cx, view))),
        None if sources.has_left => Err(Failure::Left { node: cx.name() }),
        None => Err(Failure::Waiting { node: cx.name() }),
        Some(view) => match store_query(cx, view, &query) {
            Some(Ok(read)) if found.is_none() => {
                return cx.query(read, Pending::Query(call, Box::new(query)));
            }
            Some(Err(failure)) if found.is_none() => Err(failure),
            _ => report(cx, view, sources, query, found),
        },
    };
    cx.reply(call, Reply::Query(result));
}

/// The store read that a query needs, if any.
fn store_query(cx: &Context<'_>, view: View<'_>, query: &Query) -> Option<Result<StoreQuery, Failure>> {
    Some(match query {
        Query::Status | Query::Hints => Ok(StoreQuery::HintedOwners),
        Query::Conflicts(query) => pages::conflicts_query(cx, view, query),
        Query::Quarantine { after, limit } => Ok(pages::quarantine_query(after.clone(), *limit)),
        _ => return None,
    })
}

fn report(
    cx: &Context<'_>,
    view: View<'_>,
    sources: &Sources<'_>,
    query: Query,
    found: Option<Found>,
) -> QueryResult {
    let state = view.state();
    let me = cx.me.node;
    let now = cx.now.monotonic;
    let staged = || -> Vec<Change> { state.staged.iter().map(|staged| staged.change.clone()).collect() };
    Ok(match (query, found) {
        (Query::Map, _) => Report::Map(Box::new(state.to_map())),
        (Query::Cluster, _) => Report::Cluster(Box::new(cluster::overview(cx, view, sources.rebalance))),
        (Query::Ring, _) => Report::Ring(Box::new(cluster::ring(state))),
        (Query::Replication, _) => Report::Replication(state.replication_report()),
        (Query::Settings, _) => Report::Settings(state.config()),
        (Query::Declarations, _) => Report::Declarations(state.declarations.clone()),
        (Query::Buckets, _) => Report::Buckets(
            state.buckets.keys().filter_map(|&id| Some((id, state.bucket_config(id)?))).collect(),
        ),
        (Query::Tokens, _) => {
            let with_options = |token: &AccessToken| {
                (token.clone(), state.token_options.get(&token.grant.name).copied().unwrap_or_default())
            };
            Report::Tokens(state.access_tokens.values().map(with_options).collect())
        }
        (Query::Plan(query), _) => Report::Plan(Box::new(staging::preview(cx, view, &query)?)),
        (Query::LossRisk(lost), _) => Report::LossRisk(staging::risk_of_losing(cx, view, &lost)),
        (Query::Propose { objective, moves_max }, _) => {
            let observations = Observations::of(view, me, cx.now);
            let input = observations.planner_input(state);
            Report::Proposals(plan::propose(&input, &staged(), objective, moves_max)?)
        }
        (Query::Transfers, _) => {
            let expected = if sources.transfers.is_active() { cluster::bytes_per_partition(view) } else { 0 };
            Report::Transfers(sources.transfers.show(view, me, now, expected))
        }
        (Query::Repair, _) => Report::Repair(Box::new(RepairStatus {
            tasks: sources.repairs.tasks(),
            interval_ms: cx.config.repair_interval_ms,
            rounds: sources.anti_entropy.rounds(now),
            comparisons: sources.anti_entropy.running(now),
            reaping: sources.purger.show(now),
            // The runtime fills this in from the store.
            quarantined: 0,
        })),
        (Query::Status, Some(Found::HintedOwners(hints))) => {
            Report::Status(node::status(cx, view, sources, &hints))
        }
        (Query::Hints, Some(Found::HintedOwners(hints))) => {
            Report::Hints(Box::new(sources.hints.show(now, &hints)))
        }
        (Query::Conflicts(query), Some(Found::Conflicts { rows, next })) => {
            Report::Conflicts(Box::new(pages::conflicts_page(cx, view, &query, rows, next.as_ref())))
        }
        (Query::Quarantine { .. }, Some(Found::Quarantined { rows, next })) => {
            Report::Quarantine(Box::new(pages::quarantine_page(rows, next.as_ref())))
        }
        _ => return Err(Failure::Malformed { reason: "unsupported query".to_owned() }),
    })
}
