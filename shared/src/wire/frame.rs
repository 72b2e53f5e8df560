//! Length-prefixed frames of bounded size. No other module depends on the stream layout.
//!
//! ```text
//! | length u32 | kind u8 | correlation u64 | payload ... |      all big-endian; length counts what follows it
//! ```
//!
//! The length is validated first, and memory is allocated only for bytes that have arrived.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::key::{KEY_BYTES_MAX, VALUE_BYTES_MAX};

/// The size of a frame header, including the length prefix.
pub const HEADER_BYTES: usize = 4 + KIND_AND_CORRELATION_BYTES;

const KIND_AND_CORRELATION_BYTES: usize = 1 + 8;

/// Maximum payload size. It fits a record with several maximum-size values, its key and its vector clocks.
pub const PAYLOAD_BYTES_MAX: usize = 4 * VALUE_BYTES_MAX + 64 * KEY_BYTES_MAX;

/// The largest payload that is sent in order with other short ones. Larger ones have their own stream.
pub const SHORT_PAYLOAD_BYTES_MAX: usize = 64 * 1024;

/// The priority of a message between nodes, the highest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Traffic {
    /// Reads, votes, acknowledgements and membership.
    Control,
    /// Values that a request waits for.
    Values,
    /// Hinted handoff, anti-entropy and transfers.
    Background,
}

/// The type of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A request, which expects a [`Kind::Answer`] or [`Kind::Refusal`] with the same correlation id.
    Ask,
    /// The response to the [`Kind::Ask`] with the same correlation id.
    Answer,
    /// A one-way message.
    Tell,
    /// Rejects the request with the same correlation id without processing it. The payload is the reason, in
    /// UTF-8.
    Refusal,
}

impl Kind {
    fn to_byte(self) -> u8 {
        match self {
            Self::Ask => 1,
            Self::Answer => 2,
            Self::Tell => 3,
            Self::Refusal => 4,
        }
    }

    fn from_byte(byte: u8) -> Option<Self> {
        match byte {
            1 => Some(Self::Ask),
            2 => Some(Self::Answer),
            3 => Some(Self::Tell),
            4 => Some(Self::Refusal),
            _ => None,
        }
    }
}

/// One message on a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame {
    /// The frame type.
    pub kind: Kind,
    /// Matches a response to its request. The requester chooses it; it is zero in a [`Kind::Tell`].
    pub correlation: u64,
    /// An encoded message.
    pub payload: Bytes,
}

/// A framing error. It is fatal for the stream, because the start of the next frame is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotAFrame {
    /// The length exceeds the limit.
    #[error("frame of {bytes} bytes exceeds the limit of {max}")]
    TooLong {
        /// The declared length.
        bytes: usize,
        /// The limit.
        max: usize,
    },
    /// The length is too small to hold the kind and the correlation id.
    #[error("frame of {0} bytes is shorter than its header")]
    TooShort(usize),
    /// The kind byte is invalid.
    #[error("unknown frame kind: {0}")]
    UnknownKind(u8),
}

impl Frame {
    /// Appends the frame to `out`. Fails if the payload exceeds [`PAYLOAD_BYTES_MAX`].
    pub fn encode(&self, out: &mut BytesMut) -> Result<(), NotAFrame> {
        self.encode_header(out)?;
        out.put_slice(&self.payload);
        Ok(())
    }

    /// Like [`Self::encode`], but appends only the header, so that the caller can write the payload without
    /// copying it.
    pub fn encode_header(&self, out: &mut BytesMut) -> Result<(), NotAFrame> {
        if self.payload.len() > PAYLOAD_BYTES_MAX {
            return Err(NotAFrame::TooLong { bytes: self.payload.len(), max: PAYLOAD_BYTES_MAX });
        }
        out.put_slice(&header(self.kind, self.correlation, self.payload.len()));
        Ok(())
    }
}

/// Encodes the header for a payload of the given size.
pub fn header(kind: Kind, correlation: u64, payload_bytes: usize) -> [u8; HEADER_BYTES] {
    let mut header = [0; HEADER_BYTES];
    let length = u32::try_from(KIND_AND_CORRELATION_BYTES + payload_bytes).unwrap_or(u32::MAX);
    header[..4].copy_from_slice(&length.to_be_bytes());
    header[4] = kind.to_byte();
    header[5..].copy_from_slice(&correlation.to_be_bytes());
    header
}

