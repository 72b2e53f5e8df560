//! Finds the text inside a gzip value.

use std::io::Read;

use flate2::read::MultiGzDecoder;

use crate::text::is_terminal_safe;

/// A small value can expand a thousandfold.
pub(super) const TEXT_BYTES_MAX: usize = 1 << 20;

/// The limit for all siblings of a key together.
const KEY_TEXT_BYTES_MAX: usize = 8 << 20;

pub(super) struct Unpacked {
    pub(super) text: Vec<u8>,
    /// False if the text is only the start of the contents.
    pub(super) is_whole: bool,
}

/// The limit for each of a key's siblings.
pub(super) fn share(siblings: usize) -> usize {
    TEXT_BYTES_MAX.min(KEY_TEXT_BYTES_MAX / siblings.max(1))
}

/// `None` unless the value is gzip that holds text, and is intact as far as it is read.
pub(super) fn unpack(value: &[u8], bytes_max: usize) -> Option<Unpacked> {
    if !value.starts_with(&[0x1f, 0x8b]) {
        return None;
    }
    let mut text = Vec::new();
    MultiGzDecoder::new(value).take(bytes_max as u64 + 1).read_to_end(&mut text).ok()?;
    let is_whole = text.len() <= bytes_max;
    if !is_whole {
        text.truncate(bytes_max);
        // The cut may have split a character.
        if let Err(error) = str::from_utf8(&text)
            && error.error_len().is_none()
        {
            text.truncate(error.valid_up_to());
        }
    }
    text.split(|byte| *byte == b'\r').all(is_terminal_safe).then_some(Unpacked { text, is_whole })
}

/// The text of a gzip value, unless it exceeds the limit.
pub(super) fn whole_text(value: &[u8]) -> Option<Vec<u8>> {
    unpack(value, TEXT_BYTES_MAX).filter(|unpacked| unpacked.is_whole).map(|unpacked| unpacked.text)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn packed(contents: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(contents).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        let value = packed("é".repeat(50).as_bytes());
        let cut = unpack(&value, 5).unwrap();
        assert_eq!((cut.text.as_slice(), cut.is_whole), ("éé".as_bytes(), false));
        assert!(unpack(&value, 100).unwrap().is_whole);
    }

    #[test]
    fn damaged_or_binary_contents_are_not_text() {
        let value = packed(b"milk and eggs");
        assert_eq!(whole_text(&value).unwrap(), b"milk and eggs");
        assert!((0..value.len()).all(|length| whole_text(&value[..length]).is_none()));
        assert_eq!(whole_text(&[&value[..], b"trailing bytes"].concat()), None);
        assert_eq!(whole_text(&packed(b"\x1b[2J")), None);
    }
}
