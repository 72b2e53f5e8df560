//! Checks metadata versions and partition transfers against the disks (invariants M1 to M5, X1 to X5).

use std::collections::BTreeSet;
use std::sync::Arc;

use dynamo_core::metadata::{ClusterMetadata, ClusterState, VersionId};
use dynamo_core::record::row::Row;
use dynamo_core::version::Dot;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::Phase;
use dynamo_types::wire::operation::{Operation, OperationState};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::status::Liveness;

use super::{World, quorum_of};
use crate::check::Check;
use crate::machine::Machine;
use crate::registry::{Acknowledged, Version};

impl World {
    /// The newest cluster metadata that any node has adopted.
    pub fn current_state(&self) -> &ClusterState {
        self.registry.newest.as_ref().map_or(&self.metadata.state, |newest| &newest.state)
    }

    /// The machine indexes of all members.
    pub fn members(&self) -> Vec<usize> {
        let members = self.current_state().members.keys();
        members.filter_map(|&member| self.position_of(member)).collect()
    }

    /// Whether the metadata knows of every destroyed member.
    pub(crate) fn are_losses_declared(&self) -> bool {
        self.machines
            .iter()
            .all(|machine| !machine.is_destroyed || self.current_state().is_lost(machine.me.node))
    }

    /// Whether N members remain without this one however the running operation ends, or a spare can replace
    /// it.
    pub fn is_dispensable(&self, position: usize) -> bool {
        let state = self.current_state();
        let target = state.transition.as_ref().map_or(&state.members, |transition| &transition.target);
        let lost = self.machine(position).me.node;
        let stay = target.keys().filter(|&&node| node != lost && state.members.contains_key(&node)).count();
        let waits = |machine: &Machine| {
            let node = machine.me.node;
            let is_new = !machine.was_lost && machine.is_running();
            is_new && !state.members.contains_key(&node) && !state.left.contains_key(&node)
        };
        stay >= usize::from(state.quorum.n()) || self.machines.iter().any(waits)
    }

    /// Checks and records a synced write that this normalised number of owners has acknowledged.
    pub(crate) fn acknowledged(&mut self, at: usize, row: Row, dots: Vec<Dot>, owners: u8, began_us: u64) {
        if owners >= self.scale().w() {
            let write =
                Acknowledged { row, site: self.setup.site_of(at), dots, began_us, at_us: self.now_us };
            if let Some(message) = self.missed_by_read_quorum(&write) {
                self.report_violation(Check::NewOwnersWhole, message);
            }
            self.registry.acknowledged.push(write);
        }
    }

    /// X1: describes a newly acknowledged write that a current read quorum could miss, whichever phase it was
    /// written in.
    fn missed_by_read_quorum(&self, write: &Acknowledged) -> Option<String> {
        let state = self.current_state();
        let partition = state.partitions.of(write.row.token());
        let readers = state.placed(partition).readers();
        self.is_missed_by(state, readers, write).then(|| {
            let Acknowledged { row, dots, .. } = write;
            format!(
                "{dots:?} of {row:?} is acknowledged, and too few of {readers:?} have it, who answer for partition \
                 {partition} in version {}",
                state.version
            )
        })
    }

    /// Whether some R of these owners all lack the write.
    fn is_missed_by(&self, state: &ClusterState, owners: &[NodeId], write: &Acknowledged) -> bool {
        let has_it = |node: &&NodeId| self.position_of(**node).is_some_and(|at| self.has(at, write));
        !self.is_excused(write)
            && self.responsible_for(write.site, owners).iter().any(|owners| {
                owners.iter().filter(has_it).count() + usize::from(quorum_of(state, owners).r())
                    <= owners.len()
            })
    }

    pub(super) fn report_violation(&mut self, check: Check, message: String) {
        self.pending_violations.push((check, message));
    }

    /// Counts a start in the middle of a transfer.
    pub(super) fn note_start(&mut self, position: usize) {
        let machine = self.machine(position);
        let Some(persisted) = &machine.disk.persisted else { return };
        let state = &persisted.metadata.state;
        let me = machine.me.node;
        if state.partitions.iter().any(|partition| state.placed(partition).is_filling(me)) {
            self.coverage.count("transfer resumed after a crash");
        }
    }

    /// Records a change in one node's view of a peer's liveness.
    pub(super) fn note_liveness(&mut self, position: usize, node: NodeId, liveness: Liveness) {
        let observer = self.machine(position).me.node;
        if liveness == Liveness::Down {
            self.registry.marked_down_us.insert(node, self.now_us);
            self.registry.down_pairs.insert((observer, node));
        } else {
            self.registry.down_pairs.remove(&(observer, node));
        }
    }

