//! Mutation tests for the checks: each mutant breaks one protocol rule and must be caught.
//!
//! Most mutants alter the core's inputs or effects, so the core needs no switch for them.

mod consensus;
mod typed;

use std::sync::Arc;

use dynamo_core::effect::Reply;
use dynamo_core::flaws::Flaws;
use dynamo_core::message::{Body, Compare, Envelope, Held, Replicate, Standing, Transfer};
use dynamo_core::record::{Encoded, Record};
use dynamo_core::row::Row;
use dynamo_core::store::change::{leaf_of, leaf_share};
use dynamo_core::store::op::Minters;
use dynamo_core::store::{
    Change, Effected, LaneOp, MemoryStore, OpKind, Query, Raised, ReapEpoch, StoreFailure, StoreView, Ticket,
};
use dynamo_core::time::Timestamp;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::{Actor, Dot};
use shared::error::Failure;
use shared::id::{Boot, NodeId};
use shared::level::Durability;
use shared::token::PartitionId;
use shared::wire::rpc::Answer;

use crate::administrators::Government;
use crate::check::Check;
use crate::fault::Class;
use crate::options::Options;

pub(crate) use typed::tamper;

/// A mistake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// P2: the store says synced as soon as it has applied.
    SyncedTooEarly,
    /// P1, C1: a start counts on with the actor that the disk remembers, from the count that the disk remembers.
    ActorReused,
    /// P1: every start of a node has the same randomness.
    SeedReused,
    /// P1: a minter outlives the forgetting of what it wrote.
    MinterOutlivesForgetting,
    /// P1: a bare write is shipped under the whole record's clock.
    BareWriteShipped,
    /// 4.4 as the paper has it: what one coordinator wrote before counts as seen by its next writer.
    PlainVectors,
    /// P2, C2: the lane puts what came in the place of what it has.
    MergeOverwrites,
    /// P3: a retry has another request id.
    RetryRenamed,
    /// P3: a client vouches for a put that it has sent more than once.
    RetrySaidToBeSentOnce,
    /// P4: a context that claims what nobody saw is believed.
    ForgedContextBelieved,
    /// P7: absence always counts.
    AbsenceAlwaysCounts,
    /// P7: a comparison finds no differences.
    DifferencesHidden,
    /// P3: what may have been written is said to be refused.
    UnknownSaidToBeRefused,
    /// P8: a hint is forgotten when it is sent.
    HintForgottenWhenSent,
    /// P8: what came to a hint since it was sent is forgotten with it.
    ForgetsWhatCameSince,
    /// P15: what a merge changes is left out of the Merkle leaves.
    LeavesForgotten,
    /// P11: what was buffered is said to be synced.
    BufferedSaidToBeSynced,
    /// C4: what cannot be read is taken for absent.
    DamageIsAbsence,
    /// 4.5: the first of the answers is the answer.
    RepliesNotMerged,
    /// M4: a node does not hear of its own later starts.
    BootsForgotten,
    /// M5: a former member is not told that it is none any more.
    LeftUnsaid,
    /// P12: a proposer puts its own wish through, whatever it finds accepted.
    IgnoresAccepted,
    /// P12: an acceptor takes a ballot below the one that it has promised.
    IgnoresBallots,
    /// P14: a new owner counts towards the old list too.
    CountsJoiners,
    /// P14: a new owner calls itself complete at once.
    FillsNothing,
    /// P14: an old copy goes without being compared.
    DropsEarly,
    /// P8: hints for whoever is no owner any more are forgotten.
    ForgetsHintsOfLeavers,
    /// P9: what was deleted is reaped after a while, whoever is away.
    ReapsOnATimer,
    /// P9: what was deleted is reaped though hints or old copies lay about.
    ReapsOverLeftovers,
    /// P9: a store takes in what was read before its reap epoch.
    StampsIgnored,
    /// P9: a store that was brought back from a copy goes on as if nothing had been.
    RestoresUnnoticed,
    /// P2: reads see what is safe, now and then, and not what was applied.
    ReadsLagBehind,
    /// The conflict index is not kept.
    ConflictsForgotten,
    /// The index of what could be reaped is not kept.
    GarbageForgotten,
    /// M4: a start takes the next number of its own disk, whatever others have heard of.
    StartsUncounted,
    /// P7: that a store lacks data stays noted when it is refilled.
    LackStaysNoted,
    /// What takes longer than the first wait is begun again for ever.
    NeverWaitsLonger,
    /// P5: whoever coordinates decides by its own clock what has expired.
    OwnClockDecides,
    /// P5: a replica does not report that it holds a higher stamp.
    HidesHigherStamp,
    /// P5: a change of TTL is stamped like a new write.
    TtlChangeIsAWrite,
    /// P5: a coordinator stamps above what it holds, so that a late duplicate wins.
    RestampsDuplicates,
    /// An idle node tells its digest without a pause.
    GossipsWithoutPause,
    /// A node goes on saying what it said of the others when it was first asked.
    StatusGrowsOld,
    /// A page of keys lacks its last.
    ListsTooFewKeys,
    /// P16: a scan lists its coordinator's replica alone.
    ScansOneReplica,
    /// P16: replicas leave deletions out of a scan.
    ScanOmitsTombstones,
    /// A member is dialled where it was declared, whatever it says.
    IgnoresNewAddresses,
    /// A node that has nothing to report yet calls a change of the ring stalled.
    CallsWaitingStalled,
    /// P17: a client checks a condition, and then writes without it.
    ReadThenWrite,
    /// P17: a proposer ignores the pending proposal that it finds.
    IgnoresPending,
    /// P17: a proposal takes its dot from an actor of plain writes.
    PartitionActor,
    /// P17: fallbacks vote for absent owners.
    FallbackVotes,
    /// P17: an update is forwarded again after silence.
    ResendsAfterSilence,
    /// P17: a proposer judges expiry by its own clock.
    SingleClockExpiry,
    /// P18: a convergent update is forwarded again after silence.
    ResendsIncrements,
    /// P18: an increment gives its actor's total a new stamp.
    RestampsTotals,
    /// P18: an update drops the clock entries of actors that own nothing.
    CutsTypedClocks,
    /// P18: a purge removes an expired record whose expiry is not stored yet.
    ReapsEntries,
    /// P18: a replica drops the entries that an incoming record lacks, even those that it has not seen.
    RemovesUnseen,
    /// P18: a coordinator applies an update without reading other replicas.
    SkipsRead,
    /// P18: an addition to an emptied collection keeps its TTL.
    KeepsEmptiedTtl,
    /// P18: an expired key is reset at the time of its next update.
    ResetsAtNow,
    /// P18: a replica expires what it merges.
    ExpiresDuringMerge,
    /// P18: a counter is restored by adding the difference.
    RestoresByIncrement,
}

