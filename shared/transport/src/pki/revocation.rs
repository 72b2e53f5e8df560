//! The revocation list, checked at admission and watched by every open connection.
//!
//! The caller supplies the list. Certificates are identified by serial number, which is unique per CA.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::watch;

use crate::pki::identity::Identity;

/// What is revoked at an endpoint. Cheap to clone; all clones are one.
#[derive(Debug, Clone)]
pub(crate) struct RevocationList(watch::Sender<Arc<BTreeSet<String>>>);

/// What one connection watches.
#[derive(Debug)]
pub(crate) struct Watch(watch::Receiver<Arc<BTreeSet<String>>>);

impl Default for RevocationList {
    fn default() -> Self {
        Self(watch::Sender::new(Arc::default()))
    }
}

impl RevocationList {
    /// Exactly these are, from now on. Nothing happens where that is no change.
    pub(crate) fn set(&self, serials: BTreeSet<String>) {
        let serials: BTreeSet<String> =
            serials.into_iter().map(|serial| serial_in_certificate(&serial)).collect();
        self.0.send_if_modified(|before| {
            let is_other = **before != serials;
            if is_other {
                *before = Arc::new(serials);
            }
            is_other
        });
    }

    /// Why somebody is not trusted, in words; `None`: nothing is known against it.
    pub(crate) fn against(&self, identity: &Identity) -> Option<String> {
        has(&self.0.borrow(), identity).then(|| words(identity))
    }

    /// For a connection, from now on.
    pub(crate) fn watch(&self) -> Watch {
        let mut receiver = self.0.subscribe();
        // What was revoked between admission and now is looked at once.
        receiver.mark_changed();
        Watch(receiver)
    }
}

impl Watch {
    /// Resolves when the certificate is revoked, with the words for it; `None`: the endpoint is gone, and nobody revokes anything.
    pub(crate) async fn revoked(&mut self, identity: &Identity) -> Option<String> {
        loop {
            self.0.changed().await.ok()?;
            if has(&self.0.borrow_and_update(), identity) {
                return Some(words(identity));
            }
        }
    }
}

fn has(serials: &BTreeSet<String>, identity: &Identity) -> bool {
    serials.contains(&serial_in_certificate(&identity.serial))
}

/// A serial number as certificates have it, from how programs print it: some leave leading zeros out, and others have more of them.
///
/// A certificate has whole bytes, as few as there may be, and one more if the first bit would be set.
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

fn words(identity: &Identity) -> String {
    format!("the certificate {} of {identity} was revoked", identity.serial)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_serial_is_a_number_however_many_zeros_it_has() {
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
