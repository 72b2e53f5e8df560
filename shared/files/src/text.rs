//! Decodes text as editors, spreadsheets and shells save it: UTF-8, or UTF-16 with a byte order mark.
//!
//! Invalid UTF-16 is an error, never a replacement character, because the text may be keys or values.
//! Errors do not quote the text, which may be a secret.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Chain, Cursor, ErrorKind, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};

/// Why some bytes are not text. Lines are numbered from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    #[error("the file is not valid UTF-16: it is corrupt or truncated")]
    InvalidUtf16,
    #[error("line {line} is not UTF-8 (probably Windows-1252 or ISO 8859-1): save the file as UTF-8")]
    InvalidUtf8 { line: usize },
    #[error(
        "line {line} contains a NUL byte: the file is binary, UTF-32, or UTF-16 without a byte order mark; \
         save text as UTF-8"
    )]
    Nul { line: usize },
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(ErrorKind::InvalidData, error)
    }
}

/// Whether the bytes start with a byte order mark.
pub fn has_bom(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some()
}

/// Removes a byte order mark and converts UTF-16 to UTF-8. Other bytes stay as they are, valid or not.
pub fn transcode(bytes: &[u8]) -> Result<Cow<'_, [u8]>, NotText> {
    let (encoding, bom_bytes) = Encoding::for_bom(bytes).unwrap_or((UTF_8, 0));
    let (_, rest) = bytes.split_at(bom_bytes);
    if encoding == UTF_8 {
        return Ok(rest.into());
    }
    let text = encoding.decode_without_bom_handling_and_without_replacement(rest);
    Ok(text.ok_or(NotText::InvalidUtf16)?.into_owned().into_bytes().into())
}

/// Like [`transcode`], but requires text, and changes all line endings to `\n`.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let bytes = transcode(bytes)?;
    let line_at =
        |offset: usize| with_newlines(&String::from_utf8_lossy(bytes.split_at(offset).0)).split('\n').count();
    if let Some(offset) = bytes.iter().position(|&byte| byte == 0) {
        return Err(NotText::Nul { line: line_at(offset) });
    }
    let text = str::from_utf8(&bytes)
        .map_err(|error| NotText::InvalidUtf8 { line: line_at(error.valid_up_to()) })?;
    Ok(with_newlines(text))
}

fn with_newlines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// [`transcode`] for a stream. It yields the text before invalid UTF-16, and then fails.
pub struct TextReader<R> {
    source: BufReader<Chain<Cursor<Vec<u8>>, R>>,
    state: State,
    decoded: VecDeque<u8>,
}

enum State {
    Unchanged,
    Utf16(Decoder),
    Ended,
    Invalid,
}

impl<R: Read> TextReader<R> {
    /// Reads the byte order mark, if there is one.
    pub fn new(mut source: R) -> io::Result<Self> {
        let mut start = Vec::new();
        source.by_ref().take(3).read_to_end(&mut start)?;
        let (encoding, bom_bytes) = Encoding::for_bom(&start).unwrap_or((UTF_8, 0));
        let state = if encoding == UTF_8 {
            State::Unchanged
        } else {
            State::Utf16(encoding.new_decoder_without_bom_handling())
        };
        let source = BufReader::new(Cursor::new(start.split_off(bom_bytes)).chain(source));
        Ok(Self { source, state, decoded: VecDeque::new() })
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.decoded.is_empty() {
            let decoder = match &mut self.state {
                State::Utf16(decoder) => decoder,
                State::Unchanged => return self.source.read(into),
                State::Ended => return Ok(0),
                State::Invalid => return Err(NotText::InvalidUtf16.into()),
            };
            let input = self.source.fill_buf()?;
            let is_last = input.is_empty();
            // The decoder needs space for at least one character.
            let mut text = String::with_capacity(input.len() + char::MAX_LEN_UTF8);
            let (result, consumed) = decoder.decode_to_string_without_replacement(input, &mut text, is_last);
            self.source.consume(consumed);
            self.decoded = text.into_bytes().into();
            match result {
                DecoderResult::Malformed(..) => self.state = State::Invalid,
                DecoderResult::InputEmpty if is_last => self.state = State::Ended,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
        }
        self.decoded.read(into)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    const TEXT: &str = "# größe €\nkey = \"😀\u{fffd}\"\n";

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(order).collect()
    }

    /// Yields a few bytes at a time, like a pipe.
    struct Pieces<'a>(&'a [u8], u64);

