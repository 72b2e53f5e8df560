//! The order of names in tables.

use std::cmp::Ordering;

/// Compares runs of digits numerically, so that `node-10` follows `node-9`.
pub fn natural(one: &str, other: &str) -> Ordering {
    let mut one = one;
    let mut other = other;
    loop {
        let a = one.chars().next();
        let b = other.chars().next();
        let (Some(a), Some(b)) = (a, b) else { return a.cmp(&b) };
        let ordering = if a.is_ascii_digit() && b.is_ascii_digit() {
            let left = digits(&mut one);
            let right = digits(&mut other);
            // Without leading zeros, the longer number is larger.
            left.len().cmp(&right.len()).then_with(|| left.cmp(right))
        } else {
            one = one.strip_prefix(a).unwrap_or_default();
            other = other.strip_prefix(b).unwrap_or_default();
            a.cmp(&b)
        };
        if ordering.is_ne() {
            return ordering;
        }
    }
}

/// Consumes the leading digits and returns them without leading zeros.
fn digits<'a>(text: &mut &'a str) -> &'a str {
    let end = text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len());
    let (number, rest) = text.split_at(end);
    *text = rest;
    number.trim_start_matches('0')
}
