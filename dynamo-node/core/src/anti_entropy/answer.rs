//! The stateless responder of an anti-entropy exchange.

use shared::id::NodeId;
use shared::token::PartitionId;

use super::descent::{SPANS_MAX, children};
use crate::context::Context;
use crate::ids::OpId;
use crate::message::{Body, Compare, StreamReply, StreamRequest};
use crate::pending::{About, ExchangeStep, Pending};
use crate::store::{Found, Query, Span};
use crate::view::View;

/// Turns a peer's request into a store query. Returns the message if it is not a request.
///
/// A partition that is being transferred in or deleted is reported as absent, since its local copy is
/// incomplete.
pub(super) fn ask(
    cx: &mut Context<'_>,
    view: View<'_>,
    from: NodeId,
    said: Compare,
    has_whole_copy: impl Fn(PartitionId) -> bool,
) -> Option<Compare> {
    let (query, op, about) = match said {
        Compare::Roots { op, roots, .. } => {
            let (roots, absent): (Vec<_>, Vec<_>) =
                roots.into_iter().partition(|&(partition, ..)| has_whole_copy(partition));
            let absent = absent.into_iter().map(|(partition, ..)| partition).collect();
            let partitions = roots.iter().map(|&(partition, ..)| (partition, view.arc(partition))).collect();
            let lacks_data = view.members.caught_up.lacks_data();
            (Query::Roots { partitions }, op, About::Roots { theirs: roots, lacks_data, absent })
        }
        Compare::Sums { op, partition, under, sums } => {
            let is_sound = lie_within(view, partition, &under) && children(&under).count() == sums.len();
            if !is_sound {
                return refuse(cx, from, op);
            }
            (Query::Sums { spans: children(&under).collect() }, op, About::Sums { theirs: sums })
        }
        Compare::List { op, partition, spans, after } => {
            if !lie_within(view, partition, &spans) {
                return refuse(cx, from, op);
            }
            (Query::Listed { spans, after, limit: cx.config.compare_page_rows }, op, About::Rows)
        }
        Compare::Fetch { op, partition, rows } => {
            let rows = rows.into_iter().filter(|row| view.partition_of(row) == partition).collect();
            (Query::HeldMany { rows, partition, limit: cx.page_records(usize::MAX) }, op, About::Records)
        }
        Compare::Stream(request) => {
            let StreamRequest { op, partition, mut read } = *request;
            if !lie_within(view, partition, &read.spans) || !has_whole_copy(partition) {
                return refuse(cx, from, op);
            }
            read.rows_max = cx.page_records(read.rows_max);
            let lacks_data = view.members.caught_up.lacks_data();
            (Query::Page { partition, read: Box::new(read) }, op, About::Page { lacks_data })
        }
        answer => return Some(answer),
    };
    cx.query(query, Pending::Exchange(ExchangeStep::Answer { to: from, op, about }));
    None
}

/// Sends the result of the store query to the peer.
pub(super) fn found(cx: &mut Context<'_>, view: View<'_>, to: NodeId, op: OpId, about: About, found: Found) {
    let answer = match (about, found) {
        (About::Roots { theirs, lacks_data, absent }, Found::Roots(ours)) => {
            let mut partitions = Vec::new();
            let mut epochs = Vec::new();
            for ((partition, root, stands_there), (own_root, stands_here)) in theirs.into_iter().zip(ours) {
                if root != own_root {
                    partitions.push(partition);
                }
                if stands_there != stands_here {
                    epochs.push((partition, stands_here));
                }
                if stands_there > stands_here {
                    cx.follow_epoch(view.raise(partition, stands_there));
                }
            }
            Compare::Differ { op, partitions, lacks_data, absent, epochs, streams: true }
        }
        (About::Sums { theirs }, Found::Sums(ours)) => Compare::Apart { op, places: apart(&theirs, &ours) },
        (About::Rows, Found::Listed { rows, next }) => Compare::Rows { op, rows, next },
        (About::Records, Found::HeldMany { records, damaged, stamped }) => {
            cx.damaged.extend(damaged);
            cx.charge(records.len());
            Compare::Records { op, records, stamped }
        }
        (About::Page { lacks_data }, Found::Page(page)) => {
            cx.damaged.extend(page.corrupt.iter().cloned());
            cx.charge(page.records.len());
            let lacks_data = lacks_data || view.members.caught_up.lacks_data();
            Compare::Page(Box::new(StreamReply { op, page: *page, lacks_data }))
        }
        _ => return,
    };
    cx.send(to, Body::Compare(answer));
}

/// The indices of the sums that differ. Locally empty spans are skipped, since they have nothing for the peer
/// to pull.
fn apart(theirs: &[u128], ours: &[u128]) -> Vec<u16> {
    let places = (0_u16..).zip(theirs.iter().zip(ours));
    places.filter(|(_, (theirs, ours))| theirs != ours && **ours != 0).map(|(place, _)| place).collect()
}

fn lie_within(view: View<'_>, partition: PartitionId, spans: &[Span]) -> bool {
    let is_known = partition.0 < view.state().partitions.count();
    let whole = Span::of(view.arc(partition));
    is_known && spans.len() <= SPANS_MAX && spans.iter().all(|&span| whole.contains(span))
}

fn refuse(cx: &mut Context<'_>, to: NodeId, op: OpId) -> Option<Compare> {
    let reason = "the requested ranges are not in a partition that this node holds".to_owned();
    cx.send(to, Body::Compare(Compare::Unable { op, reason }));
    None
}
