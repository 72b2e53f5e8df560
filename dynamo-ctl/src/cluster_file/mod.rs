//! The cluster file. Every error names its line.

pub(crate) mod bucket;
#[cfg(fuzzing)]
pub mod fuzz;
pub(crate) mod listeners;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use dynamo_client::internal::is_written_well;
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use serde::Deserialize;
use toml::de::DeTable;

use self::bucket::BucketEntry;
use crate::authority::parse_san;
use crate::cluster::bootstrap::check_sites;
use crate::prelude::*;
use crate::stdio;

const FILE_BYTES_MAX: usize = 4 << 20;
const WEIGHT_MAX: u32 = 1_000;
pub(crate) const DEFAULT_REPLICAS: u8 = 3;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Contents {
    pub(crate) name: Name,
    pub(crate) partitions: Option<u32>,
    pub(crate) replicas: Option<u8>,
    pub(crate) replicas_per_zone: Option<u8>,
    pub(crate) r: Option<u8>,
    pub(crate) w: Option<u8>,
    pub(crate) strict: Option<bool>,
    pub(crate) durability: Option<Durability>,
    pub(crate) gateway: Option<Gateway>,
    #[serde(rename = "node")]
    pub(crate) nodes: BTreeMap<Name, NodeEntry>,
    #[serde(rename = "bucket", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) buckets: BTreeMap<Name, BucketEntry>,
}

impl Contents {
    /// The key that sets N.
    pub(crate) fn replicas_key(&self) -> &'static str {
        if self.replicas_per_zone.is_some() { "replicas_per_zone" } else { "replicas" }
    }
}

/// An omitted port is left to each node's own configuration, and 0 closes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Gateway {
    pub(crate) http_port: Option<u16>,
    pub(crate) redis_port: Option<u16>,
    /// The bucket of each Redis database. An empty list selects the default buckets.
    pub(crate) databases: Option<Vec<Name>>,
    /// More host names for every node's certificate, such as a load balancer's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) names: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeEntry {
    pub(crate) address: String,
    pub(crate) zone: Option<Name>,
    pub(crate) weight: Option<u32>,
    pub(crate) http_port: Option<u16>,
    pub(crate) redis_port: Option<u16>,
}

impl NodeEntry {
    pub(crate) fn zone(&self) -> Name {
        self.zone.clone().unwrap_or_else(|| "default".parse().expect("a valid name"))
    }

    pub(crate) fn weight(&self) -> u32 {
        self.weight.unwrap_or(1)
    }

    pub(crate) fn host(&self) -> &str {
        self.address.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']'])
    }
}

/// A name in the form that is read back from a certificate. `None` for the name that every node has.
pub(crate) fn certificate_name(name: &str) -> Option<String> {
    (name != "dynamo").then(|| name.parse::<IpAddr>().map_or_else(|_| name.to_owned(), |ip| ip.to_string()))
}

/// A valid cluster file.
#[derive(Debug)]
pub(crate) struct ClusterFile {
    pub(crate) contents: Contents,
    /// For a new cluster.
    pub(crate) quorum: Quorum,
    pub(crate) partitions: Partitions,
    source: Source,
}

#[derive(Debug)]
struct Source {
    path: PathBuf,
    text: String,
}

impl std::ops::Deref for ClusterFile {
    type Target = Contents;

    fn deref(&self) -> &Contents {
        &self.contents
    }
}

impl ClusterFile {
    pub(crate) async fn read(path: &Path) -> Result<Self, Problem> {
        Self::parse(path, stdio::text(path, FILE_BYTES_MAX).await?)
    }

