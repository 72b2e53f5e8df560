//! Access tokens: how applications without a certificate are let in over HTTP and the Redis protocol.

use serde::{Deserialize, Serialize};

use crate::id::Name;

/// What every secret begins with, so that scanners find one that has leaked.
pub const SECRET_PREFIX: &str = "dyn_";

/// The hash of a secret. The secret itself is kept nowhere.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretHash([u8; 32]);

impl SecretHash {
    /// A secret has 256 random bits, so a fast hash without salt is enough.
    pub fn of(secret: &[u8]) -> Self {
        Self(blake3::derive_key("dynamo access token", secret))
    }
}

/// What the holder of a token may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The token's name.
    pub name: Name,
    /// The buckets that it may use; empty: all.
    pub buckets: Vec<Name>,
    /// Whether it may only read.
    pub is_read_only: bool,
}

/// A token that was issued, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessToken {
    /// What it allows.
    pub grant: Grant,
    /// When it was issued, in milliseconds since 1970.
    pub issued_ms: u64,
    /// Who issued it.
    pub issued_by: String,
}
