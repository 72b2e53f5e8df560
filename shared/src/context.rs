//! The opaque causal context that a get returns and the next put of that key passes back.
//!
//! Only nodes interpret it (rule P4).

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Maximum context size, in bytes. It fits a vector clock of thousands of entries, far above the clock size
/// limit.
pub const CONTEXT_BYTES_MAX: usize = 64 * 1024;

/// A malformed context.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAContext {
    /// The context exceeds [`CONTEXT_BYTES_MAX`].
    #[error("the context is {0} bytes; the limit is {CONTEXT_BYTES_MAX}")]
    TooLong(usize),
    /// The text is not a single line of unpadded base64url.
    #[error("a context must be one line of base64url without padding: {0}")]
    NotBase64(String),
}

/// The versions that a client has read, and that its next put replaces (Dynamo §4.4).
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "Bytes", into = "Bytes")]
pub struct Context(Bytes);

impl Context {
    /// Wraps the bytes of a context that a node issued. Only the length is checked.
    pub fn new(bytes: impl Into<Bytes>) -> Result<Self, NotAContext> {
        let bytes = bytes.into();
        if bytes.len() > CONTEXT_BYTES_MAX { Err(NotAContext::TooLong(bytes.len())) } else { Ok(Self(bytes)) }
    }

    /// The opaque, authenticated bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl TryFrom<Bytes> for Context {
    type Error = NotAContext;

    fn try_from(bytes: Bytes) -> Result<Self, NotAContext> {
        Self::new(bytes)
    }
}

impl From<Context> for Bytes {
    fn from(context: Context) -> Self {
        context.0
    }
}

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(&self.0))
    }
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Context({} bytes)", self.0.len())
    }
}

impl FromStr for Context {
    type Err = NotAContext;

    fn from_str(text: &str) -> Result<Self, NotAContext> {
        let bytes =
            URL_SAFE_NO_PAD.decode(text.trim()).map_err(|error| NotAContext::NotBase64(error.to_string()))?;
        Self::new(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn context_round_trips_through_text() {
        let context = Context::new(vec![0, 255, 62, 63]).unwrap();
        assert_eq!(context.to_string().parse(), Ok(context));
    }

    #[test]
    fn rejects_invalid_or_oversized_context() {
        assert!(matches!("not a context!".parse::<Context>(), Err(NotAContext::NotBase64(_))));
        assert!(matches!(Context::new(vec![0; CONTEXT_BYTES_MAX + 1]), Err(NotAContext::TooLong(_))));
    }
}
