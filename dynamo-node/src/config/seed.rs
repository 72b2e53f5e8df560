//! Parses seed addresses.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A host name or IP address, and a port. Names are resolved on every dial, so their addresses may change.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Seed {
    host: String,
    port: u16,
}

impl Seed {
    /// The host name or IP address, without IPv6 brackets.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The UDP port.
    pub fn port(&self) -> u16 {
        self.port
    }

    fn parse(text: &str) -> Result<Self, &'static str> {
        if let Ok(address) = text.parse::<SocketAddr>() {
            if address.ip().is_unspecified() {
                return Err("a wildcard address cannot be a seed");
            }
            return Self::of(address.ip().to_string(), address.port());
        }
        let (host, port) = text.rsplit_once(':').ok_or("the port is missing")?;
        if host.contains(':') {
            return Err("an IPv6 address needs brackets, as in [::1]:7000");
        }
        let port = port.parse().map_err(|_| "the port must be a number up to 65535")?;
        if !is_host_name(host) {
            return Err("the host is neither an address nor a name");
        }
        Self::of(host.to_owned(), port)
    }

    fn of(host: String, port: u16) -> Result<Self, &'static str> {
        if port == 0 {
            return Err("port 0 is not allowed");
        }
        Ok(Self { host, port })
    }
}

/// Allows letters, digits, dots, hyphens and underscores. At least one letter is required, to catch mistyped
/// IP addresses.
pub(super) fn is_host_name(host: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    let is_name = host.bytes().any(|byte| byte.is_ascii_alphabetic());
    is_name && host.len() <= 253 && host.bytes().all(allowed) && !host.starts_with(['.', '-'])
}

impl FromStr for Seed {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text).map_err(|reason| format!("`{text}` is not a valid host:port: {reason}"))
    }
}

impl TryFrom<String> for Seed {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<SocketAddr> for Seed {
    fn from(address: SocketAddr) -> Self {
        Self { host: address.ip().to_string(), port: address.port() }
    }
}

impl From<Seed> for String {
    fn from(seed: Seed) -> Self {
        seed.to_string()
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.parse() {
            Ok(IpAddr::V6(host)) => write!(f, "[{host}]:{}", self.port),
            _ => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_seeds_round_trip() {
        for good in ["10.0.0.1:7000", "[::1]:7000", "node-1.example.org:7000", "localhost:1", "a_b:65535"] {
            assert_eq!(good.parse::<Seed>().unwrap().to_string(), good);
        }
        let six: Seed = "[2001:db8::1]:7000".parse().unwrap();
        assert_eq!((six.host(), six.port()), ("2001:db8::1", 7000));
    }

    #[test]
    fn invalid_seeds_are_rejected_with_a_reason() {
        for (bad, reason) in [
            ("", "port is missing"),
            ("node-1", "port is missing"),
            ("node-1:", "number up to 65535"),
            ("node-1:70000", "number up to 65535"),
            ("node-1:0", "port 0"),
            ("10.0.0.1:0", "port 0"),
            ("0.0.0.0:7000", "wildcard address"),
            ("[::]:7000", "wildcard address"),
            ("::1:7000", "brackets"),
            ("10.0.0.300:7000", "neither an address nor a name"),
            (":7000", "neither an address nor a name"),
            ("node/1:7000", "neither an address nor a name"),
            ("no de:7000", "neither an address nor a name"),
        ] {
            let refused = bad.parse::<Seed>().unwrap_err();
            assert!(refused.contains(reason), "{bad}: {refused}");
        }
    }
}
