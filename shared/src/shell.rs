//! Shell quoting for suggested commands, so that a file name or key cannot break them or inject a
//! command.

/// Quotes a string, if necessary, so that POSIX shells and fish treat it as a single argument. Fish interprets
/// backslashes between single quotes, so they go outside.
pub fn quoted(word: &str) -> String {
    if is_plain(word) {
        return word.to_owned();
    }
    let escape = |letter: char| match letter {
        '\'' | '\\' => format!("'\\{letter}'"),
        _ => letter.to_string(),
    };
    format!("'{}'", word.chars().map(escape).collect::<String>())
}

/// Escapes control characters, so that a terminal displays them instead of interpreting them.
pub fn printable(text: &str) -> String {
    text.chars()
        .map(
            |letter| if letter.is_control() { letter.escape_debug().to_string() } else { letter.to_string() },
        )
        .collect()
}

/// Whether a string needs no quoting in any shell, and cannot be mistaken for an option.
pub fn is_plain(word: &str) -> bool {
    let is_sign = |letter: char| letter.is_ascii_alphanumeric() || "/._-+:@%,=".contains(letter);
    let is_first = |letter: char| letter.is_ascii_alphanumeric() || "/.".contains(letter);
    word.starts_with(is_first) && word.chars().all(is_sign)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoting_yields_a_single_argument() {
        assert_eq!(quoted("/etc/dynamo/staging.toml"), "/etc/dynamo/staging.toml");
        assert_eq!(quoted("/it's here; rm x"), r"'/it'\''s here; rm x'");
        assert_eq!(quoted(r"k\';x"), r"'k'\\''\'';x'");
        assert_eq!(["", "-x", "=x", "~", "a b", "$x"].map(is_plain), [false; 6]);
    }
}
