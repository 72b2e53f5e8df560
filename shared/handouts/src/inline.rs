//! Renders help text, whose only markup is `code`.

use roff::{Inline, bold, roman};

/// Sets text between backticks in bold.
pub(crate) fn of_help(text: &str) -> Vec<Inline> {
    let pieces = text.split('`').enumerate();
    let is_closed = text.matches('`').count().is_multiple_of(2);
    if !is_closed {
        return vec![roman(text)];
    }
    pieces
        .filter(|(_, piece)| !piece.is_empty())
        .map(|(at, piece)| if at % 2 == 1 { bold(piece) } else { roman(piece) })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_bold_and_emphasis_is_not_looked_for_in_help() {
        assert_eq!(of_help("see `plan show` now"), [roman("see "), bold("plan show"), roman(" now")]);
        assert_eq!(of_help("2 * 3 * 4"), [roman("2 * 3 * 4")]);
        assert_eq!(of_help("a ` alone"), [roman("a ` alone")]);
    }
}
