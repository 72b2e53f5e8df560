//! The stateless participant in tombstone collection: advances its epoch, reports its records and purges on
//! request.

use shared::id::NodeId;
use shared::level::Durability;

use crate::context::Context;
use crate::message::{Body, Reap};
use crate::pending::{Pending, ReapStep};
use crate::store::{OpKind, Query, Reaped, StoreOp};
use crate::view::View;

/// Takes a question to the store; gives back what is none.
pub(super) fn ask(cx: &mut Context<'_>, view: View<'_>, from: NodeId, said: Reap) -> Option<Reap> {
    match said {
        Reap::Raise { op, to } => {
            for (partition, to) in to.into_iter().filter(|(partition, _)| is_known(view, *partition)) {
                let step = ReapStep::Stand { to: from, op, partition, epoch: None };
                cx.store(StoreOp::Raise(view.raise(partition, to)), Pending::Reap(step));
            }
        }
        Reap::Agree { op, partition, placement, rows } => {
            // Only who owns it under the leader's very placement can agree; and nothing is agreed on while it moves.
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

/// What was read is the same as the leader's; it is said when everything is safe that was applied before.
pub(super) fn agreed(cx: &mut Context<'_>, view: View<'_>, step: ReapStep) {
    if let ReapStep::AgreeSynced { partition, .. } = step {
        let first = view.arc(partition).first;
        cx.store(StoreOp::Barrier { partition, first }, Pending::Reap(step));
    }
}

/// It is safe, and may be said.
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
