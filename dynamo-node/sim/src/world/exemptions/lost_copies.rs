//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Lost copies":
//!
//! > A write is lost if every disk that acknowledged it loses its copy before that is repaired.
//!
//! A disk loses copies when it is destroyed, wiped, restored or corrupt. A joiner that was dismissed while it was down
//! counts as such a disk until it delivers its copies. It quarantines them instead if their partition's tombstones were
//! purged meanwhile. If every member that knew of such a purge was lost, the new owners quarantine their own records when
//! it returns.

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::version::Dot;

use crate::check::RunConditions;
use crate::history::WriteEntry;
use crate::machine::Machine;
use crate::registry::Acknowledged;
use crate::world::World;

/// What the losses of a run leave of an acknowledged write.
pub(crate) struct Remains {
    /// How many of its owners lost their copy.
    pub(crate) wiped: u8,
    pub(crate) has_owner_left: bool,
    pub(crate) must_survive: bool,
}

pub(crate) fn remains(conditions: RunConditions, write: &WriteEntry, replicas: u8, owners: u8) -> Remains {
    let wiped = conditions.wiped.min(write.lost_copies);
    let disks_wiped = conditions.disks_wiped.min(write.lost_copies);
    // A normalised count of owners can exceed the copies that exist.
    let has_owner_left = owners.min(replicas) > wiped;
    Remains {
        wiped,
        has_owner_left,
        must_survive: has_owner_left || replicas > disks_wiped || write.has_survived,
    }
}

/// Whether every replica of a write's key may have been corrupt. A listing then includes the key, since it may be live.
pub(crate) fn may_be_unreadable(conditions: RunConditions, write: &WriteEntry) -> bool {
    conditions.wiped.min(write.lost_copies) >= conditions.n
}

impl World {
    /// Whether a machine has ever lost its copy of a row. An acknowledgement from before can arrive at any time.
    pub(in crate::world) fn has_lost(&self, machine: usize, row: &Row) -> bool {
        self.losses_of(row).machines_since(0).any(|at| at == machine)
    }

    /// When a row lost as many copies at once as a quorum writes. No repair brings such a write back.
    pub(crate) fn beyond_repair_us(&self, row: &Row) -> u64 {
        let losses = self.losses_of(row);
        let n = self.setup.smallest_factor();
        let quorum = self.scale().w().min(self.setup.quorum.w()).min(n / 2 + 1);
        let mut times = losses.times();
        times.find(|&at_us| losses.copies(at_us, at_us) >= quorum).unwrap_or(u64::MAX)
    }

    /// Whether as many copies of a row were wiped as had acknowledged a write. No later commit is to blame for its loss.
    pub(in crate::world) fn was_wiped_out(&self, row: &Row, replicas: u8) -> bool {
        let wiped = |at: &usize| self.machine(*at).was_wiped && self.has_lost(*at, row);
        (0..self.machines.len()).filter(wiped).count() >= replicas.into()
    }

    /// Whether a machine's copy of a row has been missing since then.
    pub(in crate::world) fn has_lost_since(&self, machine: usize, row: &Row, since_us: u64) -> bool {
        self.losses_of(row).machines_since(since_us).any(|at| at == machine)
    }

    /// Whether a node may lack a row although it has caught up. One that rebuilds has no excuse for a row that only it
    /// has lost.
    pub(in crate::world) fn may_lack_after_catch_up(&self, position: usize, row: &Row) -> bool {
        let Machine { started_us, lacks_data, .. } = *self.machine(position);
        self.is_truncated(row)
            || self.losses_of(row).machines_since(started_us).any(|at| at != position || !lacks_data)
    }

    /// Whether a loss or a truncated clock explains why a disk lacks a write.
    pub(in crate::world) fn is_excused(
        &self,
        Acknowledged { row, began_us, at_us, .. }: &Acknowledged,
    ) -> bool {
        let losses = self.losses_of(row);
        // These checks still see the rows of a destroyed disk, and those that cannot be read.
        losses.machines_since(self.now_us).any(|at| self.machine(at).was_wiped)
            || losses.overlap(*began_us, *at_us)
            || self.beyond_repair_us(row) <= self.now_us
            || self.is_truncated(row)
    }

