//! Read repair: updates stale replicas after the client has its response.

use std::sync::Arc;

use dynamo_types::id::NodeId;
use dynamo_types::level::Durability;

use super::Get;
use crate::context::Context;
use crate::ids::OpId;
use crate::interface::effect::Notice;
use crate::interface::message::{Body, Replicate};
use crate::interface::pending::Pending;
use crate::record::Record;
use crate::store::OpKind;
use crate::view::View;

impl Get {
    /// Whether the merge contains every acknowledged write. Any N-W+1 intact owners other than the corrupt
    /// one include one of the W that stored it.
    fn has_all_writes(&self, view: View<'_>) -> bool {
        self.attempt.intact_owners.len() > self.owners_without_a_write(view) || self.has_all_survivors(view)
    }

    /// Whether owners were declared lost, and all the others but the corrupt one are intact. No more can be read.
    fn has_all_survivors(&self, view: View<'_>) -> bool {
        let owners = &self.list.readers;
        let intact = self.attempt.intact_owners.len();
        let lost = owners.iter().filter(|&&owner| view.state().is_lost(owner)).count();
        self.is_for_repair && lost > 0 && intact > 0 && intact + lost + 1 >= owners.len()
    }

    /// Like [`Self::has_all_writes`], for a corrupt hint. Its recipient may be among the owners read, so one
    /// more is needed. Its write may not have left this site.
    fn has_all_hinted_writes(&self, view: View<'_>) -> bool {
        let counts =
            |owner: &&NodeId| !view.members.is_remote(**owner) || view.local_readers_of(&self.row).is_empty();
        self.attempt.intact_owners.iter().filter(counts).count() > self.owners_without_a_write(view) + 1
    }

    /// Whether the merge also restores this node's votes (rule P17). Any owner may be counting one, so all must have been read
    /// after the corruption was found.
    fn has_all_votes(&self, view: View<'_>, merged: &Record) -> bool {
        let state = view.state();
        let is_read = |owner: &NodeId| {
            (self.attempt.answers.contains_key(owner) || self.attempt.unreadable.contains(owner))
                && view.version_of(*owner) >= self.list.epoch
        };
        let owners = || self.list.readers.iter().filter(|&&owner| !state.is_lost(owner));
        let needed =
            usize::from(state.factor_of(&self.list.readers)).max(self.list.readers.len()).div_ceil(2);
        self.is_for_repair
            && owners().all(is_read)
            && (merged.votes.is_none()
                || self.attempt.intact_owners.len() >= needed
                || self.has_all_survivors(view))
    }

    /// N-W: how many owners may lack an acknowledged write. W is the lower of the cluster's and the bucket's.
    fn owners_without_a_write(&self, view: View<'_>) -> usize {
        let state = view.state();
        let owners = &self.list.readers;
        let quorum = state.quorum_of(owners);
        usize::from(quorum.n() - quorum.w().min(state.bucket_quorum(owners, self.row.bucket()).w()))
    }

    /// Whether the latest write is so recent that it may still be on its way to a far owner. Its coordinator delivers it or keeps a
    /// hint, so a repair would only send the value a second time.
    fn may_be_in_flight(&self, cx: &Context<'_>, view: View<'_>, merged: &Record, owner: NodeId) -> bool {
        if self.is_for_repair || !view.members.is_far(owner) {
            return false;
        }
        // Allow for the write to come from any site, and for the response to travel here.
        let window_ms = cx.config.hedge_after_ms + 2 * cx.farthest_ms + view.members.round_trip_ms(owner);
        merged.clock.entries().any(|(_, written)| written.0.abs_diff(cx.cluster_time.0) < window_ms)
    }