/// Splits a byte stream into frames.
#[derive(Debug)]
pub struct FrameDecoder {
    buffer: BytesMut,
    payload_bytes_max: usize,
}

impl FrameDecoder {
    /// Creates a decoder with a payload size limit, which is capped at [`PAYLOAD_BYTES_MAX`].
    pub fn new(payload_bytes_max: usize) -> Self {
        Self { buffer: BytesMut::new(), payload_bytes_max: payload_bytes_max.min(PAYLOAD_BYTES_MAX) }
    }

    /// Buffers received bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next complete frame, or `None` if more bytes are needed.
    pub fn next_frame(&mut self) -> Result<Option<Frame>, NotAFrame> {
        let Some(length) = self.buffer.first_chunk::<4>().map(|bytes| u32::from_be_bytes(*bytes)) else {
            return Ok(None);
        };
        let length = length as usize;
        let max = KIND_AND_CORRELATION_BYTES + self.payload_bytes_max;
        if length > max {
            return Err(NotAFrame::TooLong { bytes: length, max });
        }
        if length < KIND_AND_CORRELATION_BYTES {
            return Err(NotAFrame::TooShort(length));
        }
        if self.buffer.len() < 4 + length {
            return Ok(None);
        }
        let mut frame = self.buffer.split_to(4 + length).freeze();
        frame.advance(4);
        let kind = frame.get_u8();
        let kind = Kind::from_byte(kind).ok_or(NotAFrame::UnknownKind(kind))?;
        let correlation = frame.get_u64();
        Ok(Some(Frame { kind, correlation, payload: frame }))
    }

    /// Whether undecoded bytes remain. At the end of a stream, that means a truncated frame.
    pub fn is_inside_a_frame(&self) -> bool {
        !self.buffer.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn frame(payload: &[u8]) -> Frame {
        Frame { kind: Kind::Ask, correlation: 7, payload: Bytes::copy_from_slice(payload) }
    }

    fn encoded(frame: &Frame) -> Vec<u8> {
        let mut out = BytesMut::new();
        frame.encode(&mut out).unwrap();
        out.to_vec()
    }

    #[test]
    fn decodes_frames_from_any_chunk_size() {
        let sent = [frame(b"one"), frame(b""), frame(&[9; 300])];
        let bytes: Vec<u8> = sent.iter().flat_map(encoded).collect();
        for step in [1, 2, 5, 13, 1000] {
            let mut decoder = FrameDecoder::new(1024);
            let mut got = Vec::new();
            for part in bytes.chunks(step) {
                decoder.push(part);
                while let Some(frame) = decoder.next_frame().unwrap() {
                    got.push(frame);
                }
            }
            assert_eq!(got, sent, "in steps of {step}");
            assert!(!decoder.is_inside_a_frame());
        }
    }

    #[test]
    fn rejects_oversized_length_before_payload_arrives() {
        let mut decoder = FrameDecoder::new(16);
        decoder.push(&u32::MAX.to_be_bytes());
        assert!(matches!(decoder.next_frame(), Err(NotAFrame::TooLong { .. })));
    }

    #[test]
    fn a_length_below_the_header_and_an_unknown_kind_are_refused() {
        let mut decoder = FrameDecoder::new(16);
        decoder.push(&[0, 0, 0, 8]);
        assert_eq!(decoder.next_frame(), Err(NotAFrame::TooShort(8)));
        let mut bytes = encoded(&frame(b"x"));
        bytes[4] = 99;
        let mut decoder = FrameDecoder::new(16);
        decoder.push(&bytes);
        assert_eq!(decoder.next_frame(), Err(NotAFrame::UnknownKind(99)));
    }

    proptest! {
        #[test]
        fn decoder_never_panics_or_loops(bytes: Vec<u8>) {
            let mut decoder = FrameDecoder::new(64);
            decoder.push(&bytes);
            let mut frames = 0;
            while let Ok(Some(_)) = decoder.next_frame() {
                frames += 1;
            }
            prop_assert!(frames <= bytes.len() / HEADER_BYTES);
        }
    }
}
