//! Creates an endpoint's UDP socket: dual-stack regardless of the system default, with enlarged buffers.

use std::io;
use std::net::SocketAddr;

use socket2::{Domain, Protocol, Socket, Type};

use crate::settings::STREAM_WINDOW_BYTES;

/// What one stream may have under way arrives at once while its reader is busy; what does not fit is lost and sent again.
const BUFFER_BYTES: usize = STREAM_WINDOW_BYTES as usize;

/// Binds an address; `[::]` means every address of the machine, those of IPv4 too.
pub(crate) fn bind(addr: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(addr), Type::DGRAM, Some(Protocol::UDP))?;
    bind_with(socket, addr)
}

fn bind_with(socket: Socket, addr: SocketAddr) -> io::Result<Socket> {
    if addr.is_ipv6() {
        // A system that cannot has one family only, and serves that.
        let _ = socket.set_only_v6(false);
    }
    // The system gives less where it wants to: see `clipped`.
    let _ = socket.set_recv_buffer_size(BUFFER_BYTES);
    let _ = socket.set_send_buffer_size(BUFFER_BYTES);
    socket.bind(&addr.into())?;
    Ok(socket)
}

/// How much the smaller buffer has, in bytes, if the system gave less than was asked for.
fn clipped(socket: &Socket) -> Option<usize> {
    let sizes = [socket.recv_buffer_size(), socket.send_buffer_size()];
    sizes.into_iter().flatten().min().filter(|bytes| *bytes < BUFFER_BYTES)
}

/// Says what a node loses by buffers that the system has clipped, and which setting gives it more.
pub(crate) fn warn_small_buffers(socket: &Socket) {
    if let Some(bytes) = clipped(socket) {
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
    fn every_address_is_reached_by_both_families_where_new_sockets_have_one() {
        let socket = Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP)).unwrap();
        // As a system with `net.ipv6.bindv6only=1` makes them.
        socket.set_only_v6(true).unwrap();
        let bound: UdpSocket = bind_with(socket, (Ipv6Addr::UNSPECIFIED, 0).into()).unwrap().into();
        let port = bound.local_addr().unwrap().port();
        let caller = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        caller.send_to(b"four", (Ipv4Addr::LOCALHOST, port)).unwrap();
        let mut heard = [0; 4];
        bound.set_read_timeout(Some(std::time::Duration::from_secs(30))).unwrap();
        bound.recv(&mut heard).unwrap();
        assert_eq!(&heard, b"four");
    }

    #[test]
    fn buffers_are_as_large_as_the_system_lets_them_be() {
        let plain = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP)).unwrap();
        let bound = bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        assert!(bound.recv_buffer_size().unwrap() > plain.recv_buffer_size().unwrap());
        assert!(bound.send_buffer_size().unwrap() > plain.send_buffer_size().unwrap());
        assert!(clipped(&plain).is_some());
    }
}
