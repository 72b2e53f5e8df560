//! The mutants that need a switch in the core.

use dynamo_core::flaws::Flaws;

use super::Mutant;

impl Mutant {
    /// The switches that enable it in the core.
    pub(crate) fn flaws(self) -> Flaws {
        let mut flaws = Flaws::default();
        match self {
            Self::IgnoresAccepted => flaws.ignores_accepted = true,
            Self::IgnoresBallots => flaws.ignores_ballots = true,
            Self::CountsJoiners => flaws.counts_joiners = true,
            Self::FillsNothing => flaws.fills_nothing = true,
            Self::StayersSkipFilling => flaws.stayers_skip_filling = true,
            Self::OneWriteQuorum => flaws.one_write_quorum = true,
            Self::SyncsDespiteHints => flaws.syncs_despite_hints = true,
            Self::DropsEarly => flaws.drops_early = true,
            Self::ForgetsHintsOfLeavers => flaws.forgets_hints_of_leavers = true,
            Self::ReapsOnATimer => flaws.purges_on_a_timer = true,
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
            Self::PutsSkipQueue => flaws.puts_skip_queue = true,
            Self::SkipsHandover => flaws.skips_handover = true,
            Self::IgnoresEpochs => flaws.ignores_epochs = true,
            Self::IgnoresAge => flaws.ignores_age = true,
            Self::IgnoresOutliers => flaws.ignores_outliers = true,
            Self::RestartsTimeouts => flaws.restarts_timeouts = true,
            Self::AdmitsAnySize => flaws.admits_any_size = true,
            _ => {}
        }
        flaws
    }
}
