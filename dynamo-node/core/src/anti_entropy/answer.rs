//! The stateless responder of an anti-entropy exchange.

use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;

use super::descent::{SPANS_MAX, children};
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::message::{AntiEntropyMessage, Body, ReadValidity, StreamReply, StreamRequest};
use crate::interface::pending::{ExchangeStep, PeerRequest, Pending};
use crate::store::{Found, Span, StoreQuery};
use crate::view::View;

/// Turns a peer's request into a store query. Returns the message if it is not a request.
///
/// A partition that is being transferred in or deleted is reported as absent, since its local copy is
/// incomplete.
pub(super) fn handle_request(
    cx: &mut Context<'_>,
    view: View<'_>,
    from: NodeId,
    message: AntiEntropyMessage,
    has_complete_copy: impl Fn(PartitionId) -> bool,
) -> Option<AntiEntropyMessage> {
    let (query, op, about) = match message {
        AntiEntropyMessage::Roots { op, roots, is_fill } => {
            let (roots, absent): (Vec<_>, Vec<_>) =
                roots.into_iter().partition(|&(partition, ..)| has_complete_copy(partition));
            let absent = absent.into_iter().map(|(partition, ..)| partition).collect();
            let partitions = roots.iter().map(|&(partition, ..)| (partition, view.arc(partition))).collect();
            // A transfer must not wait for the rebuild of other partitions, which may need a node that is down.
            let lacks_data = if is_fill {
                roots.iter().any(|&(partition, ..)| is_rebuilding(view, partition))
            } else {
                view.members.replicas.lacks_data()
            };
            (StoreQuery::Roots { partitions }, op, PeerRequest::Roots { theirs: roots, lacks_data, absent })
        }
        AntiEntropyMessage::Sums { op, partition, under, sums } => {
            let is_valid =
                are_in_partition(view, partition, &under) && children(&under).count() == sums.len();
            if !is_valid {
                return refuse(cx, from, op);
            }
            (StoreQuery::Sums { spans: children(&under).collect() }, op, PeerRequest::Sums { theirs: sums })
        }
        AntiEntropyMessage::List { op, partition, spans, after } => {
            if !are_in_partition(view, partition, &spans) {
                return refuse(cx, from, op);
            }
            (StoreQuery::Listed { spans, after, limit: cx.config.compare_page_rows }, op, PeerRequest::Rows)
        }
        AntiEntropyMessage::Fetch { op, partition, rows } => {
            let rows = rows.into_iter().filter(|row| view.partition_of(row) == partition).collect();
            (
                StoreQuery::HeldMany { rows, partition, limit: cx.page_records(usize::MAX) },
                op,
                PeerRequest::Records,
            )
        }
        AntiEntropyMessage::Stream(request) => {
            let StreamRequest { op, partition, mut read } = *request;
            if !are_in_partition(view, partition, &read.spans) || !has_complete_copy(partition) {
                return refuse(cx, from, op);
            }
            read.rows_max = cx.page_records(read.rows_max);
            let lacks_data = is_rebuilding(view, partition);
            (
                StoreQuery::Page { partition, read: Box::new(read) },
                op,
                PeerRequest::Page { partition, lacks_data },
            )
        }
        answer => return Some(answer),
    };
    cx.query(query, Pending::Exchange(ExchangeStep::Answer { to: from, op, about }));
    None
}

/// Sends the result of the store query to the peer.
pub(super) fn found(
    cx: &mut Context<'_>,
    view: View<'_>,
    to: NodeId,
    op: OpId,
    about: PeerRequest,
    found: Found,
) {
    let answer = match (about, found) {
        (PeerRequest::Roots { theirs, lacks_data, absent }, Found::Roots(ours)) => {
            let mut partitions = Vec::new();
            let mut epochs = Vec::new();
            for ((partition, root, peer_epoch), (own_root, local_epoch)) in theirs.into_iter().zip(ours) {
                if root != own_root {
                    partitions.push(partition);
                }
                if peer_epoch != local_epoch {
                    epochs.push((partition, local_epoch));
                }
                if peer_epoch > local_epoch {
                    cx.follow_epoch(view.raise(partition, peer_epoch));
                }
            }
            AntiEntropyMessage::RootsReply { op, partitions, lacks_data, absent, epochs, streams: true }
        }
        (PeerRequest::Sums { theirs }, Found::Sums(ours)) => {
            AntiEntropyMessage::SumsReply { op, places: differing_indices(&theirs, &ours) }
        }
        (PeerRequest::Rows, Found::Listed { rows, next }) => AntiEntropyMessage::Rows { op, rows, next },
        (PeerRequest::Records, Found::HeldMany { records, damaged, purge_epoch }) => {
            cx.corrupt_rows.extend(damaged);
            cx.charge(records.len());
            AntiEntropyMessage::Records { op, records, purge_epoch }
        }
        (PeerRequest::Page { partition, lacks_data }, Found::Page(page)) => {
            cx.corrupt_rows.extend(page.corrupt.iter().cloned());
            cx.charge(page.records.len());
            let lacks_data = lacks_data || is_rebuilding(view, partition);
            AntiEntropyMessage::Page(Box::new(StreamReply { op, page: *page, lacks_data }))
        }
        _ => return,
    };
    cx.send(to, Body::AntiEntropy(answer));
}

/// The indices of the sums that differ. Locally empty spans are skipped, since they have nothing for the peer
/// to pull.
fn differing_indices(theirs: &[u128], ours: &[u128]) -> Vec<u16> {
    let places = (0_u16..).zip(theirs.iter().zip(ours));
    places.filter(|(_, (theirs, ours))| theirs != ours && **ours != 0).map(|(place, _)| place).collect()
}

fn are_in_partition(view: View<'_>, partition: PartitionId, spans: &[Span]) -> bool {
    let is_known = partition.0 < view.state().partitions.count();
    let whole = Span::of(view.arc(partition));
    is_known && spans.len() <= SPANS_MAX && spans.iter().all(|&span| whole.contains(span))
}

fn refuse(cx: &mut Context<'_>, to: NodeId, op: OpId) -> Option<AntiEntropyMessage> {
    let reason = "the requested ranges are not in a partition that this node holds".to_owned();
    cx.send(to, Body::AntiEntropy(AntiEntropyMessage::Unavailable { op, reason }));
    None
}

fn is_rebuilding(view: View<'_>, partition: PartitionId) -> bool {
    view.members.replicas.state(partition).validity() == ReadValidity::LostData
}
