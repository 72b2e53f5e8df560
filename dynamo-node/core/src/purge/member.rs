//! The stateless participant in tombstone collection: advances its epoch, reports its records and purges on
//! request.
//!
//! - A member with no data in a partition adopts any epoch. It asks an owner before storing hints, which would otherwise
//!   look restored. While no owner is up, it asks a member that has lost no data.
//! - If all owners were lost or wiped, their successors ask another member for the epoch. A transfer without a source waits
//!   for that.
//! - With N=1, an owner that finds itself behind in its own round adopts the epoch. It is already serving its records, and
//!   no other replica has the deletions that they may lack. All members must have its metadata version, since N could have
//!   been raised.

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;
use dynamo_types::token::PartitionId;

use crate::context::Context;
use crate::interface::message::{Body, PurgeMessage};
use crate::interface::pending::{Pending, PurgeStep};
use crate::store::{OpKind, Purged, Raise, StoreOp, StoreQuery};
use crate::view::View;

/// Turns a leader's request into store operations. Returns the message if it is not a request.
pub(super) fn ask(
    cx: &mut Context<'_>,
    view: View<'_>,
    from: NodeId,
    message: PurgeMessage,
) -> Option<PurgeMessage> {
    match message {
        PurgeMessage::Raise { op, to } => {
            for (partition, to) in to.into_iter().filter(|(partition, _)| is_known(view, *partition)) {
                let step = PurgeStep::RaiseEpoch { to: from, op, partition, epoch: None };
                // No other replica would ever tell a sole owner to rebuild, so its rounds would stay blocked.
                let skips_epochs = from == cx.me.node && is_sole_owner(view, partition);
                cx.store(
                    StoreOp::Raise(Raise { skips_epochs, ..view.raise(partition, to) }),
                    Pending::Purge(step),
                );
            }
        }
        PurgeMessage::Agree { op, partition, placement, rows } => {
            // Only an owner with the leader's placement version may agree, and never while the partition
            // moves.
            let placed = is_known(view, partition).then(|| view.state().placed(partition))?;
            let is_owner = placed.next.is_none() && placed.readers().contains(&cx.me.node);
            if is_owner && placed.epoch == placement {
                let query = StoreQuery::Agreed { partition, rows, wall: cx.now.wall.min(cx.cluster_time) };
                cx.query(query, Pending::Purge(PurgeStep::Agree { to: from, op, partition }));
            }
        }
        PurgeMessage::Delete { op, partition, epoch, rows } => {
            if is_known(view, partition) {
                for (row, hash, what) in rows {
                    if view.partition_of(&row) == partition {
                        let (records, entries) = match &what {
                            Purged::Record => (1, 0),
                            Purged::Entries(actors) => (0, actors.len() as u64),
                            Purged::Siblings(_) | Purged::Expiry | Purged::Pins(_) => (0, 0),
                        };
                        let kind = OpKind::Purge { hash, what, epoch };
                        let step = PurgeStep::Delete { records, entries };
                        cx.update_row(view.row_op(row, Durability::Synced, kind), Pending::Purge(step));
                    }
                }
                let first = view.arc(partition).first;
                let step = PurgeStep::Deleted { to: from, op, partition };
                cx.store(StoreOp::Barrier { partition, first }, Pending::Purge(step));
            }
        }
        answer => return Some(answer),
    }
    None
}

/// Issues a sync barrier, so that matching records are durable before they are reported to the leader.
pub(super) fn agreed(cx: &mut Context<'_>, view: View<'_>, step: PurgeStep) {
    if let PurgeStep::AgreeSynced { partition, .. } = step {
        let first = view.arc(partition).first;
        cx.store(StoreOp::Barrier { partition, first }, Pending::Purge(step));
    }
}

/// Responds to the leader once a step is durable.
pub(super) fn synced(cx: &mut Context<'_>, step: PurgeStep) {
    let (to, answer) = match step {
        PurgeStep::RaiseEpoch { to, op, partition, epoch } => {
            let (epochs, behind) = match epoch {
                Some(epoch) => (vec![(partition, epoch)], Vec::new()),
                None => (Vec::new(), vec![partition]),
            };
            (to, PurgeMessage::RaiseReply { op, epochs, behind })
        }
        PurgeStep::AgreeSynced { to, op, partition, rows, epoch } => {
            (to, PurgeMessage::Agreed { op, partition, rows, epoch })
        }
        PurgeStep::Deleted { to, op, partition } => (to, PurgeMessage::Deleted { op, partition }),
        _ => return,
    };
    cx.send(to, Body::Purge(answer));
}

/// A restored copy may have metadata from before N was raised. In its own round, it has just heard every member's version.
fn is_sole_owner(view: View<'_>, partition: PartitionId) -> bool {
    let state = view.state();
    let placed = state.placed(partition);
    let is_current = state.members.keys().all(|&member| view.version_of(member) == state.version);
    is_current && placed.next.is_none() && placed.readers() == [view.members.me]
}

fn is_known(view: View<'_>, partition: PartitionId) -> bool {
    partition.0 < view.state().partitions.count()
}