    /// Records what the members hold after a disaster. None of it may be lost.
    pub fn note_survivors(&mut self) {
        // The acknowledgement that deletes such a hint may be in flight (invariant H1).
        let is_delivered = |owner, row: &Row, hint: &Record| {
            self.position_of(owner)
                .is_some_and(|at| self.machine(at).is_destroyed && self.has_synced(at, row, hint))
        };
        let mut surviving = Vec::new();
        for at in self.members().into_iter().filter(|&at| !self.machine(at).is_destroyed) {
            let rows = &self.machine(at).disk.durable;
            let hints = rows.hints.iter().flat_map(|(&owner, hints)| {
                let hints = hints.keys().filter_map(move |row| Some((row.clone(), rows.hinted(owner, row)?)));
                hints.filter(move |(row, hint)| !is_delivered(owner, row, hint))
            });
            surviving.extend(
                rows.objects
                    .clone()
                    .into_iter()
                    .chain(hints)
                    .map(|(row, record)| (at, row, record.clock.clone())),
            );
        }
        // An old copy may already be being deleted, if all owners had its contents.
        let state = self.current_state();
        surviving.retain(|(at, row, clock)| {
            let holders = state.placed(state.partitions.of(row.token())).holders();
            let had = |other| {
                self.machine(other)
                    .disk
                    .durable
                    .objects
                    .get(row)
                    .is_some_and(|held| self.registry.descends(row, &held.clock, clock))
            };
            !holders
                .into_iter()
                .filter_map(|node| self.position_of(node))
                .all(|other| other != *at && had(other))
        });
        self.registry.surviving = surviving;
    }

    /// Whether a survivor had one of these dots. A dismissed joiner may have missed purges, and then cannot deliver it.
    pub fn has_survived(&self, row: &Row, dots: &[Dot]) -> bool {
        self.registry.surviving.iter().filter(|(_, held, _)| held == row).any(|(at, _, clock)| {
            let is_certain = *at < self.setup.nodes
                || !self.registry.marked_down_us.contains_key(&self.machine(*at).me.node);
            is_certain && !self.has_lost(*at, row) && dots.iter().any(|&dot| clock.contains(dot))
        })
    }

    /// Whether a readmitted joiner knows of a purge that no member remembers.
    ///
    /// > If every member that knew of such a purge was lost, the new owners quarantine their own records of the partition
    /// > when it returns.
    pub(in crate::world) fn is_behind_readmitted_joiner(&self, position: usize) -> bool {
        let state = self.current_state();
        let Some(change) = state.transition.as_ref().filter(|change| change.is_cancelled) else {
            return false;
        };
        let is_forgotten = |partition| {
            let epoch = |of: &Machine| of.disk.live.epochs.get(&partition).map_or(0, |epoch| epoch.raised);
            let own = epoch(self.machine(position));
            let knowing =
                self.members().into_iter().map(|at| self.machine(at)).filter(|other| epoch(other) > own + 1);
            let knowing: Vec<&Machine> = knowing.collect();
            !knowing.is_empty() && knowing.iter().all(|other| !change.origin.contains_key(&other.me.node))
        };
        self.machines.iter().any(|machine| machine.is_destroyed)
            && state.served_by(self.machine(position).me.node).any(is_forgotten)
    }

    /// Whether every other disk has recovered its rows and its votes from any earlier loss.
    pub(crate) fn can_spare_disk(&self, victim: usize) -> bool {
        let is_recovered = |member: usize| {
            let Machine { me, disk, was_wiped, .. } = self.machine(member);
            let registered = self.current_state().storage_ids.get(&me.node);
            let is_rebuilt = disk
                .persisted
                .as_ref()
                .is_some_and(|own| !own.lacks_data && own.storage_id.as_ref() == registered);
            !was_wiped || (is_rebuilt && !disk.is_known_copy && self.unaware_of_rollback() != Some(member))
        };
        let mut lacking =
            self.losses.unrepaired.iter().flat_map(|row| self.losses_of(row).machines_since(self.now_us));
        lacking.all(|machine| machine == victim)
            && self.members().into_iter().all(|at| at == victim || is_recovered(at))
    }
}
