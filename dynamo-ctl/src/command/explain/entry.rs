//! The explanation of one code.

use serde::Serialize;

use crate::output::{Column, Item, cell};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry {
    /// An error code, finding code or exit status.
    pub(crate) code: &'static str,
    /// What happened.
    pub(crate) what: &'static str,
    /// The effect on stored data or cluster state.
    pub(crate) state: &'static str,
    /// What to check first, if that differs from `what_to_try`.
    pub(crate) look: Option<&'static str>,
    pub(crate) what_to_try: &'static str,
}

pub(super) const UNCHANGED: &str = "Nothing was changed.";

pub(super) const fn entry(
    code: &'static str,
    what: &'static str,
    state: &'static str,
    what_to_try: &'static str,
) -> Entry {
    Entry { code, what, state, look: None, what_to_try }
}

/// The serializable form of an [`Entry`].
#[derive(Debug, Serialize)]
pub(super) struct Explanation {
    code: &'static str,
    what: &'static str,
    state: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    look: Option<&'static str>,
    what_to_try: &'static str,
}

impl Explanation {
    pub(super) fn new(entry: &Entry) -> Self {
        let Entry { code, what, state, look, what_to_try } = *entry;
        Self { code, what, state, look, what_to_try }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines = vec![
            format!("code   {}", self.code),
            format!("what   {}", self.what),
            format!("state  {}", self.state),
        ];
        lines.extend(self.look.map(|look| format!("check  {look}")));
        lines.push(format!("try    {}", self.what_to_try));
        lines
    }
}

impl Item for Explanation {
    const KIND: &str = "code";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("CODE", |row| cell(row.code)),
        Column::new("WHAT", |row| cell(row.what)),
        Column::wide("STATE", |row| cell(row.state)),
        Column::wide("TRY", |row| cell(row.what_to_try)),
    ];
}