impl Mutant {
    /// All of them, with their names and the checks that are meant to catch them.
    pub const ALL: &'static [(Self, &'static str, &'static [Check])] = &[
        (Self::SyncedTooEarly, "synced-too-early", &[Check::Survival]),
        (Self::ActorReused, "actor-reused", &[Check::OneDotOneWrite, Check::Survival]),
        (Self::SeedReused, "seed-reused", &[Check::OneDotOneWrite, Check::Survival]),
        (Self::MinterOutlivesForgetting, "minter-outlives-forgetting", &[Check::Survival]),
        (Self::BareWriteShipped, "bare-write-shipped", &[Check::Survival]),
        (Self::PlainVectors, "plain-vectors", &[Check::Survival]),
        (Self::MergeOverwrites, "merge-overwrites", &[Check::Survival]),
        (Self::RetryRenamed, "retry-renamed", &[Check::FalseSibling]),
        (
            Self::RetrySaidToBeSentOnce,
            "retry-said-to-be-sent-once",
            &[Check::StaysDeleted, Check::FalseSibling],
        ),
        (Self::ForgedContextBelieved, "forged-context-believed", &[Check::Survival]),
        (Self::AbsenceAlwaysCounts, "absence-always-counts", &[Check::QuorumRead]),
        (Self::DifferencesHidden, "differences-hidden", &[Check::CaughtUp]),
        (Self::UnknownSaidToBeRefused, "unknown-said-to-be-refused", &[Check::RefusalKept]),
        (Self::HintForgottenWhenSent, "hint-forgotten-when-sent", &[Check::HintHome]),
        (Self::ForgetsWhatCameSince, "forgets-what-came-since", &[Check::HintHome]),
        (Self::LeavesForgotten, "leaves-forgotten", &[Check::Convergence]),
        (Self::BufferedSaidToBeSynced, "buffered-said-to-be-synced", &[Check::Survival]),
        (Self::DamageIsAbsence, "damage-is-absence", &[Check::Survival]),
        (Self::RepliesNotMerged, "replies-not-merged", &[Check::QuorumRead]),
        (Self::BootsForgotten, "boots-forgotten", &[Check::BootsGrow]),
        (Self::LeftUnsaid, "left-unsaid", &[Check::StaysOut]),
        (Self::IgnoresAccepted, "ignores-accepted", &[Check::OneRing]),
        (Self::IgnoresBallots, "ignores-ballots", &[Check::OneRing]),
        (Self::CountsJoiners, "counts-joiners", &[Check::QuorumRead, Check::NewOwnersWhole]),
        (Self::FillsNothing, "fills-nothing", &[Check::QuorumRead, Check::NewOwnersWhole]),
        (Self::DropsEarly, "drops-early", &[Check::OldCopyLast]),
        (Self::ForgetsHintsOfLeavers, "forgets-hints-of-leavers", &[Check::HintHome]),
        (Self::ReapsOnATimer, "reaps-on-a-timer", &[Check::StaysDeleted]),
        (Self::ReapsOverLeftovers, "reaps-over-leftovers", &[Check::StaysDeleted]),
        (Self::StampsIgnored, "stamps-ignored", &[Check::StaysDeleted]),
        (Self::RestoresUnnoticed, "restores-unnoticed", &[Check::StaysDeleted]),
        (Self::ReadsLagBehind, "reads-lag-behind", &[Check::Session]),
        (Self::ConflictsForgotten, "conflicts-forgotten", &[Check::Convergence]),
        (Self::GarbageForgotten, "garbage-forgotten", &[Check::Convergence]),
        (Self::StartsUncounted, "starts-uncounted", &[Check::Belief, Check::Service]),
        (Self::LackStaysNoted, "lack-stays-noted", &[Check::Belief]),
        (Self::NeverWaitsLonger, "never-waits-longer", &[Check::Convergence]),
        (Self::OwnClockDecides, "own-clock-decides", &[Check::WrongClock]),
        (Self::HidesHigherStamp, "hides-higher-stamp", &[Check::Sequential]),
        (Self::TtlChangeIsAWrite, "ttl-change-is-a-write", &[Check::Sequential]),
        (Self::RestampsDuplicates, "restamps-duplicates", &[Check::Sequential]),
        (Self::GossipsWithoutPause, "gossips-without-pause", &[Check::Quiet]),
        (Self::StatusGrowsOld, "status-grows-old", &[Check::Belief]),
        (Self::ListsTooFewKeys, "lists-too-few-keys", &[Check::Listing]),
        (Self::ScansOneReplica, "scans-one-replica", &[Check::Scan]),
        (Self::ScanOmitsTombstones, "scan-omits-tombstones", &[Check::Scan]),
        (Self::IgnoresNewAddresses, "ignores-new-addresses", &[Check::Addresses]),
        (Self::CallsWaitingStalled, "calls-waiting-stalled", &[Check::Belief]),
        (Self::ReadThenWrite, "read-then-write", &[Check::Linearizable]),
        (Self::IgnoresPending, "ignores-pending", &[Check::Chain]),
        (Self::PartitionActor, "partition-actor", &[Check::MixedWrites]),
        (Self::FallbackVotes, "fallback-votes", &[Check::Linearizable]),
        (Self::ResendsAfterSilence, "resends-after-silence", &[Check::Linearizable]),
        (Self::SingleClockExpiry, "single-clock-expiry", &[Check::Linearizable]),
        (Self::ResendsIncrements, "resends-increments", &[Check::AppliedOnce]),
        (Self::RestampsTotals, "restamps-totals", &[Check::StaysRemoved]),
        (Self::CutsTypedClocks, "cuts-typed-clocks", &[Check::StaysRemoved]),
        (Self::ReapsEntries, "reaps-entries", &[Check::StaysRemoved]),
        (Self::RemovesUnseen, "removes-unseen", &[Check::AdditionSurvives]),
        (Self::SkipsRead, "skips-read", &[Check::Reference]),
        (Self::KeepsEmptiedTtl, "keeps-emptied-ttl", &[Check::Reference]),
        (Self::ResetsAtNow, "resets-at-now", &[Check::AfterExpiry]),
        (Self::ExpiresDuringMerge, "expires-during-merge", &[Check::JoinLaws]),
        (Self::RestoresByIncrement, "restores-by-increment", &[Check::Restore]),
    ];

    /// The mutant of that name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known, _)| *known == name).map(|(mutant, _, _)| *mutant)
    }

    /// What it is called.
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(mutant, _, _)| *mutant == self).map_or("", |(_, name, _)| name)
    }
}

