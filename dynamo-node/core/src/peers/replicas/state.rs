//! How far a node can trust its replica of one partition, and the events that change that (rules P7 and P17).
//!
//! These events change the state:
//!
//! | Event | Raised when |
//! |---|---|
//! | Receive | The metadata assigns the replica writes, but no reads. |
//! | HandOver | It assigns reads too, after a transfer that this incarnation completed. |
//! | Doubt | It assigns reads without such a transfer, as after a restart. |
//! | Release | It assigns the replica nothing. |
//! | LoseData | The store reports data loss. |
//! | Quarantine | The replica's records are quarantined (P9). |
//! | CatchUp | Repairs have satisfied the rules above. |
//! | RecoverVotes | Repairs have satisfied the rules of P17. |
//!
//! States are not stored. Every start takes a held replica from Absent through *Receive*, then *LoseData* if a loss is
//! recorded, and then *Doubt* if it serves reads.

use crate::interface::message::ReadValidity;

/// The state of one replica. It is not stored: a start derives it from the metadata and the recorded data loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum ReplicaState {
    /// The node takes no part. It may still have an old copy, which `transfer` hands over and deletes.
    #[default]
    Absent,
    /// It takes writes and votes, but serves no reads: a new owner before the handover, or an old one after it.
    Receiving,
    /// Like `Receiving`, but leftovers of an earlier ownership are quarantined. It votes once its transfer is complete.
    Quarantining,
    /// Like `Receiving`, but it has lost data. It votes once it has repaired from every owner.
    Damaged,
    /// It serves reads, but may have missed writes. Its "not found" does not count.
    Stale,
    /// It has lost data. None of its responses count, and it does not vote.
    Rebuilding,
    /// It has every acknowledged write again, but may lack votes that a proposer still counts.
    Abstaining,
    Current,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    /// The metadata sends it writes, but no reads.
    Receive,
    /// The metadata sends it reads, after a transfer that this incarnation completed.
    HandOver,
    /// The metadata sends it reads, and nothing shows that it has every write.
    Doubt,
    /// The metadata sends it nothing.
    Release,
    LoseData,
    /// It is two purge epochs behind (rule P9).
    Quarantine,
    CatchUp,
    RecoverVotes,
}

impl ReplicaState {
    pub(super) const COUNT: usize = 8;

    /// The only transitions. The protocol page has them as a table.
    pub(super) fn after(self, event: Event) -> Self {
        use ReplicaState::{
            Absent, Abstaining, Current, Damaged, Quarantining, Rebuilding, Receiving, Stale,
        };
        match (event, self) {
            (Event::Release, _) => Absent,
            (Event::Receive, Absent | Stale | Current) | (Event::RecoverVotes, Quarantining | Damaged) => {
                Receiving
            }
            (Event::Quarantine, Receiving) => Quarantining,
            (Event::Receive, Rebuilding | Abstaining)
            | (Event::LoseData, Receiving)
            | (Event::LoseData | Event::Quarantine, Quarantining) => Damaged,
            (Event::Doubt, Receiving | Current) => Stale,
            (Event::Doubt, Quarantining | Damaged | Abstaining)
            | (Event::LoseData | Event::Quarantine, Stale | Abstaining | Current) => Rebuilding,
            (Event::HandOver, Damaged) | (Event::CatchUp, Rebuilding) => Abstaining,
            (Event::HandOver, Receiving | Quarantining)
            | (Event::CatchUp, Stale)
            | (Event::RecoverVotes, Abstaining) => Current,
            _ => self,
        }
    }

    pub(super) fn serves_reads(self) -> bool {
        matches!(self, Self::Stale | Self::Rebuilding | Self::Abstaining | Self::Current)
    }

    /// Whether it serves reads, and has yet to catch up.
    pub(super) fn is_behind(self) -> bool {
        matches!(self, Self::Stale | Self::Rebuilding)
    }

    pub(crate) fn lacks_votes(self) -> bool {
        matches!(self, Self::Quarantining | Self::Damaged | Self::Rebuilding | Self::Abstaining)
    }

    /// Which of its responses count, if it serves reads.
    pub(crate) fn validity(self) -> ReadValidity {
        match self {
            Self::Stale => ReadValidity::CatchingUp,
            Self::Rebuilding => ReadValidity::LostData,
            _ => ReadValidity::CaughtUp,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Event::{CatchUp, Doubt, HandOver, LoseData, Quarantine, Receive, RecoverVotes, Release};
    use super::ReplicaState::{
        Absent, Abstaining, Current, Damaged, Quarantining, Rebuilding, Receiving, Stale,
    };
    use super::*;

    const STATES: [ReplicaState; ReplicaState::COUNT] =
        [Absent, Receiving, Quarantining, Damaged, Stale, Rebuilding, Abstaining, Current];
    const EVENTS: [Event; 8] =
        [Receive, HandOver, Doubt, Release, LoseData, Quarantine, CatchUp, RecoverVotes];

    #[test]
    fn the_protocol_page_lists_every_transition() {
        let page = include_str!("../../../../../shared/docs/internals/protocol.md");
        for state in STATES {
            let cell = |event| {
                let next = state.after(event);
                if next == state { " ".to_owned() } else { format!(" {next:?} ") }
            };
            let row = format!("| **{state:?}** |{}|", EVENTS.map(cell).join("|"));
            assert!(page.contains(&row), "the page lacks this row:\n{row}");
        }
        let header = EVENTS.map(|event| format!("{event:?}")).join(" | ");
        assert!(page.contains(&header), "the page lacks this header:\n{header}");
    }

    #[test]
    fn a_replica_that_lost_data_votes_again_only_after_a_repair() {
        for state in [Damaged, Rebuilding, Abstaining] {
            for event in EVENTS.into_iter().filter(|event| ![Release, RecoverVotes].contains(event)) {
                assert!(state.after(event).lacks_votes(), "{state:?} after {event:?}");
            }
        }
    }
}
