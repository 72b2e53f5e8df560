//! The kernel's queue of connections that a port has not accepted yet.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;

use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket};
use tokio::task::coop::consume_budget;

/// The kernel lowers this to its own limit. A client that finds the queue full waits a second or more.
const LENGTH_MAX: u32 = i32::MAX.unsigned_abs();

pub(super) fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(LENGTH_MAX)
}

/// Closes all queued connections. It asks the kernel, because tokio may not have noticed them yet.
pub(super) async fn discard(socket: &TcpListener) -> io::Result<()> {
    loop {
        match SockRef::from(socket).accept().map(drop) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
            Err(error) if error.kind() != ErrorKind::ConnectionAborted => return Err(error),
            _ => consume_budget().await,
        }
    }
}
