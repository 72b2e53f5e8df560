//! A batch of short one-way messages, framed as they are encoded and queued as a unit.

use bytes::Bytes;
use dynamo_types::wire::frame::{self, HEADER_BYTES, Kind};

use crate::link::stream::BATCH_BYTES;
use crate::settings::QUICK_PAYLOAD_BYTES_MAX;

/// A batch of one-way messages for [`Connection::try_send_all`](crate::Connection::try_send_all).
#[derive(Debug, Default)]
pub struct MessageBatch {
    frames: Vec<u8>,
    count: u64,
    /// The offset of the last frame.
    last: usize,
}

impl MessageBatch {
    /// Adds the message that `encode` appends. A message too long for the quick stream is returned instead,
    /// and must be sent separately.
    pub fn add<E>(&mut self, encode: impl FnOnce(&mut Vec<u8>) -> Result<(), E>) -> Result<Option<Bytes>, E> {
        let start = self.frames.len();
        self.frames.extend_from_slice(&[0; HEADER_BYTES]);
        if let Err(error) = encode(&mut self.frames) {
            self.frames.truncate(start);
            return Err(error);
        }
        let payload_bytes = self.frames.len() - start - HEADER_BYTES;
        if payload_bytes > QUICK_PAYLOAD_BYTES_MAX {
            let whole = Bytes::from(std::mem::take(&mut self.frames));
            self.frames.extend_from_slice(&whole.slice(..start));
            return Ok(Some(whole.slice(start + HEADER_BYTES..)));
        }
        self.last = start;
        self.finish_last_frame();
        Ok(None)
    }

    /// Appends a message to the payload of the last frame. Returns false and changes nothing if the batch is
    /// empty, the frame would be too long, or `encode` fails.
    pub fn extend_last<E>(&mut self, encode: impl FnOnce(&mut Vec<u8>) -> Result<(), E>) -> bool {
        let end = self.frames.len();
        let end_max = self.last + HEADER_BYTES + QUICK_PAYLOAD_BYTES_MAX;
        let fits = self.count > 0 && encode(&mut self.frames).is_ok() && self.frames.len() <= end_max;
        if fits {
            self.finish_last_frame();
        } else {
            self.frames.truncate(end);
        }
        fits
    }

    fn finish_last_frame(&mut self) {
        let payload_bytes = self.frames.len() - self.last - HEADER_BYTES;
        let header =
            self.frames.get_mut(self.last..self.last + HEADER_BYTES).expect("`add` reserved the header");
        header.copy_from_slice(&frame::header(Kind::Tell, 0, payload_bytes));
        self.count += 1;
    }

    /// The number of messages.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Whether the batch is large enough to fill one write.
    pub fn is_full(&self) -> bool {
        self.frames.len() >= BATCH_BYTES
    }

    /// Removes all messages, keeping the allocation.
    pub fn clear(&mut self) {
        self.frames.clear();
        self.count = 0;
    }

    /// The encoded frames.
    pub fn frames(&self) -> &[u8] {
        &self.frames
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::frame::FrameDecoder;

    use super::*;

    #[test]
    fn oversized_or_failed_message_leaves_batch_intact() {
        let mut batch = MessageBatch::default();
        let mut add = |payload: &[u8], ends: Result<(), ()>| {
            batch.add(|frames| {
                frames.extend_from_slice(payload);
                ends
            })
        };
        let long = vec![7; QUICK_PAYLOAD_BYTES_MAX + 1];
        assert_eq!(add(b"one", Ok(())), Ok(None));
        assert_eq!(add(&long, Ok(())), Ok(Some(Bytes::from(long.clone()))));
        assert_eq!(add(b"half", Err(())), Err(()));
        assert_eq!(add(&long[1..], Ok(())), Ok(None));
        let mut decoder = FrameDecoder::new(QUICK_PAYLOAD_BYTES_MAX);
        decoder.push(batch.frames());
        let read: Vec<Bytes> =
            std::iter::from_fn(|| decoder.next_frame().unwrap()).map(|frame| frame.payload).collect();
        assert_eq!((read, batch.count()), (vec![Bytes::from("one"), Bytes::from(long).slice(1..)], 2));
        assert!(!decoder.is_inside_a_frame());
    }
}