    /// Checks a node's metadata if it has adopted another version.
    pub(super) fn check_metadata(&mut self, position: usize) {
        let Some(machine) = self.machines.get_mut(position) else { return };
        let node = machine.node.as_ref().filter(|node| !node.has_left());
        let Some(metadata) = node.and_then(|node| node.metadata()).map(Arc::clone) else { return };
        let version_id = metadata.state.version_id();
        if machine.version_id == Some(version_id) {
            return;
        }
        let before = machine.version_id.replace(version_id);
        let name = machine.me.name.clone();
        if let Some(before) = before.filter(|before| before.lineage == version_id.lineage)
            && before.version > version_id.version
        {
            self.report_violation(
                Check::OneRing,
                format!("{name} goes back from {before:?} to {version_id:?}"),
            );
        }
        let hash = metadata.state.hash();
        match self.registry.versions.get(&version_id) {
            Some(known) if known.hash != hash => {
                self.report_violation(
                    Check::OneRing,
                    format!("{name} has another state than others as {version_id:?}"),
                );
            }
            Some(_) => {}
            None => self.on_new_version(&metadata, hash),
        }
        let node = self.machine(position).me.node;
        if !self.current_state().is_related(version_id) && !self.registry.former.contains(&node) {
            let message = format!("{name} adopts {version_id:?}, which an override has replaced");
            self.report_violation(Check::OneRing, message);
        }
    }

    /// Forgets the versions that no disk has adopted or accepted. They are indistinguishable from undecided
    /// ones, so their numbers may be reused.
    pub(super) fn forget_versions_without_trace(&mut self) {
        let persisted = self.machines.iter().filter_map(|machine| machine.disk.persisted.as_ref());
        let known = persisted.map(|persisted| {
            let accepted = persisted.vote.as_ref().and_then(|vote| vote.accepted.as_ref());
            accepted.map_or(0, |(_, state)| state.version).max(persisted.metadata.state.version)
        });
        let newest = known.max().unwrap_or(0);
        self.registry.versions.retain(|version_id, _| version_id.version <= newest);
    }

    fn on_new_version(&mut self, metadata: &Arc<ClusterMetadata>, hash: u128) {
        self.stable_since_us = self.now_us;
        let state = &metadata.state;
        let operation = state.transition.as_ref().map(|transition| transition.operation);
        self.trace.line(self.now_us, None, || describe(state));
        self.check_single_operation(state);
        self.registry.versions.insert(state.version_id(), Version { hash, operation, at_us: self.now_us });
        if let Some(operation) = operation {
            self.registry.begun.entry(operation).or_insert(self.now_us);
        }
        self.registry.states.push(Arc::clone(metadata));
        self.check_replica_lists(state);
        if state.ancestors.len() < self.current_state().ancestors.len() {
            // Only lost members may adopt it, and they must then be suspended.
            return;
        }
        if state.ancestors.len() > self.current_state().ancestors.len() {
            // The versions that only destroyed members had are gone, along with the removals in them.
            self.registry.former.retain(|&node| state.is_lost(node));
        }
        self.check_loss_warning(state);
        self.check_no_rejoin(state);
        self.check_handovers(state);
        self.note_moves(state);
        let ended = state.operations.first().filter(|ended| !self.registry.ended.contains(&ended.id));
        if let Some(ended) = ended {
            self.registry.ended.insert(ended.id);
            self.check_completed(state, ended);
            self.note_replicas(state, ended);
        }
        let rank = |state: &ClusterState| (state.ancestors.len(), state.version);
        let is_decided_anew = state.version_id() == self.current_state().version_id();
        if rank(state) > rank(self.current_state()) || is_decided_anew || self.registry.newest.is_none() {
            self.registry.newest = Some(Arc::clone(metadata));
        }
    }

    /// X5: an operation starts only after the previous one has ended.
    fn check_single_operation(&mut self, state: &ClusterState) {
        let before = VersionId { lineage: state.lineage, version: state.version.saturating_sub(1) };
        let before = self.registry.versions.get(&before).and_then(|before| before.operation);
        let now = state.transition.as_ref().map(|transition| transition.operation);
        if let (Some(before), Some(now)) = (before, now)
            && before != now
        {
            if state.operations.first().is_some_and(|ended| ended.id == before) {
                return self.coverage.count("operation superseded");
            }
            let message =
                format!("operation {now} began in version {} while {before} was under way", state.version);
            self.report_violation(Check::OneTransition, message);
        }
    }