/// A disk's rows before anything is written, with the mistakes that a store of the mutant makes.
pub(crate) fn empty_store(mutant: Option<Mutant>) -> MemoryStore {
    let mut store = MemoryStore::default();
    store.damage_is_absence = mutant == Some(Mutant::DamageIsAbsence);
    store.forgets_leaves = mutant == Some(Mutant::LeavesForgotten);
    store
}

type Done = Result<(Effected, Vec<Change>), StoreFailure>;

/// Runs a lane's operation as the mutant would, if there is one.
pub(crate) fn run(
    mutant: Option<Mutant>,
    mut op: LaneOp,
    contents: &mut MemoryStore,
    minters: &mut Minters,
    run: impl Fn(LaneOp, &MemoryStore, &mut Minters) -> Done,
) -> Done {
    let partition = op.partition;
    let minter = minters.get(&partition).copied();
    match (mutant, &mut op.kind) {
        (Some(Mutant::CutsTypedClocks), OpKind::Update { .. }) => {
            return typed::run_and_cut(op, contents, minters, run);
        }
        (Some(Mutant::PlainVectors), OpKind::Coordinate { write, .. }) => {
            if let Some(Minter { actor, minted: counter @ 1.. }) = minter {
                write.past.clock.insert(Dot { actor, counter }, write.wall);
            }
        }
        (Some(Mutant::RestampsDuplicates), OpKind::Coordinate { write, .. }) if write.circumstances.blind => {
            let held = contents.objects.get(&op.row).and_then(|record| record.lww_stamp());
            write.stamp = write.stamp.max(held.map(|stamp| stamp.next_write(write.request)));
        }
        (Some(Mutant::MergeOverwrites), OpKind::Merge { record, .. }) => overwrite(contents, &op.row, record),
        (Some(Mutant::MergeOverwrites), OpKind::MergeEncoded { encoded, .. }) => {
            overwrite(contents, &op.row, &decoded(encoded));
        }
        (Some(Mutant::ForgetsWhatCameSince), OpKind::ForgetIf { owner, hash }) => {
            *hash = contents.hinted(*owner, &op.row).map_or(*hash, |record| record.hash());
        }
        (
            Some(mutant),
            OpKind::Merge { stamped, .. }
            | OpKind::MergeEncoded { stamped, .. }
            | OpKind::Refill { stamped, .. }
            | OpKind::Keep { stamped, .. },
        ) => {
            let raised = contents.epoch(partition).raised;
            match mutant {
                Mutant::StampsIgnored => *stamped = raised.max(*stamped),
                Mutant::RestoresUnnoticed if *stamped > raised => {
                    contents.apply(&raise_to(partition, *stamped));
                }
                _ => {}
            }
        }
        _ => {}
    }
    let forgets = matches!(op.kind, OpKind::ForgetIf { .. });
    let mut done = run(op, contents, minters);
    if let (Some(mutant), Ok((_, changes))) = (mutant, &mut done) {
        changes.retain(|change| !is_forgotten(mutant, change));
    }
    if let (Some(Mutant::MinterOutlivesForgetting), true, Some(minter)) = (mutant, forgets, minter) {
        minters.insert(partition, minter);
    }
    done
}

