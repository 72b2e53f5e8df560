//! Chooses the next request on a typed key.

use dynamo_types::key::Value;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::client::Got;
use dynamo_types::wire::update::{Contents, Expiry, Operation, SetCondition, TtlCondition, Version};

use super::element::{SHARED, amount, backup, collection, number, text};
use super::{Command, KeyHistory, Quorums, Shape, Usage};
use crate::rng::Rng;
use crate::setup::LOCAL;

/// Most TTLs pass within a run, and the last does not.
const TTLS_MS: [u64; 5] = [20, 20, 300, 1_500, 3_000_000];

/// What the choice depends on.
pub(super) struct Chooser<'a> {
    pub(super) key: &'a KeyHistory,
    /// The position of this client's previous request.
    pub(super) previous: Option<usize>,
    pub(super) quorum: Quorum,
    pub(super) conditional_per_mille: u64,
    /// The mutant that restores a counter by adding the difference.
    pub(super) restores_by_increment: bool,
    pub(super) rng: &'a mut Rng,
}

impl Chooser<'_> {
    pub(super) fn next(&mut self) -> (Command, Quorums) {
        let majority = Quorums::strict(self.quorum.n() / 2 + 1);
        let (command, quorums) = match self.key.usage {
            usage if usage.has_setup() && self.key.entries.is_empty() => {
                (self.first(), Quorums { w: self.quorum.n(), ..majority })
            }
            Usage::Resets if self.rng.chance(300) => (self.reset(), self.any_quorums()),
            Usage::Edits | Usage::Resets => (self.edit(), self.any_quorums()),
            Usage::Cart => (self.shop(), self.any_quorums()),
            Usage::Window => (self.count(), Quorums { is_strict: true, ..self.any_quorums() }),
            Usage::Sliding => (self.renew(), majority),
            Usage::Lock => (self.lock(), majority),
            Usage::Restore => (self.restore(), majority),
            Usage::Sequential => (self.anything(), majority),
            // A linearizable bucket must not honour a request for a weak quorum.
            Usage::Linearizable => return (self.anything(), Quorums { r: 1, w: 1, is_strict: false }),
        };
        let is_conditional = matches!(command, Command::Update { is_convergent: false, .. });
        (command, if is_conditional { majority } else { quorums })
    }

    fn any_quorums(&mut self) -> Quorums {
        let n = self.quorum.n();
        let r = self.quorum.r();
        let w = self.quorum.w();
        let (r, w) = self.rng.pick(&[(r, w), (r, w), (r, w), (1, 1), (1, 1), (1, w), (1, n), (n, 1)]);
        Quorums { r, w, is_strict: self.rng.chance(500) }
    }

    /// The position of the request that is being chosen.
    fn position(&self) -> usize {
        self.key.entries.len()
    }

    fn update(&mut self, operations: Vec<Operation>) -> Command {
        let is_convergent =
            operations.iter().all(Operation::is_convergent) && !self.rng.chance(self.conditional_per_mille);
        Command::Update { operations, is_convergent, version: None }
    }

    /// An update that first returns what its coordinator has read.
    fn read_and(&mut self, writes: impl IntoIterator<Item = Operation>) -> Command {
        self.update([read(self.key.shape)].into_iter().chain(writes).collect())
    }

    fn addition(&mut self) -> Operation {
        let names = [self.position(), self.rng.pick(&SHARED)].map(text);
        match self.key.shape {
            Shape::Counter => Operation::Increment(amount(self.position())),
            Shape::Set => Operation::AddMembers(names.into()),
            Shape::Map => Operation::SetFields(names.map(|name| (name, text(self.position()))).into()),
        }
    }

    fn ttl(&mut self) -> Expiry {
        Expiry::After(self.rng.pick(&TTLS_MS))
    }

    fn first(&mut self) -> Command {
        let ttl = Expiry::After(self.rng.pick(&[30, 300, 1_000]));
        let expire =
            (self.key.usage == Usage::Window).then_some(Operation::Expire(ttl, TtlCondition::Always));
        let operations = [self.addition()].into_iter().chain(expire).collect();
        Command::Update { operations, is_convergent: true, version: None }
    }

    fn count(&mut self) -> Command {
        let addition = self.addition();
        match self.rng.below(8) {
            0..2 => Command::Get,
            2 => {
                self.read_and([addition, Operation::Expire(Expiry::After(3_000_000), TtlCondition::HasNoTtl)])
            }
            _ => self.read_and([addition]),
        }
    }

    /// The first TTLs can pass during a fault. The later ones keep the key for the final read.
    fn renew(&mut self) -> Command {
        let position = self.position();
        let is_string = self.key.shape == Shape::Counter;
        let ttl_ms = if position < 3 { 1_500 } else { 3_000_000 };
        if position == 0 && is_string {
            return Command::Put { value: Some(text(amount(0))), ttl_ms: Some(ttl_ms), read: None };
        }
        if position > 3 && self.rng.chance(200) {
            return Command::Get;
        }
        let mut operations = vec![read(self.key.shape)];
        operations.extend((!is_string).then(|| self.addition()));
        operations.push(Operation::Expire(Expiry::After(ttl_ms), TtlCondition::Always));
        Command::Update { operations, is_convergent: true, version: None }
    }

    fn lock(&mut self) -> Command {
        let value = text(self.position());
        let expiry = Some(Expiry::Never);
        self.update(vec![Operation::Set {
            value,
            expiry,
            condition: SetCondition::Absent,
            returns_old: false,
        }])
    }

    fn shop(&mut self) -> Command {
        let operation = match (self.key.shape, self.position()) {
            (Shape::Set | Shape::Map, 5) => removal(self.key.shape, SHARED.map(text).into()),
            (_, 7..) => return Command::Get,
            _ => self.addition(),
        };
        self.read_and([operation])
    }

    fn edit(&mut self) -> Command {
        let shape = self.key.shape;
        let position = self.position();
        let operation = match (shape, self.rng.below(20)) {
            (_, 0..4) => return Command::Get,
            (Shape::Set | Shape::Map, 4..10) => {
                let per_mille = self.rng.pick(&[0, 0, 500, 1_000]);
                let mut names: Vec<Value> =
                    (0..position).chain(SHARED).filter(|_| self.rng.chance(per_mille)).map(text).collect();
                names.push(text(self.rng.pick(&SHARED)));
                removal(shape, names)
            }
            (Shape::Counter, 8..11) if self.key.row.bucket() == LOCAL => Operation::TAKE,
            (Shape::Set, 10) if self.conditional_per_mille > 0 => self.pop(),
            (Shape::Map, 10) if self.conditional_per_mille > 0 => {
                Operation::IncrementField(text(position), position.try_into().expect("a small number"))
            }
            _ => self.addition(),
        };
        self.read_and([operation])
    }

    fn pop(&mut self) -> Operation {
        Operation::PopMembers { count: 1, seed: self.rng.draw() }
    }

    fn reset(&mut self) -> Command {
        let shape = self.key.shape;
        let position = self.position();
        let ttl = self.ttl();
        let value = text(amount(position));
        let read = self.key.entries.iter().rposition(|entry| entry.got().is_some());
        let read = if read.is_some() && self.rng.chance(600) { read } else { None };
        let expiry = self.rng.pick(&[Expiry::Never, Expiry::Never, ttl]);
        let operation = match (shape, self.rng.below(12)) {
            (Shape::Counter, 0..2) | (_, 0) => {
                let ttl_ms = self.rng.chance(300).then(|| self.rng.pick(&TTLS_MS));
                return Command::Put { value: Some(value), ttl_ms, read };
            }
            (_, ..6) => return Command::Put { value: None, ttl_ms: None, read },
            (_, 6) if self.conditional_per_mille > 0 => Operation::Delete,
            (Shape::Counter, 7) if self.conditional_per_mille > 0 => Operation::Put(value, expiry),
            (_, 7) if self.conditional_per_mille > 0 => {
                Operation::Replace(collection(shape, position, &[position, self.rng.pick(&SHARED)]), expiry)
            }
            (_, 8) => Operation::Expire(Expiry::Never, TtlCondition::Always),
            _ => Operation::Expire(ttl, TtlCondition::Always),
        };
        self.read_and([operation])
    }

    /// Reads the key, and replaces it if it differs from the backup.
    fn restore(&mut self) -> Command {
        let saved = backup(self.key.shape);
        let got = self.previous.and_then(|previous| self.key.entries.get(previous)?.got());
        let Some(got) = got.filter(|got| Contents::of(&got.siblings) != saved) else { return Command::Get };
        match saved {
            Contents::Collection(collection, _) => Command::Update {
                operations: vec![Operation::Replace(collection, Expiry::Never)],
                is_convergent: false,
                version: Some(Version::of(got)),
            },
            Contents::Value(value, _) if self.restores_by_increment => {
                let operations = vec![Operation::Increment(difference(&value, got))];
                Command::Update { operations, is_convergent: true, version: None }
            }
            Contents::Value(value, _) => {
                Command::Put { value: Some(value), ttl_ms: None, read: self.previous }
            }
            _ => Command::Get,
        }
    }

    /// Any request of the reference model. Few names are used, so that collections are often emptied.
    fn anything(&mut self) -> Command {
        let shape = if self.rng.chance(100) { self.rng.pick(&Shape::ALL) } else { self.key.shape };
        let value = text(self.position());
        let ttl = self.ttl();
        let expiry = self.rng.pick(&[Expiry::Never, ttl]);
        let operations = match self.rng.below(24) {
            0..4 => return Command::Get,
            4 => return Command::Put { value: None, ttl_ms: None, read: None },
            5 if shape == Shape::Counter => {
                let ttl_ms = self.rng.chance(300).then(|| self.rng.pick(&TTLS_MS));
                return Command::Put { value: Some(value), ttl_ms, read: None };
            }
            6 if shape == Shape::Counter => vec![Operation::Put(value, expiry)],
            6 => vec![Operation::Replace(collection(shape, self.position(), &SHARED), expiry)],
            7 if self.rng.chance(500) => vec![Operation::Delete],
            7 | 8 => vec![Operation::Expire(Expiry::Never, TtlCondition::Always)],
            9..11 => vec![Operation::Expire(ttl, TtlCondition::Always)],
            // This folds the totals into a plain value.
            11 if shape == Shape::Counter => vec![self.any_edit(shape), Operation::Append(Value::default())],
            11..13 => vec![self.any_edit(shape), Operation::Expire(ttl, TtlCondition::HasNoTtl)],
            13..15 => vec![self.any_edit(shape), self.any_edit(shape), read(shape)],
            _ => vec![self.any_edit(shape), Operation::GetExpiry],
        };
        self.update(operations)
    }

    fn any_edit(&mut self, shape: Shape) -> Operation {
        let name = text(self.rng.pick(&SHARED));
        let by = self.rng.pick(&[1, 7, -1, 0]);
        match (shape, self.rng.below(10)) {
            (Shape::Counter, _) => Operation::Increment(by),
            (Shape::Set, 0) => self.pop(),
            (Shape::Map, 0) => Operation::IncrementField(name, by),
            (_, 1..3) => removal(shape, vec![name]),
            (_, 3..5) => removal(shape, SHARED.map(text).into()),
            (Shape::Set, _) => Operation::AddMembers(vec![name]),
            (Shape::Map, _) => Operation::SetFields(vec![(name, text(self.position()))]),
        }
    }
}

fn read(shape: Shape) -> Operation {
    match shape {
        Shape::Counter => Operation::Get,
        Shape::Set => Operation::Members,
        Shape::Map => Operation::Fields,
    }
}

fn removal(shape: Shape, names: Vec<Value>) -> Operation {
    if shape == Shape::Map { Operation::RemoveFields(names) } else { Operation::RemoveMembers(names) }
}

fn difference(saved: &Value, got: &Got) -> i64 {
    let integer = |value: &Value| number(value).and_then(|number| i64::try_from(number).ok()).unwrap_or(0);
    integer(saved) - got.siblings.first().and_then(|sibling| sibling.value.as_ref()).map_or(0, integer)
}
