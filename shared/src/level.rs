//! Write durability levels.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The durability that a write requires, or that a replica reached (Dynamo §6.1; rule P11). Stronger levels
/// compare greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Durability {
    /// Written to the operating system: survives a process crash, but not a power failure.
    Buffered,
    /// Synced to disk before it is acknowledged.
    #[default]
    Synced,
}

impl fmt::Display for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Buffered => "buffered",
            Self::Synced => "synced",
        })
    }
}

/// A string is not a valid [`Durability`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid durability `{0}`: expected `synced` or `buffered`")]
pub struct NotADurability(pub String);

impl FromStr for Durability {
    type Err = NotADurability;

    fn from_str(text: &str) -> Result<Self, NotADurability> {
        match text {
            "buffered" => Ok(Self::Buffered),
            "synced" => Ok(Self::Synced),
            _ => Err(NotADurability(text.to_owned())),
        }
    }
}
