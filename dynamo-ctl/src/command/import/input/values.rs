//! Streams the elements of a JSON array, or consecutive multi-line objects, one at a time.

use std::io::{self, BufRead, Read};

use crate::dump::line::is_blank_or_comment;

/// Splits a stream into JSON values.
pub(super) struct Values<R> {
    source: R,
    /// Whether a top-level array is open.
    is_in_list: bool,
    bytes_max: usize,
}

impl<R: BufRead> Values<R> {
    pub(super) fn new(source: R, bytes_max: usize) -> Self {
        Self { source, is_in_list: false, bytes_max }
    }

    /// The text of the next value, or `None` at the end of the input.
    pub(super) fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        while let Some(byte) = self.peek()? {
            match byte {
                b'[' if !self.is_in_list => self.is_in_list = true,
                b']' if self.is_in_list => self.is_in_list = false,
                b',' => {}
                // A stray bracket becomes a record of its own, which is reported as invalid.
                b']' | b'}' => {
                    self.source.consume(1);
                    return Ok(Some(vec![byte]));
                }
                b'#' | b'/' | b'`' => {
                    let mut line = Vec::new();
                    (&mut self.source).take(self.bytes_max as u64).read_until(b'\n', &mut line)?;
                    if is_blank_or_comment(&line) {
                        continue;
                    }
                    return Ok(Some(line));
                }
                _ if byte.is_ascii_whitespace() => {}
                _ => return self.value().map(Some),
            }
            self.source.consume(1);
        }
        if self.is_in_list {
            let error = "unterminated JSON array: the input may be truncated";
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, error));
        }
        Ok(None)
    }

    fn peek(&mut self) -> io::Result<Option<u8>> {
        Ok(self.source.fill_buf()?.first().copied())
    }

    /// Reads up to the matching closing bracket or quote. Other scalars end before a comma, a bracket or
    /// whitespace.
    fn value(&mut self) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        let mut scanner = Scanner::default();
        loop {
            let buffer = self.source.fill_buf()?;
            let end = buffer.iter().position(|byte| scanner.ends_before(*byte));
            let length = end.unwrap_or(buffer.len());
            text.extend(buffer.iter().take(length));
            self.source.consume(length);
            if text.len() > self.bytes_max {
                return Err(io::Error::other(format!(
                    "a record exceeds the limit of {} bytes",
                    self.bytes_max
                )));
            }
            if end.is_some() || length == 0 {
                return Ok(text);
            }
        }
    }
}

/// The state of a byte-by-byte scan for the end of a value.
#[derive(Default)]
struct Scanner {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    is_over: bool,
}

impl Scanner {
    /// Consumes a byte, and returns whether the value ended before it.
    fn ends_before(&mut self, byte: u8) -> bool {
        if self.is_over {
            return true;
        }
        if self.is_in_string {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' => self.is_escaped = true,
                b'"' => {
                    self.is_in_string = false;
                    self.is_over = self.depth == 0;
                }
                _ => {}
            }
            return false;
        }
        match byte {
            b'"' => self.is_in_string = true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' if self.depth > 0 => {
                self.depth -= 1;
                self.is_over = self.depth == 0;
            }
            b',' | b']' | b'}' => return self.depth == 0,
            _ => return self.depth == 0 && byte.is_ascii_whitespace(),
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    fn read(text: &str) -> io::Result<Vec<String>> {
        // A tiny buffer makes tokens span buffer boundaries.
        let mut values = Values::new(BufReader::with_capacity(3, text.as_bytes()), 30);
        std::iter::from_fn(|| values.next().transpose())
            .map(|value| value.map(|text| String::from_utf8(text).unwrap()))
            .collect()
    }

    #[test]
    fn values_are_split_in_any_layout() {
        for text in [
            r#"[{"a":"]}\"{"},{"b":[1,{"c":2}]}]"#,
            "[\n  {\"a\":\"]}\\\"{\"},\n  {\"b\":[1,{\"c\":2}]}\n]\n",
            "{\"a\":\"]}\\\"{\"}\n{\"b\":[1,{\"c\":2}]}",
            "[{\"a\":\"]}\\\"{\"}]\n[{\"b\":[1,{\"c\":2}]}]",
        ] {
            assert_eq!(read(text).unwrap(), [r#"{"a":"]}\"{"}"#, r#"{"b":[1,{"c":2}]}"#], "{text}");
        }
        assert_eq!(read("[\"a\", 7,null]").unwrap(), ["\"a\"", "7", "null"]);
        assert_eq!(read(" [ ] ").unwrap(), [""; 0]);
    }

    #[test]
    fn an_unterminated_array_is_an_error() {
        for text in ["[{\"a\":1}", "[", "[{\"a\":1},"] {
            assert!(read(text).unwrap_err().to_string().contains("unterminated JSON array"), "{text}");
        }
        assert!(read(&format!("[\"{}\"]", "long ".repeat(10))).unwrap_err().to_string().contains("30 bytes"));
    }

    #[test]
    fn stray_punctuation_is_consumed() {
        let mut values = Values::new("{},\n{}}]{}".as_bytes(), 30);
        for expected in ["{}", "{}", "}", "]", "{}"] {
            assert_eq!(values.next().unwrap().unwrap(), expected.as_bytes());
        }
        assert_eq!(values.next().unwrap(), None);
    }
}
