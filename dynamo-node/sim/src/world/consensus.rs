//! Watches per-key consensus at the stores (rule P17).

use std::collections::{BTreeMap, BTreeSet};

use dynamo_core::metadata::ClusterState;
use dynamo_core::record::row::Row;
use dynamo_core::record::{Ballot, History, Motion, Proposal, Record};
use dynamo_core::version::Actor;
use dynamo_types::id::{BucketId, NodeId, RequestId};
use dynamo_types::wire::cluster::Phase;

use super::World;
use crate::check::Check;
use crate::event::Alarm;

/// The most updates that share a proposal.
const ROUND_WRITES_MAX: usize = 128;

/// What was proposed and decided for one key.
#[derive(Debug, Default)]
pub(super) struct Rounds {
    proposals: BTreeMap<Ballot, Round>,
    /// The versions of decided proposals, by counter.
    versions: BTreeMap<u64, RequestId>,
    /// The counters of the decided proposals. Typed entries have a dot, but no request id.
    counters: BTreeSet<u64>,
    /// A new chain may begin after this proposal, because a replica has purged it.
    pub(super) purged: Option<Ballot>,
}

#[derive(Debug)]
struct Round {
    counter: u64,
    version: Option<(u64, RequestId)>,
    history: History,
    acceptors: BTreeSet<usize>,
    is_decided: bool,
}

impl Round {
    fn of(proposal: &Proposal) -> Self {
        let record = proposal.record.decode().expect("a proposer has encoded it");
        Self {
            counter: record.clock.get(Actor::CONSENSUS),
            version: version_of(&record),
            history: proposal.history.clone(),
            acceptors: BTreeSet::new(),
            is_decided: false,
        }
    }
}

impl Rounds {
    /// A decided proposal and a higher one that lacks it, of which one has this ballot.
    fn fork(&self, ballot: Ballot) -> Option<(Ballot, Ballot)> {
        let (&low, decided) = self.proposals.range(..=ballot).rfind(|(_, round)| round.is_decided)?;
        let lacks_it =
            |round: &Round| round.counter < decided.counter || round.history.last_of(low.node) < Some(low);
        let (&high, _) = self.proposals.range(ballot..).find(|(_, round)| lacks_it(round))?;
        (Some(low) > self.purged).then_some((low, high))
    }
}

/// The counter and request of a record's conditional write.
fn version_of(record: &Record) -> Option<(u64, RequestId)> {
    let (dot, sibling) = record.siblings.iter().find(|(dot, _)| dot.actor == Actor::CONSENSUS)?;
    Some((dot.counter, sibling.request))
}

impl World {
    pub(crate) fn linearizable_bucket(&self) -> Option<BucketId> {
        let state = self.current_state();
        state.buckets.keys().copied().find(|&bucket| state.is_linearizable(bucket))
    }

    /// Records a store's vote.
    pub(super) fn note_motion(&mut self, position: usize, row: &Row, motion: &Motion) {
        let Some(record) = self.machine(position).disk.object(row) else { return };
        let ballot = motion.ballot();
        let is_pending = record.is_pending();
        match motion {
            Motion::Commit(..) => {}
            _ if record.promised() != ballot => self.coverage.count("ballot preempted"),
            Motion::Prepare(_) => self.coverage.add("prepare found a pending proposal", is_pending.into()),
            Motion::Accept(_, proposal) => {
                let proposals = &mut self.consensus.entry(row.clone()).or_default().proposals;
                let round = proposals.entry(ballot).or_insert_with(|| Round::of(proposal));
                round.acceptors.insert(position);
                self.check_chain(row, ballot);
            }
        }
    }

    /// Checks and records a proposal that a node is committing.
    pub(super) fn note_decision(&mut self, row: &Row, ballot: Ballot) {
        let round = self.consensus.get(row).and_then(|rounds| rounds.proposals.get(&ballot));
        let Some(round) = round.filter(|round| !round.is_decided) else { return };
        if !self.is_majority(row, &round.acceptors) {
            let message = format!("{ballot:?} is committed, but only {:?} accepted it", round.acceptors);
            return self.report_consensus_violation(Check::Undecided, row, &message);
        }
        let rounds = self.consensus.entry(row.clone()).or_default();
        let Some(round) = rounds.proposals.get_mut(&ballot) else { return };
        round.is_decided = true;
        // Each write of a round has its own counter, which its client's next put brings into a clock.
        let previous = rounds.counters.range(..round.counter).next_back().copied().unwrap_or(0);
        rounds.counters.extend((previous + 1..=round.counter).rev().take(ROUND_WRITES_MAX));
        if let Some((counter, request)) = round.version
            && *rounds.versions.entry(counter).or_insert(request) != request
        {
            self.report_consensus_violation(
                Check::UniqueVersions,
                row,
                &format!("counter {counter} is decided twice"),
            );
        }
        self.check_chain(row, ballot);
        self.count_decision(row);
    }

