//! Times an operation for the latency metrics.

use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::rpc::Answer;

use crate::context::Context;
use crate::interface::measure::{Ending, Kind, Measure};
use crate::record::row::Row;
use crate::tally::Verdict;
use crate::time::Instant;

/// An operation's start time and number of counted responses.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stopwatch {
    kind: Kind,
    partition: PartitionId,
    pub(super) began: Instant,
    counted: u8,
    is_decided: bool,
}

impl Stopwatch {
    pub(super) fn start(cx: &Context<'_>, kind: Kind, partition: PartitionId) -> Self {
        Self { kind, partition, began: cx.now.monotonic, counted: 0, is_decided: false }
    }

    /// Records a response that counted. `verdict` is the quorum's state after it.
    pub(super) fn counted(&mut self, cx: &mut Context<'_>, node: NodeId, verdict: Verdict) {
        self.counted = self.counted.saturating_add(1);
        let decided = !self.is_decided && verdict == Verdict::Reached;
        self.is_decided |= decided;
        let after_us = self.elapsed_us(cx);
        let Self { kind, partition, counted: rank, .. } = *self;
        cx.measure(Measure::Counted { kind, partition, node, rank, decided, after_us });
    }

    /// Records the response to the client.
    pub(super) fn answered(
        &self,
        cx: &mut Context<'_>,
        row: &Row,
        bytes: usize,
        result: Result<&Answer, &Failure>,
    ) {
        let ending = match result {
            Ok(_) => Ending::Done,
            Err(failure) if failure.outcome() == Outcome::Unknown => Ending::Unknown,
            Err(_) => Ending::Failed,
        };
        cx.measure(Measure::Answered {
            kind: self.kind,
            ending,
            token: row.token(),
            partition: self.partition,
            row: row.clone(),
            bytes: bytes as u64,
            after_us: self.elapsed_us(cx),
        });
    }

    fn elapsed_us(&self, cx: &Context<'_>) -> u64 {
        cx.now.monotonic.0.saturating_sub(self.began.0)
    }
}