fn is_forgotten(mutant: Mutant, change: &Change) -> bool {
    match change {
        Change::Conflict { .. } => mutant == Mutant::ConflictsForgotten,
        Change::Garbage { .. } => mutant == Mutant::GarbageForgotten,
        _ => false,
    }
}

/// Raises a partition's epoch as the mutant would.
pub(crate) fn raising(
    mutant: Option<Mutant>,
    to: u64,
    partition: PartitionId,
    done: &mut (Raised, Vec<Change>),
) {
    let (raised, changes) = done;
    if mutant == Some(Mutant::RestoresUnnoticed) && raised.is_behind {
        let epoch = ReapEpoch { raised: to, had_leftovers: false };
        *raised = Raised { epoch, is_behind: false };
        changes.push(raise_to(partition, to));
    }
}

fn raise_to(partition: PartitionId, to: u64) -> Change {
    Change::Epoch { partition, epoch: ReapEpoch { raised: to, had_leftovers: false } }
}

/// Whether a read sees what is safe instead of what was applied, as the mutant's would.
pub(crate) fn lags(mutant: Option<Mutant>, query: &Query, ticket: Ticket) -> bool {
    mutant == Some(Mutant::ReadsLagBehind)
        && matches!(query, Query::Held { .. } | Query::HeldUnless { .. })
        && ticket.0.count_ones().is_multiple_of(2)
}

