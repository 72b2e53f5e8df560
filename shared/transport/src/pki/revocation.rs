//! The revocation list, checked at admission and watched by every open connection.
//!
//! The caller supplies the list. Certificates are identified by serial number, which is unique per CA.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::watch;

use crate::pki::identity::Identity;

/// An endpoint's revoked serial numbers. Clones are cheap and share the list.
#[derive(Debug, Clone, Default)]
pub(crate) struct RevocationList(watch::Sender<Arc<BTreeSet<String>>>);

/// One connection's subscription to the list.
#[derive(Debug)]
pub(crate) struct Watch(watch::Receiver<Arc<BTreeSet<String>>>);

impl RevocationList {
    /// Replaces the list, and notifies connections if it changed.
    pub(crate) fn set(&self, serials: BTreeSet<String>) {
        let serials: BTreeSet<String> =
            serials.into_iter().map(|serial| serial_in_certificate(&serial)).collect();
        self.0.send_if_modified(|before| {
            let has_changed = **before != serials;
            if has_changed {
                *before = Arc::new(serials);
            }
            has_changed
        });
    }

    /// Returns the rejection message if the certificate is revoked.
    pub(crate) fn check(&self, identity: &Identity) -> Option<String> {
        has(&self.0.borrow(), identity).then(|| message(identity))
    }

    /// Subscribes to changes.
    pub(crate) fn watch(&self) -> Watch {
        let mut receiver = self.0.subscribe();
        // Check immediately, in case of a revocation since admission.
        receiver.mark_changed();
        Watch(receiver)
    }
}

impl Watch {
    /// Waits until the certificate is revoked, and returns the rejection message. Returns `None` if the
    /// endpoint is dropped.
    pub(crate) async fn revoked(&mut self, identity: &Identity) -> Option<String> {
        loop {
            self.0.changed().await.ok()?;
            if has(&self.0.borrow_and_update(), identity) {
                return Some(message(identity));
            }
        }
    }
}

fn has(serials: &BTreeSet<String>, identity: &Identity) -> bool {
    serials.contains(&serial_in_certificate(&identity.serial))
}

/// Normalizes a hexadecimal serial number to its DER form, because tools differ in how many leading zeros
/// they print.
///
/// DER uses the fewest whole bytes, with a leading zero byte if the high bit would be set.
pub fn serial_in_certificate(digits: &str) -> String {
    let digits = digits.trim_start_matches('0');
    if digits.is_empty() {
        return "00".to_owned();
    }
    let is_odd = digits.len() % 2 == 1;
    let is_high =
        !is_odd && digits.starts_with(|first: char| first.to_digit(16).is_none_or(|first| first >= 8));
    match (is_odd, is_high) {
        (true, _) => format!("0{digits}"),
        (false, true) => format!("00{digits}"),
        (false, false) => digits.to_owned(),
    }
}

fn message(identity: &Identity) -> String {
    format!("the certificate {} of {identity} was revoked", identity.serial)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_leading_zeros() {
        for (printed, in_certificate) in [
            ("b9e214", "00b9e214"),
            ("00b9e214", "00b9e214"),
            ("9e214", "09e214"),
            ("0009e214", "09e214"),
            ("79e214", "79e214"),
            ("0", "00"),
        ] {
            assert_eq!(serial_in_certificate(printed), in_certificate, "{printed}");
        }
    }
}
