//! The read that precedes a convergent update. It answers no client, and the write that follows is its read repair.

use dynamo_types::error::Failure;
use dynamo_types::wire::trace::TraceEvent;

use super::super::settings::Settings;
use super::super::{RequestParams, Step};
use super::Get;
use crate::context::Context;
use crate::ids::OpId;
use crate::record::Read;
use crate::record::row::Row;
use crate::tally::Verdict;
use crate::view::View;

impl Get {
    /// Starts a read that ends as soon as its quorum is reached or lost.
    pub(in crate::coordinator) fn for_update(
        cx: &mut Context<'_>,
        view: View<'_>,
        op: OpId,
        params: RequestParams,
        row: &Row,
        settings: Settings,
    ) -> (Box<Self>, Step) {
        let mut get = Self::new(cx, view, params, row.clone(), settings);
        let step = get.ask(cx, view, op).map_or(Step::Done, |()| Step::Wait(get.next_wake()));
        (get, step)
    }

    pub(in crate::coordinator) fn take_events(&mut self) -> Vec<TraceEvent> {
        self.log.take_events()
    }

    /// Whether it missed its quorum for lack of memory. An update then has to wait, instead of running without the read.
    pub(in crate::coordinator) fn lacks_memory(&self) -> bool {
        self.memory_refusals > 0 && self.attempt.tally.verdict() != Verdict::Reached
    }

    /// Whether a majority of the key's owners in this site have responded. A quorum can also consist of fallbacks.
    pub(in crate::coordinator) fn has_read_majority(&self, view: View<'_>) -> bool {
        let owners = view.local_readers_of(&self.row);
        let read = owners.iter().filter(|owner| self.attempt.intact_owners.contains(owner));
        2 * read.count() > owners.len()
    }

    /// The merged responses, and the failure if there was no quorum.
    pub(in crate::coordinator) fn into_read(self) -> (Option<Read>, Option<Failure>) {
        let needed = self.attempt.tally.needed();
        let reached = self.attempt.tally.reached();
        let uncompared = self.attempt.uncompared;
        let failure = Failure::QuorumNotMet { needed, reached, uncompared };
        (
            self.attempt.merged.zip(self.attempt.purge_epoch),
            (self.attempt.tally.verdict() != Verdict::Reached).then_some(failure),
        )
    }
}
