//! Checks whether the history of one key is linearizable.
//!
//! The search follows every order that explains the responses so far, and places an operation only when a
//! response requires it. Faults leave many operations with an unknown outcome, which would make it
//! exponential. So of two orders with the same result, it keeps the one that has used fewer of them.
//!
//! This file depends only on `std`, so that tests on real processes can include it with `#[path]`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Beyond this many incomparable ways to one result, only what all of them used counts as used. That can
/// hide a violation, but never invents one.
const ALTERNATIVES_MAX: usize = 32;

/// What must hold for an operation to apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    Always,
    /// The key has no value.
    Absent,
    /// The key has a value.
    Present,
    /// The key has this value. If values are unique, this also models a match on a version.
    Equals(u64),
    /// The key has this value or none.
    AbsentOr(u64),
}

/// What an operation does if its condition holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    Read,
    /// Stores this value.
    Set(u64),
    /// Removes the value.
    Delete,
    /// Adds one. An absent key counts as zero.
    Increment,
}

/// The result that the client received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The condition held, and the action took effect.
    Applied,
    /// The condition did not hold.
    ConditionFalse,
    /// The operation failed, and must never take effect.
    NothingWritten,
    /// The operation may take effect once, at any time after it began.
    Unknown,
}

/// One operation, including its retries. All times are from one clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Operation {
    /// When the client first sent it.
    pub began: u64,
    /// When the client had the response.
    pub ended: u64,
    pub condition: Condition,
    pub action: Action,
    pub outcome: Outcome,
    /// What the response says about the key before the operation. `Always` if it says nothing.
    pub found: Condition,
}

/// The first response that no order explains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Anomaly {
    /// The operation that got it.
    pub operation: Operation,
    /// What the key could hold after the previous response.
    pub possible: BTreeSet<Option<u64>>,
}

impl Condition {
    /// The condition that only this content of a key meets.
    pub fn exactly(value: Option<u64>) -> Self {
        value.map_or(Self::Absent, Self::Equals)
    }

    fn holds(self, value: Option<u64>) -> bool {
        match self {
            Self::Always => true,
            Self::Absent => value.is_none(),
            Self::Present => value.is_some(),
            Self::Equals(expected) => value == Some(expected),
            Self::AbsentOr(expected) => value.is_none_or(|value| value == expected),
        }
    }
}

impl Action {
    /// What a key with this value holds afterwards.
    pub fn apply(self, value: Option<u64>) -> Option<u64> {
        match self {
            Self::Read => value,
            Self::Set(new) => Some(new),
            Self::Delete => None,
            Self::Increment => Some(value.unwrap_or(0) + 1),
        }
    }
}

impl Operation {
    fn is_explained_by(&self, value: Option<u64>) -> bool {
        self.found.holds(value) && self.condition.holds(value) == (self.outcome == Outcome::Applied)
    }
}

/// Checks the history of a key that was absent at first.
pub fn check(history: &[Operation]) -> Result<(), Anomaly> {
    let mut events = Vec::new();
    for (id, operation) in history.iter().enumerate() {
        let call = (operation.began, false, id, operation);
        let response = (operation.ended, true, id, operation);
        match operation.outcome {
            Outcome::Applied | Outcome::ConditionFalse => events.extend([call, response]),
            Outcome::Unknown if operation.action != Action::Read => events.push(call),
            Outcome::Unknown | Outcome::NothingWritten => {}
        }
    }
    events.sort_by_key(|&(at, is_response, id, _)| (at, is_response, id));
    let mut search = Search::new(history);
    for (_, is_response, id, operation) in events {
        if is_response {
            search.respond(id).map_err(|possible| Anomaly { operation: *operation, possible })?;
        } else {
            search.call(id, *operation);
        }
    }
    Ok(())
}

/// Operations, by their position in the history.
type Ids = BTreeSet<usize>;

/// The result of an order: the key's value, and the open operations that it has already placed.
type State = (Option<u64>, Ids);

/// For each state, the minimal sets of operations with an unknown outcome that lead to it.
#[derive(Default)]
struct Orders(BTreeMap<State, Vec<Ids>>);

