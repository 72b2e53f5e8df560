//! Coalesces queued frames into single writes on a stream.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quinn::{Endpoint, RecvStream, SendStream};
use shared::wire::frame::{Frame, FrameDecoder, Kind, PAYLOAD_BYTES_MAX};
use tokio::sync::Notify;

use super::identity::NAME;
use crate::BoxError;

/// The delay between attempts to connect to a node that is still starting.
const DIAL_RETRY_DELAY: Duration = Duration::from_millis(50);

/// A send buffer. Frames can be queued before the connection exists.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    waiting: Mutex<BytesMut>,
    filled: Notify,
}

impl Outbox {
    /// Queues a frame.
    pub(crate) fn send(&self, kind: Kind, correlation: u64, payload: Bytes) {
        let is_first = {
            let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
            let is_first = waiting.is_empty();
            // No workload has a payload large enough to fail.
            let _ = Frame { kind, correlation, payload }.encode(&mut waiting);
            is_first
        };
        if is_first {
            self.filled.notify_one();
        }
    }

    /// Writes queued frames until the connection is lost.
    pub(crate) async fn write(&self, mut stream: SendStream) -> Result<(), BoxError> {
        loop {
            let batch = self.waiting.lock().unwrap_or_else(PoisonError::into_inner).split().freeze();
            if batch.is_empty() {
                self.filled.notified().await;
            } else {
                stream.write_chunk(batch).await?;
            }
        }
    }
}

/// Passes incoming frames to the callback until the connection is lost.
pub(crate) async fn read(mut stream: RecvStream, mut on_frame: impl FnMut(Frame)) -> Result<(), BoxError> {
    let mut decoder = FrameDecoder::new(PAYLOAD_BYTES_MAX);
    while let Some(chunk) = stream.read_chunk(usize::MAX, true).await? {
        decoder.push(&chunk.bytes);
        while let Some(frame) = decoder.next_frame()? {
            on_frame(frame);
        }
    }
    Ok(())
}

/// Connects with retries, sends the `caller` byte, then drains the outbox and passes responses to the
/// callback.
pub(crate) async fn dial(
    endpoint: Endpoint,
    address: SocketAddr,
    caller: u8,
    outbox: Arc<Outbox>,
    on_frame: impl FnMut(Frame),
) -> Result<(), BoxError> {
    let connection = loop {
        match endpoint.connect(address, NAME)?.await {
            Ok(connection) => break connection,
            Err(_) => tokio::time::sleep(DIAL_RETRY_DELAY).await,
        }
    };
    let (mut writing, reading) = connection.open_bi().await?;
    writing.write_all(&[caller]).await?;
    tokio::try_join!(outbox.write(writing), read(reading, on_frame))?;
    Ok(())
}
