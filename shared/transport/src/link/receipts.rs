//! Tells the sender how much of each lane has been read. QUIC's own acknowledgements are not visible per stream.
//!
//! A receipt is one big-endian `u64` for each lane. Receipts have their own stream, so they never wait for a lane.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use quinn::{ReadError, ReadExactError, RecvStream, SendStream};

use crate::link::closing::Close;
use crate::link::lane::LaneId;
use crate::link::state::Link;

/// A receipt is due once a lane has read this much since the last one.
pub(crate) const RECEIPT_BYTES: u64 = 16 * 1024;

/// Starts the tasks that send and read receipts.
pub(crate) fn spawn(link: &Arc<Link>, (send, receive): (SendStream, RecvStream)) {
    tokio::spawn(write(Arc::clone(link), send));
    tokio::spawn(read(Arc::clone(link), receive));
}

async fn write(link: Arc<Link>, mut stream: SendStream) {
    loop {
        tokio::select! {
            () = link.receipt_is_due.notified() => {}
            _ = link.quinn.closed() => return,
        }
        let receipt = LaneId::ALL.map(|id| link.lane(id).read.load(Relaxed).to_be_bytes());
        if stream.write_all(receipt.as_flattened()).await.is_err() {
            return;
        }
    }
}

async fn read(link: Arc<Link>, mut stream: RecvStream) {
    let mut receipt = [[0; 8]; LaneId::ALL.len()];
    loop {
        match stream.read_exact(receipt.as_flattened_mut()).await {
            Ok(()) => {}
            // The supervisor records the reason.
            Err(ReadExactError::ReadError(ReadError::ConnectionLost(_))) => return,
            Err(_) => return link.close(Close::Done, "a required stream was closed"),
        }
        for (id, read) in LaneId::ALL.into_iter().zip(receipt) {
            link.lane(id).confirm(u64::from_be_bytes(read));
        }
    }
}
