//! One-line previews of values that may begin alike.

use crate::text::preview;

/// Previews a value. If that would not show where it differs from the most similar of the others, it starts there.
pub(super) fn excerpt<'a>(value: &[u8], others: impl IntoIterator<Item = &'a [u8]>, width: usize) -> String {
    let different = others.into_iter().filter(|other| *other != value);
    let shared = different.map(|other| common_prefix(value, other)).max().unwrap_or(0);
    let whole = preview(value, width);
    // An escaped byte takes up to four columns.
    let context = width / 5;
    if shared <= context || !whole.ends_with('…') {
        return whole;
    }
    let start = member_start(value, shared, width / 2).unwrap_or(shared - context);
    let start = str::from_utf8(value).map_or(start, |text| text.floor_char_boundary(start));
    format!("…{}", preview(value.get(start..).unwrap_or_default(), width - 1))
}

/// The start of the JSON field or item around a position, if that is near.
fn member_start(value: &[u8], position: usize, distance_max: usize) -> Option<usize> {
    let mut before = value.get(..position)?.iter().rev().take(distance_max);
    Some(position - before.position(|byte| b",{[".contains(byte))?)
}

/// The number of leading bytes that are equal.
fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_value_starts_at_the_field_that_differs() {
        let items = [4, 6].map(|qty| format!(r#"{{"sku":"SKU-33423","name":"Blue shirt","qty":{qty}}}"#));
        let shown =
            items.each_ref().map(|item| excerpt(item.as_bytes(), items.iter().map(String::as_bytes), 24));
        assert_eq!(shown, [r#"…"qty":4}"#, r#"…"qty":6}"#]);
    }
}
