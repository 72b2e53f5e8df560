//! The file that `dynamo-ctl cluster prepare` writes for each node, and that `dynamo-node install` reads.

use dynamo_types::id::Name;
use serde::{Deserialize, Serialize};

const FORMAT: u32 = 1;

const HEADER: &str =
    "# A Dynamo node bundle, for `dynamo-node install`. It contains the node's private key.\n";

/// Everything that a machine needs to become a node. It has no `Debug`, because it holds a key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeBundle {
    /// Where peers and clients reach the node, as `host:port`.
    pub address: String,
    pub zone: Name,
    pub seeds: Vec<String>,
    /// `None` leaves the node's setting alone, and 0 closes the port.
    pub http_port: Option<u16>,
    /// Like `http_port`.
    pub redis_port: Option<u16>,
    /// The bucket of each Redis database. `None` leaves the node's setting alone.
    pub databases: Option<Vec<Name>>,
    pub ca: String,
    pub certificate: String,
    /// Last, so that a truncated file does not parse.
    pub key: String,
}

#[derive(Deserialize)]
struct Version {
    format: u32,
}

impl NodeBundle {
    pub fn to_text(&self) -> String {
        format!(
            "{HEADER}format = {FORMAT}\n{}",
            toml::to_string(self).expect("strings and numbers are valid TOML")
        )
    }

    /// Errors never quote the text.
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid = |_| "it is incomplete, or is not a node bundle".to_owned();
        match toml::from_str::<Version>(text).map_err(invalid)?.format {
            FORMAT => toml::from_str(text).map_err(invalid),
            other => Err(format!("it has format {other}, which needs a newer release")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bundle_survives_a_round_trip_and_no_truncation() {
        let pem = |label: &str| format!("-----BEGIN {label}-----\nc2VjcmV0\n-----END {label}-----\n");
        let bundle = NodeBundle {
            address: "[::1]:7400".into(),
            zone: "rack-1".parse().unwrap(),
            seeds: vec!["a.example:7400".into()],
            http_port: None,
            redis_port: Some(6380),
            databases: Some(vec!["sessions".parse().unwrap()]),
            ca: pem("CERTIFICATE"),
            certificate: pem("CERTIFICATE"),
            key: pem("PRIVATE KEY"),
        };
        let text = bundle.to_text();
        assert!(NodeBundle::parse(&text).is_ok_and(|parsed| parsed == bundle));
        for length in 0..text.trim_end().len() {
            match NodeBundle::parse(&text[..length]) {
                // Two of the three opening quotes are an empty string, which is no key.
                Ok(parsed) => assert_eq!(parsed.key, ""),
                Err(error) => assert!(!error.contains("c2VjcmV0")),
            }
        }
    }
}
