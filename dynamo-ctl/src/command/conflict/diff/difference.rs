//! One difference between two values, in any format.

use serde_json::Value as Json;

use crate::prelude::*;

/// How long a short answer is looked for; after that any answer will do.
pub(super) const LOOKED_FOR_MAX: Duration = Duration::from_secs(2);

/// What happened from one to the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Change {
    Added,
    Removed,
    Changed,
    /// Is the same in both, and stands beside what is not.
    Same,
}

impl Change {
    pub(super) fn sign(self) -> char {
        match self {
            Self::Added => '+',
            Self::Removed => '-',
            Self::Changed => '~',
            Self::Same => ' ',
        }
    }
}

/// One difference. Where it is depends on how values are compared.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Difference {
    pub(super) change: Change,
    /// In JSON: the path.
    pub(super) path: Option<String>,
    /// In text: the number of the line in the first value, counted from 1.
    pub(super) from_line: Option<usize>,
    /// In text: the number of the line in the second value.
    pub(super) to_line: Option<usize>,
    /// In bytes: how many stand before.
    pub(super) offset: Option<usize>,
    /// What is there in the first value.
    pub(super) from: Option<Json>,
    /// What is there in the second value.
    pub(super) to: Option<Json>,
    /// The same for people.
    #[serde(skip)]
    pub(super) lines: Vec<String>,
}

impl Difference {
    pub(super) fn new(change: Change) -> Self {
        Self {
            change,
            path: None,
            from_line: None,
            to_line: None,
            offset: None,
            from: None,
            to: None,
            lines: Vec::new(),
        }
    }
}

impl Item for Difference {
    const KIND: &str = "difference";
    const COLUMNS: &[Column<Self>] = &[Column::new("DIFFERENCE", |row| cell(row.name()))];

    fn name(&self) -> String {
        self.lines.join("\n")
    }
}
