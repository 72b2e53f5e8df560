//! What happened at one path.

use std::fmt;

use dynamo_types::key::Value;

use super::path::Path;

/// A path that some sibling changed. Its values are JSON text as it was written, whole lines, or the whole value.
#[derive(Debug, Clone)]
pub struct Row {
    pub(super) path: Path,
    /// `None` without an ancestor.
    pub(super) ancestor: Option<Held>,
    /// The siblings that have the path, by ascending index.
    pub(super) siblings: Vec<(usize, Value)>,
    pub(super) roles: Box<[Role]>,
    pub(super) result: Result<Held, Reason>,
}

/// What a version has at a path.
type Held = Option<Value>;

/// A sibling's part in the result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Unchanged,
    /// Another sibling's writer saw its change, and changed the path again.
    Superseded,
    Contender,
}

/// What the ancestor has at a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Base<'a> {
    /// There is no ancestor.
    Unknown,
    /// The ancestor does not have the path.
    Absent,
    /// The ancestor's value at the path.
    Value(&'a Value),
}

/// What a sibling did to a path. Without an ancestor, it counts as changed or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// It has what its ancestors have.
    Unchanged,
    /// It has the path, unlike the ancestor.
    Added,
    /// It does not have the path.
    Removed,
    /// It has another value.
    Changed,
}

/// Why a path is undecided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// Two siblings differ, and have no ancestor.
    NoAncestor,
    /// Several siblings changed it differently.
    ChangedDifferently,
    /// Several siblings changed a number to the same value. Each may have added to it.
    Number,
    /// One sibling removed it, and another changed it.
    RemovedAndChanged,
    /// Several siblings changed an array whose items have no identifier.
    UnmatchedItems,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoAncestor => "the siblings differ, and have no common ancestor",
            Self::ChangedDifferently => "several siblings changed it differently",
            Self::Number => "several siblings changed a number, and each may have added to it",
            Self::RemovedAndChanged => "one sibling removed it, and another changed it",
            Self::UnmatchedItems => "several siblings changed an array whose items have no identifier",
        })
    }
}

impl Row {
    /// Where it is.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// What the ancestor has here. If the pairs of siblings have different ancestors, this is the oldest.
    pub fn ancestor(&self) -> Base<'_> {
        match &self.ancestor {
            None => Base::Unknown,
            Some(None) => Base::Absent,
            Some(Some(value)) => Base::Value(value),
        }
    }

    /// What a sibling has here.
    pub fn sibling(&self, index: usize) -> Option<&Value> {
        let position = self.siblings.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        self.siblings.get(position).map(|(_, value)| value)
    }

    /// What a sibling did here.
    pub fn change(&self, index: usize) -> Change {
        if self.roles.get(index).is_none_or(|role| *role == Role::Unchanged) {
            Change::Unchanged
        } else if self.sibling(index).is_none() {
            Change::Removed
        } else if self.ancestor() == Base::Absent {
            Change::Added
        } else {
            Change::Changed
        }
    }

    /// The indices of the siblings whose changes compete. It omits a change that another sibling's writer saw and replaced.
    pub fn contenders(&self) -> Vec<usize> {
        (0..).zip(&self.roles).filter(|(_, role)| **role == Role::Contender).map(|(index, _)| index).collect()
    }

    /// What the merged value has here, or why that is undecided.
    pub fn result(&self) -> Result<Option<&Value>, Reason> {
        self.result.as_ref().map(Option::as_ref).map_err(|reason| *reason)
    }
}
