//! Mutation tests for the checks: each mutant breaks one protocol rule and must be caught.
//!
//! Most mutants alter the core's inputs or effects, so the core needs no switch for them.

mod consensus;
mod distance;
mod exposure;
mod flaws;
mod messages;
mod overload;
mod past;
mod races;
mod replication;
mod store;
mod typed;

use std::sync::Arc;

use dynamo_core::record::{Encoded, Record};

use crate::check::Check;

pub(crate) use messages::{receiving, replying, sending};
pub use past::PastBug;
pub(crate) use store::{empty_store, lags, minters_from_disk, raising, reached, run, storing};
pub(crate) use typed::tamper;

/// A deliberate bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// P2: the store reports a write as synced as soon as it is applied.
    SyncedTooEarly,
    /// P1, C1: a restarted node resumes the actor and counter that it finds on disk.
    ActorReused,
    /// P1: every start of a node has the same random seed.
    SeedReused,
    /// P1: an actor stays in use after a hint with its writes is deleted.
    MinterOutlivesForgetting,
    /// P1: only the newest sibling is replicated, under the whole record's clock.
    BareWriteShipped,
    /// §4.4 without dots: a write supersedes all earlier writes of its coordinator.
    PlainVectors,
    /// P2, C2: an incoming record overwrites the stored one instead of merging.
    MergeOverwrites,
    /// P3: a retry has another request id.
    RetryRenamed,
    /// P3: a client reports a retried put as never retried.
    RetrySaidToBeSentOnce,
    /// P4: a forged context is accepted.
    ForgedContextBelieved,
    /// P7: "not found" counts from a replica that has not caught up.
    AbsenceAlwaysCounts,
    /// P7: anti-entropy finds no differences.
    DifferencesHidden,
    /// P3: an unknown outcome is reported as nothing written.
    UnknownSaidToBeRefused,
    /// P8: a hint is deleted as soon as it is sent.
    HintForgottenWhenSent,
    /// P8: a hint is deleted even if it has changed since it was sent.
    ForgetsWhatCameSince,
    /// P15: merges do not update the Merkle leaves.
    LeavesForgotten,
    /// P11: buffered writes are reported as synced.
    BufferedSaidToBeSynced,
    /// C4: a corrupt row reads as "not found".
    DamageIsAbsence,
    /// §4.5: a get returns the first response instead of merging all of them.
    RepliesNotMerged,
    /// P10: the digest of a far replica counts though the coordinator lacks its record.
    DigestTrusted,
    /// M4: a node ignores its higher boot numbers that peers report.
    BootsForgotten,
    /// M5: a former member gets no eviction notice.
    LeftUnsaid,
    /// P12: a proposer ignores accepted values and proposes its own.
    IgnoresAccepted,
    /// P12: an acceptor takes a ballot below the one that it has promised.
    IgnoresBallots,
    /// P14: a new owner counts towards the old list too.
    CountsJoiners,
    /// P14: a new owner reports its transfer complete without fetching any data.
    FillsNothing,
    /// P14: when the replication factor changes, owners that stay count as complete.
    StayersSkipFilling,
    /// P14: a write needs the cluster's W of each list, whatever its length.
    OneWriteQuorum,
    /// P14: an old copy is deleted without verification.
    DropsEarly,
    /// P24: a sync point ignores the hints that members hold.
    SyncsDespiteHints,
    /// P8: hints for a former owner are discarded.
    ForgetsHintsOfLeavers,
    /// P9: tombstones are purged after a delay, even with members down.
    ReapsOnATimer,
    /// P9: a store accepts records that were read before its purge epoch.
    StampsIgnored,
    /// P9: a restored store does not notice that it has missed purges.
    RestoresUnnoticed,
    /// P2: some reads see only synced data instead of all applied data.
    ReadsLagBehind,
    /// The conflict index is not maintained.
    ConflictsForgotten,
    /// The index of purgeable records is not maintained.
    GarbageForgotten,
    /// M4: a node takes its boot number from its own counter, ignoring what peers have reported.
    StartsUncounted,
    /// P7: the data loss flag stays set after a rebuild.
    LackStaysNoted,
    /// Timeouts never back off, so slow work restarts forever.
    NeverWaitsLonger,
    /// P5: a coordinator decides expiry by its own clock.
    OwnClockDecides,
    /// P5: a replica does not report that it holds a higher stamp.
    HidesHigherStamp,
    /// P5: a change of TTL is stamped like a new write.
    TtlChangeIsAWrite,
    /// P5: a coordinator stamps above what it holds, so that a late duplicate wins.
    RestampsDuplicates,
    /// An idle node gossips continuously.
    GossipsWithoutPause,
    /// A node's status never changes after its first report.
    StatusGrowsOld,
    /// A page of keys omits its last key.
    ListsTooFewKeys,
    /// P16: a scan lists its coordinator's replica alone.
    ScansOneReplica,
    /// P16: replicas leave deletions out of a scan.
    ScanOmitsTombstones,
    /// A member is dialled at its address in the metadata, even after it announces a new one.
    IgnoresNewAddresses,
    /// A node with no progress to report yet reports the ring change as stalled.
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
    /// P19: replicas accept any epoch.
    IgnoresEpochs,
    /// P22: a late write runs like any other.
    IgnoresAge,
    /// P19: a put that has left its first coordinator fails.
    FailsReroutedPuts,
    /// A gateway learns of an update's unknown outcome only at its deadline.
    WithholdsUnknownOutcomes,
    /// All messages on a link share one queue, in which none expires, and nodes do not know its length.
    UnboundedQueue,
    /// A node does not tell its peers that its disk is slow.
    HidesSlowDisk,
    /// A slow node keeps coordinating for as long as it answers probes.
    IgnoresOutliers,
    /// The timeout of a forwarded write begins when it is read.
    RestartsTimeouts,
    /// Admission control does not count bytes.
    AdmitsAnySize,
    /// P23: the oldest ancestor of any two siblings is given for all pairs.
    OneAncestorForAll,
    /// P5: a write marks as replaced what lost in its reader's merge. Only a script catches it.
    SupersedesUnshown,
}

