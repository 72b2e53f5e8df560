//! The stateless participant in tombstone collection: advances its epoch, reports its records and purges on
//! request.

use shared::id::NodeId;
use shared::level::Durability;

use crate::context::Context;
use crate::message::{Body, Reap};
use crate::pending::{Pending, ReapStep};
use crate::store::{OpKind, Query, Reaped, StoreOp};
use crate::view::View;

/// Turns a leader's request into store operations. Returns the message if it is not a request.
pub(super) fn ask(cx: &mut Context<'_>, view: View<'_>, from: NodeId, said: Reap) -> Option<Reap> {
    match said {
        Reap::Raise { op, to } => {
            for (partition, to) in to.into_iter().filter(|(partition, _)| is_known(view, *partition)) {
                let step = ReapStep::Stand { to: from, op, partition, epoch: None };
                cx.store(StoreOp::Raise(view.raise(partition, to)), Pending::Reap(step));
            }
        }
        Reap::Agree { op, partition, placement, rows } => {
            // Only an owner with the leader's placement version may agree, and never while the partition
            // moves.
            let placed = is_known(view, partition).then(|| view.state().placed(partition))?;
            let is_owner = placed.next.is_none() && placed.readers().contains(&cx.me.node);
            if is_owner && placed.epoch == placement {
                let query = Query::Agreed { partition, rows, wall: cx.now.wall };
                cx.query(query, Pending::Reap(ReapStep::Agree { to: from, op, partition }));
            }
        }
        Reap::Go { op, partition, epoch, rows } => {
            if is_known(view, partition) {
                for (row, hash, what) in rows {
                    if view.partition_of(&row) == partition {
                        let (records, entries) = match &what {
                            Reaped::Record => (1, 0),
                            Reaped::Entries(actors) => (0, actors.len() as u64),
                            Reaped::Siblings(_) | Reaped::Expiry(()) => (0, 0),
                        };
                        let kind = OpKind::Reap { hash, what, epoch };
                        let step = ReapStep::Go { records, entries };
                        cx.lane(view.lane(row, Durability::Synced, kind), Pending::Reap(step));
                    }
                }
                let first = view.arc(partition).first;
                let step = ReapStep::Gone { to: from, op, partition };
                cx.store(StoreOp::Barrier { partition, first }, Pending::Reap(step));
            }
        }
        answer => return Some(answer),
    }
    None
}

/// Issues a sync barrier, so that matching records are durable before they are reported to the leader.
pub(super) fn agreed(cx: &mut Context<'_>, view: View<'_>, step: ReapStep) {
    if let ReapStep::AgreeSynced { partition, .. } = step {
        let first = view.arc(partition).first;
        cx.store(StoreOp::Barrier { partition, first }, Pending::Reap(step));
    }
}

/// Responds to the leader once a step is durable.
pub(super) fn synced(cx: &mut Context<'_>, step: ReapStep) {
    let (to, answer) = match step {
        ReapStep::Stand { to, op, partition, epoch } => {
            let (epochs, behind) = match epoch {
                Some(epoch) => (vec![(partition, epoch)], Vec::new()),
                None => (Vec::new(), vec![partition]),
            };
            (to, Reap::Stand { op, epochs, behind })
        }
        ReapStep::AgreeSynced { to, op, partition, rows, epoch } => {
            (to, Reap::Agreed { op, partition, rows, epoch })
        }
        ReapStep::Gone { to, op, partition } => (to, Reap::Gone { op, partition }),
        _ => return,
    };
    cx.send(to, Body::Reap(answer));
}

fn is_known(view: View<'_>, partition: shared::token::PartitionId) -> bool {
    partition.0 < view.state().partitions.count()
}
