//! A minimal client of the HTTP gateway.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::BoxError;

/// Returns the head and body of a successful response. With HTTP/1.0 the body is not chunked, and ends with the
/// connection; connecting over loopback adds about 0.1 ms.
pub(crate) async fn send(
    address: SocketAddr,
    request: &str,
    headers: &str,
    body: &[u8],
) -> Result<(String, Vec<u8>), BoxError> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let head =
        format!("{request} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {}\r\n{headers}\r\n", body.len());
    stream.write_all(&[head.as_bytes(), body].concat()).await?;
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    let end = response.windows(4).position(|four| four == b"\r\n\r\n").ok_or("incomplete HTTP response")?;
    let body = response.split_off(end + 4);
    let head = String::from_utf8(response)?;
    if !head.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) {
        return Err(format!("{request}: {head}{}", String::from_utf8_lossy(&body)).into());
    }
    Ok((head, body))
}
