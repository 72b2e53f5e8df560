//! Loopback addresses and ports that no other test uses, in this process or another.

use std::fs;
use std::net::{SocketAddr, SocketAddrV4};
use std::ops::Range;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net;

/// Below the ephemeral range, so that the system does not reassign a stopped node's port before it restarts.
const FREE_PORTS: Range<u16> = 10_240..32_000;

/// The first three octets of a loopback network that no other test uses.
pub fn own_network() -> String {
    let number = reserve("dynamo-test-network", 0x4000..0xc000).next().expect("some network is free");
    let [high, low] = number.to_be_bytes();
    format!("127.{high}.{low}")
}

/// A free UDP address on 127.0.0.1. It is reserved against `dynamo-node dev` too.
pub fn free_address() -> SocketAddr {
    let ports = reserve("dynamo-dev-udp", FREE_PORTS);
    let mut addresses = ports.map(|port| SocketAddrV4::new([127, 0, 0, 1].into(), port));
    addresses.find(|address| !is_bound((*address).into())).expect("some port is free").into()
}

/// Whether a UDP socket holds this IPv4 address.
///
/// Binding the address to find out would take it from its owner. That can outlast the probe, because a child that
/// another thread forks keeps the socket until it calls `exec`.
pub fn is_bound(address: SocketAddr) -> bool {
    let SocketAddr::V4(address) = address else { panic!("{address} is not an IPv4 address") };
    let sockets = fs::read_to_string("/proc/net/udp").expect("Linux lists its sockets");
    [u32::from_ne_bytes(address.ip().octets()), 0]
        .iter()
        .any(|ip| sockets.contains(&format!(": {ip:08X}:{:04X} ", address.port())))
}

/// Yields numbers that no process has reserved under this name, and reserves each until this process ends.
pub fn reserve(name: &str, numbers: Range<u16>) -> impl Iterator<Item = u16> {
    // Start at different places, so that a number is not reused as soon as its process ends.
    let count = numbers.len();
    let start = (std::process::id() as usize).wrapping_mul(97);
    numbers.cycle().skip(start % count).take(count).filter(move |number| {
        #[cfg(target_os = "linux")]
        let name = net::SocketAddr::from_abstract_name(format!("{name}-{number}"));
        #[cfg(not(target_os = "linux"))]
        let name = net::SocketAddr::from_pathname(std::env::temp_dir().join(format!("{name}-{number}")));
        name.and_then(|name| net::UnixDatagram::bind_addr(&name)).map(std::mem::forget).is_ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wait::{TIMEOUT, await_until};

    #[test]
    fn addresses_and_networks_are_handed_out_once() {
        assert_ne!(free_address(), free_address());
        assert_ne!(own_network(), own_network());
    }

    #[test]
    fn a_bound_address_is_detected() {
        let address = free_address();
        assert!(!is_bound(address));
        let _socket = std::net::UdpSocket::bind(address).unwrap();
        // The kernel's list can omit a socket while others open and close.
        assert!(await_until(TIMEOUT, || is_bound(address)));
    }
}
