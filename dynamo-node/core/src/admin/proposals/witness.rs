//! Notes the outcome of other nodes' commands for the audit log, if those nodes cannot.

use dynamo_types::id::{Boot, NodeId};

use crate::context::Context;
use crate::interface::effect::Notice;
use crate::metadata::ClusterState;
use crate::metadata::consensus::Ballot;
use crate::metadata::difference::differences;
use crate::time::Instant;
use crate::view::View;

/// A proposer that still runs this long after its decision has logged it.
const REPORTED_AFTER_MS: u64 = 3_000;

/// The changes that this node voted for and has just adopted.
#[derive(Debug, Default)]
pub(crate) struct Witness {
    recent: Vec<Witnessed>,
}

#[derive(Debug)]
struct Witnessed {
    proposer: NodeId,
    boot: Boot,
    what: String,
    version: u64,
    at: Instant,
}

impl Witness {
    /// Watches the proposer of `next`, which this node accepted under `ballot` and is about to adopt.
    pub(crate) fn watch(&mut self, cx: &Context<'_>, view: View<'_>, ballot: Ballot, next: &ClusterState) {
        if ballot.node == cx.me.node {
            return;
        }
        self.recent.extend(describe(view.state(), next).map(|what| Witnessed {
            proposer: ballot.node,
            boot: view.members.liveness.boot_of(ballot.node),
            what,
            version: next.version,
            at: cx.now.monotonic,
        }));
    }

    /// Logs the changes whose proposer has failed since.
    pub(crate) fn tick(&mut self, cx: &mut Context<'_>, view: View<'_>, is_provisional: bool) {
        let now = cx.now.monotonic;
        let state = view.state();
        let is_due = |seen: &mut Witnessed| !is_provisional && now.since_ms(seen.at) >= REPORTED_AFTER_MS;
        for seen in self.recent.extract_if(.., is_due) {
            let liveness = &view.members.liveness;
            let has_survived = liveness.is_reachable(seen.proposer)
                && liveness.boot_of(seen.proposer) == seen.boot
                && view.version_of(seen.proposer) >= seen.version;
            // A node that has left may have been evicted in the meantime.
            if !has_survived && !state.is_lost(seen.proposer) {
                cx.publish(applied(state, seen.proposer, &seen.what, seen.version));
            }
        }
    }

    /// Forgets an override that was discarded.
    pub(crate) fn clear(&mut self) {
        self.recent.clear();
    }
}

/// The note for a round that has decided `decided`, after finding an unfinished round of `proposer` with this value.
pub(super) fn settled(
    before: &ClusterState,
    decided: &ClusterState,
    proposer: NodeId,
    found: Option<&ClusterState>,
) -> Option<Notice> {
    let what = match found {
        Some(found) => format!(": {}", describe(before, found)?),
        None => String::new(),
    };
    let version = decided.version;
    if found == Some(decided) {
        return Some(applied(before, proposer, what.trim_start_matches(": "), version));
    }
    let name = before.name_of(proposer);
    Some(Notice::Settled(format!(
        "discarded an interrupted change from {name} in metadata version {version}{what}"
    )))
}

fn applied(state: &ClusterState, proposer: NodeId, what: &str, version: u64) -> Notice {
    let name = state.name_of(proposer);
    Notice::Settled(format!(
        "applied a change that {name} may not have logged, in metadata version {version}: {what}"
    ))
}

/// `None` if no administrator's change is among the differences.
fn describe(before: &ClusterState, after: &ClusterState) -> Option<String> {
    let all: Vec<String> = differences(before, after).into_iter().map(|change| change.what).collect();
    (!all.is_empty()).then(|| all.join("; "))
}
