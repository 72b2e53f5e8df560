//! Chooses the value that a proposer asks the voters to accept, from the values that their promises report (rule P12).
//!
//! - Nodes before release 0.7 do not finish abandoned rounds, so a value that they proposed can be weeks old. Their ballots
//!   have rounds below 2^32. Such a value is discarded if a majority cannot have accepted it. Otherwise, if it cannot be
//!   undone, it blocks all changes until a command repeats it.
//! - Only an override completes an accepted override. An ordinary round discards it.
//! - Without a quorum, an override completes no ordinary value, because the majority may have chosen another. Its acceptors
//!   keep such a value in case the override fails.

use std::collections::BTreeMap;
use std::sync::Arc;

use dynamo_types::id::NodeId;

use crate::metadata::ClusterState;
use crate::metadata::consensus::{Ballot, VoterSet};
use crate::metadata::difference::{Difference, differences};
use crate::view::View;

/// A voter's response to a prepare.
#[derive(Debug)]
pub(super) struct Promise {
    pub(super) accepted: Option<(Ballot, Arc<ClusterState>)>,
    pub(super) lost_votes: bool,
}

pub(super) type Promises = BTreeMap<NodeId, Promise>;

#[derive(Debug)]
pub(super) enum Choice {
    Own,
    /// A value that may already have been chosen.
    Found(Arc<ClusterState>),
    /// An older release left this destructive change undecided, and it may have been chosen.
    Blocked(Difference),
}

/// `own` is the proposer's successor of the current version.
pub(super) fn choose(view: View<'_>, own: &ClusterState, promises: &Promises) -> Choice {
    let base = view.state();
    let is_override = own.lineage != base.lineage;
    // Without a quorum, an override could complete a value beside another that the majority has chosen.
    if is_quorum(view, promises)
        && let Some((ballot, found)) = highest(promises, |found| found.lineage == base.lineage)
    {
        if !ballot.may_be_stale() {
            return Choice::Found(Arc::clone(found));
        }
        if may_be_chosen(base, found, promises) {
            match unconfirmed(base, own, found) {
                None => return Choice::Found(Arc::clone(found)),
                Some(change) if !is_override => return Choice::Blocked(change),
                Some(_) => {}
            }
        }
    }
    // Only an override completes an override, and never one that declares a responding voter lost.
    let is_compatible = |found: &ClusterState| {
        found.lineage != base.lineage && promises.keys().all(|&voter| !found.is_lost(voter))
    };
    match highest(promises, is_compatible) {
        Some((_, found)) if is_override => Choice::Found(Arc::clone(found)),
        _ => Choice::Own,
    }
}

/// The matching value that was accepted under the highest ballot.
pub(super) fn highest(
    promises: &Promises,
    matches: impl Fn(&ClusterState) -> bool,
) -> Option<&(Ballot, Arc<ClusterState>)> {
    let accepted = promises.values().filter_map(|promise| promise.accepted.as_ref());
    accepted.filter(|(_, state)| matches(state)).max_by_key(|(ballot, _)| *ballot)
}

/// Whether these promises suffice to decide a version without an override.
fn is_quorum(view: View<'_>, promises: &Promises) -> bool {
    let base = view.state();
    let of_voters = || base.voters().filter_map(|voter| promises.get(&voter));
    let without_votes = of_voters().filter(|promise| promise.lost_votes).count();
    VoterSet::of(base).is_quorum(of_voters().map(|promise| promise.lost_votes))
        && view.unheard_joiners(without_votes).is_empty()
}

/// Whether a majority may have accepted a value. A voter that has promised without it can no longer do so.
fn may_be_chosen(base: &ClusterState, value: &ClusterState, promises: &Promises) -> bool {
    let may_have_accepted = |voter: &NodeId| match promises.get(voter) {
        None | Some(Promise { lost_votes: true, .. }) => true,
        // In an older release, an override replaces the value that a voter has accepted.
        Some(Promise { accepted: Some((_, accepted)), .. }) => {
            **accepted == *value || accepted.lineage != base.lineage
        }
        Some(_) => false,
    };
    base.voters().filter(may_have_accepted).count() >= base.majority()
}

/// A destructive change in `found` that the proposer's own value does not repeat.
fn unconfirmed(base: &ClusterState, own: &ClusterState, found: &ClusterState) -> Option<Difference> {
    let mut repeated = differences(base, own);
    if own.protocol > found.protocol {
        repeated.push(Difference::upgrade(found.protocol));
    }
    differences(base, found).into_iter().find(|change| change.is_destructive() && !repeated.contains(change))
}
