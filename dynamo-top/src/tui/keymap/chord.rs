//! A key with modifiers, such as `q`, `ctrl-c`, `shift-tab`, `space` or `f5`. `crokey` parses and formats the names.

use std::fmt;
use std::str::FromStr;

use crokey::KeyCombination;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use crate::tui::glyphs::Glyphs;

/// A key with its modifiers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Chord {
    code: KeyCode,
    modifiers: KeyModifiers,
}

/// An unrecognised key name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid key `{0}`: expected one character, or a name such as space, enter, esc, left, pageup or f5, optionally \
     prefixed with ctrl-, alt- or shift-"
)]
pub struct InvalidKey(String);

impl Chord {
    /// A key without modifiers.
    pub const fn key(code: KeyCode) -> Self {
        Self { code, modifiers: KeyModifiers::NONE }
    }

    /// A printable character.
    pub const fn letter(letter: char) -> Self {
        Self::key(KeyCode::Char(letter))
    }

    /// A letter with Ctrl.
    pub const fn ctrl(letter: char) -> Self {
        Self { code: KeyCode::Char(letter), modifiers: KeyModifiers::CONTROL }
    }

    /// A key with Shift.
    pub const fn shift(code: KeyCode) -> Self {
        Self { code, modifiers: KeyModifiers::SHIFT }
    }

    /// The compact form for the footer.
    pub fn short(self, glyphs: Glyphs) -> String {
        let sign = match self.code {
            KeyCode::Left => "←",
            KeyCode::Right => "→",
            KeyCode::Up => "↑",
            KeyCode::Down => "↓",
            KeyCode::Enter if glyphs != Glyphs::Console => "⏎",
            _ => "",
        };
        if sign.is_empty() || glyphs == Glyphs::Ascii || !self.modifiers.is_empty() {
            return self.to_string();
        }
        sign.to_owned()
    }
}

impl From<KeyEvent> for Chord {
    /// Normalizes Shift: a character's case already encodes it, and some terminals send Shift-Tab as a
    /// separate key.
    fn from(KeyEvent { code, modifiers, .. }: KeyEvent) -> Self {
        let modifiers = modifiers & (KeyModifiers::CONTROL | KeyModifiers::ALT | KeyModifiers::SHIFT);
        match code {
            KeyCode::BackTab => Self { code: KeyCode::Tab, modifiers: modifiers | KeyModifiers::SHIFT },
            KeyCode::Char(letter) if modifiers.contains(KeyModifiers::CONTROL) => {
                let code = KeyCode::Char(letter.to_ascii_lowercase());
                Self { code, modifiers: modifiers - KeyModifiers::SHIFT }
            }
            KeyCode::Char(_) => Self { code, modifiers: modifiers - KeyModifiers::SHIFT },
            _ => Self { code, modifiers },
        }
    }
}

impl FromStr for Chord {
    type Err = InvalidKey;

    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        let invalid = || InvalidKey(text.to_owned());
        if text.contains(char::is_control) {
            return Err(invalid());
        }
        // `crokey` would read `G` as `g`, and reject `ä`.
        if let Ok(letter) = text.parse() {
            return Ok(Self::letter(letter));
        }
        match crokey::parse(text) {
            // Terminals report neither `a-b` nor the Command key.
            Ok(key) if key.is_ansi_compatible() && !key.modifiers.contains(KeyModifiers::SUPER) => {
                Ok(KeyEvent::new(*key.codes.first(), key.modifiers).into())
            }
            _ => Err(invalid()),
        }
    }
}

impl fmt::Display for Chord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = KeyCombination::one_key(self.code, self.modifiers);
        match key.as_letter() {
            Some(letter) if letter != ' ' => write!(f, "{letter}"),
            _ => f.write_str(&key.normalized().to_string().to_lowercase()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parsed_chords_match_key_events() {
        let pressed = |code, modifiers| Chord::from(KeyEvent::new(code, modifiers));
        let read = |text: &str| text.parse::<Chord>().unwrap();
        assert_eq!(read("ctrl-c"), pressed(KeyCode::Char('c'), KeyModifiers::CONTROL));
        assert_eq!(read("Ctrl-C"), pressed(KeyCode::Char('C'), KeyModifiers::CONTROL | KeyModifiers::SHIFT));
        assert_eq!(read("shift-tab"), pressed(KeyCode::BackTab, KeyModifiers::SHIFT));
        assert_eq!(read("shift-tab"), pressed(KeyCode::BackTab, KeyModifiers::NONE));
        assert_eq!(read("G"), pressed(KeyCode::Char('G'), KeyModifiers::SHIFT));
        assert_eq!(read("shift-g"), read("G"));
        assert_eq!(read("-"), read("minus"));
        assert_eq!(read("alt--"), pressed(KeyCode::Char('-'), KeyModifiers::ALT));
        assert_eq!(read("ä"), Chord::letter('ä'));
        assert_eq!(read("f12"), pressed(KeyCode::F(12), KeyModifiers::NONE));
    }

    #[test]
    fn rejects_invalid_keys() {
        for invalid in ["", "f25", "ctrl-", "hyper-x", "cmd-x", "a-b", "escape!", "ab", "\n"] {
            assert!(invalid.parse::<Chord>().is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn display_round_trips() {
        for text in
            ["q", "G", "ctrl-c", "shift-tab", "shift-left", "space", "pageup", "alt-shift-x", "f5", "?", "-"]
        {
            assert_eq!(text.parse::<Chord>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn names_in_the_manual_parse() {
        for name in "Ctrl-C Tab Enter Esc Space Left Right Home End Up Down".split(' ') {
            assert_eq!(name.parse::<Chord>().unwrap().to_string(), name.to_lowercase());
        }
    }
}