    impl Read for Pieces<'_> {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            self.0.by_ref().take(self.1).read(into)
        }
    }

    fn streamed(bytes: &[u8], piece_bytes: u64) -> Option<Vec<u8>> {
        let mut text = Vec::new();
        TextReader::new(Pieces(bytes, piece_bytes)).unwrap().read_to_end(&mut text).ok().map(|_| text)
    }

    #[test]
    fn all_encodings_and_line_endings_give_the_same_text() {
        let windows = TEXT.replace('\n', "\r\n");
        for saved in [
            TEXT.as_bytes().to_vec(),
            windows.clone().into_bytes(),
            TEXT.replace('\n', "\r").into_bytes(),
            ["\u{feff}", &windows].concat().into_bytes(),
            utf16(&windows, u16::to_le_bytes),
            utf16(TEXT, u16::to_be_bytes),
        ] {
            assert_eq!(decode(&saved).as_deref(), Ok(TEXT), "{saved:x?}");
        }
    }

    #[test]
    fn an_error_names_the_cause() {
        let little = utf16(TEXT, u16::to_le_bytes);
        for (saved, error) in [
            (&b"a\r\nb\rgr\xfc\xdfe\n"[..], NotText::InvalidUtf8 { line: 3 }),
            (b"a\nb\0c", NotText::Nul { line: 2 }),
            (&little[2..], NotText::Nul { line: 1 }),
            (b"\xff\xfe\0\0a\0\0\0", NotText::Nul { line: 1 }),
            (&little[..little.len() - 1], NotText::InvalidUtf16),
            (b"\xff\xfe\x3d\xd8a\0", NotText::InvalidUtf16),
        ] {
            assert_eq!(decode(saved), Err(error), "{saved:x?}");
        }
    }

    #[test]
    fn a_long_stream_is_the_same_in_every_encoding() {
        for text in [format!("a{}", "😀€ä\r\n".repeat(5_000)), "€".repeat(9_000), "x".into(), String::new()]
        {
            let marked = ["\u{feff}", &text].concat().into_bytes();
            for saved in [marked, utf16(&text, u16::to_le_bytes), utf16(&text, u16::to_be_bytes)] {
                assert_eq!(streamed(&saved, u64::MAX).unwrap(), text.as_bytes());
            }
        }
    }

    #[test]
    fn a_stream_that_is_cut_inside_a_character_keeps_failing() {
        let saved = utf16("a\n😀", u16::to_le_bytes);
        for cut in 1..4 {
            let mut reader = TextReader::new(&saved[..saved.len() - cut]).unwrap();
            let mut text = Vec::new();
            for _ in 0..2 {
                assert_eq!(reader.read_to_end(&mut text).unwrap_err().kind(), ErrorKind::InvalidData);
            }
            assert_eq!(text, b"a\n");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(15), failure_persistence: None, cases: 2_000, ..Default::default() })]

        #[test]
        fn only_valid_utf16_is_changed(
            bytes in prop::collection::vec(prop::sample::select(&b"a\0\r\xac\x20\xd8\xdc"[..]), 0..12),
            piece_bytes in 1_u64..9,
        ) {
            let (pairs, odd) = bytes.as_chunks::<2>();
            let expected = |order: fn([u8; 2]) -> u16| {
                let units: Vec<u16> = pairs.iter().copied().map(order).collect();
                String::from_utf16(&units).ok().filter(|_| odd.is_empty()).map(String::into_bytes)
            };
            for (bom, expected) in [
                (&b""[..], Some(bytes.clone())),
                (b"\xef\xbb\xbf", Some(bytes.clone())),
                (b"\xff\xfe", expected(u16::from_le_bytes)),
                (b"\xfe\xff", expected(u16::from_be_bytes)),
            ] {
                let saved = [bom, &bytes].concat();
                prop_assert_eq!(&transcode(&saved).ok().map(Cow::into_owned), &expected);
                prop_assert_eq!(streamed(&saved, piece_bytes), expected);
                prop_assert!(!decode(&saved).is_ok_and(|text| text.contains(['\r', '\0'])));
            }
        }
    }
}
