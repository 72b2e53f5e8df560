//! Mutation tests for the checks: each mutant breaks one protocol rule and must be caught.
//!
//! Most mutants alter the core's inputs or effects, so the core needs no switch for them.

mod consensus;
mod distance;
mod exposure;
mod flaws;
mod messages;
mod races;
mod replication;
mod store;
mod typed;

use std::sync::Arc;

use dynamo_core::record::{Encoded, Record};

use crate::check::Check;

pub(crate) use messages::{hearing, replying, sending};
pub(crate) use store::{empty_store, lags, minters_from_disk, raising, reached, run, storing};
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
    /// P10: the digest of a far replica counts though the coordinator lacks its record.
    DigestTrusted,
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
    /// P14: when the replication factor changes, owners that stay count as complete.
    StayersSkipFilling,
    /// P14: a write needs the cluster's W of each list, whatever its length.
    OneWriteQuorum,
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
    /// P19: a put does not wait in its key's queue.
    PutsSkipQueue,
    /// P19: a new coordinator does not wait for the previous one.
    SkipsHandover,
    /// P19: updates run between the two rounds of an outranked put.
    FreesOutrankedTurn,
    /// P5: a write marks as replaced what lost in its reader's merge. Only a script catches it.
    SupersedesUnshown,
}

impl Mutant {
    /// Those that seeds catch, with their names and the checks that are meant to catch them.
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
        (Self::DigestTrusted, "digest-trusted", &[Check::QuorumRead]),
        (Self::BootsForgotten, "boots-forgotten", &[Check::BootsGrow]),
        (Self::LeftUnsaid, "left-unsaid", &[Check::StaysOut]),
        (Self::IgnoresAccepted, "ignores-accepted", &[Check::OneRing]),
        (Self::IgnoresBallots, "ignores-ballots", &[Check::OneRing]),
        (Self::CountsJoiners, "counts-joiners", &[Check::QuorumRead, Check::NewOwnersWhole]),
        (Self::FillsNothing, "fills-nothing", &[Check::QuorumRead, Check::NewOwnersWhole]),
        (Self::StayersSkipFilling, "stayers-skip-filling", &[Check::QuorumRead, Check::NewOwnersWhole]),
        (Self::OneWriteQuorum, "one-write-quorum", &[Check::QuorumRead, Check::NewOwnersWhole]),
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
        (Self::PutsSkipQueue, "puts-skip-queue", &[Check::OneOrder]),
        (Self::SkipsHandover, "skips-handover", &[Check::OneOrder]),
        (Self::FreesOutrankedTurn, "frees-outranked-turn", &[Check::OneOrder]),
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

fn decoded(encoded: &Encoded) -> Arc<Record> {
    Arc::new(encoded.decode().expect("a coordinator has encoded it"))
}