    pub(crate) fn parse(path: &Path, text: String) -> Result<Self, Problem> {
        let source = Source { path: path.to_owned(), text };
        let contents: Contents = toml::from_str(&source.text).map_err(|error| {
            source.error_at(error.span().map_or(0, |span| span.start), error.message().trim())
        })?;
        if contents.replicas.is_some() && contents.replicas_per_zone.is_some() {
            return Err(source.error(&["replicas"], "remove this line, since replicas_per_zone replaces it"));
        }
        let quorum =
            Quorum::majority(contents.replicas.or(contents.replicas_per_zone).unwrap_or(DEFAULT_REPLICAS))
                .map_err(|error| source.error(&[contents.replicas_key()], error))?;
        let quorum = quorum.with(contents.r, None).map_err(|error| source.error(&["r"], error))?;
        let quorum = quorum.with(None, contents.w).map_err(|error| source.error(&["w"], error))?;
        let partitions = contents
            .partitions
            .map_or(Ok(Partitions::DEFAULT), Partitions::new)
            .map_err(|error| source.error(&["partitions"], error))?;
        let file = Self { contents, quorum, partitions, source };
        file.check_nodes()?;
        file.check_databases()?;
        for (name, bucket) in &file.buckets {
            bucket
                .config(name, quorum.n(), None)
                .map_err(|(key, error)| file.error(&["bucket", name.as_str(), key], error))?;
        }
        Ok(file)
    }

    fn check_nodes(&self) -> Result<(), Problem> {
        let replicas = self.quorum.n();
        let nodes = self.nodes.len() as u64;
        if self.replicas_per_zone.is_some() {
            check_sites(replicas, self.nodes.values().map(NodeEntry::zone))
                .map_err(|error| self.error(&["replicas_per_zone"], error))?;
        }
        if nodes < replicas.into() {
            return Err(self.error(
                &["replicas"],
                format!(
                    "replication factor {replicas} needs that many nodes, but the file has {}",
                    count(nodes, "node")
                ),
            ));
        }
        for name in self.gateway.iter().flat_map(|gateway| &gateway.names) {
            parse_san(name).map_err(|error| self.error(&["gateway", "names"], error))?;
        }
        let mut addresses = BTreeSet::new();
        let mut ports = BTreeSet::new();
        for (name, node) in &self.nodes {
            let error = |key: &str, error: &str| Err(self.error(&["node", name.as_str(), key], error));
            let is_wildcard =
                node.address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_unspecified());
            if !is_written_well(&node.address)
                || is_wildcard
                || node.address.ends_with(":0")
                || parse_san(node.host()).is_err()
            {
                return error(
                    "address",
                    "expected the host and port where others reach the node, such as \"192.0.2.1:7400\"",
                );
            }
            if !addresses.insert(&node.address) {
                return error("address", "another node has this address");
            }
            if !(1..=WEIGHT_MAX).contains(&node.weight()) {
                return error("weight", &format!("must be between 1 and {WEIGHT_MAX}"));
            }
            if let Some(port) = self
                .ports(node)
                .into_iter()
                .flatten()
                .find(|&port| port != 0 && !ports.insert((node.host(), port)))
            {
                return error(
                    "address",
                    &format!(
                        "gateway port {port} is used twice on this host; set http_port and redis_port for the node"
                    ),
                );
            }
        }
        Ok(())
    }

    /// The first write creates only the default buckets.
    fn check_databases(&self) -> Result<(), Problem> {
        let mut databases = self.databases().into_iter().flatten();
        match databases.find(|name| !self.buckets.contains_key(*name) && !bucket::is_implicit(name)) {
            Some(name) => {
                Err(self.error(&["gateway", "databases"], format!("the file has no [bucket.{name}]; add it")))
            }
            None => Ok(()),
        }
    }

    pub(crate) fn databases(&self) -> Option<&[Name]> {
        self.gateway.as_ref()?.databases.as_deref()
    }

    /// A node's HTTP and Redis ports.
    pub(crate) fn ports(&self, node: &NodeEntry) -> [Option<u16>; 2] {
        let all = self.gateway.clone().unwrap_or_default();
        [node.http_port.or(all.http_port), node.redis_port.or(all.redis_port)]
    }

    pub(crate) fn gateway_names(&self) -> BTreeSet<String> {
        self.gateway
            .iter()
            .flat_map(|gateway| &gateway.names)
            .filter_map(|name| certificate_name(name))
            .collect()
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.nodes.values().map(|node| node.address.clone()).collect()
    }

    /// An error in the value of a key. An absent key has the line of its table.
    pub(crate) fn error(&self, key: &[&str], error: impl std::fmt::Display) -> Problem {
        self.source.error(key, error)
    }
}

