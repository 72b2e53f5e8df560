//! Keeps values off far links when a get has no local record to compare with (rule P10).
//!
//! One replica, the *source*, supplies the value, and far ones send only its hash. A digest counts once the get has a record with
//! that hash. If the source has another record, fails or is late, the value is fetched from a replica that sent the digest.
//!
//! If the coordinator of a hedged read had to load the record from disk, it also sends the record's Merkle leaf. A replica
//! with an equal leaf holds the same records under it (P15), so it answers without reading its disk. Neither side uses a
//! leaf while it holds hints, because no leaf covers those. Unlike all other reads, this one cannot notice that the
//! replica's copy is corrupt.

use dynamo_types::id::NodeId;

use super::{Get, ReadResponse};
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{Held, ReadValidity};
use crate::record::RecordHash;
use crate::time::Instant;
use crate::view::View;

#[derive(Debug, Default)]
pub(super) struct Digests {
    /// The source and its deadline. `None`: every replica is asked for the value.
    source: Option<(NodeId, Instant)>,
    unmatched: Vec<Digest>,
}

/// A response whose record the get does not have yet.
#[derive(Debug)]
struct Digest {
    from: NodeId,
    hash: RecordHash,
    validity: ReadValidity,
    purge_epoch: u64,
    is_fetched: bool,
}

impl Digests {
    /// Stores a digest. Its sender stays pending in the tally.
    pub(super) fn add(&mut self, from: NodeId, hash: RecordHash, validity: ReadValidity, purge_epoch: u64) {
        if self.unmatched.iter().all(|digest| digest.from != from) {
            self.unmatched.push(Digest { from, hash, validity, purge_epoch, is_fetched: false });
        }
    }

    pub(super) fn give_up_on_source(&mut self) {
        self.source = None;
    }

    /// When to stop waiting for the source.
    pub(super) fn fetch_at(&self) -> Option<Instant> {
        if self.unmatched.is_empty() {
            return None;
        }
        self.source.map(|(_, late_at)| late_at)
    }
}

impl Get {
    /// Picks the nearest owner, unless the local read has answered. Traces and repairs want every record.
    pub(super) fn choose_source(&mut self, cx: &Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        let members = view.members;
        let has_local = self.attempt.known.is_some() || self.attempt.intact_owners.contains(&me);
        if cx.quorum_rtt_ms == 0 || has_local || self.is_for_repair || self.log.is_enabled() {
            return;
        }
        let is_asked = |owner: &NodeId| {
            self.attempt.tally.awaits(*owner) && self.hedge.targets.iter().all(|hedge| hedge.node != *owner)
        };
        let owners = self.list.readers.iter().copied().filter(is_asked);
        let nearest =
            owners.min_by_key(|&owner| (!members.is_up(owner), members.round_trip_ms(owner), owner != me));
        self.attempt.digests.source = nearest.map(|source| {
            (source, cx.now.monotonic.plus_ms(cx.config.hedge_after_ms + members.allowance_ms([source])))
        });
    }

    pub(super) fn wants_digest(&self, view: View<'_>, node: NodeId) -> bool {
        let is_from_another = |(source, _)| source != node && self.attempt.tally.awaits(source);
        self.attempt.digests.source.is_some_and(is_from_another) && view.members.is_far(node)
    }

    /// Counts the digests of records that have arrived, and fetches the others. Returns true like [`Self::on_response`].
    pub(super) fn match_digests(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) -> bool {
        if self.attempt.digests.unmatched.is_empty() {
            return false;
        }
        for digest in std::mem::take(&mut self.attempt.digests.unmatched) {
            let Digest { from, hash, validity, purge_epoch, .. } = digest;
            if !self.attempt.tally.awaits(from) {
                continue;
            }
            let response = ReadResponse { held: Held::Digest(hash), hash: None, validity, purge_epoch };
            if !self.attempt.answers.values().any(|answer| *answer == Some(hash)) {
                self.attempt.digests.unmatched.push(digest);
            } else if self.on_response(cx, view, from, response) {
                return true;
            }
        }
        self.attempt
            .digests
            .source
            .take_if(|(source, late_at)| !self.attempt.tally.awaits(*source) || cx.now.monotonic >= *late_at);
        if self.attempt.digests.source.is_none() {
            self.fetch(cx, view, op);
        }
        false
    }

    /// Asks for each missing record once.
    fn fetch(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let unmatched = &mut self.attempt.digests.unmatched;
        let mut fetched: Vec<_> =
            unmatched.iter().filter(|digest| digest.is_fetched).map(|digest| digest.hash).collect();
        let mut holders = Vec::new();
        for digest in unmatched {
            if !fetched.contains(&digest.hash) {
                digest.is_fetched = true;
                fetched.push(digest.hash);
                holders.push(digest.from);
            }
        }
        self.send_reads(cx, view, op, |node| holders.contains(&node));
    }
}
