//! Relieves the most overloaded node, one step at a time, until no step is worth its cost.

use std::cmp::Reverse;

use super::Measure;
use super::model::{Model, Step};

/// A step considers this many of a node's heaviest partitions, and about as many of the others.
const PARTITIONS_TRIED: usize = 64;

/// A replica is offered to this many of the least loaded nodes.
const TARGETS_TRIED: usize = 4;

/// How many first steps of a chain are tried.
const CHAINS_TRIED: usize = 24;

/// A step must gain this part of what shedding an average replica would. Otherwise the owners of a very hot key
/// would give up all their cold data for next to nothing.
const WORTHWHILE: f64 = 0.25;

/// Smaller penalties are rounding errors.
const PENALTY_MIN: f64 = 1e-9;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Primary,
    Replica,
}

impl Kind {
    /// The longest chain of steps that is judged as a whole. Changes of primary are free.
    fn chain_max(self) -> usize {
        match self {
            Self::Primary => 4,
            Self::Replica => 2,
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Candidate {
    step: Step,
    gain: f64,
    /// The source's part of the gain.
    relief: f64,
}

pub(super) struct Search<'s, 'a> {
    pub(super) model: &'s mut Model<'a>,
    pub(super) kind: Kind,
    pub(super) measures: &'s [Measure],
    /// The remaining evaluations.
    pub(super) effort: u64,
}

impl Search<'_, '_> {
    pub(super) fn run(mut self) {
        // A step elsewhere can make room for a node that was stuck.
        while self.pass() {}
    }

    /// Returns whether it took any step.
    fn pass(&mut self) -> bool {
        let mut is_stuck = vec![[false; 3]; self.model.nodes.len()];
        let mut has_stepped = false;
        while self.effort > 0 {
            let nodes = &self.model.nodes;
            let peaks = (0..nodes.len()).flat_map(|node| self.measures.iter().map(move |&of| (node, of)));
            let peaks = peaks.filter(|&(node, of)| {
                !is_stuck[node][of as usize] && nodes[node].penalty(of, 0.0) > PENALTY_MIN
            });
            let Some((node, measure)) = highest(peaks, |&(node, of)| nodes[node].ratio(of)) else { break };
            if self.relieve(node, measure) {
                has_stepped = true;
            } else {
                is_stuck[node][measure as usize] = true;
            }
        }
        has_stepped
    }

    fn relieve(&mut self, node: usize, measure: Measure) -> bool {
        let state = &self.model.nodes[node];
        let average = self.model.average[measure as usize];
        let gain_min = WORTHWHILE * (state.penalty(measure, 0.0) - state.penalty(measure, -average));
        let moves_max = self.model.input.moves_max.max(self.model.moves);
        let mut candidates = self.candidates(node, measure);
        if let Some(step) = self.best(&candidates, gain_min, moves_max) {
            self.model.apply(step);
            return true;
        }
        // Every target would become the new peak, unless it passes something back or on.
        candidates.retain(|first| first.relief > gain_min);
        candidates.sort_by(|one, other| other.gain.total_cmp(&one.gain));
        let mut firsts = candidates.into_iter().take(CHAINS_TRIED);
        firsts.any(|first| self.try_chain(first, measure, gain_min, moves_max))
    }

    /// Takes a step, and passes the excess on until the steps gain enough together. Otherwise it undoes them.
    fn try_chain(&mut self, first: Candidate, measure: Measure, gain_min: f64, moves_max: u32) -> bool {
        let mut chain = Vec::new();
        let mut next = Some(first);
        while let Some(Candidate { step, gain, .. }) = next
            && chain.len() + 1 < self.kind.chain_max()
        {
            self.model.apply(step);
            chain.push(step);
            let targets = chain.iter().map(|step| step.to);
            let peak = highest(targets, |&node| self.model.nodes[node].ratio(measure)).unwrap_or(step.to);
            let mut candidates = self.candidates(peak, measure);
            candidates.iter_mut().for_each(|one| one.gain += gain);
            if let Some(last) = self.best(&candidates, gain_min, moves_max) {
                self.model.apply(last);
                return true;
            }
            candidates.retain(|one| chain.iter().all(|step| step.partition != one.step.partition));
            next = highest(candidates.into_iter(), |one| one.gain);
        }
        chain.into_iter().rev().for_each(|step| self.model.apply(step.inverse()));
        false
    }

    /// The step with the highest gain for its cost.
    fn best(&self, candidates: &[Candidate], gain_min: f64, moves_max: u32) -> Option<Step> {
        let model = &*self.model;
        let cost = |step: Step| {
            let size =
                model.input.load[step.partition].bytes as f64 / model.average[Measure::Stored as usize];
            if model.moves_after(step) > model.moves { 2.0 + size } else { 1.0 }
        };
        let allowed =
            candidates.iter().filter(|one| one.gain > gain_min && model.moves_after(one.step) <= moves_max);
        highest(allowed, |one| one.gain / cost(one.step)).map(|one| one.step)
    }

    fn candidates(&mut self, from: usize, measure: Measure) -> Vec<Candidate> {
        let model = &*self.model;
        let mut steps = Vec::new();
        let ranking = model.ranking(measure);
        for partition in self.partitions(from, measure) {
            let step = |&to: &usize| Step { partition, from, to };
            if self.kind == Kind::Primary {
                steps.extend(model.lists[partition][1..].iter().map(step));
            } else {
                steps.extend(model.holders[partition].iter().map(step).filter(|&step| model.may_move(step)));
                steps.extend(
                    ranking.iter().map(step).filter(|&step| model.may_move(step)).take(TARGETS_TRIED),
                );
            }
        }
        steps.retain(|&step| model.allows_primary(step));
        let work = steps.len() + ranking.len() + model.nodes[from].partitions.len() / 4;
        self.effort = self.effort.saturating_sub(work as u64);
        let evaluate = |step| {
            let (gain, relief) = model.gains(step, self.measures);
            Candidate { step, gain, relief }
        };
        steps.into_iter().map(evaluate).collect()
    }

    /// The partitions that a node could give up, thinned out if there are many.
    fn partitions(&self, node: usize, measure: Measure) -> Vec<usize> {
        let model = &*self.model;
        let weigh = |&partition: &usize| {
            let load = model.input.load[partition];
            (Reverse([load.responses, load.requests, load.bytes][measure as usize]), partition)
        };
        let held = model.nodes[node].partitions.iter();
        let held = held.filter(|&&partition| self.kind == Kind::Replica || model.lists[partition][0] == node);
        let mut held: Vec<_> = held.map(weigh).collect();
        held.sort_unstable();
        let (heavy, light) = held.split_at(PARTITIONS_TRIED.min(held.len()));
        let light = light.iter().step_by(light.len() / PARTITIONS_TRIED + 1);
        heavy.iter().chain(light).map(|&(_, partition)| partition).collect()
    }
}

/// The first item with the highest score.
fn highest<T>(items: impl Iterator<Item = T>, score: impl Fn(&T) -> f64) -> Option<T> {
    let scored = items.map(|item| (score(&item), item));
    scored.min_by(|one, other| other.0.total_cmp(&one.0)).map(|(_, item)| item)
}
