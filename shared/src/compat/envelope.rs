//! Tells a current request from a superseded one on the same connection.
//!
//! A `Query` or `Command` starts with a variant index that `Look` and `Admin` never use.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::admin::Admin;
use crate::wire::control::Command;
use crate::wire::protocol::{MessageSince, decode_from};
use crate::wire::{Feature, NotAMessage, Protocol};

/// The first byte of an [`Extension`].
const MARKER: u8 = 0x7f;

/// A [`Query`](crate::wire::control::Query) or [`Command`] as it is sent.
#[derive(Debug, Serialize)]
pub struct Extension<T: Serialize>(u8, #[serde(with = "MessageSince::<3>")] T);

impl<T: Serialize> Extension<T> {
    /// Wraps a request.
    pub fn new(request: T) -> Self {
        Self(MARKER, request)
    }
}

/// A request as it is received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Received<B, E> {
    /// A variant of the released enum.
    Base(B),
    /// An [`Extension`].
    Extension(E),
}

impl<B: DeserializeOwned, E: DeserializeOwned> Received<B, E> {
    /// Decodes either form.
    pub fn decode(protocol: Protocol, what: &'static str, bytes: &[u8]) -> Result<Self, NotAMessage> {
        match bytes {
            [MARKER, rest @ ..] if protocol.supports(Feature::ControlRequests) => {
                decode_from(protocol, what, rest).map(Self::Extension)
            }
            _ => decode_from(protocol, what, bytes).map(Self::Base),
        }
    }
}

/// Any request of the admin plane.
pub type AdminRequest = Received<Admin, Command>;

impl From<Admin> for AdminRequest {
    fn from(admin: Admin) -> Self {
        Self::Base(admin)
    }
}

#[cfg(test)]
mod tests {
    use super::super::look::Look;
    use super::*;
    use crate::wire::control::Query;
    use crate::wire::protocol::encode_for;

    #[test]
    fn extensions_share_a_plane_with_released_requests_from_protocol_3_on() {
        let decode = |protocol, bytes: &[u8]| Received::<Look, Query>::decode(protocol, "look", bytes);
        for protocol in Protocol::all() {
            let status = encode_for(protocol, &Look::Status).unwrap();
            assert_eq!(decode(protocol, &status), Ok(Received::Base(Look::Status)));
        }
        let query = Extension::new(Query::Background);
        let old = Protocol::numbered(2);
        let bytes = encode_for(Protocol::NEWEST, &query).unwrap();
        assert_eq!(decode(Protocol::NEWEST, &bytes), Ok(Received::Extension(Query::Background)));
        assert!(encode_for(old, &query).is_err());
        assert!(decode(old, &bytes).is_err());
        assert!(decode(Protocol::NEWEST, &[MARKER]).is_err());
    }
}
