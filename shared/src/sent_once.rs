//! Sent once: the puts that a client sent to one node only, and that were answered. They have no twin, so the node need not make records
//! remember them (rule P3). The client says so with its next put.

use crate::id::RequestId;
use crate::token::Token;

/// Most requests that wait for one eighth of the ring. Those that are never named cost a few bytes in a record.
const WAITING_MAX: usize = 64;

/// What one node has not been told yet. It is kept by eighths of the ring, because only the shard that took a put knows it.
#[derive(Debug, Default)]
pub struct SentOnce([Vec<RequestId>; 8]);

impl SentOnce {
    /// The only attempt of a put has succeeded.
    pub fn add(&mut self, token: Token, request: RequestId) {
        if let Some(waiting) = self.0.get_mut(usize::from(token.eighth()))
            && waiting.len() < WAITING_MAX
        {
            waiting.push(request);
        }
    }

    /// What goes along with a put.
    pub fn take(&mut self, token: Token) -> Vec<RequestId> {
        self.0.get_mut(usize::from(token.eighth())).map(std::mem::take).unwrap_or_default()
    }
}