impl Mutant {
    /// The mutants that seeds catch, with their names and the checks that should catch them.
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
        (Self::SyncsDespiteHints, "syncs-despite-hints", &[Check::Warned]),
        (Self::DropsEarly, "drops-early", &[Check::OldCopyLast]),
        (Self::ForgetsHintsOfLeavers, "forgets-hints-of-leavers", &[Check::HintHome]),
        (Self::ReapsOnATimer, "reaps-on-a-timer", &[Check::StaysDeleted]),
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
        (Self::IgnoresEpochs, "ignores-epochs", &[Check::OneOrder]),
        (Self::IgnoresAge, "ignores-age", &[Check::Undone]),
        (Self::FailsReroutedPuts, "fails-rerouted-puts", &[Check::Service]),
        (Self::WithholdsUnknownOutcomes, "withholds-unknown-outcomes", &[Check::UpdateLatency]),
        (Self::UnboundedQueue, "unbounded-queue", &[Check::Recovery]),
        (Self::HidesSlowDisk, "hides-slow-disk", &[Check::Recovery]),
        (Self::IgnoresOutliers, "ignores-outliers", &[Check::PlainLatency, Check::UpdateLatency]),
        (Self::RestartsTimeouts, "restarts-timeouts", &[Check::Deadline, Check::Undone]),
        (Self::AdmitsAnySize, "admits-any-size", &[Check::Admission]),
        (Self::OneAncestorForAll, "one-ancestor-for-all", &[Check::Ancestor]),
    ];

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(_, known, _)| *known == name).map(|(mutant, _, _)| *mutant)
    }

    /// Its name for `--mutant`.
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(mutant, _, _)| *mutant == self).map_or("", |(_, name, _)| name)
    }
}

fn decoded(encoded: &Encoded) -> Arc<Record> {
    Arc::new(encoded.decode().expect("a coordinator has encoded it"))
}
