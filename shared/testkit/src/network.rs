//! Loopback addresses for tests that need fixed ports.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// The first three octets of a loopback network that no other test uses.
pub fn own_network() -> String {
    static ALLOCATED: AtomicU32 = AtomicU32::new(0);
    let number = std::process::id().wrapping_mul(8).wrapping_add(ALLOCATED.fetch_add(1, Relaxed));
    let [.., high, low] = number.to_be_bytes();
    format!("127.{}.{low}", 64 + high % 128)
}
