//! Closes a connection without losing its last reply.
//!
//! Closing a socket with unread input resets the connection, and many clients read nothing until they have sent everything.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

/// A client that is silent for this long has finished sending.
const IDLE_TIMEOUT: Duration = Duration::from_millis(500);

const LINGER_MAX: Duration = Duration::from_secs(30);

/// Ends the output, then discards input until the client stops sending.
pub(super) async fn close(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) -> io::Result<()> {
    timeout(LINGER_MAX, async {
        stream.shutdown().await?;
        let mut discarded = vec![0; 16 * 1024];
        while let Ok(Ok(1..)) = timeout(IDLE_TIMEOUT, stream.read(&mut discarded)).await {}
        Ok(())
    })
    .await?
}
