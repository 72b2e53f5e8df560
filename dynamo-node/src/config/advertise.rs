//! The address at which others reach a node.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::str::FromStr;
use std::{fmt, io};

use serde::{Deserialize, Serialize};

use super::seed::is_host_name;

/// An IP address or a host name, with an optional port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Advertise {
    /// Includes the brackets of an IPv6 address.
    host: String,
    port: Option<u16>,
}

impl Advertise {
    /// Looks the host up, which may block. The port defaults to that of `listen`.
    pub(crate) fn resolve(&self, listen: SocketAddr) -> io::Result<SocketAddr> {
        let target = format!("{}:{}", self.host, self.port.unwrap_or(listen.port()));
        target.parse().or_else(|_| self.choose(&target.to_socket_addrs()?.collect::<Vec<_>>(), listen))
    }

    pub(crate) fn is_address(&self) -> bool {
        format!("{}:0", self.host).parse::<SocketAddr>().is_ok()
    }

    /// Whether [`Self::resolve`] could return this address, and a node that listens on `listen` would receive there.
    pub(crate) fn could_be(&self, address: SocketAddr, listen: SocketAddr) -> bool {
        address.port() == self.port.unwrap_or(listen.port())
            && (listen.ip().is_unspecified() || listen.ip() == address.ip())
            && self.choose(&[address], listen).is_ok()
    }

    fn choose(&self, found: &[SocketAddr], listen: SocketAddr) -> io::Result<SocketAddr> {
        let is_dual_stack = listen.is_ipv6() && listen.ip().is_unspecified();
        // Debian maps a machine's own name to 127.0.1.1, where every peer would dial itself.
        let is_local = listen.ip().is_loopback() || self.host == "localhost";
        let usable = found.iter().copied().filter(|address| {
            (is_dual_stack || address.is_ipv4() == listen.is_ipv4())
                && (is_local || !address.ip().is_loopback())
                && !address.ip().is_unspecified()
        });
        // DNS rotates its answers; the choice should survive a restart.
        usable.min_by_key(|address| (address.ip() != listen.ip(), *address)).ok_or_else(|| {
            let found = found.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            io::Error::other(format!(
                "it resolves to {found}, where other hosts cannot reach a node that listens on {listen}"
            ))
        })
    }
}

impl FromStr for Advertise {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.contains('$') {
            return Err(format!(
                "variables are not expanded in `{text}`: pass the value in --advertise or DYNAMO_NODE_ADVERTISE"
            ));
        }
        let invalid = || format!("`{text}` is not an IP address or a host name with an optional port");
        let (host, port) = match (text.parse(), text.rsplit_once(':')) {
            (Ok(IpAddr::V6(ip)), _) => (format!("[{ip}]"), None),
            (_, Some((host, port))) if !text.ends_with(']') => {
                (host.to_owned(), Some(port.parse().map_err(|_| invalid())?))
            }
            _ => (text.to_owned(), None),
        };
        let literal = format!("{host}:0").parse::<SocketAddr>().ok();
        if literal.is_none() && !is_host_name(&host) {
            return Err(invalid());
        }
        if port == Some(0) || literal.is_some_and(|address| address.ip().is_unspecified()) {
            return Err(format!("cannot advertise {text}: wildcard addresses and port 0 are unreachable"));
        }
        Ok(Self { host, port })
    }
}

impl TryFrom<String> for Advertise {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Advertise> for String {
    fn from(advertise: Advertise) -> Self {
        advertise.to_string()
    }
}

impl fmt::Display for Advertise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.host)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn the_port_defaults_to_that_of_listen() {
        for (text, address) in [
            ("192.0.2.1", "192.0.2.1:7400"),
            ("192.0.2.1:1", "192.0.2.1:1"),
            ("2001:db8::1", "[2001:db8::1]:7400"),
            ("[2001:db8::1]", "[2001:db8::1]:7400"),
            ("[fe80::1%2]:1", "[fe80::1%2]:1"),
            ("localhost", "127.0.0.1:7400"),
        ] {
            let resolved = text.parse::<Advertise>().unwrap().resolve(([0; 4], 7400).into());
            assert_eq!(resolved.unwrap().to_string(), address);
        }
        for text in ["", "0.0.0.0", "::", "a:0", "a:", "a:70000", "10.0.0.300", "${POD_IP}:1", "a b"] {
            assert!(text.parse::<Advertise>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_name_resolves_to_an_address_that_peers_can_reach() {
        let name: Advertise = "a.example".parse().unwrap();
        let found = ["127.0.1.1:1", "[2001:db8::1]:1", "192.0.2.2:1", "192.0.2.1:1"]
            .map(|text| text.parse().unwrap());
        let any = ([0; 4], 1).into();
        assert_eq!(name.choose(&found, any).unwrap(), found[3]);
        assert_eq!(name.choose(&found, found[2]).unwrap(), found[2]);
        assert!(name.choose(&found[..2], any).is_err());
    }

    #[test]
    fn an_earlier_address_does_not_count_once_the_node_listens_elsewhere() {
        let name: Advertise = "a.example".parse().unwrap();
        let could_be = |listen: &str| name.could_be(([192, 0, 2, 1], 1).into(), listen.parse().unwrap());
        assert!(could_be("0.0.0.0:1") && could_be("192.0.2.1:1"));
        assert!(!could_be("0.0.0.0:2") && !could_be("192.0.2.2:1"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn parsed_address_round_trips(text in r"\[?[a1.:é]{0,6}\]?(:[0-9]{0,5})?") {
            if let Ok(advertise) = text.parse::<Advertise>() {
                prop_assert_eq!(advertise.to_string().parse(), Ok(advertise));
            }
        }
    }
}
