//! The faults and workloads that expose each mutant.

use super::Mutant;
use crate::administrators::AdminWorkload;
use crate::fault::Class;
use crate::options::Options;

impl Mutant {
    /// Whether only a ring change exposes it.
    fn needs_administrators(self) -> bool {
        matches!(
            self,
            Self::IgnoresAccepted
                | Self::IgnoresBallots
                | Self::CountsJoiners
                | Self::FillsNothing
                | Self::StayersSkipFilling
                | Self::OneWriteQuorum
                | Self::DropsEarly
                | Self::ForgetsHintsOfLeavers
                | Self::LeftUnsaid
                | Self::CallsWaitingStalled
        )
    }

    /// Whether only tombstone purges expose it.
    fn needs_purging(self) -> bool {
        matches!(
            self,
            Self::ReapsOnATimer
                | Self::StampsIgnored
                | Self::RestoresUnnoticed
                | Self::GarbageForgotten
                | Self::ReapsEntries
        )
    }

    /// Sets the options that expose it: suitable faults, and busy clients on few keys.
    pub(crate) fn expose(self, options: &mut Options) {
        options.classes = self.classes().to_vec();
        options.often = 8;
        options.client_workload.clients = 5;
        options.client_workload.think_ms = 40;
        options.client_workload.buffers = false;
        options.admin_workload = None;
        options.setup.spares = 0;
        options.setup.config.flaws = self.flaws();
        if self.needs_administrators() {
            options.setup.spares = 2;
            options.admin_workload =
                Some(AdminWorkload { administrators: 2, loses: self == Self::LeftUnsaid, think_ms: 300 });
            options.duration_us = 12_000_000;
        }
        if self.needs_purging() {
            options.setup = options.setup.clone().with_purging();
            options.setup.nodes = 5;
            let client_workload = &mut options.client_workload;
            client_workload.keys = 3;
            client_workload.writes_per_mille = 350;
            client_workload.blind_per_mille = 200;
            client_workload.clears_per_mille = 600;
            client_workload.season_ms = Some(4_000);
            client_workload.timeout_max_ms = 1_200;
            options.often = 2;
            options.duration_us = 25_000_000;
        }
        if self.needs_fallbacks() {
            options.setup.nodes = 5;
            options.client_workload.keys = 1;
            options.duration_us = 20_000_000;
        }
        match self {
            Self::StartsUncounted
            | Self::LackStaysNoted
            | Self::OwnClockDecides
            | Self::GossipsWithoutPause
            | Self::RestampsDuplicates
            | Self::StatusGrowsOld => options.is_thorough = true,
            Self::HidesHigherStamp | Self::TtlChangeIsAWrite => {
                options.is_thorough = true;
                options.setup.has_commands_as_puts = true;
            }
            Self::ScansOneReplica | Self::ScanOmitsTombstones => {
                options.is_thorough = true;
                options.setup.nodes = 3;
                options.client_workload.keys = 16;
                options.client_workload.clears_per_mille = 600;
            }
            Self::IgnoresNewAddresses => options.setup.learns_addresses = true,
            Self::NeverWaitsLonger => {
                options.setup.record_us = 100_000;
                options.setup.config.handoff_window = 64;
                options.client_workload.keys = 48;
            }
            Self::SyncedTooEarly | Self::BufferedSaidToBeSynced => options.setup.disk_slowness = 30,
            // Hints must outlast an exchange between their owners.
            Self::SyncsDespiteHints => {
                options.setup.nodes = 5;
                options.setup.record_us = 100_000;
                options.setup.config.handoff_window = 1;
                options.client_workload.keys = 48;
            }
            Self::ActorReused => {
                options.setup.disk_slowness = 30;
                options.client_workload.keys = 10;
            }
            Self::AbsenceAlwaysCounts => {
                options.setup.nodes = 5;
                options.setup.delay_max_us = 50_000;
                options.client_workload.quorums = Some((1, 3));
                options.client_workload.keys = 6;
                options.client_workload.think_ms = 20;
                options.client_workload.clients = 12;
            }
            // Writes from before the hint's deletion must survive as siblings of later ones.
            Self::MinterOutlivesForgetting => {
                options.client_workload.blind_per_mille = 1_000;
                options.client_workload.think_ms = 300;
            }
            // Few writes per key, so that no record overflows its list of request ids.
            Self::RetrySaidToBeSentOnce => {
                options.setup.nodes = 3;
                options.client_workload.keys = 16;
                options.client_workload.blind_per_mille = 100;
            }
            Self::ForgetsWhatCameSince => options.setup.delay_max_us = 200_000,
            // Without fallbacks, a returning node gets missed writes only from the other owners.
            Self::ReapsOnATimer => options.setup.nodes = 3,
            Self::ReadsLagBehind => {
                options.setup.disk_slowness = 50;
                options.client_workload.quorums = Some((3, 1));
            }
            _ => self.expose_consensus(options),
        }
        self.expose_typed(options);
        self.expose_replication(options);
        self.expose_distance(options);
        self.expose_races(options);
        self.expose_overload(options);
    }

    fn classes(self) -> &'static [Class] {
        match self {
            Self::SyncedTooEarly | Self::BufferedSaidToBeSynced => &[Class::Blackout],
            Self::ActorReused => &[Class::PowerCut],
            Self::SeedReused => &[Class::PowerCut, Class::Kill],
            Self::SingleClockExpiry => &[Class::ClockJump, Class::Kill],
            Self::MinterOutlivesForgetting => &[Class::OwnersAway],
            Self::HintForgottenWhenSent | Self::SyncsDespiteHints => &[Class::OwnersAway, Class::Loss],
            Self::ForgetsWhatCameSince => &[Class::OneWay, Class::Split],
            Self::AbsenceAlwaysCounts => &[Class::Wipe],
            Self::DamageIsAbsence => &[Class::Damage],
            Self::DifferencesHidden => &[Class::Kill, Class::Wipe],
            Self::UnknownSaidToBeRefused => &[Class::Split, Class::Loss, Class::OneWay],
            Self::IgnoresAccepted | Self::IgnoresBallots => {
                &[Class::Split, Class::OneWay, Class::Clog, Class::Kill]
            }
            Self::CountsJoiners
            | Self::FillsNothing
            | Self::StayersSkipFilling
            | Self::OneWriteQuorum
            | Self::DropsEarly => &[Class::Split, Class::OneWay, Class::Loss, Class::Kill],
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
            | Self::DigestTrusted
            | Self::ScansOneReplica
            | Self::ScanOmitsTombstones => &[Class::Loss, Class::Split],
            Self::ReapsOnATimer => &[Class::Split, Class::Kill, Class::Freeze],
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
            | Self::PutsSkipQueue
            | Self::SkipsHandover
            | Self::IgnoresEpochs
            | Self::IgnoresAge
            | Self::FailsReroutedPuts
            | Self::WithholdsUnknownOutcomes
            | Self::UnboundedQueue
            | Self::HidesSlowDisk
            | Self::IgnoresOutliers
            | Self::RestartsTimeouts
            | Self::AdmitsAnySize
            | Self::OneAncestorForAll
            | Self::SupersedesUnshown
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
