//! The streaming counterpart of [`dynamo_types::text`]: strips the byte order mark and converts UTF-16 to UTF-8.
//! Line endings are preserved, because values may contain them.

use std::io::{self, ErrorKind, Read};

use dynamo_types::text::{self, Encoding, NotText};

/// The amount of UTF-16 transcoded at a time.
const CHUNK_BYTES: usize = 16 * 1024;

/// Wraps a reader and yields its text as UTF-8.
#[derive(Debug)]
pub struct TextReader<R> {
    source: R,
    encoding: Encoding,
    /// Buffered UTF-8, of which `taken` bytes have been read.
    ready: Vec<u8>,
    taken: usize,
    /// UTF-16 input that is not decoded yet, such as an incomplete character.
    undecoded: Vec<u8>,
    /// The current line number, for errors.
    line: usize,
}

impl<R: Read> TextReader<R> {
    /// Reads the first bytes of `source` to detect its encoding.
    pub fn new(mut source: R) -> io::Result<Self> {
        let mut start = Vec::with_capacity(4);
        source.by_ref().take(4).read_to_end(&mut start)?;
        let (encoding, mark) = text::marked(&start).map_err(invalid)?;
        start.drain(..mark);
        let (ready, undecoded) =
            if encoding == Encoding::Utf8 { (start, Vec::new()) } else { (Vec::new(), start) };
        Ok(Self { source, encoding, ready, taken: 0, undecoded, line: 1 })
    }

    /// Transcodes the next chunk. Leaves `ready` empty only at the end of the input.
    fn transcode(&mut self) -> io::Result<()> {
        self.ready.clear();
        self.taken = 0;
        while self.ready.is_empty() {
            let before = self.undecoded.len();
            self.source.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut self.undecoded)?;
            let is_eof = self.undecoded.len() == before;
            if is_eof && self.undecoded.is_empty() {
                return Ok(());
            }
            let units = self.undecoded.as_chunks::<2>().0.iter().map(|pair| text::unit(pair, self.encoding));
            let mut text = String::new();
            let mut consumed = 0;
            for character in char::decode_utf16(units) {
                match character {
                    Ok(character) => {
                        self.line += usize::from(character == '\n');
                        text.push(character);
                        consumed += 2 * character.len_utf16();
                    }
                    // The rest of a surrogate pair may be in the next chunk.
                    Err(_) if !is_eof && consumed + 2 >= self.undecoded.len() - self.undecoded.len() % 2 => {
                        break;
                    }
                    Err(_) => return Err(invalid(NotText::Damaged { line: self.line })),
                }
            }
            self.undecoded.drain(..consumed);
            if is_eof && !self.undecoded.is_empty() {
                return Err(invalid(NotText::Damaged { line: self.line }));
            }
            self.ready = text.into_bytes();
        }
        Ok(())
    }
}

impl<R: Read> Read for TextReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.taken == self.ready.len() {
            if self.encoding == Encoding::Utf8 {
                return self.source.read(into);
            }
            self.transcode()?;
        }
        let length = self.ready.get(self.taken..).unwrap_or_default().read(into)?;
        self.taken += length;
        Ok(length)
    }
}

fn invalid(error: NotText) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> io::Result<String> {
        let mut text = String::new();
        TextReader::new(bytes)?.read_to_string(&mut text).map(|_| text)
    }

    #[test]
    fn a_long_text_is_the_same_in_every_encoding() {
        // Two-byte and four-byte characters straddle the chunk boundaries.
        for text in [format!("a{}", "😀ä\r\n".repeat(20_000)), "😀".repeat(20_000), "x".into(), String::new()]
        {
            let marked = ["\u{feff}", &text].concat();
            let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for saved in [text.as_bytes(), marked.as_bytes(), &little, &big] {
                assert_eq!(read(saved).unwrap(), text);
            }
        }
    }

    #[test]
    fn truncated_utf16_reports_its_line() {
        let saved: Vec<u8> = "\u{feff}a\n😀".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for cut in 1..4 {
            let error = read(&saved[..saved.len() - cut]).unwrap_err();
            assert!(error.to_string().starts_with("line 2 is not valid UTF-16"), "{error}");
        }
    }
}