    /// Deletes a corrupt local row that no other owner has. It would reject every write, and block every transfer.
    fn drop_if_corrupt(&self, cx: &mut Context<'_>, view: View<'_>) {
        let me = cx.me.node;
        let is_corrupt = self.attempt.unreadable.contains(&me);
        if !self.is_for_repair {
            if is_corrupt {
                cx.corrupt_rows.push(self.row.clone());
            }
            return;
        }
        // A peer's read error may be transient, so its row could still be a source.
        let is_last =
            self.list.readers.iter().all(|owner| *owner == me || !self.attempt.unreadable.contains(owner))
                && self.has_all_votes(view, &Record::default());
        if !is_last || !(is_corrupt || view.placed(&self.row).is_filling(me)) {
            return;
        }
        if is_corrupt && self.attempt.intact_owners.len() <= self.owners_without_a_write(view) {
            // The read error may be transient, so a possibly acknowledged write is given up only if it holds up a transfer.
            if view.placed(&self.row).next.is_none() {
                return;
            }
            cx.publish(Notice::Unrecovered(vec![view.partition_of(&self.row)]));
            let bucket = view.state().buckets.get(&self.row.bucket()).map(|bucket| bucket.name.to_string());
            cx.publish(Notice::Warning(format!(
                "deleted the corrupt record of key \"{}\" in bucket {}, because no other replica has it: restore the key from \
                 a backup",
                self.row.key(),
                bucket.unwrap_or_else(|| self.row.bucket().to_string()),
            )));
        }
        cx.update_row(view.synced(self.row.clone(), OpKind::DropCorrupt), Pending::Ignored);
    }

    /// Sends the merged record to the owners whose responses were stale (Dynamo §5).
    pub(super) fn repair(&mut self, cx: &mut Context<'_>, view: View<'_>, op: OpId) {
        let Some(merged) = self.attempt.merged.take().filter(|merged| !merged.is_empty()) else {
            return self.drop_if_corrupt(cx, view);
        };
        let purge_epoch = self.attempt.purge_epoch.unwrap_or_default();
        // If all replicas agree, the merge has the same hash.
        let first = self.attempt.answers.values().next().copied().flatten();
        let is_agreed = first.is_some() && self.attempt.answers.values().all(|answer| *answer == first);
        let newest = if is_agreed { first } else { Some(merged.hash()) };
        let me = cx.me.node;
        for &owner in &self.list.readers {
            let is_stale = self.attempt.answers.get(&owner).is_some_and(|answer| *answer != newest)
                && !self.may_be_in_flight(cx, view, &merged, owner);
            let is_restorable = self.attempt.unreadable.contains(&owner) && self.has_all_writes(view);
            // This node may have dropped the partition during the read. A record stored now would never be
            // cleaned up, and would reappear if the partition returned.
            let is_dropped = owner == me && !view.is_holder(&self.row, me);
            if is_dropped || !(is_stale || is_restorable) {
                continue;
            }
            // An owner that fails to merge into its corrupt row starts a read of its own.
            let refills = is_restorable && owner == me && self.has_all_votes(view, &merged);
            if owner == me && is_restorable && !refills {
                if !self.is_for_repair {
                    cx.corrupt_rows.push(self.row.clone());
                }
                continue;
            }
            cx.counters.read_repairs += 1;
            self.log.repaired(cx.now, owner);
            if owner == me {
                let record = Arc::clone(&merged);
                let kind = if refills {
                    OpKind::Repair { record, purge_epoch }
                } else {
                    OpKind::Merge { record, purge_epoch }
                };
                cx.update_row(view.synced(self.row.clone(), kind), Pending::Ignored);
            } else {
                let replicate = Replicate {
                    op,
                    row: self.row.clone(),
                    epoch: self.list.epoch,
                    record: Arc::clone(&merged),
                    fallback_for: None,
                    durability: Durability::Synced,
                    refills: false,
                    purge_epoch,
                    fence: None,
                    resent: None,
                };
                cx.send(owner, Body::Replicate(replicate));
            }
        }
        // A new owner serves no reads yet, and its transfer waits for this.
        if self.is_for_repair
            && view.placed(&self.row).is_filling(me)
            && !self.list.readers.contains(&me)
            && self.has_all_writes(view)
            && self.has_all_votes(view, &merged)
        {
            let repair = OpKind::Repair { record: Arc::clone(&merged), purge_epoch };
            cx.update_row(view.synced(self.row.clone(), repair), Pending::Ignored);
        }
        if self.is_for_repair && self.has_all_hinted_writes(view) {
            let refill = OpKind::RepairHints { record: merged, purge_epoch };
            cx.update_row(view.synced(self.row.clone(), refill), Pending::Ignored);
        }
    }
}
