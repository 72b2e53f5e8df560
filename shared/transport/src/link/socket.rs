//! Creates an endpoint's UDP socket: dual-stack regardless of the system default, with enlarged buffers.

use std::io;
use std::net::SocketAddr;

use socket2::{Domain, Protocol, Socket, Type};

use crate::settings::STREAM_WINDOW_BYTES;

/// A whole stream window can arrive while the reader is busy. Overflow is lost and retransmitted.
const BUFFER_BYTES: usize = STREAM_WINDOW_BYTES as usize;

/// Binds an address. `[::]` includes all IPv4 addresses.
pub(crate) fn bind(addr: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(addr), Type::DGRAM, Some(Protocol::UDP))?;
    bind_with(socket, addr)
}

fn bind_with(socket: Socket, addr: SocketAddr) -> io::Result<Socket> {
    if addr.is_ipv6() {
        // Without dual-stack support, serve the one available family.
        let _ = socket.set_only_v6(false);
    }
    // The kernel may grant less. See `capped_buffer_size`.
    let _ = socket.set_recv_buffer_size(BUFFER_BYTES);
    let _ = socket.set_send_buffer_size(BUFFER_BYTES);
    socket.bind(&addr.into())?;
    Ok(socket)
}

/// The size of the smaller buffer, if the kernel granted less than requested.
fn capped_buffer_size(socket: &Socket) -> Option<usize> {
    let sizes = [socket.recv_buffer_size(), socket.send_buffer_size()];
    sizes.into_iter().flatten().min().filter(|bytes| *bytes < BUFFER_BYTES)
}

/// Warns if the kernel capped the buffers, and names the sysctls to raise.
pub(crate) fn warn_small_buffers(socket: &Socket) {
    if let Some(bytes) = capped_buffer_size(socket) {
        tracing::warn!(
            bytes,
            wanted = BUFFER_BYTES,
            "UDP socket buffers are small, which causes packet loss under load: run `sysctl -w net.core.rmem_max={BUFFER_BYTES} net.core.wmem_max={BUFFER_BYTES}` and restart"
        );
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr, UdpSocket};

    use super::*;

    #[test]
    fn wildcard_is_dual_stack_despite_bindv6only() {
        let socket = Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP)).unwrap();
        // The default with `net.ipv6.bindv6only=1`.
        socket.set_only_v6(true).unwrap();
        let bound: UdpSocket = bind_with(socket, (Ipv6Addr::UNSPECIFIED, 0).into()).unwrap().into();
        let port = bound.local_addr().unwrap().port();
        let caller = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        caller.send_to(b"four", (Ipv4Addr::LOCALHOST, port)).unwrap();
        let mut received = [0; 4];
        bound.set_read_timeout(Some(std::time::Duration::from_secs(30))).unwrap();
        bound.recv(&mut received).unwrap();
        assert_eq!(&received, b"four");
    }

    #[test]
    fn enlarges_socket_buffers() {
        let plain = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP)).unwrap();
        let bound = bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        assert!(bound.recv_buffer_size().unwrap() > plain.recv_buffer_size().unwrap());
        assert!(bound.send_buffer_size().unwrap() > plain.send_buffer_size().unwrap());
        assert!(capped_buffer_size(&plain).is_some());
    }
}
