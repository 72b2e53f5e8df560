//! Encrypts the CA key as PKCS #8 PEM with scrypt and AES-256 (RFC 8018), which `openssl pkey` can read.

use pkcs8::der::Decode;
use pkcs8::der::asn1::OctetStringRef;
use pkcs8::der::pem::LineEnding;
use pkcs8::pkcs5::{pbes2, scrypt};
use pkcs8::{EncryptedPrivateKeyInfoRef, PrivateKeyInfoRef, SecretDocument};

use crate::authority::passphrase::{Passphrase, passphrase_error};
use crate::problem::Problem;
use crate::random::random;

const ENCRYPTED_LABEL: &str = "ENCRYPTED PRIVATE KEY";
const PLAIN_LABEL: &str = "PRIVATE KEY";

/// scrypt's cost: 16 MiB and a few tenths of a second per guess. Other tools reject higher memory costs.
const LOG_N: u8 = 14;
const BLOCKS: u32 = 8;
const PARALLELISM: u32 = 5;

/// Whether a key is encrypted.
pub(crate) fn is_sealed(key_pem: &str) -> bool {
    key_pem.contains(ENCRYPTED_LABEL)
}

/// Encrypts a key.
pub(crate) fn seal(key_pem: &str, passphrase: &Passphrase) -> Result<String, Problem> {
    let salt: [u8; 16] = random()?;
    let iv: [u8; 16] = random()?;
    let failed = |what: &dyn std::fmt::Display| {
        passphrase_error("the key cannot be encrypted").because(what.to_string())
    };
    let (_, key) = SecretDocument::from_pem(key_pem).map_err(|error| failed(&error))?;
    let cost = scrypt::Params::new(LOG_N, BLOCKS, PARALLELISM).map_err(|error| failed(&error))?;
    let scheme =
        pbes2::Parameters::generate_scrypt_aes256cbc(cost, &salt, iv).map_err(|error| failed(&error))?;
    // Omit the public key: other tools do not expect it, and it can be derived from the private key.
    let plain = PrivateKeyInfoRef::from_der(key.as_bytes()).map_err(|error| failed(&error))?;
    let plain = PrivateKeyInfoRef { public_key: None, ..plain };
    let plain = SecretDocument::try_from(plain).map_err(|error| failed(&error))?;
    let encrypted =
        scheme.encrypt(passphrase.as_bytes(), plain.as_bytes()).map_err(|error| failed(&error))?;
    let encrypted_data = OctetStringRef::new(&encrypted).map_err(|error| failed(&error))?;
    let info = EncryptedPrivateKeyInfoRef { encryption_algorithm: scheme.into(), encrypted_data };
    let document = SecretDocument::try_from(info).map_err(|error| failed(&error))?;
    let pem = document.to_pem(ENCRYPTED_LABEL, LineEnding::LF).map_err(|error| failed(&error))?;
    Ok(pem.to_string())
}

/// Decrypts a key.
pub(crate) fn open(sealed_pem: &str, passphrase: &Passphrase) -> Result<String, Problem> {
    let unreadable = |what: &dyn std::fmt::Display| {
        passphrase_error("the CA key uses an unsupported encryption format").because(what.to_string())
    };
    let (_, document) = SecretDocument::from_pem(sealed_pem).map_err(|error| unreadable(&error))?;
    let info =
        EncryptedPrivateKeyInfoRef::from_der(document.as_bytes()).map_err(|error| unreadable(&error))?;
    let key = passphrase.variants().find_map(|variant| info.decrypt(variant).ok()).ok_or_else(|| {
        passphrase_error("wrong passphrase for the CA key").with_hint("try again, or check --passphrase-file")
    })?;
    let pem = key.to_pem(PLAIN_LABEL, LineEnding::LF).map_err(|error| unreadable(&error))?;
    Ok(pem.to_string())
}

#[cfg(test)]
mod tests {
    use dynamo_transport::{Authority, Window};
    use dynamo_types::id::ClusterId;

    use super::*;

    /// A key whose passphrase came from a file with a byte order mark must open with the typed passphrase.
    #[test]
    fn decryption_ignores_whitespace_and_a_byte_order_mark() {
        let authority = Authority::create(ClusterId(7), Window::days_from(1_700_000_000, 30)).unwrap();
        let key = authority.key_pem();
        let passphrase = |line: &str| Passphrase::new(line).unwrap();
        for (sealed_with, typed) in
            [("secret ", "secret"), ("secret", " secret"), ("\u{feff}secret", "secret")]
        {
            let sealed = seal(&key, &passphrase(sealed_with)).unwrap();
            assert!(open(&sealed, &passphrase(typed)).unwrap() == key, "{sealed_with:?}");
        }
        let sealed = seal(&key, &passphrase("secret")).unwrap();
        assert!(open(&sealed, &passphrase("Secret")).is_err());
    }
}
