//! Decodes user-edited text files, whichever editor, spreadsheet or shell wrote them.
//!
//! Every such file goes through this module, which strips the byte order mark, converts UTF-16 to UTF-8 and
//! normalises line endings to `\n`. Ambiguous input is rejected with its line number and probable encoding.
//! Errors never quote the contents, which may be a key or a passphrase.
//!
//! File I/O is in the `files` module of `dynamo-transport`.

/// The UTF-8 byte order mark, which Windows programs write.
const BOM: &[u8] = b"\xef\xbb\xbf";

/// A text encoding, as detected from the first bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8, also assumed if there is no byte order mark.
    Utf8,
    /// Little-endian UTF-16, which Windows calls "Unicode".
    Utf16Little,
    /// Big-endian UTF-16.
    Utf16Big,
}

/// The input is not text, or cannot be decoded reliably.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    /// UTF-16 without a byte order mark.
    #[error("the file looks like UTF-16 without a byte order mark: save it as UTF-8")]
    Unmarked,
    /// UTF-16 that is truncated or has an unpaired surrogate.
    #[error("line {line} is not valid UTF-16: the file is corrupt or truncated")]
    Damaged {
        /// The line number, starting at 1.
        line: usize,
    },
    /// UTF-32, which is rare and not supported.
    #[error("the file is UTF-32: save it as UTF-8")]
    Utf32,
    /// Invalid UTF-8, probably a legacy encoding.
    #[error("line {line} is not UTF-8 (probably Windows-1252 or ISO 8859-1): save the file as UTF-8")]
    Other {
        /// The line number, starting at 1.
        line: usize,
    },
    /// Binary data, which contains a NUL byte.
    #[error("not a text file: line {line} contains a NUL byte")]
    Binary {
        /// The line number, starting at 1.
        line: usize,
    },
}

/// Detects the encoding from the first bytes. Also returns the length of the byte order mark.
pub fn marked(start: &[u8]) -> Result<(Encoding, usize), NotText> {
    match start {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(NotText::Utf32),
        [0xff, 0xfe, ..] => Ok((Encoding::Utf16Little, 2)),
        [0xfe, 0xff, ..] => Ok((Encoding::Utf16Big, 2)),
        _ if start.starts_with(BOM) => Ok((Encoding::Utf8, BOM.len())),
        // UTF-16 that starts with ASCII characters has alternating NUL bytes.
        [0, b, 0, d, ..] | [b, 0, d, 0, ..] if *b != 0 && *d != 0 => Err(NotText::Unmarked),
        _ => Ok((Encoding::Utf8, 0)),
    }
}

/// Decodes text, and normalises its line endings to `\n`.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (encoding, mark) = marked(bytes)?;
    let rest = bytes.get(mark..).unwrap_or_default();
    let text = match encoding {
        Encoding::Utf8 => std::str::from_utf8(rest)
            .map(normalise_line_endings)
            .map_err(|error| NotText::Other { line: line_at(rest, error.valid_up_to()) })?,
        Encoding::Utf16Little | Encoding::Utf16Big => normalise_line_endings(&decode_utf16(rest, encoding)?),
    };
    match text.find('\0') {
        Some(offset) => Err(NotText::Binary { line: line_at(text.as_bytes(), offset) }),
        None => Ok(text),
    }
}

fn decode_utf16(bytes: &[u8], encoding: Encoding) -> Result<String, NotText> {
    let mut text = String::with_capacity(bytes.len() / 2);
    let corrupt = |text: &str| NotText::Damaged { line: line_at(text.as_bytes(), text.len()) };
    for character in char::decode_utf16(bytes.as_chunks::<2>().0.iter().map(|pair| unit(pair, encoding))) {
        text.push(character.map_err(|_| corrupt(&text))?);
    }
    if bytes.len().is_multiple_of(2) { Ok(text) } else { Err(corrupt(&text)) }
}

/// Converts two bytes to a UTF-16 code unit.
pub fn unit(pair: &[u8], encoding: Encoding) -> u16 {
    let pair = <[u8; 2]>::try_from(pair).unwrap_or_default();
    if encoding == Encoding::Utf16Big { u16::from_be_bytes(pair) } else { u16::from_le_bytes(pair) }
}

fn normalise_line_endings(text: &str) -> String {
    if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() }
}

/// The 1-based line number of a byte offset. Recognises LF, CRLF and CR.
fn line_at(text: &[u8], offset: usize) -> usize {
    let before = text.get(..offset).unwrap_or(text);
    let ends = before.iter().zip(before.iter().skip(1).chain([&b' ']));
    ends.filter(|(byte, next)| **byte == b'\n' || **byte == b'\r' && **next != b'\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# größe €\nkey = \"😀\"\n";

    fn utf16(text: &str, order: impl Fn(u16) -> [u8; 2]) -> Vec<u8> {
        std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(order).collect()
    }

    #[test]
    fn normalises_encodings_and_line_endings() {
        let windows = TEXT.replace('\n', "\r\n");
        for saved in [
            TEXT.as_bytes().to_vec(),
            windows.clone().into_bytes(),
            TEXT.replace('\n', "\r").into_bytes(),
            [BOM, windows.as_bytes()].concat(),
            utf16(&windows, u16::to_le_bytes),
            utf16(TEXT, u16::to_be_bytes),
        ] {
            assert_eq!(decode(&saved).as_deref(), Ok(TEXT), "{saved:x?}");
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn rejects_undecodable_input_with_line_number() {
        let unmarked: Vec<u8> = TEXT.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let cut_off = utf16("a\nb", u16::to_le_bytes);
        for (saved, error) in [
            (&b"a\r\nb\rgr\xfc\xdfe\n"[..], NotText::Other { line: 3 }),
            (&b"a\nb\0c"[..], NotText::Binary { line: 2 }),
            (&unmarked, NotText::Unmarked),
            (&cut_off[..cut_off.len() - 1], NotText::Damaged { line: 2 }),
            (&b"\xff\xfe\0\0a\0\0\0"[..], NotText::Utf32),
        ] {
            assert_eq!(decode(saved), Err(error), "{saved:x?}");
        }
    }

    proptest::proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn decoding_never_panics(bytes: Vec<u8>, mark in 0_usize..4) {
            let marks: [&[u8]; 4] = [b"", BOM, &[0xff, 0xfe], &[0xfe, 0xff]];
            if let Ok(text) = decode(&[marks[mark], &bytes].concat()) {
                assert!(!text.contains('\r') && !text.contains('\0'));
            }
        }
    }

    fn seeded() -> proptest::test_runner::Config {
        let rng_seed = proptest::test_runner::RngSeed::Fixed(15);
        proptest::test_runner::Config { rng_seed, failure_persistence: None, ..Default::default() }
    }
}
