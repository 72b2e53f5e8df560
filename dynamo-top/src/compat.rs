//! Reads the recordings and audit logs of releases 0.1 to 0.3.

use dynamo_types::id::Boot;
use dynamo_types::wire::control::Report;
use dynamo_types::wire::look::Seen;
use dynamo_types::wire::protocol::decode_from;
use dynamo_types::wire::{NotAMessage, Protocol};

/// Decodes the `seen` field of a recording.
pub(crate) fn decode_seen(protocol: Protocol, bytes: &[u8]) -> Result<Report, NotAMessage> {
    decode_from::<Seen>(protocol, "answer", bytes).map(Report::from)
}

/// The boot number in the text of a start note. Releases 0.1 and 0.2 use the second wording.
pub(crate) fn parse_boot(what: &str) -> Option<Boot> {
    let rest = what.strip_prefix("node started (boot ").or(what.strip_prefix("the node starts for the "))?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok().map(Boot)
}
