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
    let start =
        str::from_utf8(value).map_or(shared - context, |text| text.floor_char_boundary(shared - context));
    format!("…{}", preview(value.get(start..).unwrap_or_default(), width - 1))
}

/// The number of leading bytes that are equal.
fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}
