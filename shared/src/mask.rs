//! Masks keys for those who may not read data, because a key is often a session id.

use crate::token::Token;

/// The longest prefix that is shown, without its separator.
const PREFIX_BYTES_MAX: usize = 12;

const ELLIPSIS: &str = "...";

/// The part of a key that says what it is for: a short word and a separator, such as `session:`.
pub fn shown_prefix(key: &[u8]) -> &[u8] {
    let letters = key.iter().take_while(|byte| byte.is_ascii_lowercase()).count();
    match key.get(..=letters) {
        Some(prefix @ [_, .., b':' | b'/' | b'.']) if letters <= PREFIX_BYTES_MAX => prefix,
        _ => &[],
    }
}

/// A key's prefix, followed by the first half of its token. That identifies the key, and cannot be reversed.
pub fn masked(key: &[u8], token: Token) -> String {
    let prefix = shown_prefix(key);
    let shown = if prefix == key { &[] } else { prefix };
    format!("{}{ELLIPSIS}{:016x}", shown.escape_ascii(), token.0 >> u64::BITS)
}

/// The position of a masked key on the ring.
pub fn position(masked: &[u8]) -> Option<Token> {
    let (_, digits) = str::from_utf8(masked).ok()?.rsplit_once(ELLIPSIS)?;
    Some(Token(u128::from(u64::from_str_radix(digits, 16).ok()?) << u64::BITS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leading_word_is_shown() {
        let token = Token(0x0123_4567_89ab_cdef << 64 | 7);
        for (key, shown) in [
            ("session:Zm9v", "session:"),
            ("user.ada", "user."),
            ("4f3a9c:profile", ""),
            ("averyverylongsecret:x", ""),
            ("secret:", ""),
            ("secret", ""),
            (":x", ""),
        ] {
            let masked = masked(key.as_bytes(), token);
            assert_eq!(masked, format!("{shown}...0123456789abcdef"));
            assert_eq!(position(masked.as_bytes()), Some(Token(token.0 - 7)));
        }
    }
}
