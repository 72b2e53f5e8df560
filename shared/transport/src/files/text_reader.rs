//! The streaming counterpart of [`shared::text`]: strips the byte order mark and converts UTF-16 to UTF-8.
//! Line endings are preserved, because values may contain them.

use std::io::{self, ErrorKind, Read};

use shared::text::{self, Encoding, NotText};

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
    half: Vec<u8>,
    /// The current line number, for errors.
    line: usize,
}

impl<R: Read> TextReader<R> {
    /// Reads the first bytes of `source` to detect its encoding.
    pub fn new(mut source: R) -> io::Result<Self> {
        let mut start = Vec::with_capacity(4);
        source.by_ref().take(4).read_to_end(&mut start)?;
        let (encoding, mark) = text::marked(&start).map_err(wrong)?;
        start.drain(..mark);
        let (ready, half) =
            if encoding == Encoding::Utf8 { (start, Vec::new()) } else { (Vec::new(), start) };
        Ok(Self { source, encoding, ready, taken: 0, half, line: 1 })
    }

    /// Transcodes the next chunk. Leaves `ready` empty only at the end of the input.
    fn turn(&mut self) -> io::Result<()> {
        self.ready.clear();
        self.taken = 0;
        while self.ready.is_empty() {
            let before = self.half.len();
            self.source.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut self.half)?;
            let is_over = self.half.len() == before;
            if is_over && self.half.is_empty() {
                return Ok(());
            }
            let units = self.half.chunks_exact(2).map(|pair| text::unit(pair, self.encoding));
            let mut text = String::new();
            let mut rejection = 0;
            for character in char::decode_utf16(units) {
                match character {
                    Ok(character) => {
                        self.line += usize::from(character == '\n');
                        text.push(character);
                        rejection += 2 * character.len_utf16();
                    }
                    // The rest of a surrogate pair may be in the next chunk.
                    Err(_) if !is_over && rejection + 2 >= self.half.len() - self.half.len() % 2 => break,
                    Err(_) => return Err(wrong(NotText::Damaged { line: self.line })),
                }
            }
            self.half.drain(..rejection);
            if is_over && !self.half.is_empty() {
                return Err(wrong(NotText::Damaged { line: self.line }));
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
            self.turn()?;
        }
        let waiting = self.ready.get(self.taken..).unwrap_or_default();
        let length = waiting.len().min(into.len());
        let (Some(from), Some(to)) = (waiting.get(..length), into.get_mut(..length)) else { return Ok(0) };
        to.copy_from_slice(from);
        self.taken += length;
        Ok(length)
    }
}

fn wrong(error: NotText) -> io::Error {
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
                assert!(read(saved).unwrap() == text);
            }
        }
    }

    #[test]
    fn what_is_cut_off_is_said_with_its_line() {
        let saved: Vec<u8> = "\u{feff}a\n😀".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for cut in 1..4 {
            let error = read(&saved[..saved.len() - cut]).unwrap_err();
            assert!(error.to_string().starts_with("line 2 is not valid UTF-16"), "{error}");
        }
    }
}
