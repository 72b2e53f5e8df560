//! Scanning an owner before protocol 3, by forwarding it the `Keys` request that every release serves from its own store.

use dynamo_types::error::Failure;
use dynamo_types::id::{NodeId, RequestId};
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::client::{KEYS_PAGE_MAX, Keys};
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};
use dynamo_types::wire::scan::Scan;
use dynamo_types::wire::{Feature, Protocol};

use super::page::RequestKind;
use super::round::Reply;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::Body;
use crate::record::row::Row;
use crate::time::Timestamp;
use crate::view::View;

/// How long the owner may work on a page.
const TIMEOUT_MS: u32 = 10_000;

/// Whether a member is not known to understand scan messages.
pub(super) fn is_needed(cx: &Context<'_>, view: View<'_>, node: NodeId) -> bool {
    let theirs = view.members.programs.get(&node).map_or(Protocol::FIRST, |program| program.speaks);
    node != cx.me.node
        && !theirs.min(cx.me.program.speaks).max(view.state().protocol).supports(Feature::QuorumScans)
}

/// Whether any member needs a legacy scan.
pub(super) fn is_any_needed(cx: &Context<'_>, view: View<'_>) -> bool {
    view.state().members.keys().any(|&node| is_needed(cx, view, node))
}

/// Older members can only list keys. The client falls back to that when it is refused.
pub(super) fn check(cx: &Context<'_>, view: View<'_>, kind: RequestKind) -> Result<(), Failure> {
    if matches!(kind, RequestKind::Records | RequestKind::Digests) && is_any_needed(cx, view) {
        return Err(Failure::Refused {
            reason: "a member runs a release before 0.3, which cannot scan records".to_owned(),
        });
    }
    Ok(())
}

/// Pages through one partition until a page reaches the scan's first token.
#[derive(Debug)]
pub(super) struct LegacyRead {
    keys: Keys,
    first: Token,
    partition_end: Token,
}

/// The result of handling one page.
pub(super) enum PageResult {
    Reply(Reply),
    /// It ends before the first token, so the next one is needed.
    Seeking,
    Duplicate,
}

impl LegacyRead {
    pub(super) fn new(view: View<'_>, scan: &Scan, partition: PartitionId) -> Self {
        let Scan { bucket, first, limit, .. } = *scan;
        let after = scan.seek.clone().filter(|key| Token::of(bucket, key) < first);
        Self {
            keys: Keys { bucket, partition, after, limit },
            first,
            partition_end: view.arc(partition).last,
        }
    }

    pub(super) fn request(&self, op: OpId, reads_at: Timestamp) -> Body {
        let request = Request::new(RequestId(0), reads_at.0, TIMEOUT_MS, Verb::Keys(self.keys.clone()));
        Body::Forward { op, request: Box::new(request), sent_us: None }
    }

    /// Every request starts before the first token, so it does not matter which of them a page answers.
    pub(super) fn on_response(&mut self, response: Response) -> PageResult {
        let page = match response.result {
            Ok(Answer::Keys(page)) => page,
            Err(Failure::PartitionUnreachable { .. }) => return PageResult::Reply(Reply::CatchingUp),
            Err(failure) => return PageResult::Reply(Reply::Failed(failure)),
            Ok(_) => return PageResult::Duplicate,
        };
        let bucket = self.keys.bucket;
        let until = page.next.as_ref().map_or(self.partition_end, |key| Token::of(bucket, key));
        if until >= self.first {
            let rows = page.keys.into_iter().map(|key| Row::new(bucket, key)).collect();
            return PageResult::Reply(Reply::Keys { rows, until });
        }
        if self.keys.after.as_ref().is_some_and(|key| Token::of(bucket, key) >= until) {
            return PageResult::Duplicate;
        }
        self.keys.after = page.next;
        self.keys.limit = KEYS_PAGE_MAX;
        PageResult::Seeking
    }
}
