//! Columns and cells of tables.

use std::fmt::Display;

use crate::text::becomes;

/// A column of a table whose rows are of type `T`: its heading, and how a row fills it.
pub struct Column<T> {
    pub(super) heading: &'static str,
    pub(super) cell: fn(&T) -> Cell,
    /// `None` if the column is in both the narrow and the wide table.
    is_wide: Option<bool>,
}

impl<T> Column<T> {
    /// A column of both `-o table` and `-o wide`.
    pub const fn new(heading: &'static str, cell: fn(&T) -> Cell) -> Self {
        Self { heading, cell, is_wide: None }
    }

    /// A column of `-o wide` only.
    pub const fn wide(heading: &'static str, cell: fn(&T) -> Cell) -> Self {
        Self { heading, cell, is_wide: Some(true) }
    }

    /// A column of `-o table` only: the short form of a wide one.
    pub const fn narrow(heading: &'static str, cell: fn(&T) -> Cell) -> Self {
        Self { heading, cell, is_wide: Some(false) }
    }

    pub(super) fn is_shown(&self, wide: bool) -> bool {
        self.is_wide != Some(!wide)
    }
}

/// The colour of a cell. It must not carry information that the text lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Tone {
    #[default]
    Plain,
    Good,
    Warning,
    Bad,
}

/// One cell of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Cell {
    pub text: String,
    pub tone: Tone,
}

/// A plain cell.
pub fn cell(value: impl Display) -> Cell {
    Cell { text: value.to_string(), tone: Tone::Plain }
}

/// A plain cell, with a dash if there is no value.
pub fn or_dash(value: Option<impl Display>) -> Cell {
    value.map_or_else(|| cell("-"), cell)
}

/// A plain cell, with a question mark if the value is unknown.
pub fn or_unknown(value: Option<impl Display>) -> Cell {
    value.map_or_else(|| cell("?"), cell)
}

impl Cell {
    pub fn toned(self, tone: Tone) -> Self {
        Self { tone, ..self }
    }

    /// Colours it green.
    pub fn good(self) -> Self {
        self.toned(Tone::Good)
    }

    /// Colours it yellow.
    pub fn warning(self) -> Self {
        self.toned(Tone::Warning)
    }

    /// Colours it red.
    pub fn bad(self) -> Self {
        self.toned(Tone::Bad)
    }

    /// Colours it yellow if the condition holds.
    pub fn warning_if(self, condition: bool) -> Self {
        if condition { self.warning() } else { self }
    }

    /// Colours it red if the condition holds.
    pub fn bad_if(self, condition: bool) -> Self {
        if condition { self.bad() } else { self }
    }

    /// Replaces it with a plain dash if the condition holds.
    pub fn dash_if(self, condition: bool) -> Self {
        if condition { cell("-") } else { self }
    }

    /// Shows a change, as `1 -> 2`.
    pub fn becomes(self, after: &Self) -> Self {
        cell(becomes(&self.text, &after.text))
    }
}
