//! The running requests of one client. They run concurrently as far as their keys and the budget allow, and are answered in order.

use std::collections::VecDeque;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt, StreamExt};
use shared::key::VALUE_BYTES_MAX_DEFAULT;

use super::{Charge, Priority, SMALL_BYTES};
use crate::gateway::access::Access;

/// Requests of one client that run at once.
pub(in crate::gateway) const AT_ONCE: usize = 64;

/// Replies wait for a client that reads only after it has sent everything, up to this many bytes.
const UNREAD_BYTES_MAX: usize = 64 << 20;

/// Roughly what a running request takes besides its arguments and its reply.
const OVERHEAD_BYTES: usize = 2048;

/// What a request touches.
pub(in crate::gateway) struct Claim {
    /// `None`: more than one key, or the connection itself.
    pub(in crate::gateway) key: Option<Bytes>,
    pub(in crate::gateway) access: Access,
    /// Whether the reply may contain a stored value.
    pub(in crate::gateway) returns_value: bool,
}

impl Claim {
    /// Runs alone.
    pub(in crate::gateway) fn exclusive() -> Self {
        Self { key: None, access: Access::Read, returns_value: false }
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        self.key.is_none()
            || other.key.is_none()
            || (self.key == other.key && [self.access, other.access].contains(&Access::Write))
    }
}

pub(in crate::gateway) struct Pipeline<T> {
    running: FuturesOrdered<BoxFuture<'static, (T, Charge)>>,
    /// Of each running request, with the bytes that it started with.
    claims: VecDeque<(Claim, usize)>,
    /// A decaying maximum of the sizes of recent replies with values.
    reply_bytes: usize,
    size_of: fn(&T) -> usize,
}

impl<T: 'static> Pipeline<T> {
    pub(in crate::gateway) fn new(size_of: fn(&T) -> usize) -> Self {
        Self {
            running: FuturesOrdered::new(),
            claims: VecDeque::new(),
            reply_bytes: VALUE_BYTES_MAX_DEFAULT,
            size_of,
        }
    }

    pub(in crate::gateway) fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    /// Whether a request may start now; `charge` then includes its expected reply. A client that has read all its replies may always
    /// start one, so a refusal never means waiting for other clients. `priority` overrides the one that follows from what is held.
    pub(in crate::gateway) fn admit(
        &self,
        claim: &Claim,
        charge: &Charge,
        unread: usize,
        priority: Option<Priority>,
    ) -> bool {
        if self.is_empty() && unread < SMALL_BYTES {
            return true;
        }
        if self.claims.len() >= AT_ONCE
            || self.claims.iter().any(|(earlier, _)| earlier.conflicts_with(claim))
        {
            return false;
        }
        // The core copies a value into a record and into the messages to the replicas.
        let needed =
            OVERHEAD_BYTES + 2 * charge.bytes() + if claim.returns_value { self.reply_bytes } else { 0 };
        let held = unread + self.claims.iter().map(|(_, bytes)| bytes).sum::<usize>();
        held < UNREAD_BYTES_MAX
            && charge.try_add(needed, priority.unwrap_or(Priority::of_holder(held + needed)))
    }

    pub(in crate::gateway) fn start(
        &mut self,
        claim: Claim,
        charge: Charge,
        reply: impl Future<Output = T> + Send + 'static,
    ) {
        self.claims.push_back((claim, charge.bytes()));
        let size_of = self.size_of;
        let charged = reply.map(move |reply| {
            charge.set(size_of(&reply));
            (reply, charge)
        });
        self.running.push_back(charged.boxed());
    }

    /// The next reply; `None` if nothing is running. It is safe to cancel.
    pub(in crate::gateway) async fn next(&mut self) -> Option<T> {
        let (reply, charge) = self.running.next().await?;
        let is_sample = self.claims.pop_front().is_some_and(|(claim, _)| claim.returns_value);
        if is_sample {
            self.reply_bytes = charge.bytes().max(self.reply_bytes - self.reply_bytes / 4);
        }
        Some(reply)
    }
}
