//! Replaces a certificate and its key without a moment at which they do not match.

use std::path::Path;

use rcgen::{KeyPair, PKCS_ED25519};

use crate::pki::pem;

/// A key that awaits its certificate.
#[derive(Clone)]
pub struct NewKey {
    /// The raw Ed25519 public key.
    pub public_key: Vec<u8>,
    /// The private key.
    pub key_pem: String,
}

impl std::fmt::Debug for NewKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NewKey").finish_non_exhaustive()
    }
}

impl NewKey {
    /// Generates a key from system randomness.
    pub fn generate() -> Result<Self, String> {
        let key = KeyPair::generate_for(&PKCS_ED25519).map_err(|error| error.to_string())?;
        Ok(Self { public_key: key.public_key_raw().to_vec(), key_pem: pem::encode_key(key.serialized_der()) })
    }
}

/// The files to write atomically, in order, with their contents and modes. The key file has both keys while the certificate changes.
pub(crate) fn replacement_steps<'a>(
    certificate: &'a Path,
    certificate_pem: &str,
    key: &'a Path,
    key_pem: &str,
) -> Vec<(&'a Path, String, u32)> {
    if certificate == key {
        return vec![(key, [certificate_pem, key_pem].concat(), 0o600)];
    }
    let new_certificate = (certificate, certificate_pem.to_owned(), 0o644);
    let new_key = (key, key_pem.to_owned(), 0o600);
    match pem::read_pem(key).ok().filter(|old| pem::private_key(old).is_ok()) {
        Some(old) => vec![(key, [&old, "\n", key_pem].concat(), 0o600), new_certificate, new_key],
        None => vec![new_key, new_certificate],
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{ClusterId, NodeId};

    use super::*;
    use crate::{Authority, Clock, Credentials, Subject, Window};

    #[test]
    fn a_crash_at_any_step_leaves_a_usable_pair_even_if_it_happens_twice() {
        let window = Window::days_from(Clock::system().now(), 9);
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let subject = Subject::Node { node: NodeId(1), name: "n1".parse().unwrap() };
        for (first, second) in (0..=3).flat_map(|first| (0..=3).map(move |second| (first, second))) {
            let dir = tempfile::tempdir().unwrap();
            let [ca, certificate, key] = ["ca.pem", "n1.pem", "n1.key"].map(|name| dir.path().join(name));
            std::fs::write(&ca, authority.certificate_pem()).unwrap();
            authority.issue(&subject, window).unwrap().write(&certificate, &key).unwrap();
            for completed in [first, second] {
                let new = NewKey::generate().unwrap();
                let renewed = authority.certify(&subject, window, &[], &new.public_key).unwrap();
                for (path, contents, mode) in
                    replacement_steps(&certificate, &renewed, &key, &new.key_pem).into_iter().take(completed)
                {
                    dynamo_files::write(path, &contents, mode).unwrap();
                }
                let loaded = Credentials::read(&ca, &certificate, &key).unwrap();
                assert_eq!(loaded.certificate_pem() == renewed, completed >= 2);
                assert!(
                    completed < 3 || std::fs::read_to_string(&key).unwrap() == new.key_pem,
                    "an old key was kept"
                );
            }
        }
    }
}
