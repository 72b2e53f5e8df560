//! Converts quinn's connection errors to [`LinkError`], and our close reasons to QUIC error codes.
//!
//! In TLS 1.3 the client finishes its handshake before the server has checked the client certificate. A
//! rejection therefore arrives as a close: a TLS alert, or our own code and reason if admission failed.

use std::net::SocketAddr;

use quinn::{ConnectionError, VarInt};

use crate::error::{By, Distrust, LinkError};
use crate::pki::credentials::date;

/// Close reasons are truncated to this length in both directions.
const REASON_BYTES_MAX: usize = 512;

/// A QUIC error code in this range carries a TLS alert (RFC 9001, section 4.8).
const ALERTS: std::ops::Range<u64> = 0x100..0x200;

/// QUIC's CONNECTION_REFUSED (RFC 9000, section 20.1).
const CONNECTION_REFUSED: u64 = 2;

/// TLS's no_application_protocol alert (RFC 7301, section 3.2).
const NO_APPLICATION_PROTOCOL: u8 = 120;

/// Why this side closes a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Close {
    /// A normal close.
    Done = 0,
    /// The certificate is valid but not authorised.
    Refused = 1,
    /// An invalid frame was received.
    Malformed = 2,
    /// The peer's certificate expired while connected.
    Expired = 3,
    /// The connection reached its maximum age.
    MaxAge = 4,
    /// A connection limit was reached.
    Busy = 5,
}

impl Close {
    pub(crate) fn code(self) -> VarInt {
        VarInt::from_u32(self as u32)
    }

    fn is(self, code: VarInt) -> bool {
        self.code() == code
    }
}

/// Closes with a reason that fits into a packet.
pub(crate) fn close(connection: &quinn::Connection, close: Close, reason: &str) {
    connection.close(close.code(), truncated(reason).as_bytes());
}

/// Converts an error that the dialling side gets before admission.
pub(crate) fn dial_error(addr: SocketAddr, error: ConnectionError) -> LinkError {
    let rejected = |by, alert, detail: &[u8]| LinkError::NotAuthorised {
        addr,
        by,
        cause: Distrust::from_alert(alert),
        detail: with_date(sanitize(detail)),
    };
    let reason = match error {
        ConnectionError::TransportError(error) => match alert(error.code.into()) {
            Some(alert) => return rejected(By::Us, alert, error.reason.as_bytes()),
            None => error.to_string(),
        },
        ConnectionError::ConnectionClosed(close) => match alert(close.error_code.into()) {
            Some(NO_APPLICATION_PROTOCOL) => return LinkError::Incompatible { addr },
            Some(alert) => return rejected(By::Them, alert, &close.reason),
            // Not an authorisation failure: the peer is shutting down or overloaded.
            None if u64::from(close.error_code) == CONNECTION_REFUSED => {
                "it is not accepting connections".into()
            }
            None => close.to_string(),
        },
        ConnectionError::ApplicationClosed(close) if Close::Refused.is(close.error_code) => {
            return LinkError::Refused { addr, reason: sanitize(&close.reason) };
        }
        ConnectionError::ApplicationClosed(close) if Close::Busy.is(close.error_code) => {
            sanitize(&close.reason)
        }
        ConnectionError::TimedOut => "connection timed out".into(),
        other => describe(other),
    };
    LinkError::Unreachable { addr, reason }
}

/// Rewords the errors in which rustls gives a validity period in Unix times. Only their text reaches this layer.
fn with_date(detail: String) -> String {
    let bounds = [
        ("is not valid after ", "certificate expired on"),
        ("is not valid before ", "certificate not valid yet; it starts on"),
    ];
    let reworded = bounds.into_iter().find_map(|(marker, words)| {
        let second = detail.split_once(marker)?.1.split(' ').next()?.parse().ok()?;
        Some(format!("{words} {}", date(second)))
    });
    reworded.unwrap_or(detail)
}

/// Converts the error that ended an admitted connection.
pub(crate) fn close_error(addr: SocketAddr, error: ConnectionError) -> LinkError {
    match error {
        ConnectionError::ApplicationClosed(close) if Close::Malformed.is(close.error_code) => {
            LinkError::Malformed { addr, reason: sanitize(&close.reason) }
        }
        ConnectionError::ApplicationClosed(close) if Close::Refused.is(close.error_code) => {
            LinkError::Refused { addr, reason: sanitize(&close.reason) }
        }
        error => LinkError::Closed { addr, reason: describe(error) },
    }
}

/// The cause, if the handshake failed because this side rejected the peer's certificate.
pub(crate) fn distrust(error: &ConnectionError) -> Option<Distrust> {
    match error {
        ConnectionError::TransportError(error) => alert(error.code.into()).map(Distrust::from_alert),
        _ => None,
    }
}

/// Whether the peer disconnected without a TLS alert, as a node does that shuts down while dialling.
pub(crate) fn is_peer_disconnect(error: &ConnectionError) -> bool {
    match error {
        ConnectionError::ApplicationClosed(_) | ConnectionError::Reset => true,
        ConnectionError::ConnectionClosed(close) => alert(close.error_code.into()).is_none(),
        _ => false,
    }
}

fn describe(error: ConnectionError) -> String {
    match error {
        ConnectionError::ApplicationClosed(close) => {
            format!("closed by the peer: {}", sanitize(&close.reason))
        }
        ConnectionError::TimedOut => "idle timeout".into(),
        ConnectionError::Reset => "the peer restarted".into(),
        ConnectionError::LocallyClosed => "closed locally".into(),
        other => other.to_string(),
    }
}

fn alert(code: u64) -> Option<u8> {
    ALERTS.contains(&code).then(|| u8::try_from(code & 0xff).ok()).flatten()
}

/// Makes untrusted text safe for terminals and logs by truncating it and replacing control characters.
pub(crate) fn sanitize(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let text: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    truncated(&text).to_owned()
}

fn truncated(text: &str) -> &str {
    text.split_at(text.floor_char_boundary(REASON_BYTES_MAX)).0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sanitize_truncates_and_replaces_control_characters() {
        assert_eq!(sanitize(b"a\x1b[31mb\nc"), "a [31mb c");
        assert_eq!(sanitize("ü".repeat(400).as_bytes()).len(), REASON_BYTES_MAX);
        assert_eq!(sanitize(&[0xff, b'x']), "\u{fffd}x");
    }

    #[test]
    fn recognises_tls_alert_codes() {
        assert_eq!(alert(0x100 + 116), Some(116));
        assert_eq!(alert(2), None);
        assert_eq!(alert(0x200), None);
    }
}
