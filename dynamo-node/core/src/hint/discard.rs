//! Discards the hints for an unreachable node at an administrator's request.
//!
//! A hint may be one of a write's W copies (rule P8). So each record is first sent to the other owners, and
//! deleted only when W of them have synced it. The absent node later gets it by anti-entropy (rule P7).
//! Deleting unconfirmed hints can lose data and must be requested explicitly.

use dynamo_types::error::Failure;
use dynamo_types::id::NodeId;
use dynamo_types::wire::hint::HintDrop;

use crate::context::Context;
use crate::record::row::Row;
use crate::tally::{Tallies, Verdict};
use crate::time::Now;
use crate::view::View;

/// The progress of one `hint drop`.
#[derive(Debug, Clone)]
pub(super) struct Discard(HintDrop);

impl Discard {
    /// Starts dropping an owner's hints. Fails if the owner is up, since they are then being delivered.
    pub(super) fn begin(
        cx: &Context<'_>,
        view: View<'_>,
        owner: NodeId,
        accepts_loss: bool,
    ) -> Result<Self, Failure> {
        if view.members.is_up(owner) {
            let name = view.state().name_of(owner);
            let reason = format!("{name} is up, and its hints are being delivered; nothing was dropped");
            return Err(Failure::Refused { reason });
        }
        Ok(Self(HintDrop {
            owner,
            accepts_loss,
            started_ms: cx.now.wall.0,
            ended_ms: None,
            forgotten: 0,
            stays: 0,
            reason: None,
        }))
    }

    /// Whether hints are deleted without being replicated first.
    pub(super) fn accepts_loss(&self) -> bool {
        self.0.accepts_loss
    }

    /// The other owners that must acknowledge this row, and their quorum. `None`: too few are up, so the hint
    /// is kept.
    pub(super) fn confirmers(&mut self, view: View<'_>, row: &Row) -> Option<(Vec<NodeId>, Tallies)> {
        let list = view.handoff_list(row);
        let state = view.state();
        let answers = |node: &NodeId| *node != self.0.owner && view.members.is_up(*node);
        let others: Vec<NodeId> = list.holders.iter().copied().filter(answers).collect();
        let mut tallies = Tallies::new(&list.lists, |list| state.handoff_quorum(list, row.bucket()));
        others.iter().for_each(|&node| tallies.await_node(node, node));
        if tallies.verdict() == Verdict::Lost {
            self.0.stays += 1;
            let few = format!("some keys have fewer than {} other replicas reachable", tallies.needed());
            self.0.reason.get_or_insert(few);
            return None;
        }
        Some((others, tallies))
    }

    /// Counts one deleted hint.
    pub(super) fn forgot(&mut self) {
        self.0.forgotten += 1;
    }

    /// Marks the drop as finished. `left` hints were attempted but remain.
    pub(super) fn end(&mut self, now: Now, left: usize, reason: Option<&str>) {
        self.0.ended_ms = Some(now.wall.0);
        self.0.stays += left as u64;
        if let Some(reason) = reason {
            self.0.reason = Some(reason.to_owned());
        }
    }

    pub(super) fn status(&self) -> &HintDrop {
        &self.0
    }
}
