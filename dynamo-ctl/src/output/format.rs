//! The formats of `--output`.

use clap::ValueEnum;

/// The output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// A human-readable table.
    Table,
    /// A table with extra columns.
    Wide,
    /// One JSON document.
    Json,
    /// One JSON object per line.
    Jsonl,
    /// Comma-separated values, with a header. New columns are added at the end. Text that a
    /// spreadsheet would run as a formula gets an apostrophe before it, which --from removes.
    Csv,
    /// Names only, one per line.
    Name,
}

impl Format {
    /// Whether the format is JSON or JSON Lines.
    pub fn is_json(self) -> bool {
        matches!(self, Self::Json | Self::Jsonl)
    }

    /// Whether the format is a human-readable table, which may change between releases.
    pub fn is_table(self) -> bool {
        matches!(self, Self::Table | Self::Wide)
    }
}