/// Makes what is there of a row what a record says, as if nothing had been there.
fn overwrite(contents: &mut MemoryStore, row: &Row, record: &Arc<Record>) {
    let emptied = Change::Leaf {
        leaf: leaf_of(row.token()),
        delta: contents.objects.get(row).map_or(0, |before| leaf_share(row, before.hash()).wrapping_neg()),
    };
    if contents.objects.get(row) != Some(record) {
        contents.apply(&emptied);
        contents.objects.remove(row);
    }
}

/// What a start counts on from: the last actor of each partition, and the count that the disk remembers of it.
pub(crate) fn minters_from_disk(
    contents: &MemoryStore,
    me: NodeId,
    partition_of: impl Fn(&Row) -> PartitionId,
) -> Minters {
    let mut minters = Minters::new();
    for (row, record) in &contents.objects {
        let own = record.clock.entries().filter(|(dot, _)| dot.actor.tag() == Actor::tag_of(me));
        if let Some((dot, _)) = own.max_by_key(|(_, at)| *at) {
            minters.insert(partition_of(row), Minter::new(dot.actor));
        }
    }
    for (row, record) in &contents.objects {
        if let Some(minter) = minters.get_mut(&partition_of(row)) {
            minter.minted = minter.minted.max(record.clock.get(minter.actor));
        }
    }
    minters
}

/// Changes what a node says, as the mutant would.
pub(crate) fn sending(mutant: Mutant, envelope: &mut Envelope) {
    match (mutant, &mut envelope.body) {
        (Mutant::BareWriteShipped, Body::Replicate(Replicate { record, .. })) => keep_newest(record),
        (Mutant::BareWriteShipped, Body::ReplicateEncoded(asked)) => {
            let mut record = decoded(&asked.encoded);
            keep_newest(&mut record);
            asked.encoded = Encoded::of(&record);
        }
        (Mutant::ScansOneReplica, Body::Scanned((_, Ok(batch)))) => batch.entries.clear(),
        (Mutant::ScanOmitsTombstones, Body::Scanned((_, Ok(batch)))) => {
            batch
                .entries
                .retain(|entry| entry.record.as_ref().is_none_or(|record| record.is_visible(Timestamp(0))));
        }
        (Mutant::HidesHigherStamp, Body::Stored { outranked_by, .. }) => *outranked_by = None,
        (Mutant::LeftUnsaid, body @ Body::Farewell { .. }) => *body = Body::Ping,
        (Mutant::AbsenceAlwaysCounts, Body::Holding { standing, .. }) => *standing = Standing::Compared,
        (Mutant::DifferencesHidden, Body::Compare(Compare::Differ { partitions, .. })) => partitions.clear(),
        (Mutant::CallsWaitingStalled, Body::Transfer(Transfer::Progress(progress)))
            if progress.filled.is_empty() =>
        {
            progress.stalled = Some("nothing has arrived".to_owned());
        }
        (Mutant::RepliesNotMerged, Body::Holding { held, .. }) => {
            if matches!(held, Held::Record(_)) {
                *held = Held::Same;
            }
        }
        _ => {}
    }
}

