//! A typed table cell, formatted for display or for CSV.

use dynamo_types::shell::printable;

use crate::text;
use crate::tui::widget::paint::number;

/// The content of a cell. `None` is unknown.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    Text(String),
    /// A stable id for CSV, and its label for tables.
    Labelled(&'static str, &'static str),
    /// Per second.
    Rate(Option<f64>),
    /// From 0 to 1.
    Share(Option<f64>),
    /// A number that tables round.
    Count(Option<u64>),
    /// A number that tables show in full.
    Exact(Option<u64>),
    /// A latency in microseconds.
    Us(Option<u64>),
    /// A duration in milliseconds.
    Ms(Option<u64>),
    /// Unix milliseconds.
    Time(u64),
    /// A limit that is not set.
    Unset,
}

impl Value {
    /// Text with its control characters escaped.
    pub fn text(text: &str) -> Self {
        Self::Text(printable(text))
    }

    /// Like [`Self::text`], with an empty cell for `None`.
    pub fn optional(text: Option<&str>) -> Self {
        Self::text(text.unwrap_or_default())
    }

    /// Treats a missing number as unset rather than unknown.
    #[must_use]
    pub fn or_unset(self) -> Self {
        if self.sort_key().is_some() { self } else { Self::Unset }
    }

    /// The numeric value, if any.
    pub fn sort_key(&self) -> Option<f64> {
        match self {
            Self::Text(_) | Self::Labelled(..) | Self::Unset => None,
            Self::Rate(value) | Self::Share(value) => *value,
            Self::Count(value) | Self::Exact(value) | Self::Us(value) | Self::Ms(value) => value.map(number),
            Self::Time(at_ms) => Some(number(*at_ms)),
        }
    }

    /// Formats the value for display.
    pub fn human(&self) -> String {
        match self {
            Self::Text(text) => printable(text),
            Self::Labelled(_, label) => (*label).to_owned(),
            Self::Rate(rate) => text::amount(*rate),
            Self::Share(share) => text::percent(*share),
            Self::Count(count) => text::count(*count),
            Self::Us(us) => text::millis(*us),
            Self::Ms(ms) => ms.map_or_else(|| text::UNKNOWN.to_owned(), text::duration),
            Self::Exact(count) => count.map_or_else(|| text::UNKNOWN.to_owned(), |count| count.to_string()),
            Self::Time(at_ms) => text::stamp(*at_ms),
            Self::Unset => "-".to_owned(),
        }
    }

    /// Formats the value for CSV.
    pub fn machine(&self) -> String {
        match self {
            Self::Text(text) => dynamo_types::spreadsheet::escaped(text).into_owned(),
            Self::Labelled(id, _) => (*id).to_owned(),
            Self::Rate(rate) | Self::Share(rate) => rate.map_or_default(|rate| rate.to_string()),
            Self::Time(at_ms) => text::stamp(*at_ms),
            Self::Unset => String::new(),
            Self::Count(count) | Self::Exact(count) | Self::Us(count) | Self::Ms(count) => {
                count.map_or_default(|count| count.to_string())
            }
        }
    }
}