impl Source {
    fn error(&self, key: &[&str], error: impl std::fmt::Display) -> Problem {
        let document = DeTable::parse(&self.text).ok();
        let mut table = document.as_ref().map(toml::Spanned::get_ref);
        let mut offset = 0;
        for part in key {
            let Some((found, value)) =
                table.and_then(|table| table.iter().find(|(name, _)| name.get_ref() == part))
            else {
                break;
            };
            table = value.get_ref().as_table();
            offset = found.span().start;
        }
        self.error_at(offset, &format!("{}: {error}", key.join(".")))
    }

    fn error_at(&self, offset: usize, error: &str) -> Problem {
        let line = self.text.bytes().take(offset).filter(|&byte| byte == b'\n').count() + 1;
        Problem::new(Exit::Usage, "cluster-file", format!("{}:{line}: {error}", self.path.display()))
            .with_hint("nothing was changed; dynamo-first-cluster(7) describes the file")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const FILE: &str = "name = 'prod'\nreplicas = 2\n[gateway]\nredis_port = 6380\n[node.a]\naddress = '192.0.2.1:7400'\n\
        [node.b]\naddress = 'b.example:7400'\nweight = 2\n[bucket.carts]\nttl = '1h'\nquota_bytes = '1GiB'\n";

    fn parse(text: &str) -> Result<ClusterFile, Problem> {
        ClusterFile::parse(Path::new("f"), text.to_owned())
    }

    #[test]
    fn every_mistake_has_its_line() {
        let mistakes = [
            ("replicas = 2", "replicas = 3", "f:2: replicas: replication factor 3 needs"),
            ("replicas = 2", "replicas = 2\nw = 3", "f:3: w: "),
            ("replicas = 2", "replicas = 2\npartitions = 100", "f:3: partitions: "),
            ("6380", "63800000", "f:4: "),
            ("192.0.2.1:7400", "192.0.2.1", "f:6: node.a.address: expected the host and port"),
            ("192.0.2.1:7400", "0.0.0.0:7400", "f:6: node.a.address"),
            ("192.0.2.1:7400", "b.example:7400", "f:8: node.b.address: another node"),
            ("192.0.2.1:7400", "b.example:7401", "f:8: node.b.address: gateway port 6380"),
            ("[node.b]", "[node.a]", "f:7: duplicate key"),
            ("[node.b]", "[node.'b c']", "f:7: "),
            ("weight = 2", "weight = 0", "f:9: node.b.weight"),
            ("weight", "wieght", "f:9: unknown field `wieght`"),
            ("'1h'", "'soon'", "f:11: bucket.carts.ttl: "),
            ("ttl = '1h'", "r = 3", "f:11: bucket.carts.r: must be between 1 and 2"),
            ("ttl = '1h'", "linearizable = true\nw = 1", "f:12: bucket.carts.w: a linearizable"),
        ];
        parse(FILE).unwrap();
        for (right, wrong, expected) in mistakes {
            let error = parse(&FILE.replace(right, wrong)).unwrap_err().error;
            assert!(error.starts_with(expected), "{wrong}: {error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(65), ..ProptestConfig::default() })]

        #[test]
        fn an_edited_file_is_refused_with_a_line_or_survives_printing(at in 0..FILE.len(), removed in 0..4_usize, added in "[a-z0-9'.:=\\[\\]\n é]{0,3}") {
            let text = [&FILE[..at], &added, FILE.get(at + removed..).unwrap_or_default()].concat();
            match parse(&text) {
                Ok(file) => prop_assert_eq!(parse(&toml::to_string(&file.contents).unwrap()).unwrap().contents, file.contents),
                Err(problem) => {
                    let line: usize = problem.error.split(':').nth(1).unwrap().parse().unwrap();
                    prop_assert!((1..=text.lines().count() + 1).contains(&line));
                }
            }
        }

        #[test]
        fn exported_limits_are_exact(ms in 1..10_u64.pow(11), bytes in 1..10_u64.pow(13)) {
            let mut bucket = dynamo_types::wire::settings::BucketConfig::new("carts".parse().unwrap());
            bucket.time_to_live_ms = Some(ms);
            bucket.quota.bytes = Some(bytes);
            prop_assert_eq!(BucketEntry::of(&bucket).config(&bucket.name, 3, None), Ok(bucket));
        }
    }
}
