//! Settings with units: `sync_interval_ms = "1s"` is the same as `sync_interval_ms = 1000`.

use std::ops::Range;

use dynamo_types::quantity;
use toml::de::{DeTable, DeValue};

use super::error::{ConfigError, Document};

/// Replaces quantities with plain numbers, preserving line numbers. Invalid TOML is returned unchanged for
/// the parser to report.
pub(super) fn as_numbers(text: &str, document: &Document<'_>) -> Result<String, ConfigError> {
    let Ok(table) = DeTable::parse(text) else { return Ok(text.to_owned()) };
    let mut found = Vec::new();
    collect(table.get_ref(), document, &mut found)?;
    found.sort_by_key(|(span, _)| span.start);
    let mut numbers = text.to_owned();
    for (span, number) in found.into_iter().rev() {
        numbers.replace_range(span, &number.to_string());
    }
    Ok(numbers)
}

fn collect(
    table: &DeTable<'_>,
    document: &Document<'_>,
    found: &mut Vec<(Range<usize>, u64)>,
) -> Result<(), ConfigError> {
    for (key, value) in table {
        let text = match value.get_ref() {
            DeValue::Table(table) => {
                collect(table, document, found)?;
                continue;
            }
            DeValue::String(text) => text,
            _ => continue,
        };
        let key = key.get_ref();
        let read = if key.ends_with("_ms") {
            // The key names the unit, and templates often quote numbers.
            text.trim().parse().or_else(|_| quantity::milliseconds(text)).map_err(|error| error.to_string())
        } else if key.contains("bytes") {
            quantity::size(text).map_err(|error| error.to_string())
        } else {
            continue;
        };
        let number = read.map_err(|reason| document.invalid_at(&value.span(), key, &reason))?;
        found.push((value.span(), number));
    }
    Ok(())
}