/// Changes what a node hears, as the mutant would.
pub(crate) fn hearing(mutant: Option<Mutant>, envelope: &mut Envelope) {
    match (mutant, &mut envelope.body) {
        (Some(Mutant::BootsForgotten), Body::Digest(digest)) => digest.your_boot = Boot(0),
        (Some(Mutant::BootsForgotten), Body::HintsHeld { your_start, .. }) => *your_start = None,
        _ => {}
    }
}

/// Changes what a replica is told to store, as the mutant would.
pub(crate) fn storing(mutant: Mutant, op: &mut LaneOp) {
    if mutant == Mutant::BufferedSaidToBeSynced {
        op.durability = Durability::Buffered;
    }
}

/// Changes what a client is told, as the mutant would.
pub(crate) fn replying(mutant: Option<Mutant>, reply: &mut Reply) {
    let (Some(mutant), Reply::Client(response)) = (mutant, reply) else { return };
    match (mutant, &mut response.result) {
        (Mutant::UnknownSaidToBeRefused, &mut Err(Failure::OutcomeUnknown { needed, reached })) => {
            response.result = Err(Failure::QuorumNotMet { needed, reached, uncompared: 0 });
        }
        (Mutant::ListsTooFewKeys, Ok(Answer::Keys(page))) => _ = page.keys.pop(),
        _ => {}
    }
}

/// Changes what a node is told of how durable something is, as the mutant would.
pub(crate) fn reached(mutant: Option<Mutant>, durability: Durability) -> Durability {
    if mutant == Some(Mutant::BufferedSaidToBeSynced) { Durability::Synced } else { durability }
}

fn keep_newest(record: &mut Arc<Record>) {
    let newest = record.siblings.iter().max_by_key(|(dot, sibling)| (sibling.stamp, **dot));
    let Some((&newest, _)) = newest else { return };
    if record.siblings.len() > 1 {
        Arc::make_mut(record).siblings.retain(|&dot, _| dot == newest);
    }
}

fn decoded(encoded: &Encoded) -> Arc<Record> {
    Arc::new(encoded.decode().expect("a coordinator has encoded it"))
}

impl Mutant {
    /// The rules that the core breaks for it.
    pub(crate) fn flaws(self) -> Flaws {
        let mut flaws = Flaws::default();
        match self {
            Self::IgnoresAccepted => flaws.ignores_accepted = true,
            Self::IgnoresBallots => flaws.ignores_ballots = true,
            Self::CountsJoiners => flaws.counts_joiners = true,
            Self::FillsNothing => flaws.fills_nothing = true,
            Self::DropsEarly => flaws.drops_early = true,
            Self::ForgetsHintsOfLeavers => flaws.forgets_hints_of_leavers = true,
            Self::ReapsOnATimer => flaws.reaps_on_a_timer = true,
            Self::ReapsOverLeftovers => flaws.reaps_over_leftovers = true,
            Self::OwnClockDecides => flaws.trusts_own_clock = true,
            Self::NeverWaitsLonger => flaws.never_waits_longer = true,
            Self::IgnoresPending => flaws.ignores_pending = true,
            Self::PartitionActor => flaws.partition_actor = true,
            Self::FallbackVotes => flaws.fallback_votes = true,
            Self::ResendsAfterSilence | Self::ResendsIncrements => flaws.resends_after_silence = true,
            Self::RestampsTotals => flaws.restamps_totals = true,
            Self::SkipsRead => flaws.skips_read = true,
            Self::KeepsEmptiedTtl => flaws.keeps_emptied_ttl = true,
            Self::ResetsAtNow => flaws.resets_at_now = true,
            Self::SingleClockExpiry => flaws.single_clock_expiry = true,
            _ => {}
        }
        flaws
    }