impl Orders {
    /// Adds an order unless a known one is as good. Returns what counts as used by it.
    fn insert(&mut self, state: State, mut used: Ids) -> Option<Ids> {
        let known = self.0.entry(state).or_default();
        if known.iter().any(|other| other.is_subset(&used)) {
            return None;
        }
        if known.len() == ALTERNATIVES_MAX {
            used.retain(|id| known.iter().all(|other| other.contains(id)));
        }
        known.retain(|other| !used.is_subset(other));
        known.push(used.clone());
        Some(used)
    }
}

struct Search {
    orders: Orders,
    /// Operations whose response is still to come.
    open: BTreeMap<usize, Operation>,
    /// Operations with an unknown outcome. Equal ones are interchangeable, so they are used oldest first.
    unknown: BTreeMap<(Condition, Action), Vec<usize>>,
    /// Values that no condition or response tells apart. The first stands for all of them.
    unseen: BTreeSet<u64>,
    /// Conditions on values that are written only once.
    unrepeatable: BTreeSet<Condition>,
}

impl Search {
    fn new(history: &[Operation]) -> Self {
        let mut writes: BTreeMap<u64, usize> = BTreeMap::new();
        // An increment can produce or reveal any value.
        if history.iter().all(|operation| operation.action != Action::Increment) {
            for operation in history {
                if let Action::Set(value) = operation.action {
                    *writes.entry(value).or_default() += 1;
                }
            }
        }
        let named: BTreeSet<_> = history.iter().flat_map(|one| [one.condition, one.found]).collect();
        let is_named =
            |value| named.contains(&Condition::Equals(value)) || named.contains(&Condition::AbsentOr(value));
        let unique = writes.iter().filter(|(_, count)| **count == 1);
        Self {
            orders: Orders([(State::default(), vec![Ids::new()])].into()),
            open: BTreeMap::new(),
            unknown: BTreeMap::new(),
            unrepeatable: unique.map(|(&value, _)| Condition::Equals(value)).collect(),
            unseen: writes.into_keys().filter(|&value| !is_named(value)).collect(),
        }
    }

    fn call(&mut self, id: usize, operation: Operation) {
        if operation.outcome != Outcome::Unknown {
            self.open.insert(id, operation);
            return;
        }
        let action = match (operation.action, self.unseen.first()) {
            (Action::Set(value), Some(&first)) if self.unseen.contains(&value) => Action::Set(first),
            (action, _) => action,
        };
        self.unknown.entry((operation.condition, action)).or_default().push(id);
    }

    /// Extends every order until it includes this operation.
    fn respond(&mut self, id: usize) -> Result<(), BTreeSet<Option<u64>>> {
        let before = std::mem::take(&mut self.orders).0;
        let orders =
            before.iter().flat_map(|(state, all)| all.iter().map(|used| (state.clone(), used.clone())));
        let mut queue = orders.collect::<VecDeque<_>>();
        let mut visited = Orders::default();
        let with = |ids: &Ids, id| ids.iter().copied().chain(id).collect::<Ids>();
        while let Some(((value, mut placed), used)) = queue.pop_front() {
            if placed.remove(&id) {
                self.orders.insert((value, placed), used);
                continue;
            }
            let Some(used) = visited.insert((value, placed.clone()), used) else { continue };
            for (&next, operation) in &self.open {
                if !placed.contains(&next) && operation.is_explained_by(value) {
                    let is_applied = operation.outcome == Outcome::Applied;
                    let value = if is_applied { operation.action.apply(value) } else { value };
                    queue.push_back(((value, with(&placed, Some(next))), used.clone()));
                }
            }
            for ((condition, action), ids) in self.unknown.iter().filter(|((needs, _), _)| needs.holds(value))
            {
                if let Some(&next) = ids.iter().find(|id| !used.contains(id)) {
                    let may_repeat = !self.unrepeatable.contains(condition);
                    let used = with(&used, may_repeat.then_some(next));
                    queue.push_back(((action.apply(value), placed.clone()), used));
                }
            }
        }
        self.open.remove(&id);
        if self.orders.0.is_empty() {
            Err(before.into_keys().map(|(value, _)| value).collect())
        } else {
            Ok(())
        }
    }
}
