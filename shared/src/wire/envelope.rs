//! The payloads of the status and admin planes: a marker byte, followed by a [`Query`] or [`Command`].

use bytes::Bytes;
use serde::de::DeserializeOwned;

use super::control::{Command, Query};
use super::protocol::{TooOld, decode_from, encode_for};
use super::{NotAMessage, Protocol};

/// A retired request starts with its variant's index instead, which is always lower.
const MARKER: u8 = 0x7f;

/// Encodes a status request.
pub fn encode_query(protocol: Protocol, query: &Query) -> Result<Bytes, TooOld> {
    encode_for(protocol, &(MARKER, query))
}

/// Decodes a status request.
pub fn decode_query(protocol: Protocol, bytes: &[u8]) -> Result<Query, NotAMessage> {
    decode(protocol, "status request", bytes)
}

/// Encodes an admin request.
pub fn encode_command(protocol: Protocol, command: &Command) -> Result<Bytes, TooOld> {
    encode_for(protocol, &(MARKER, command))
}

/// Decodes an admin request.
pub fn decode_command(protocol: Protocol, bytes: &[u8]) -> Result<Command, NotAMessage> {
    decode(protocol, "admin request", bytes)
}

fn decode<T: DeserializeOwned>(
    protocol: Protocol,
    what: &'static str,
    bytes: &[u8],
) -> Result<T, NotAMessage> {
    let [MARKER, request @ ..] = bytes else {
        let reason = "its format is unknown or retired; use a current dynamo-ctl".to_owned();
        return Err(NotAMessage::Malformed { what, reason });
    };
    decode_from(protocol, what, request)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_have_the_marker_of_release_0_7() {
        for protocol in Protocol::live() {
            assert_eq!(encode_query(protocol, &Query::Background).unwrap(), [0x7f, 1][..]);
            assert_eq!(decode_query(protocol, &[0x7f, 1]), Ok(Query::Background));
            assert_eq!(encode_command(protocol, &Command::Reload).unwrap(), [0x7f, 3][..]);
            assert_eq!(decode_command(protocol, &[0x7f, 3]), Ok(Command::Reload));
        }
    }

    #[test]
    fn retired_and_truncated_requests_are_rejected() {
        for bytes in [&[][..], &[1], &[MARKER], &[MARKER, 0]] {
            assert!(decode_query(Protocol::OLDEST_LIVE, bytes).is_err(), "{bytes:?}");
            assert!(decode_command(Protocol::OLDEST_LIVE, bytes).is_err(), "{bytes:?}");
        }
    }
}