    /// Whether it shows only where the ring changes.
    fn needs_administrators(self) -> bool {
        matches!(
            self,
            Self::IgnoresAccepted
                | Self::IgnoresBallots
                | Self::CountsJoiners
                | Self::FillsNothing
                | Self::DropsEarly
                | Self::ForgetsHintsOfLeavers
                | Self::LeftUnsaid
                | Self::CallsWaitingStalled
        )
    }

    /// Whether it shows only where what was deleted is reaped.
    fn needs_reaping(self) -> bool {
        matches!(
            self,
            Self::ReapsOnATimer
                | Self::ReapsOverLeftovers
                | Self::StampsIgnored
                | Self::RestoresUnnoticed
                | Self::GarbageForgotten
                | Self::ReapsEntries
        )
    }

    /// Sets the options under which its mistake shows: the faults that bring it out, busy clients on few keys.
    pub(crate) fn expose(self, options: &mut Options) {
        options.classes = self.classes().to_vec();
        options.often = 8;
        options.manners.clients = 5;
        options.manners.think_ms = 40;
        options.manners.buffers = false;
        options.government = None;
        options.setup.spares = 0;
        options.setup.config.flaws = self.flaws();
        if self.needs_administrators() {
            options.setup.spares = 2;
            options.government =
                Some(Government { administrators: 2, loses: self == Self::LeftUnsaid, think_ms: 300 });
            options.duration_us = 12_000_000;
        }
        if self.needs_reaping() {
            options.setup = options.setup.clone().reaping();
            options.setup.nodes = 5;
            let manners = &mut options.manners;
            manners.keys = 3;
            manners.writes_per_mille = 350;
            manners.blind_per_mille = 200;
            manners.clears_per_mille = 600;
            manners.season_ms = Some(4_000);
            manners.patience_max_ms = 1_200;
            options.often = 2;
            options.duration_us = 25_000_000;
        }
        if self.needs_fallbacks() {
            options.setup.nodes = 5;
            options.manners.keys = 1;
            options.duration_us = 20_000_000;
        }
        match self {
            Self::StartsUncounted
            | Self::LackStaysNoted
            | Self::OwnClockDecides
            | Self::GossipsWithoutPause
            | Self::HidesHigherStamp
            | Self::TtlChangeIsAWrite
            | Self::RestampsDuplicates
            | Self::StatusGrowsOld => options.is_thorough = true,
            Self::ScansOneReplica | Self::ScanOmitsTombstones => {
                (options.is_thorough, options.setup.nodes) = (true, 3);
                (options.manners.keys, options.manners.clears_per_mille) = (16, 600);
            }
            Self::IgnoresNewAddresses => options.setup.learns_addresses = true,
            Self::NeverWaitsLonger => {
                options.setup.record_us = 60_000;
                options.setup.config.handoff_window = 64;
                options.manners.keys = 24;
            }
            Self::SyncedTooEarly | Self::BufferedSaidToBeSynced => options.setup.disk_slowness = 30,
            Self::ActorReused => {
                options.setup.disk_slowness = 30;
                options.manners.keys = 10;
            }
            Self::AbsenceAlwaysCounts => {
                options.setup.nodes = 5;
                options.setup.delay_max_us = 50_000;
                options.manners.quorums = Some((1, 3));
                options.manners.keys = 6;
                options.manners.think_ms = 20;
                options.manners.clients = 12;
            }
            // What was written before the forgetting has to live on beside what comes after it.
            Self::MinterOutlivesForgetting => {
                options.manners.blind_per_mille = 1_000;
                options.manners.think_ms = 300;
            }
            // So few writes for a key that its record forgets no id by itself.
            Self::RetrySaidToBeSentOnce => {
                options.setup.nodes = 3;
                options.manners.keys = 16;
                options.manners.blind_per_mille = 100;
            }
            Self::ForgetsWhatCameSince => options.setup.delay_max_us = 200_000,
            // Where nobody can stand in for others, who was away is told of what came meanwhile by those who hold it.
            Self::ReapsOnATimer => options.setup.nodes = 3,
            Self::ReadsLagBehind => {
                options.setup.disk_slowness = 50;
                options.manners.quorums = Some((3, 1));
            }
            _ => self.expose_consensus(options),
        }
        self.expose_typed(options);
    }

