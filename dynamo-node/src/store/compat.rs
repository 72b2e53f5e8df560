//! The numbering of store formats, which follows the protocol.

use dynamo_core::record::Encoded;
use dynamo_types::wire::Protocol;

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

/// The first protocol whose store format has leaf log entries.
pub(super) fn leaf_log_protocol() -> Protocol {
    Protocol::numbered(2)
}

/// The first protocol whose store format has the leaf log's tail.
pub(super) fn leaf_tail_protocol() -> Protocol {
    Protocol::numbered(6)
}

/// The format byte of the node state: that of a record for protocol 1, and the protocol plus one after that, since
/// 2 denotes a mark.
pub(super) fn state_format(protocol: Protocol) -> u8 {
    let newer = u8::try_from(protocol.number() + 1).expect("few protocols");
    if protocol == Protocol::FIRST { Encoded::FORMAT } else { newer }
}