    /// M3: every replica list has N distinct members.
    fn check_replica_lists(&mut self, state: &ClusterState) {
        let enough = usize::from(state.quorum.n()).min(state.members.len());
        let factors = &self.setup.replication_factors;
        let is_whole = |length: usize| {
            if factors.is_empty() {
                length >= enough
            } else {
                factors.iter().any(|&n| usize::from(n) == length)
            }
        };
        let is_wrong = |list: &[NodeId]| {
            let distinct: BTreeSet<&NodeId> = list.iter().collect();
            let are_members = list.iter().all(|node| state.members.contains_key(node));
            let sites = self.by_site(list);
            distinct.len() != list.len()
                || !sites.iter().all(|site| is_whole(site.len()))
                || sites.concat() != list
                || sites.is_empty()
                || !are_members
        };
        let wrong = state.partitions.iter().find(|&partition| state.placed(partition).lists().any(is_wrong));
        if let Some(partition) = wrong {
            let lists: Vec<_> = state.placed(partition).lists().map(<[NodeId]>::to_vec).collect();
            self.report_violation(
                Check::Distinct,
                format!("partition {partition} of version {} is on {lists:?}", state.version),
            );
        }
    }

    /// M5: no former member rejoins.
    fn check_no_rejoin(&mut self, state: &ClusterState) {
        self.registry.former.extend(state.left.keys());
        let (lost, acting): (Vec<NodeId>, Vec<NodeId>) =
            state.members.keys().partition(|&&node| state.is_lost(node));
        self.registry.former.extend(lost);
        let again = acting.iter().find(|node| self.registry.former.contains(node));
        if let Some(again) = again {
            let message = format!("{} is a member again in version {}", state.name_of(*again), state.version);
            self.report_violation(Check::StaysOut, message);
        }
    }

    /// X1: at a handover, the new owners have all writes acknowledged before the joint phase. Later writes
    /// reached W of the new list directly.
    fn check_handovers(&mut self, state: &ClusterState) {
        let Some(transition) = &state.transition else { return };
        for (&partition, moving) in &transition.moves {
            if state.placed(partition).epoch != state.version {
                continue;
            }
            match moving.phase {
                Phase::Joint => {
                    self.registry.joint_since.insert(partition, self.now_us);
                }
                Phase::Handover => {
                    let before = self.registry.joint_since.get(&partition).copied().unwrap_or(0);
                    let current = state.ring.owners(partition);
                    let is_resized = moving.next.len() != current.len();
                    let fresh =
                        moving.next.iter().copied().filter(|node| is_resized || !current.contains(node));
                    let fresh: Vec<NodeId> = fresh.collect();
                    self.check_complete(state, partition, &fresh, &[], |write| write.at_us < before);
                    self.check_read_quorums(state, partition, &moving.next);
                }
                Phase::Old => {}
            }
        }
    }

    /// X4: when an operation ends, the moved partitions are complete on all their owners.
    fn check_completed(&mut self, state: &ClusterState, ended: &Operation) {
        if ended.state == OperationState::Cancelled {
            self.coverage.count("change of the ring cancelled");
            return;
        }
        if !state.load.is_empty() && ended.partitions > 0 {
            let is_rebalance =
                ended.changes.is_empty() && !state.replication.operations.contains_key(&ended.id);
            self.coverage.count(if is_rebalance {
                "rebalance done"
            } else {
                "change after a rebalance done"
            });
        }
        if state.local_quorums {
            let change = state.history.iter().find(|change| change.operation == Some(ended.id));
            if let Some((partition, before)) = change.and_then(|change| change.before.first()) {
                let after = state.ring.owners(*partition);
                self.coverage.add("site added", (after.len() > before.len()).into());
                self.coverage.add("site removed", (after.len() < before.len()).into());
            }
        }
        for change in &ended.changes {
            self.coverage.count(match change {
                Change::Join { .. } => "join done",
                Change::Leave { .. } => "leave done",
                Change::Replace { .. } => "replace done",
                Change::Remove { .. } => "remove done",
                Change::Weight { .. } => "weight done",
                Change::Zone { .. } => "zone done",
            });
        }
        let before_us = self.registry.begun.get(&ended.id).copied().unwrap_or(0);
        let change = state.history.iter().find(|change| change.operation == Some(ended.id));
        for (partition, before) in change.map_or_default(|change| change.before.clone()) {
            let owners = state.ring.owners(partition);
            let former: Vec<NodeId> = before.iter().copied().filter(|node| !owners.contains(node)).collect();
            let (stayed, fresh): (Vec<NodeId>, Vec<NodeId>) =
                owners.iter().partition(|node| before.len() == owners.len() && before.contains(node));
            self.check_complete(state, partition, &fresh, &former, |write| write.at_us < before_us);
            // A lost old copy is never verified, so the move does not repair the owners that stay.
            if former.iter().any(|&node| self.was_lost(node)) {
                continue;
            }
            // The move also does not wait for an owner that was marked down during it.
            let was_there = |node: &NodeId| {
                let marked_down_us = self.registry.marked_down_us.get(node).copied().unwrap_or(0);
                marked_down_us < before_us && self.registry.down_pairs.iter().all(|(_, down)| down != node)
            };
            let stayed: Vec<NodeId> = stayed.into_iter().filter(was_there).collect();
            // An old copy completes only the quorums of its own site.
            for site in 0..self.setup.zones.max(1) {
                if !self.owners_in(site, &former).is_empty() {
                    let is_required = |write: &Acknowledged| write.site == site && write.at_us < before_us;
                    self.check_complete(
                        state,
                        partition,
                        &self.owners_in(site, &stayed),
                        &former,
                        is_required,
                    );
                }
            }
        }
    }

