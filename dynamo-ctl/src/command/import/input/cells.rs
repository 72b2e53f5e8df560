//! Optional clean-up of CSV and TSV cells: `--trim` and `--unescape`.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

/// Decodes the escapes that cqlsh writes. `\xNN` is a code point there, not a byte.
pub(super) fn unescape(cell: &str) -> Result<String, String> {
    let mut text = String::with_capacity(cell.len());
    let mut rest = cell.chars();
    while let Some(next) = rest.next() {
        let decoded = if next == '\\' { escaped(&mut rest) } else { Some(next) };
        text.push(decoded.ok_or(r"unknown backslash escape: --unescape accepts \\, \n, \r, \t and \xNN")?);
    }
    Ok(text)
}

fn escaped(rest: &mut impl Iterator<Item = char>) -> Option<char> {
    match rest.next()? {
        '\\' => Some('\\'),
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        'x' => char::from_u32(rest.next()?.to_digit(16)? * 16 + rest.next()?.to_digit(16)?),
        _ => None,
    }
}

/// A table without the spaces and tabs around its cells. The csv crate's own trimming comes after parsing: it would split
/// `a, "b, c"` into three cells, and strip whitespace that is quoted.
pub(super) struct Trimmed<R> {
    source: R,
    separator: u8,
    state: State,
    /// Whitespace that is kept only if the cell continues.
    held: Vec<u8>,
    ready: VecDeque<u8>,
}

/// Where a byte is in its cell, by the rules of the csv crate.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    BeforeCell,
    Unquoted,
    Quoted,
    AfterQuote,
}

impl State {
    /// A quote opens only at the start of a cell. In `5" disk` it is an ordinary character.
    pub(super) fn after(self, byte: u8, separator: u8) -> Self {
        match (self, byte) {
            (Self::Quoted, b'"') => Self::AfterQuote,
            (Self::Quoted, _) | (Self::BeforeCell | Self::AfterQuote, b'"') => Self::Quoted,
            _ if byte == separator || matches!(byte, b'\r' | b'\n') => Self::BeforeCell,
            _ => Self::Unquoted,
        }
    }
}

impl<R> Trimmed<R> {
    pub(super) fn new(source: R, separator: u8) -> Self {
        Self { source, separator, state: State::BeforeCell, held: Vec::new(), ready: VecDeque::new() }
    }
}

impl<R: BufRead> Read for Trimmed<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.ready.is_empty() {
            let chunk = self.source.fill_buf()?;
            if chunk.is_empty() {
                break;
            }
            for &byte in chunk {
                let next = self.state.after(byte, self.separator);
                match (next, byte) {
                    (State::Unquoted, b' ' | b'\t') if self.state == State::BeforeCell => continue,
                    (State::Unquoted, b' ' | b'\t') => self.held.push(byte),
                    (State::BeforeCell, _) => {
                        self.held.clear();
                        self.ready.push_back(byte);
                    }
                    _ => self.ready.extend(self.held.drain(..).chain([byte])),
                }
                self.state = next;
            }
            let length = chunk.len();
            self.source.consume(length);
        }
        self.ready.read(into)
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    /// Up to eight of the characters that matter to quoting and escaping.
    fn text_of(seed: u32) -> String {
        let alphabet = ['a', 'n', 'x', '0', 'é', ' ', ',', '"', '\\', '\t', '\r', '\n', '\0', '\u{a0}'];
        let random = blake3::hash(&seed.to_le_bytes());
        random
            .as_bytes()
            .iter()
            .take(seed as usize % 9)
            .map(|byte| alphabet[usize::from(*byte) % alphabet.len()])
            .collect()
    }

    #[test]
    fn unescaping_reverses_cqlsh() {
        for text in (0..2_000).map(text_of) {
            let escapes = [
                ('\\', r"\\"),
                ('\t', r"\t"),
                ('\r', r"\r"),
                ('\n', r"\n"),
                ('\0', r"\x00"),
                ('\u{a0}', r"\xa0"),
            ];
            let printed = escapes.iter().fold(text.clone(), |text, (from, to)| text.replace(*from, to));
            assert_eq!(unescape(&printed), Ok(text));
        }
        for bad in [r"a\", r"\q", r"\x4", r"\x+1", r"\xé0"] {
            assert!(unescape(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn trimming_removes_the_padding_and_nothing_else() {
        for text in (0..2_000).map(text_of) {
            let quoted = format!("\"{}\"", text.replace('"', "\"\""));
            let plain = format!("a{}z", text.replace([',', '\r', '\n'], " "));
            let padded = format!(" {plain} ,\t {quoted} , \r\n{quoted}, {plain} ");
            let trimmed = Trimmed::new(BufReader::with_capacity(3, padded.as_bytes()), b',');
            assert_eq!(
                io::read_to_string(trimmed).unwrap(),
                format!("{plain},{quoted},\r\n{quoted},{plain}")
            );
        }
        assert_eq!(io::read_to_string(Trimmed::new(&b"a \t\t b"[..], b'\t')).unwrap(), "a\t\tb");
    }
}
