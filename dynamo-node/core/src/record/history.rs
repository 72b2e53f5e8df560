//! The history of a chain of proposals, which keeps a retry from being applied twice (rule P17).

use std::collections::VecDeque;

use dynamo_types::id::{NodeId, RequestId};
use serde::{Deserialize, Serialize};

use super::Ballot;
use crate::time::Timestamp;

const PROPOSERS_MAX: usize = 8;

/// The latest puts are always remembered, and more of them while they are recent.
const PUTS_MIN: usize = 8;
const PUTS_MAX: usize = 256;
const RECENT_MS: u64 = 10_000;

/// Each proposal extends the history of the one that it is based on.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct History {
    /// The last ballot of each proposer, oldest first.
    proposers: Vec<Ballot>,
    /// Plain puts, which clients resend, with the time of their first attempt. Oldest first.
    puts: VecDeque<(RequestId, Timestamp)>,
    /// No forgotten put was first sent after this.
    forgotten_until: Option<Timestamp>,
}

impl History {
    /// The last proposal of a node in this chain.
    pub fn last_of(&self, node: NodeId) -> Option<Ballot> {
        self.proposers.iter().copied().find(|ballot| ballot.node == node)
    }

    /// Whether a node may have had a proposal that is no longer listed.
    pub(crate) fn may_omit(&self, node: NodeId) -> bool {
        self.proposers.len() >= PROPOSERS_MAX && self.last_of(node).is_none()
    }

    pub(crate) fn add_proposal(&mut self, ballot: Ballot) {
        self.proposers.retain(|known| known.node != ballot.node);
        self.proposers.push(ballot);
        self.proposers.drain(..self.proposers.len().saturating_sub(PROPOSERS_MAX));
    }

    /// Whether a put was applied; `None` if it is too old to tell.
    pub(crate) fn has_put(&self, request: RequestId, sent: Timestamp, now: Timestamp) -> Option<bool> {
        let is_listed = self.puts.iter().any(|&(known, _)| known == request);
        (is_listed || Some(sent) > self.horizon(now)).then_some(is_listed)
    }

    pub(crate) fn add_put(&mut self, request: RequestId, sent: Timestamp, now: Timestamp) {
        self.puts.push_back((request, sent));
        // A put dated in the future counts as recent: forgetting it makes every put in flight too old to tell.
        while let Some(&(_, oldest)) = self.puts.front()
            && self.puts.len() > if now.0.saturating_sub(oldest.0) < RECENT_MS { PUTS_MAX } else { PUTS_MIN }
        {
            self.puts.pop_front();
            // A client with a fast clock must not lock the others out.
            self.forgotten_until = self.horizon(now).max(Some(oldest.min(now)));
        }
    }

    /// Ignores a `forgotten_until` far in the future, so that setting the cluster's clocks back does not lock
    /// clients out.
    fn horizon(&self, now: Timestamp) -> Option<Timestamp> {
        self.forgotten_until.filter(|until| until.0 < now.0.saturating_add(RECENT_MS))
    }
}