    fn was_lost(&self, node: NodeId) -> bool {
        self.position_of(node).is_none_or(|at| self.machine(at).was_lost)
    }

    /// Checks that these nodes have synced the required acknowledged writes of a partition. A node whose
    /// disk was full may lack writes that a former owner still holds, or has turned into hints for it.
    fn check_complete(
        &mut self,
        state: &ClusterState,
        partition: PartitionId,
        nodes: &[NodeId],
        former: &[NodeId],
        is_required: impl Fn(&Acknowledged) -> bool,
    ) {
        let required = self
            .registry
            .acknowledged
            .iter()
            .filter(|write| is_required(write) && state.partitions.of(write.row.token()) == partition);
        let mut missing = None;
        for write in required.filter(|write| !self.is_excused(write)) {
            let is_kept =
                || former.iter().filter_map(|&node| self.position_of(node)).any(|at| self.has(at, write));
            for at in nodes.iter().filter_map(|&node| self.position_of(node)) {
                let machine = self.machine(at);
                let is_excused = machine.was_lost
                    || (machine.disk.was_full && (is_kept() || self.has_hint(machine.me.node, write)));
                if !is_excused && !self.has(at, write) {
                    missing = Some((machine.me.name.clone(), write.clone()));
                }
            }
        }
        if let Some((name, write)) = missing {
            let message = format!(
                "{name} owns partition {partition} in version {}, and lacks of {:?} {:?}, acknowledged at {} us",
                state.version, write.row, write.dots, write.at_us
            );
            self.report_violation(Check::NewOwnersWhole, message);
        }
    }

    /// X1: every read quorum of the new owners sees all acknowledged writes, from any phase.
    fn check_read_quorums(&mut self, state: &ClusterState, partition: PartitionId, next: &[NodeId]) {
        let of_partition = |write: &&Acknowledged| state.partitions.of(write.row.token()) == partition;
        let mut missed = self.registry.acknowledged.iter().filter(of_partition);
        let missed = missed.find(|write| self.is_missed_by(state, next, write));
        if let Some(write) = missed {
            let message = format!(
                "partition {partition} is handed over in version {}, and too few of its new owners have of {:?} {:?}, \
                 acknowledged at {} us",
                state.version, write.row, write.dots, write.at_us
            );
            self.report_violation(Check::NewOwnersWhole, message);
        }
    }

    fn has_hint(&self, owner: NodeId, write: &Acknowledged) -> bool {
        let mut hints =
            self.machines.iter().filter_map(|machine| machine.disk.durable.hinted(owner, &write.row));
        hints.any(|hint| write.dots.iter().any(|&dot| hint.clock.contains(dot)))
    }

    fn has(&self, position: usize, write: &Acknowledged) -> bool {
        let held = self.machine(position).disk.durable.objects.get(&write.row);
        let has = |&dot: &Dot| {
            let is_held = held.is_some_and(|record| record.clock.contains(dot));
            is_held || self.registry.was_purged(&write.row, dot)
        };
        write.dots.iter().any(has)
    }

