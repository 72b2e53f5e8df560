//! A queue of bytes that counts against the budget. It is kept in chunks, so that consumed bytes are really freed.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt};

use super::{Charge, Pool};

const CHUNK_BYTES: usize = 64 << 10;

/// The read buffer size of an idle connection. Only whole pages are charged, so small requests do not touch
/// the shared counter.
const PAGE_BYTES: usize = 4096;

pub(in crate::gateway) struct Buffer {
    chunks: VecDeque<BytesMut>,
    /// The newest bytes.
    tail: BytesMut,
    len: usize,
    was_filled: bool,
    charge: Charge,
}

impl Buffer {
    pub(in crate::gateway) fn new(pool: &Arc<Pool>) -> Self {
        Self {
            chunks: VecDeque::new(),
            tail: BytesMut::new(),
            len: 0,
            was_filled: false,
            charge: pool.charge(),
        }
    }

    pub(in crate::gateway) fn len(&self) -> usize {
        self.len
    }

    pub(in crate::gateway) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether the last read filled its space, so that more input is probably waiting.
    pub(in crate::gateway) fn was_filled(&self) -> bool {
        self.was_filled
    }

    /// The oldest bytes; empty only if the buffer is.
    pub(in crate::gateway) fn front(&self) -> &[u8] {
        self.chunks.front().unwrap_or(&self.tail)
    }

    /// Removes and returns [`Self::front`].
    pub(in crate::gateway) fn pop(&mut self) -> Bytes {
        let chunk = self.chunks.pop_front().unwrap_or_else(|| std::mem::take(&mut self.tail));
        self.set_len(self.len - chunk.len());
        chunk.freeze()
    }

    /// Removes the first bytes of [`Self::front`].
    pub(in crate::gateway) fn advance(&mut self, bytes: usize) {
        if bytes == self.front().len() {
            self.pop();
        } else {
            self.chunks.front_mut().unwrap_or(&mut self.tail).advance(bytes);
            self.set_len(self.len - bytes);
        }
    }

    pub(in crate::gateway) fn clear(&mut self) {
        (self.chunks, self.tail) = Default::default();
        self.set_len(0);
    }

    pub(in crate::gateway) fn extend(&mut self, mut bytes: &[u8]) {
        self.set_len(self.len + bytes.len());
        while let Some((filling, rest)) = bytes.split_at_checked(CHUNK_BYTES.saturating_sub(self.tail.len()))
        {
            self.tail.extend_from_slice(filling);
            self.chunks.push_back(std::mem::take(&mut self.tail));
            bytes = rest;
        }
        self.tail.extend_from_slice(bytes);
    }

    /// Appends the result of one read. Cancel-safe.
    pub(in crate::gateway) async fn read_from(
        &mut self,
        reader: &mut (impl AsyncRead + Unpin),
        expects_large: bool,
    ) -> io::Result<usize> {
        if self.tail.len() == self.tail.capacity() {
            let empty = BytesMut::with_capacity(if expects_large { CHUNK_BYTES } else { PAGE_BYTES });
            let full = std::mem::replace(&mut self.tail, empty);
            self.chunks.extend(Some(full).filter(|full| !full.is_empty()));
        }
        let read = reader.read_buf(&mut self.tail).await?;
        self.set_len(self.len + read);
        self.was_filled = self.tail.len() == self.tail.capacity();
        Ok(read)
    }

    fn set_len(&mut self, len: usize) {
        if len / PAGE_BYTES != self.len / PAGE_BYTES {
            self.charge.set(len - len % PAGE_BYTES);
        }
        self.len = len;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bytes_come_out_in_order_and_are_charged_meanwhile() {
        let sent: Vec<u8> = (0..=250).cycle().take(5 * CHUNK_BYTES).collect();
        let pool = Pool::new(0);
        let mut buffer = Buffer::new(&pool);
        let mut received = Vec::new();
        let (first, mut second) = sent.split_at(2 * CHUNK_BYTES + 7);
        buffer.extend(first);
        while buffer.read_from(&mut second, false).await.unwrap() > 0 {}
        assert_eq!(pool.used(), sent.len());
        while let Some(piece) = buffer.front().chunks(3000).next() {
            received.extend_from_slice(piece);
            buffer.advance(piece.len());
        }
        assert!(received == sent && buffer.is_empty() && pool.used() == 0);
    }
}
