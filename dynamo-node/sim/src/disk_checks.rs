//! Inspects all disks for convergence, internal consistency and remaining tombstones.

use std::collections::BTreeSet;

use dynamo_core::record::row::Row;
use dynamo_core::record::{Garbage, Record};
use dynamo_types::id::{Name, RequestId};

use crate::machine::Machine;
use crate::world::World;

/// The request id of every stored sibling, with its node's name. Includes hints but not quarantined records.
pub fn written(world: &World) -> BTreeSet<(RequestId, &Name)> {
    let mut written = BTreeSet::new();
    for machine in concerned(world) {
        let rows = &machine.disk.live;
        let hinted = rows
            .hints
            .iter()
            .flat_map(|(&owner, hints)| hints.keys().filter_map(move |row| rows.hinted(owner, row)));
        for record in rows.objects.values().cloned().chain(hinted) {
            written.extend(record.siblings.values().map(|one| (one.request, &machine.me.name)));
        }
    }
    written
}

/// Describes a record on a member that is due for purging by every clock, if any.
pub fn pending_purge(world: &World) -> Option<String> {
    let state = world.current_state();
    let earliest = world.machines.iter().map(|machine| machine.now(world.now_us).wall).min()?;
    let members = world.machines.iter().filter(|machine| state.members.contains_key(&machine.me.node));
    let mut waiting = members.flat_map(|machine| {
        let garbage = machine.disk.live.garbage.iter();
        garbage.map(move |(row, garbage)| (machine, row, *garbage))
    });
    let (machine, row, garbage) = waiting.find(|(machine, row, garbage)| {
        let record = machine.disk.object(row);
        // A timestamp ahead of some clock has to stay (rule P5). So has the expiry of a typed key, which becomes one.
        let is_ahead = record.and_then(Record::lww_stamp).is_some_and(|stamp| stamp.wall > earliest);
        match *garbage {
            Garbage::Dead { from } => from <= earliest && !is_ahead,
            Garbage::Expired { from } => {
                from <= earliest && !(is_ahead && record.and_then(Record::active_typed).is_some())
            }
            Garbage::Clock => true,
        }
    })?;
    let name = &machine.me.name;
    Some(format!("{name} still has {garbage:?} of {row:?}"))
}

/// Describes a node that still holds a deleted row, if any. A row with a timestamp ahead of some clock has to
/// stay (rule P5).
pub(crate) fn unpurged(world: &World, row: &Row) -> Option<String> {
    let earliest = world.machines.iter().map(|machine| machine.now(world.now_us).wall).min()?;
    concerned(world).find_map(|machine| {
        let record = machine.disk.object(row)?;
        let is_due = record.lww_stamp().is_none_or(|stamp| stamp.wall <= earliest);
        is_due.then(|| format!("{} still holds {row:?}: {record:?}", machine.me.name))
    })
}

/// The machines whose disks must converge. Lost nodes, dismissed joiners and former members restored from a
/// backup are exempt, since they keep their data but never serve it.
fn concerned(world: &World) -> impl Iterator<Item = &Machine> {
    let state = world.current_state();
    let concerns = |machine: &&Machine| {
        let node = machine.me.node;
        let has_its_own_disk = !machine.was_wiped;
        state.members.contains_key(&node) || (state.left.contains_key(&node) && has_its_own_disk)
    };
    world.machines.iter().filter(|machine| !machine.was_lost).filter(move |machine| concerns(machine))
}

/// Describes the first inconsistency among the disks, if any.
pub fn differences(world: &World) -> Option<String> {
    differences_without(world, None)
}

/// Like [`differences`], ignoring one machine that is down. Hints for it may remain. So may old copies, whose
/// deletion needs all owners.
pub fn differences_without(world: &World, away: Option<usize>) -> Option<String> {
    let state = world.current_state();
    let away = away.map(|away| world.machine(away).me.node);
    let concerned = || concerned(world).filter(|machine| Some(machine.me.node) != away);
    let rows: BTreeSet<&Row> = concerned().flat_map(|machine| machine.disk.live.objects.keys()).collect();
    for machine in concerned() {
        let name = &machine.me.name;
        let contents = &machine.disk.live;
        let hints = contents.hints.iter().filter(|(owner, _)| Some(**owner) != away);
        let hints: usize = hints.map(|(_, hints)| hints.len()).sum();
        if hints > 0 {
            return Some(format!("{name} still keeps {hints} hints"));
        }
        if contents.leaves() != contents.leaves_by_objects() {
            return Some(format!("{name} has a Merkle leaf that is not the sum of its rows"));
        }
        if contents.conflicts != contents.conflicts_by_objects() {
            return Some(format!("{name} has a conflict index that is not what a full scan finds"));
        }
        if contents.garbage != contents.garbage_by_objects() {
            return Some(format!("{name} has an index of garbage that is not what a full scan finds"));
        }
    }
    for row in rows {
        let owners = state.ring.owners(state.partitions.of(row.token()));
        let mut held = Vec::new();
        for machine in concerned() {
            let record = machine.disk.object(row);
            if owners.contains(&machine.me.node) {
                held.push((&machine.me.name, record.map(Record::to_canonical_bytes)));
            } else if record.is_some() && away.is_none() {
                return Some(format!("{} holds {row:?} without owning it", machine.me.name));
            }
        }
        if let [(first, expected), others @ ..] = held.as_slice()
            && let Some((other, _)) = others.iter().find(|(_, record)| record != expected)
        {
            return Some(format!("{first} and {other} hold different records of {row:?}"));
        }
    }
    None
}
