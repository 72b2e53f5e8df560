//! What a request has seen and what it may have written, in terms of [elements](crate::typed::element).

use dynamo_types::key::Value;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::{Contents, Expiry, Operation, Output};

use super::Deadline;
use crate::typed::element::{View, number, view};
use crate::typed::{Command, Entry, Response};

/// A request. If its outcome is unknown, the effects are those that it may have.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent effects")]
pub(super) struct Step<'a> {
    pub(super) entry: &'a Entry,
    /// Its position in the history, which is also the name of its marker.
    pub(super) marker: usize,
    /// The key's contents before the request wrote.
    pub(super) found: Option<Contents>,
    /// The elements of `found`, or for a put those of the get that supplied its context.
    pub(super) view: Option<View>,
    pub(super) added: Vec<usize>,
    pub(super) removed: Vec<usize>,
    /// Whether it may have popped an unknown member.
    pub(super) removes_any: bool,
    pub(super) resets: bool,
    /// Whether it is a GETDEL.
    pub(super) takes: bool,
    pub(super) changes_ttl: bool,
    pub(super) deadline: Option<Deadline>,
}

impl<'a> Step<'a> {
    pub(super) fn of(marker: usize, entry: &'a Entry, entries: &[Entry]) -> Self {
        let mut step = Self {
            entry,
            marker,
            found: entry.got().map(|got| Contents::of(&got.siblings)),
            view: None,
            added: Vec::new(),
            removed: Vec::new(),
            removes_any: false,
            resets: false,
            takes: false,
            changes_ttl: false,
            deadline: None,
        };
        match (&entry.command, &entry.response) {
            (_, Response::Refused) => {}
            (Command::Get, _) => step.view = step.found.as_ref().and_then(view),
            (Command::Put { value, ttl_ms, read }, _) => {
                let got = read.and_then(|read| entries.get(read)?.got());
                step.view = got.and_then(|got| view(&Contents::of(&got.siblings)));
                step.added.extend(value.as_ref().map(|_| marker));
                step.resets = true;
                step.deadline = ttl_ms.map(|ttl_ms| Deadline::of(entry, ttl_ms));
            }
            (Command::Update { operations, .. }, Response::Updated(results)) => {
                let outputs = operations.iter().zip(results);
                for (operation, output) in
                    outputs.filter_map(|(one, result)| Some((one, result.as_ref().ok()?)))
                {
                    step.note(operation, Some(output));
                }
            }
            (Command::Update { operations, .. }, _) => operations.iter().for_each(|one| step.note(one, None)),
        }
        step
    }

    fn note(&mut self, operation: &Operation, output: Option<&Output>) {
        match (operation, output) {
            (Operation::Get | Operation::Members | Operation::Fields, Some(output)) => {
                self.found = Some(contents(output));
                self.view = self.found.as_ref().and_then(view);
            }
            (_, Some(Output::Flag(false))) => {}
            (Operation::Increment(_) | Operation::IncrementField(..), _) => self.added.push(self.marker),
            (Operation::AddMembers(names), _) => self.added.extend(names.iter().filter_map(number)),
            (Operation::SetFields(fields), _) => {
                self.added.extend(fields.iter().filter_map(|(name, _)| number(name)));
            }
            (Operation::RemoveMembers(names) | Operation::RemoveFields(names), _)
            | (Operation::PopMembers { .. }, Some(Output::Members(names))) => self.remove(names),
            (Operation::PopMembers { .. }, None) => self.removes_any = true,
            (Operation::GetAndExpire(_), _) => {
                self.takes = true;
                self.removes_any = output.is_none();
                self.removed.extend(self.view.iter().flat_map(View::keys));
            }
            (Operation::Delete, _) => self.resets = true,
            (Operation::Put(_, expiry), _) => self.replace([self.marker], *expiry),
            (Operation::Replace(collection, expiry), _) => {
                self.replace(collection.iter().filter_map(|(name, _)| number(name)), *expiry);
            }
            (Operation::Expire(expiry, _), _) => self.expire(*expiry),
            _ => {}
        }
    }

    fn remove(&mut self, names: &[Value]) {
        let is_held = |name: &usize| self.view.as_ref().is_none_or(|view| view.contains_key(name));
        self.removed.extend(names.iter().filter_map(number).filter(is_held));
    }

    fn replace(&mut self, names: impl IntoIterator<Item = usize>, expiry: Expiry) {
        self.resets = true;
        self.added.extend(names);
        self.expire(expiry);
    }

    fn expire(&mut self, expiry: Expiry) {
        self.changes_ttl = true;
        if let Expiry::After(ttl_ms) = expiry {
            self.deadline = Some(Deadline::of(self.entry, ttl_ms));
        }
    }

    pub(super) fn is_plain_write(&self) -> bool {
        matches!(self.entry.command, Command::Put { .. })
    }

    /// Whether it does anything but read and add.
    pub(super) fn may_take_away(&self) -> bool {
        self.resets || self.changes_ttl || self.removes_any || !self.removed.is_empty()
    }

    pub(super) fn shows(&self, name: usize) -> bool {
        self.view.as_ref().is_some_and(|view| view.contains_key(&name))
    }
}

fn contents(output: &Output) -> Contents {
    match output.clone() {
        Output::Value(value) => Contents::Value(value, None),
        Output::Members(members) => {
            Contents::Collection(Collection::Set(members.into_iter().collect()), None)
        }
        Output::Fields(fields) => Contents::Collection(Collection::Map(fields.into_iter().collect()), None),
        _ => Contents::Absent,
    }
}