    /// Where N or the sites change, acceptors must be a majority of each of the key's lists in some version.
    fn is_majority(&self, row: &Row, acceptors: &BTreeSet<usize>) -> bool {
        if !self.setup.changes_replicas() && !self.setup.has_local_quorums() {
            return acceptors.len() > usize::from(self.setup.quorum.n() / 2);
        }
        let has_accepted =
            |node: &&NodeId| self.position_of(**node).is_some_and(|at| acceptors.contains(&at));
        self.registry.states.iter().rev().any(|metadata| {
            let lists = metadata.state.placed(metadata.state.partitions.of(row.token())).lists();
            lists
                .flat_map(|list| self.by_site(list))
                .all(|list| list.iter().filter(has_accepted).count() > list.len() / 2)
        })
    }

    fn check_chain(&mut self, row: &Row, ballot: Ballot) {
        if let Some((low, high)) = self.consensus.get(row).and_then(|rounds| rounds.fork(ballot)) {
            self.report_consensus_violation(
                Check::Chain,
                row,
                &format!("{low:?} is decided, and {high:?} lacks it"),
            );
        }
    }

    fn count_decision(&mut self, row: &Row) {
        let state = self.current_state();
        let placed = state.placed(state.partitions.of(row.token()));
        let holders = || self.machines.iter().filter(|machine| placed.is_holder(machine.me.node));
        let purged = self.consensus.get(row).and_then(|rounds| rounds.purged);
        let has_wiped = holders().any(|machine| machine.was_wiped);
        let cases = [
            ("proposal decided", true),
            ("proposal decided in the joint phase", placed.phase == Phase::Joint),
            ("proposal decided during a handover", placed.phase == Phase::Handover),
            ("proposal decided after an owner lost data", has_wiped),
            ("proposal decided in a move with a wiped node", has_wiped && placed.next.is_some()),
            ("proposal decided after a purge", purged.is_some()),
            ("proposal decided while N changed", self.is_resizing(row.token())),
            ("proposal decided among five owners", placed.current.len() == 5),
        ];
        for (case, applies) in cases {
            self.coverage.add(case, (applies && self.void_us(row) > self.now_us).into());
        }
    }

    /// Checks that a changed row shows only decided writes.
    pub(super) fn check_visible(&mut self, position: usize, row: &Row) {
        let Some(record) = self.machine(position).disk.object(row) else { return };
        let rounds = self.consensus.get(row);
        let latest = record.clock.get(Actor::CONSENSUS);
        let is_decided =
            |(counter, request)| rounds.and_then(|all| all.versions.get(&counter)) == Some(&request);
        let has_decided_clock = latest == 0 || rounds.is_some_and(|all| all.counters.contains(&latest));
        if !has_decided_clock || !version_of(record).is_none_or(is_decided) {
            let message = format!("{} shows the undecided {record:?}", self.machine(position).me.name);
            self.report_consensus_violation(Check::Undecided, row, &message);
        }
    }

    fn report_consensus_violation(&mut self, check: Check, row: &Row, message: &str) {
        if self.void_us(row) > self.now_us {
            self.report_violation(check, format!("{row:?}: {message}"));
        }
    }

    /// Records the purge of a record with acceptor state.
    pub(super) fn note_purge(&mut self, row: &Row, record: &Record) {
        self.coverage.count("acceptor state purged");
        let purged = &mut self.consensus.entry(row.clone()).or_default().purged;
        if *purged < Some(record.accepted()) && !record.is_pending() {
            *purged = Some(record.accepted());
            self.alarm(0, Alarm::Aim(self.metadata.state.partitions.of(row.token())));
        }
    }

    /// Schedules bursts on the partitions that a new metadata version moves.
    pub(super) fn note_moves(&mut self, state: &ClusterState) {
        if !self.setup.has_updates {
            return;
        }
        for partition in
            state.partitions.iter().filter(|&partition| state.placed(partition).epoch == state.version)
        {
            self.alarm(0, Alarm::Aim(partition));
            if self.clock_errors.changes_us.last().is_some_and(|&last_us| last_us < self.now_us) {
                self.clock_errors.changes_us.push(self.now_us);
            }
        }
    }
}
