//! Suggests alternative ways to balance the ring, each as a list of changes with its plan.
//!
//! Each list is complete, including what is already staged. Suggestions that lead to the same ring are
//! deduplicated. `dynamo-ctl` adds one by measured load, which needs the reports of all nodes.

use dynamo_types::error::Failure;
use dynamo_types::wire::plan::{Change, Objective, Plan, Proposal};

use super::draft::Draft;
use super::input::PlannerInput;
use super::make;
use super::survey::median_weight;
use super::weights::Weights;
use crate::ring::Ring;

/// The number of interpolation steps between two sets of weights.
const STEPS: u64 = 32;

/// Suggests ways to balance the ring with the staged changes, best first.
///
/// # Errors
///
/// Those of [`make`], and [`Failure::Refused`] if every suggestion moves more than `moves_max` replicas.
pub(crate) fn propose(
    input: &PlannerInput<'_>,
    staged: &[Change],
    objective: Objective,
    moves_max: Option<u32>,
) -> Result<Vec<Proposal>, Failure> {
    let first = make(input, staged)?.plan;
    let draft = Draft::of(input, staged.iter())
        .map_err(|rejection| rejection.into_failure("nothing was proposed"))?;
    let mut suggestions = Suggestions { input, staged, draft: &draft, moves_max, found: Vec::new() };
    suggestions.as_staged();
    suggestions.partial_step();
    suggestions.by_disk();
    suggestions.with_waiting_nodes();
    let mut proposals: Vec<Proposal> = suggestions.found.into_iter().map(|(_, proposal)| proposal).collect();
    proposals.sort_by_cached_key(|proposal| sort_key(input, &draft, objective, &proposal.plan));
    if proposals.is_empty() {
        return Err(Failure::Refused {
            reason: format!(
                "nothing was proposed: the staged changes move {} replicas (minimum {}), and no \
                 partial step fits the limit of {}; raise the limit or stage fewer changes",
                first.replicas_moved,
                first.replicas_moved_least,
                moves_max.unwrap_or(u32::MAX)
            ),
        });
    }
    Ok(proposals)
}

/// Collects suggestions.
struct Suggestions<'a> {
    input: &'a PlannerInput<'a>,
    staged: &'a [Change],
    draft: &'a Draft<'a>,
    moves_max: Option<u32>,
    found: Vec<(Ring, Proposal)>,
}

