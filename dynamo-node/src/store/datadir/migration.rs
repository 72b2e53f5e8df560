//! The store's format number, and the migration from formats 4 to 9.
//!
//! A format only permits more than the one before it, so no row is rewritten: the migration is the atomic replacement
//! of `FORMAT`. It precedes the first write of a record, or of cluster metadata with protocol 7. Until then, the release
//! that wrote the store can open it.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use dynamo_types::wire::Protocol;

use super::DataDir;

/// The store format of protocol 1. Each later protocol adds one. `WITNESS` always names this format.
const FIRST_FORMAT: u16 = 4;

/// The first line of `FORMAT` for a protocol.
pub(super) fn format_of(protocol: Protocol) -> String {
    format!("dynamo-store {}", FIRST_FORMAT + protocol.number() - Protocol::FIRST.number())
}

/// Whether `FORMAT` names a version that this release does not know.
pub(super) fn is_other_format(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    let number = line.strip_prefix("dynamo-store ").and_then(|number| number.parse::<u32>().ok());
    number.is_some() && !Protocol::all().any(|protocol| line == format_of(protocol))
}

impl DataDir {
    /// The oldest protocol that can read this store.
    pub(crate) fn protocol(&self) -> Protocol {
        Protocol::numbered(self.protocol.load(Relaxed))
    }

    /// Whether the format permits all that this release writes.
    pub(crate) fn is_migrated(&self) -> bool {
        self.protocol() >= Protocol::OLDEST_LIVE
    }

    /// Raises `FORMAT` to at least this protocol. Call it before writing a row that needs it, so that older
    /// releases refuse the directory without touching it.
    pub(crate) fn raise_format(&self, protocol: Protocol) -> io::Result<()> {
        if protocol <= self.protocol() {
            return Ok(());
        }
        self.write("FORMAT", |_| self.identity(protocol))?;
        self.protocol.store(protocol.number(), Relaxed);
        tracing::info!(
            format = format_of(protocol),
            "store format raised; older releases can no longer open it"
        );
        Ok(())
    }
}
