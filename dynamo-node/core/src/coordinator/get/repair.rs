//! Read repair: updates stale replicas after the client has its response.

use std::sync::Arc;

use shared::level::Durability;

use super::Get;
use crate::context::Context;
use crate::ids::OpId;
use crate::message::{Body, Replicate};
use crate::pending::Pending;
use crate::store::OpKind;
use crate::view::View;

impl Get {
    /// Whether the merge lacks nothing acknowledged: of any W owners that hold a write, the one that cannot read its own
    /// left out, at least one is among N-W+1 others.
    fn lacks_nothing(&self) -> bool {
        self.witnesses.len() > self.owners_without_a_write()
    }

    /// The same where a record is damaged that was kept for an owner: that may be one of those that have answered, and counts for nothing.
    fn lacks_nothing_kept(&self) -> bool {
        self.witnesses.len() > self.owners_without_a_write() + 1
    }

    fn owners_without_a_write(&self) -> usize {
        usize::from(self.settings.quorum.n() - self.write_quorum)
    }

    /// Dynamo §5, read repair: owners that answered with less are sent the merge of everything that was answered.
    pub(super) fn repair(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let Some(merged) = self.merged.take().filter(|merged| !merged.is_empty()) else { return };
        let stamped = self.stamped.unwrap_or_default();
        // Where all agree, the merge is what each of them holds.
        let first = self.answers.values().next().copied().flatten();
        let agreed = first.filter(|_| self.answers.values().all(|answer| *answer == first));
        let newest = agreed.or_else(|| Some(merged.hash()));
        let me = cx.me.node;
        for &owner in &self.list.readers {
            let is_stale = self.answers.get(&owner).is_some_and(|answer| *answer != newest);
            let refills = self.unreadable.contains(&owner) && self.lacks_nothing();
            // The partition may have been given up here while the last answers were awaited: what is taken in now would lie about for
            // good, and come back with the partition.
            let is_given_up = owner == me && !view.is_holder(&self.row, me);
            if is_given_up || !(is_stale || refills) {
                continue;
            }
            cx.counters.read_repairs += 1;
            self.log.repaired(cx.now, owner);
            if owner == me {
                let record = Arc::clone(&merged);
                let kind = if refills {
                    OpKind::Refill { record, stamped }
                } else {
                    OpKind::Merge { record, stamped }
                };
                cx.lane(view.synced(self.row.clone(), kind), Pending::Nobody);
            } else {
                let (row, record) = (self.row.clone(), Arc::clone(&merged));
                let durability = Durability::Synced;
                let epoch = self.list.epoch;
                let stands_in_for = None;
                let replicate =
                    Replicate { op, row, epoch, record, stands_in_for, durability, refills, stamped };
                cx.send(owner, Body::Replicate(replicate));
            }
        }
        if self.is_for_repair && self.lacks_nothing_kept() {
            let refill = OpKind::RefillHints { record: merged, stamped };
            cx.lane(view.synced(self.row.clone(), refill), Pending::Nobody);
        }
    }
}