    /// X3: rows of an old copy must be on all serving owners, in this node's view, or in hints for them, before they
    /// are deleted. Future owners copy from those.
    pub(super) fn before_sweep(&mut self, position: usize, lane: usize) {
        let Some((partition, rows)) = self.machine(position).disk.before_sweep(lane) else { return };
        let node = self.machine(position).node.as_ref();
        let Some(metadata) = node.and_then(|node| node.metadata()).map(Arc::clone) else { return };
        self.coverage.count("old copy given up");
        let placed = metadata.state.placed(partition);
        let owners = placed.readers();
        // The verification of an old copy starts over with each placement.
        let versions = self.registry.versions.iter().filter(|(id, _)| id.version == placed.epoch);
        let moved_us = versions.map(|(_, version)| version.at_us).min().unwrap_or(0);
        for at in owners.iter().filter_map(|&node| self.position_of(node)) {
            let owner = self.machine(at);
            if owner.was_lost {
                continue;
            }
            let is_excused = |row| {
                self.has_lost_since(at, row, moved_us)
                    || self.has_lost_since(position, row, moved_us)
                    || self.is_truncated(row)
            };
            let has = |owner: NodeId, row, record| {
                self.position_of(owner).is_some_and(|at| self.has_synced(at, row, record))
                    || self.has_fallback_synced(owner, row, record)
            };
            // Under newer metadata, the owner may already have passed its copy on.
            let successors = self.current_state().placed(partition).readers();
            let has_moved_on = !successors.contains(&owner.me.node);
            let lacking = rows.iter().find(|(row, record)| {
                let is_passed_on = has_moved_on && successors.iter().all(|&node| has(node, row, record));
                !is_excused(row)
                    && !has(owner.me.node, row, record)
                    && !is_passed_on
                    && !self.registry.is_purged(row, record)
            });
            if let Some((row, _)) = lacking {
                let name = &self.machine(position).me.name;
                let owner = &owner.me.name;
                let message = format!(
                    "{name} gives up {row:?} of partition {partition}, and {owner} lacks something of it"
                );
                return self.report_violation(Check::OldCopyLast, message);
            }
        }
    }

    /// Describes a dismissed joiner that has returned, and has yet to deliver its copies (rule P14).
    pub fn joiner_awaiting_readmission(&self) -> Option<String> {
        let state = self.current_state();
        // If its join is staged, the operator decides when it returns.
        let is_staged = |name: &Name| {
            state.staged.iter().any(|staged| match &staged.change {
                Change::Replace { by, .. } => by == name,
                other => other.node() == name,
            })
        };
        let joiner = self.machines.iter().find(|machine| {
            machine.is_running()
                && state.dismissal_of(machine.me.node).is_some()
                && !is_staged(&machine.me.name)
        });
        let name = &joiner?.me.name;
        Some(format!("{name} has returned after its dismissal, and is not readmitted"))
    }

    /// M5: describes a former member that still acts as a member, if any.
    pub fn former_member_that_serves(&self) -> Option<String> {
        let serves = self.machines.iter().find(|machine| {
            let node = machine.node.as_ref();
            self.registry.former.contains(&machine.me.node)
                && node.is_some_and(|node| node.metadata().is_some() && !node.has_left())
        });
        serves.map(|machine| format!("{} is no member any more, and goes on as one", machine.me.name))
    }

    /// M1: describes a member that lacks the newest metadata version, if any.
    pub fn member_with_stale_metadata(&self) -> Option<String> {
        let newest = self.current_state().version_id();
        let behind = self
            .members()
            .into_iter()
            .map(|at| self.machine(at))
            .find(|machine| !machine.is_destroyed && machine.version_id != Some(newest));
        behind.map(|machine| {
            format!("{} has {:?}, and {newest:?} is in force", machine.me.name, machine.version_id)
        })
    }
}

fn describe(state: &ClusterState) -> String {
    let names =
        |nodes: &[NodeId]| nodes.iter().map(|&node| state.name_of(node)).collect::<Vec<_>>().join(" ");
    let members = state.members.values().map(|member| format!("{} {:?}", member.name, member.status));
    let mut words = vec![format!("version {} in force", state.version)];
    words.extend(members);
    if let Some(transition) = &state.transition {
        let cancelled = if transition.is_cancelled { " (cancelled)" } else { "" };
        words.push(format!("operation {}{cancelled}", transition.operation));
        let moves = transition.moves.iter();
        words.extend(moves.map(|(at, moving)| format!("{at} {:?} to {}", moving.phase, names(&moving.next))));
        let dropping: Vec<NodeId> = transition.dropping.keys().copied().collect();
        words.push(format!("dropping {}", names(&dropping)));
    }
    words.join("; ")
}
