//! One difference between two values, in any format.

use serde_json::Value as Json;

use crate::prelude::*;

/// Time limit for finding a minimal diff. After that, an approximate one is used.
pub(super) const DIFF_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Change {
    Added,
    Removed,
    Changed,
    /// Unchanged context around a difference.
    #[default]
    Same,
}

impl Change {
    /// Classifies two sides that are known to differ.
    pub(super) fn between<T: ?Sized>(from: Option<&T>, to: Option<&T>) -> Self {
        match (from, to) {
            (None, _) => Self::Added,
            (_, None) => Self::Removed,
            _ => Self::Changed,
        }
    }

    pub(super) fn sign(self) -> char {
        match self {
            Self::Added => '+',
            Self::Removed => '-',
            Self::Changed => '~',
            Self::Same => ' ',
        }
    }
}

/// One difference. The format of the values determines which location fields are set.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(super) struct Difference {
    pub(super) change: Change,
    /// For JSON: the path.
    pub(super) path: Option<String>,
    /// For text: the one-based line number in the first value.
    pub(super) from_line: Option<usize>,
    /// For text: the line number in the second value.
    pub(super) to_line: Option<usize>,
    /// For binary values: the byte offset.
    pub(super) offset: Option<usize>,
    /// The content in the first value.
    pub(super) from: Option<Json>,
    /// The content in the second value.
    pub(super) to: Option<Json>,
    /// The human-readable rendering.
    #[serde(skip)]
    pub(super) lines: Vec<String>,
}

impl Item for Difference {
    const KIND: &str = "difference";
    const COLUMNS: &[Column<Self>] = &[Column::new("DIFFERENCE", |row| cell(row.name()))];

    fn name(&self) -> String {
        self.lines.join("\n")
    }
}
