//! Checks the latency, deadlines and routing of requests beside an impaired node.

use std::collections::BTreeMap;

use dynamo_types::error::{Failure, Outcome};

use super::Check;
use crate::coverage::{Latencies, Tally};
use crate::gateway::{Gateways, Kind, Sent, TIMEOUT_US, examples};
use crate::gray::{ONSET_US, Profile};
use crate::setup::LWW;
use crate::world::World;
use crate::world::exemptions::detection::{self, LATENCY_MAX_US, OBJECTIVE_US, QUEUED_MAX_US};

/// How often a node may go back to the impaired one: every 10 s of the longest fault, and after it.
const RETURNS_MAX: usize = 3;

/// The requests that have begun, in that order.
pub(crate) struct Observed<'a> {
    world: &'a World,
    profile: &'a Profile,
    requests: Vec<&'a Sent>,
}

impl<'a> Observed<'a> {
    pub(crate) fn new(world: &'a World, profile: &'a Profile, gateways: &'a Gateways) -> Self {
        let mut requests: Vec<_> = gateways.sent.iter().filter(|sent| sent.at_us < world.now_us).collect();
        requests.sort_by_key(|sent| sent.at_us);
        Self { world, profile, requests }
    }

    pub(crate) fn violations(&self) -> Vec<(Check, String)> {
        let found = [
            (Check::PlainLatency, self.too_slow(is_plain)),
            (
                Check::UpdateLatency,
                self.too_slow(|sent| !is_plain(sent) && !is_interrupted(sent) && !is_fenced(sent)),
            ),
            (Check::Deadline, self.late_write()),
            (Check::Flapping, (0..self.world.machines.len()).find_map(|machine| self.flapping(machine))),
        ];
        found.into_iter().filter_map(|(check, message)| Some((check, message?))).collect()
    }

    /// A SET since this time that the impaired node did not coordinate, though it is the first owner.
    pub(crate) fn bypass_since(&self, since_us: u64) -> Option<String> {
        let is_coordinated = |sent: &Sent| {
            let mut starts =
                self.world.coordination.starts.iter().rev().take_while(|start| start.at_us >= since_us);
            starts.any(|start| start.machine == self.profile.victim && start.request == Some(sent.id))
        };
        self.victims_sets()
            .find(|sent| sent.at_us >= since_us && sent.result.is_some() && !is_coordinated(sent))
            .map(|sent| sent.describe(self.world, ONSET_US))
    }

    /// What the batch needs to judge the objective.
    pub(crate) fn latencies(&self) -> Latencies {
        let tally = |counts: fn(&Sent) -> bool| {
            let counted = || self.requests.iter().filter(|sent| counts(sent));
            // Healthy periods earn no allowance.
            let requests = counted().filter(|sent| (ONSET_US..self.profile.healed_us).contains(&sent.at_us));
            let slow = counted().filter(|sent| !sent.is_served_within(OBJECTIVE_US));
            Tally { requests: requests.count() as u64, slow: slow.count() as u64 }
        };
        Latencies { plain: tally(is_plain), updates: tally(is_judged_update) }
    }

    fn too_slow(&self, counts: impl Fn(&Sent) -> bool) -> Option<String> {
        let missed = self
            .requests
            .iter()
            .copied()
            .filter(|sent| counts(sent) && !sent.is_served_within(LATENCY_MAX_US));
        let (slow, failed): (Vec<_>, Vec<_>) = missed.partition(|sent| sent.is_served());
        (!failed.is_empty() || !slow.is_empty()).then(|| {
            let lines = [&failed, &slow].map(|requests| examples(requests, self.world, ONSET_US)).concat();
            format!("{} failed, and {} took over a second{lines}", failed.len(), slow.len())
        })
    }

    fn late_write(&self) -> Option<String> {
        let mut writes = BTreeMap::<_, Vec<&Sent>>::new();
        for sent in self.requests.iter().filter(|sent| sent.kind != Kind::Get) {
            writes.entry(&sent.row).or_default().push(sent);
        }
        self.world.coordination.starts.iter().find_map(|start| {
            let is_done = |sent: &Sent| {
                matches!(sent.kind, Kind::HSet | Kind::Incr)
                    && sent.is_served_within(start.at_us - sent.at_us)
            };
            // Without an id, the key's latest open write has the latest deadline that could apply.
            let earlier =
                || writes.get(&start.row).into_iter().flatten().filter(|sent| sent.at_us <= start.at_us);
            let sent = earlier()
                .find(|sent| Some(sent.id) == start.request)
                .or_else(|| earlier().rfind(|sent| !is_done(sent)))?;
            let age_us = start.at_us - sent.at_us;
            (age_us > TIMEOUT_US + self.profile.grace_us()).then(|| {
                format!(
                    "n{} started a write that was {} ms old: {}",
                    start.machine + 1,
                    age_us / 1_000,
                    sent.describe(self.world, ONSET_US)
                )
            })
        })
    }

    fn flapping(&self, machine: usize) -> Option<String> {
        let chooses_victim = |sent: &Sent| {
            let first = self.world.coordination.forwards(sent.id).first();
            first.is_some_and(|&(_, to)| to == self.profile.victim)
        };
        let writes = self.victims_sets().filter(|sent| sent.machine == machine);
        let mut changes: Vec<_> =
            writes.map(|sent| (chooses_victim(sent), sent.at_us.saturating_sub(ONSET_US) / 1_000)).collect();
        changes.dedup_by_key(|(is_chosen, _)| *is_chosen);
        let returns: Vec<_> =
            changes.iter().skip(1).filter_map(|&(is_chosen, ms)| is_chosen.then_some(ms)).collect();
        (returns.len() > RETURNS_MAX)
            .then(|| format!("n{} went back to the impaired node at {returns:?} ms", machine + 1))
    }

    /// The SETs that the impaired node would coordinate if it were healthy. An update may end without a coordinator.
    fn victims_sets(&self) -> impl Iterator<Item = &'a Sent> {
        self.requests.iter().copied().filter(|sent| {
            sent.kind == Kind::Set
                && sent.row.bucket() == LWW
                && self.world.owners_of(&sent.row).next() == Some(self.profile.victim)
        })
    }
}

fn is_plain(sent: &Sent) -> bool {
    sent.kind.is_plain()
}

/// An intermittent fault can change the coordinator at any time. These still count against the objective of a batch.
fn is_fenced(sent: &Sent) -> bool {
    let Some((took_us, Err(failure))) = &sent.result else { return false };
    sent.at_us >= ONSET_US && *took_us <= OBJECTIVE_US && failure.outcome() == Outcome::Unknown
}

/// Whether an update was answered in time, and no worse than a change of its coordinator allows.
fn is_interrupted(sent: &Sent) -> bool {
    let Some((took_us, result)) = &sent.result else { return false };
    let is_allowed = match result {
        Ok(_) | Err(Failure::Overtaken { .. }) => true,
        Err(failure) => failure.outcome() == Outcome::Unknown,
    };
    detection::may_interrupt_update(sent.at_us) && *took_us <= QUEUED_MAX_US && is_allowed
}

fn is_judged_update(sent: &Sent) -> bool {
    !sent.kind.is_plain() && !detection::may_interrupt_update(sent.at_us)
}
