//! Decompresses gzip and zstd input.

use std::io::{self, BufRead, BufReader, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

/// Returns a reader of the decompressed input, and the name of the compression format, if any.
pub(super) fn unpack(
    mut packed: impl Read + Send + 'static,
) -> io::Result<(Box<dyn Read + Send>, Option<&'static str>)> {
    let mut magic = Vec::new();
    packed.by_ref().take(4).read_to_end(&mut magic)?;
    let whole = BufReader::new(io::Cursor::new(magic.clone()).chain(packed));
    Ok(match magic.as_slice() {
        [0x1f, 0x8b, ..] => (Box::new(MultiGzDecoder::new(whole)), Some("gzip")),
        // A zstd data frame or skippable frame.
        [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => (
            Box::new(Frames { packed: whole, decoder: FrameDecoder::new(), is_in_frame: false }),
            Some("zstd"),
        ),
        _ => (Box::new(whole), None),
    })
}

/// Decodes concatenated zstd frames, as parallel compressors and `cat` produce them.
struct Frames<R> {
    packed: R,
    decoder: FrameDecoder,
    is_in_frame: bool,
}

impl<R: BufRead> Frames<R> {
    /// Starts the next data frame. Returns false at the end of the input.
    fn begin(&mut self) -> io::Result<bool> {
        while !self.packed.fill_buf()?.is_empty() {
            match self.decoder.init(&mut self.packed) {
                Ok(()) => return Ok(true),
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    let length = u64::from(length);
                    if io::copy(&mut self.packed.by_ref().take(length), &mut io::sink())? < length {
                        return Err(corrupt(&"incomplete skippable frame"));
                    }
                }
                Err(error) => return Err(corrupt(&error)),
            }
        }
        Ok(false)
    }
}

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            if !self.is_in_frame {
                self.is_in_frame = self.begin()?;
                if !self.is_in_frame {
                    return Ok(0);
                }
            }
            while self.decoder.can_collect() == 0 && !self.decoder.is_finished() {
                let blocks =
                    self.decoder.decode_blocks(&mut self.packed, BlockDecodingStrategy::UptoBlocks(1));
                blocks.map_err(|error| corrupt(&error))?;
            }
            let read = self.decoder.read(into)?;
            if read > 0 || into.is_empty() {
                return Ok(read);
            }
            self.is_in_frame = false;
            let expected = self.decoder.get_checksum_from_data();
            if expected.is_some() && expected != self.decoder.get_calculated_checksum() {
                return Err(corrupt(&"checksum mismatch"));
            }
        }
    }
}

fn corrupt(what: &dyn std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the input is corrupt or truncated: {what}"))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    use super::*;

    fn unpacked(packed: Vec<u8>) -> io::Result<String> {
        let mut text = String::new();
        unpack(io::Cursor::new(packed))?.0.read_to_string(&mut text).map(|_| text)
    }

    fn gzip(text: &str) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn concatenated_streams_are_decompressed() {
        let zstd = |text: &str| compress_to_vec(text.as_bytes(), CompressionLevel::Fastest);
        assert_eq!(unpacked([gzip("one\n"), gzip("two\n")].concat()).unwrap(), "one\ntwo\n");
        let skipped = [0x50, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3].to_vec();
        let long = "long ".repeat(100_000);
        assert_eq!(
            unpacked([skipped.clone(), zstd("one\n"), skipped, zstd(&long)].concat()).unwrap(),
            format!("one\n{long}")
        );
        for plain in ["", "a", "{\"key\":\"plain\"}"] {
            assert_eq!(unpacked(plain.into()).unwrap(), plain);
        }
    }

    #[test]
    fn a_stream_that_ends_in_a_skippable_frame_is_truncated() {
        let mut packed = compress_to_vec(&b"one\n"[..], CompressionLevel::Fastest);
        packed.extend([0x50, 0x2a, 0x4d, 0x18, 4, 0, 0, 0, 1, 2]);
        assert!(unpacked(packed).unwrap_err().to_string().contains("truncated"));
    }

    #[test]
    fn truncated_archives_fail() {
        for packed in [gzip("something"), compress_to_vec(&b"something"[..], CompressionLevel::Fastest)] {
            assert!(unpacked(packed[..packed.len() - 3].to_vec()).is_err());
        }
    }
}
