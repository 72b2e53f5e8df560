//! Access tokens, which authenticate HTTP and Redis clients that have no certificate.

use serde::{Deserialize, Serialize};

use crate::id::Name;

/// The prefix of every token secret, so that secret scanners can detect leaks.
pub const SECRET_PREFIX: &str = "dyn_";

/// The hash of a token secret. The secret itself is never stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretHash([u8; 32]);

impl SecretHash {
    /// Hashes a secret. It has 256 random bits, so a fast, unsalted hash is sufficient.
    pub fn of(secret: &[u8]) -> Self {
        Self(blake3::derive_key("dynamo access token", secret))
    }
}

/// The permissions of a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The token's name.
    pub name: Name,
    /// The buckets that the token can access. Empty means all.
    pub buckets: Vec<Name>,
    /// Whether the token is read-only.
    pub is_read_only: bool,
}

/// An issued token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessToken {
    /// The token's name and permissions.
    pub grant: Grant,
    /// When it was issued, in Unix milliseconds.
    pub issued_ms: u64,
    /// The administrator who issued it.
    pub issued_by: String,
}