    fn classes(self) -> &'static [Class] {
        match self {
            Self::SyncedTooEarly | Self::BufferedSaidToBeSynced => &[Class::Blackout],
            Self::ActorReused => &[Class::PowerCut],
            Self::SeedReused => &[Class::PowerCut, Class::Kill],
            Self::SingleClockExpiry => &[Class::ClockJump, Class::Kill],
            Self::MinterOutlivesForgetting => &[Class::OwnersAway],
            Self::HintForgottenWhenSent => &[Class::OwnersAway, Class::Loss],
            Self::ForgetsWhatCameSince => &[Class::OneWay, Class::Split],
            Self::AbsenceAlwaysCounts => &[Class::Wipe],
            Self::DamageIsAbsence => &[Class::Damage],
            Self::DifferencesHidden => &[Class::Kill, Class::Wipe],
            Self::UnknownSaidToBeRefused => &[Class::Split, Class::Loss, Class::OneWay],
            Self::IgnoresAccepted | Self::IgnoresBallots => {
                &[Class::Split, Class::OneWay, Class::Clog, Class::Kill]
            }
            Self::CountsJoiners | Self::FillsNothing | Self::DropsEarly => {
                &[Class::Split, Class::OneWay, Class::Loss, Class::Kill]
            }
            Self::ForgetsHintsOfLeavers => &[Class::OwnersAway, Class::Split, Class::Kill],
            Self::ResendsAfterSilence
            | Self::ResendsIncrements
            | Self::ReapsEntries
            | Self::RetryRenamed
            | Self::HidesHigherStamp
            | Self::TtlChangeIsAWrite => &[Class::Loss, Class::SlowNetwork],
            Self::RestampsDuplicates => &[Class::Freeze, Class::SlowDisk],
            Self::RetrySaidToBeSentOnce => &[Class::Split, Class::OneWay],
            Self::LeavesForgotten
            | Self::RestampsTotals
            | Self::CutsTypedClocks
            | Self::RemovesUnseen
            | Self::SkipsRead
            | Self::ResetsAtNow
            | Self::ExpiresDuringMerge
            | Self::RepliesNotMerged
            | Self::ScansOneReplica
            | Self::ScanOmitsTombstones => &[Class::Loss, Class::Split],
            Self::ReapsOnATimer => &[Class::Split, Class::Kill, Class::Freeze],
            Self::ReapsOverLeftovers => &[Class::OwnersAway, Class::Rift],
            Self::StampsIgnored => &[Class::Stragglers],
            Self::RestoresUnnoticed => &[Class::Restore],
            Self::PlainVectors
            | Self::BareWriteShipped
            | Self::MergeOverwrites
            | Self::ForgedContextBelieved
            | Self::ReadsLagBehind
            | Self::ConflictsForgotten
            | Self::GarbageForgotten
            | Self::OwnClockDecides
            | Self::GossipsWithoutPause
            | Self::StatusGrowsOld
            | Self::ListsTooFewKeys
            | Self::CallsWaitingStalled
            | Self::ReadThenWrite
            | Self::PartitionActor
            | Self::KeepsEmptiedTtl
            | Self::RestoresByIncrement
            | Self::LeftUnsaid => &[],
            Self::IgnoresNewAddresses => &[Class::Move],
            Self::BootsForgotten | Self::StartsUncounted | Self::LackStaysNoted => {
                &[Class::Wipe, Class::Kill]
            }
            Self::NeverWaitsLonger | Self::IgnoresPending | Self::FallbackVotes => {
                &[Class::Split, Class::Kill]
            }
        }
    }

    fn needs_fallbacks(self) -> bool {
        matches!(
            self,
            Self::MinterOutlivesForgetting | Self::HintForgottenWhenSent | Self::ForgetsWhatCameSince
        )
    }
}
