//! Tracks puts that succeeded on their only attempt.
//!
//! They cannot have duplicates, so records need not retain their request ids (rule P3). The client reports
//! them to the coordinator with its next put.

use crate::id::RequestId;
use crate::token::Token;

/// Maximum number of pending ids per eighth of the ring. An unreported id only costs a few bytes in a record.
const PENDING_MAX: usize = 64;

/// The request ids not yet reported to one node. They are grouped by eighth of the ring, because only the
/// shard that coordinated a put knows its id.
#[derive(Debug, Default)]
pub struct SentOnce([Vec<RequestId>; 8]);

impl SentOnce {
    /// Records a put that succeeded on its only attempt.
    pub fn add(&mut self, token: Token, request: RequestId) {
        if let Some(pending) = self.0.get_mut(usize::from(token.eighth()))
            && pending.len() < PENDING_MAX
        {
            pending.push(request);
        }
    }

    /// Takes the ids to send with a put for `token`.
    pub fn take(&mut self, token: Token) -> Vec<RequestId> {
        self.0.get_mut(usize::from(token.eighth())).map_or_default(std::mem::take)
    }
}
