//! Chooses and prints a value that was read, or reports that there is none.

use dynamo_types::wire::client::{Got, Sibling};

use crate::prelude::*;
use crate::text::is_terminal_safe;

/// Prints a value byte for byte. Unless `is_raw`, a terminal gets only text, and a newline after it.
pub(crate) fn print_value(output: &mut Output, value: &[u8], is_raw: bool) -> Result<Exit, Stop> {
    let is_shown = output.is_terminal && !is_raw;
    if is_shown && !is_terminal_safe(value) {
        return Err(binary().into());
    }
    output.bytes(value)?;
    if is_shown && !value.ends_with(b"\n") {
        output.bytes(b"\n")?;
    }
    Ok(Exit::Ok)
}

/// The error for a key that has no value.
pub(crate) fn not_found(key: &Key, bucket: &Name) -> Problem {
    Problem::new(
        Exit::NotFound,
        "not-found",
        format!("key `{}` not found in bucket {bucket}", preview(key.as_bytes(), 80)),
    )
}

pub(crate) fn binary() -> Problem {
    Problem::new(Exit::Refused, "binary", "refusing to print a binary value to a terminal")
        .with_hint("redirect the output, use -o json, or pass --raw to print it anyway")
}

/// Looks up a sibling by its one-based number.
pub(crate) fn chosen(got: &Got, number: usize) -> Result<&Sibling, Problem> {
    let found = number.checked_sub(1).and_then(|place| got.siblings.get(place));
    found.ok_or_else(|| {
        let count = got.siblings.len();
        Problem::new(Exit::NotFound, "no-such-sibling", format!("sibling {number} not found"))
            .because(format!("the key has {count}, numbered from 1"))
    })
}
