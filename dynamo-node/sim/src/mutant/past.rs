//! Bugs that the core once had. Unlike other mutants they get no tailored options, so they measure the generator.

use clap::ValueEnum;
use dynamo_core::flaws::Flaws;

/// Each is described at its switch in [`Flaws`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PastBug {
    IgnoresIdleJoiners,
    ClearsLossEarly,
    SkipsUnreadableRows,
    KeepsHintsAsOwn,
    SupersedesUnreadPuts,
    HandsOverWithoutId,
    HidesRollback,
    NeverSettles,
    AbandonsRounds,
    FreesTurnWhenMisplaced,
}

impl PastBug {
    /// Reverts its fix.
    pub fn enable(self, flaws: &mut Flaws) {
        match self {
            Self::IgnoresIdleJoiners => flaws.ignores_idle_joiners = true,
            Self::ClearsLossEarly => flaws.clears_loss_early = true,
            Self::SkipsUnreadableRows => flaws.skips_unreadable_rows = true,
            Self::KeepsHintsAsOwn => flaws.keeps_hints_as_own = true,
            Self::SupersedesUnreadPuts => flaws.supersedes_unread_puts = true,
            Self::HandsOverWithoutId => flaws.hands_over_without_id = true,
            Self::HidesRollback => flaws.hides_rollback = true,
            Self::NeverSettles => flaws.never_settles = true,
            Self::AbandonsRounds => flaws.abandons_rounds = true,
            Self::FreesTurnWhenMisplaced => flaws.frees_turn_when_misplaced = true,
        }
    }
}
