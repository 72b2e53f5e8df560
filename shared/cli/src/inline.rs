//! Renders help text, whose only markup is `code`.

use roff::{Inline, bold, roman};

/// Sets text between backticks in bold.
pub(crate) fn render_help(text: &str) -> Vec<Inline> {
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
    fn help_renders_code_in_bold_and_ignores_emphasis() {
        assert_eq!(render_help("see `plan show` now"), [roman("see "), bold("plan show"), roman(" now")]);
        assert_eq!(render_help("2 * 3 * 4"), [roman("2 * 3 * 4")]);
        assert_eq!(render_help("a ` alone"), [roman("a ` alone")]);
    }
}