impl Suggestions<'_> {
    fn as_staged(&mut self) {
        let (title, why) = if self.staged.is_empty() {
            ("as it is", "Keeps the current weights and rebalances where needed.")
        } else {
            ("as staged", "Applies the staged changes, with each node's share proportional to its weight.")
        };
        self.offer(title, why, self.staged);
    }

    /// Goes part of the way from the current shares to the staged ones: up to the move limit, or halfway
    /// without one.
    fn partial_step(&mut self) {
        let now = Weights::now(self.input, self.draft);
        let staged = Weights::staged(self.draft);
        if now == staged || !self.draft.replacements.is_empty() {
            return;
        }
        let step = match self.moves_max {
            Some(_) => self.furthest(&now, &staged),
            None => Some(STEPS / 2),
        };
        let Some(step) = step.filter(|&step| step < STEPS) else { return };
        let why = format!(
            "Takes joining and reweighted nodes {}% of the way to their new share, to move less at \
             once. Stage their weights again later.",
            step * 100 / STEPS
        );
        self.offer("part of the way", &why, &self.changes(&now.interpolate(&staged, step, STEPS)));
    }

    fn by_disk(&mut self) {
        let Some(wanted) = Weights::staged(self.draft).by_disk(self.input) else { return };
        let why = "Sets weights by disk capacity, so that all disks fill up at the same time.";
        self.offer_towards("by disk", why, &wanted);
    }

    fn with_waiting_nodes(&mut self) {
        let joins = self.input.waiting.iter().filter(|(node, _)| !self.draft.members.contains_key(node));
        let weight = median_weight(&self.draft.members);
        let joins: Vec<Change> = joins
            .map(|(_, newcomer)| Change::Join { node: newcomer.name.clone(), weight, zone: None })
            .collect();
        if !joins.is_empty() {
            let why = "Also joins every waiting node, at the members' median weight.";
            let changes: Vec<Change> = self.staged.iter().cloned().chain(joins).collect();
            self.offer("with who waits", why, &changes);
        }
    }

    /// Suggests the `wanted` weights, or the closest ones within the move limit.
    fn offer_towards(&mut self, title: &str, why: &str, wanted: &Weights) {
        let staged = Weights::staged(self.draft);
        match self.furthest(&staged, wanted) {
            Some(STEPS) => self.offer(title, why, &self.changes(wanted)),
            Some(step) => {
                let why =
                    format!("{why} Goes {}% of the way, to stay within the move limit.", step * 100 / STEPS);
                self.offer(title, &why, &self.changes(&staged.interpolate(wanted, step, STEPS)));
            }
            None => {}
        }
    }

    /// Finds the last interpolation step after zero that is within the move limit.
    fn furthest(&self, from: &Weights, to: &Weights) -> Option<u64> {
        let fits = |step: u64| {
            let weights = if step == STEPS { to.clone() } else { from.interpolate(to, step, STEPS) };
            make(self.input, &self.changes(&weights)).is_ok_and(|target| self.fits(&target.plan))
        };
        if fits(STEPS) {
            return Some(STEPS);
        }
        let mut good = None;
        let mut bad = STEPS;
        while good.unwrap_or(0) + 1 < bad {
            let middle = u64::midpoint(good.unwrap_or(0), bad);
            if fits(middle) { good = Some(middle) } else { bad = middle }
        }
        good
    }

    fn changes(&self, weights: &Weights) -> Vec<Change> {
        weights.changes(self.input, self.draft, self.staged)
    }

    fn fits(&self, plan: &Plan) -> bool {
        self.moves_max.is_none_or(|most| plan.replicas_moved <= most)
    }

    fn offer(&mut self, title: &str, why: &str, changes: &[Change]) {
        let Ok(target) = make(self.input, changes) else { return };
        if self.fits(&target.plan) && self.found.iter().all(|(ring, _)| *ring != target.ring) {
            self.push(title, why, target.ring, target.plan);
        }
    }

    fn push(&mut self, title: &str, why: &str, ring: Ring, plan: Plan) {
        let extends = self.staged.iter().all(|change| plan.changes.contains(change));
        let instead = if extends { "" } else { " Replaces the staged changes: clear them first." };
        let why = format!("{why}{instead}");
        self.found.push((ring, Proposal { title: title.to_owned(), why, plan }));
    }
}

/// The sort key of a plan: the objective, then the cost. Lower is better.
fn sort_key(input: &PlannerInput<'_>, draft: &Draft<'_>, objective: Objective, plan: &Plan) -> (u64, u64) {
    let moves = u64::from(plan.replicas_moved);
    let bytes = plan.pairs.iter().fold(0_u64, |sum, pair| sum.saturating_add(pair.bytes));
    match objective {
        Objective::Load => (imbalance_permille(input, draft, plan), moves),
        Objective::Bytes => (bytes, moves),
        Objective::Moves => (moves, bytes),
    }
}

/// The fullest member's load per unit of staged weight, in thousandths of the average. Load is in bytes if
/// all remaining members have reported, and otherwise in replicas.
fn imbalance_permille(input: &PlannerInput<'_>, draft: &Draft<'_>, plan: &Plan) -> u64 {
    let members = || plan.shares.iter().filter(|share| share.weight_after > 0);
    let stays = || members().filter(|share| share.weight_before > 0);
    let by_bytes = stays().all(|share| input.load(share.node).is_some_and(|load| load.stored_bytes > 0));
    let loads: Vec<(u128, u128)> = members()
        .map(|share| {
            let stored = input.load(share.node).map_or(0, |load| load.stored_bytes);
            let bytes = stored.saturating_add(share.bytes_in).saturating_sub(share.bytes_out);
            let load = if by_bytes { bytes } else { u64::from(share.replicas_after) };
            let weight = draft.members.get(&share.node).map_or(share.weight_after, |member| member.weight);
            (u128::from(load), u128::from(weight.max(1)))
        })
        .collect();
    let total: u128 = loads.iter().map(|(load, _)| load).sum();
    let weights: u128 = loads.iter().map(|(_, weight)| weight).sum();
    let fullest = loads.iter().map(|(load, weight)| load * weights * 1_000 / (weight * total.max(1)));
    u64::try_from(fullest.max().unwrap_or(0)).unwrap_or(u64::MAX)
}
