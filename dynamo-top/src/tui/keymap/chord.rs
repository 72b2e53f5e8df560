//! Parses and formats a key with modifiers: `q`, `ctrl-c`, `shift-tab`, `space`, `pageup`, `f5`.

use std::fmt;
use std::str::FromStr;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use crate::tui::glyphs::Glyphs;

/// A key with its modifiers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Chord {
    code: KeyCode,
    modifiers: KeyModifiers,
}

const NAMED: [(&str, KeyCode); 17] = [
    ("space", KeyCode::Char(' ')),
    ("enter", KeyCode::Enter),
    ("tab", KeyCode::Tab),
    ("esc", KeyCode::Esc),
    ("backspace", KeyCode::Backspace),
    ("delete", KeyCode::Delete),
    ("insert", KeyCode::Insert),
    ("left", KeyCode::Left),
    ("right", KeyCode::Right),
    ("up", KeyCode::Up),
    ("down", KeyCode::Down),
    ("home", KeyCode::Home),
    ("end", KeyCode::End),
    ("pageup", KeyCode::PageUp),
    ("pagedown", KeyCode::PageDown),
    ("minus", KeyCode::Char('-')),
    ("plus", KeyCode::Char('+')),
];

const MODIFIERS: [(&str, KeyModifiers); 3] =
    [("ctrl-", KeyModifiers::CONTROL), ("alt-", KeyModifiers::ALT), ("shift-", KeyModifiers::SHIFT)];

/// An unrecognised key name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid key `{0}`: expected one character, f1 to f12, or {names}, optionally prefixed with ctrl-, alt- or shift-", names = names())]
pub struct InvalidKey(String);

fn names() -> String {
    NAMED.map(|(name, _)| name).join(", ")
}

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

    /// Normalizes Shift: a character's case already encodes it, and some terminals send Shift-Tab as a
    /// separate key.
    fn normalized(self) -> Self {
        let known = KeyModifiers::CONTROL | KeyModifiers::ALT | KeyModifiers::SHIFT;
        let modifiers = self.modifiers & known;
        match self.code {
            KeyCode::BackTab => Self { code: KeyCode::Tab, modifiers: modifiers | KeyModifiers::SHIFT },
            KeyCode::Char(letter) if modifiers.contains(KeyModifiers::CONTROL) => {
                let code = KeyCode::Char(letter.to_ascii_lowercase());
                Self { code, modifiers: modifiers - KeyModifiers::SHIFT }
            }
            KeyCode::Char(_) => Self { code: self.code, modifiers: modifiers - KeyModifiers::SHIFT },
            code => Self { code, modifiers },
        }
    }
}

impl From<KeyEvent> for Chord {
    fn from(key: KeyEvent) -> Self {
        Self { code: key.code, modifiers: key.modifiers }.normalized()
    }
}

impl FromStr for Chord {
    type Err = InvalidKey;

    fn from_str(text: &str) -> Result<Self, InvalidKey> {
        let mut rest = text;
        let mut modifiers = KeyModifiers::NONE;
        while let Some((stripped, modifier)) = modifier_of(rest) {
            modifiers |= modifier;
            rest = stripped;
        }
        let mut chars = rest.chars();
        let code = match (chars.next(), chars.next()) {
            (Some(letter), None) if !letter.is_control() => KeyCode::Char(letter),
            _ => named(rest).ok_or_else(|| InvalidKey(text.to_owned()))?,
        };
        // Terminals report Shift plus a letter as the uppercase letter.
        let code = match code {
            KeyCode::Char(letter) if modifiers.contains(KeyModifiers::SHIFT) => {
                KeyCode::Char(letter.to_ascii_uppercase())
            }
            code => code,
        };
        Ok(Self { code, modifiers }.normalized())
    }
}

fn modifier_of(text: &str) -> Option<(&str, KeyModifiers)> {
    MODIFIERS.iter().find_map(|(prefix, modifier)| {
        let begin = text.get(..prefix.len())?;
        let rest = text.get(prefix.len()..).filter(|rest| !rest.is_empty())?;
        begin.eq_ignore_ascii_case(prefix).then_some((rest, *modifier))
    })
}

fn named(name: &str) -> Option<KeyCode> {
    let name = name.to_ascii_lowercase();
    let by_name = NAMED.iter().find(|(known, _)| *known == name).map(|(_, code)| *code);
    by_name.or_else(|| {
        let number: u8 = name.strip_prefix('f')?.parse().ok()?;
        (1..=12).contains(&number).then_some(KeyCode::F(number))
    })
}

impl fmt::Display for Chord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (prefix, modifier) in MODIFIERS {
            if self.modifiers.contains(modifier) {
                f.write_str(prefix)?;
            }
        }
        match self.code {
            KeyCode::Char(letter) if letter != ' ' => write!(f, "{letter}"),
            KeyCode::F(number) => write!(f, "f{number}"),
            code => {
                let name = NAMED.iter().find(|(_, known)| *known == code).map(|(name, _)| *name);
                f.write_str(name.unwrap_or("?"))
            }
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
        for invalid in ["", "f13", "ctrl-", "hyper-x", "escape!", "ab", "\n"] {
            assert!(invalid.parse::<Chord>().is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn display_round_trips() {
        for text in ["q", "ctrl-c", "shift-tab", "space", "pageup", "alt-x", "f5", "?", "-"] {
            let chord: Chord = text.parse().unwrap();
            assert_eq!(chord.to_string().parse::<Chord>().unwrap(), chord);
        }
    }
}
