//! The configuration file of one node of a development cluster.

use std::net::SocketAddr;
use std::path::PathBuf;

use dynamo_types::id::Name;
use serde::Serialize;

use super::error::DevError;
use super::layout::{Layout, NodeDir, write_toml};
use super::manifest;
use crate::config::Seed;

/// The settings that a development node needs. The rest are omitted, so that an existing directory picks up
/// the defaults of the running version.
#[derive(Debug, Serialize)]
struct NodeFile {
    listen: SocketAddr,
    #[serde(skip_serializing_if = "Option::is_none")]
    advertise: Option<SocketAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<Name>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    seeds: Vec<Seed>,
    data_dir: PathBuf,
    pid_file: PathBuf,
    gateway: Gateway,
    tls: Tls,
}

#[derive(Debug, Serialize)]
struct Gateway {
    http_listen: SocketAddr,
    redis_listen: SocketAddr,
    plain_text: bool,
    anonymous: bool,
    optional: bool,
}

/// The first free TCP port at least `distance` above the node's UDP port. The step size avoids neighbouring
/// nodes' ports.
fn free_above(listen: SocketAddr, distance: u16) -> SocketAddr {
    let mut ports =
        (0..16).map(|step| SocketAddr::new(listen.ip(), listen.port().wrapping_add(distance + step * 200)));
    ports
        .find(|address| {
            manifest::claim("tcp", address.port()) && std::net::TcpListener::bind(address).is_ok()
        })
        .unwrap_or(listen)
}

#[derive(Debug, Serialize)]
struct Tls {
    ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
}

/// The settings that differ between the nodes of a development cluster.
#[derive(Debug, Default)]
pub(super) struct NodeOptions {
    /// The cluster's initial nodes, for an extra node that will join.
    pub(super) seeds: Vec<Seed>,
    /// `None` for the default zone.
    pub(super) zone: Option<Name>,
    /// Whether the relay binds the node's address, so that the node needs another port.
    pub(super) is_relayed: bool,
}

/// Writes the node's configuration unless it exists, so that user edits are preserved.
pub(super) fn write_missing(
    layout: &Layout,
    node: &NodeDir,
    address: SocketAddr,
    options: NodeOptions,
) -> Result<(), DevError> {
    let path = node.config();
    if path.exists() {
        return Ok(());
    }
    let certificate = node.certificate();
    let file = NodeFile {
        listen: if options.is_relayed { manifest::private_address(address)? } else { address },
        advertise: options.is_relayed.then_some(address),
        zone: options.zone,
        seeds: options.seeds,
        data_dir: node.data(),
        pid_file: node.pid(),
        gateway: Gateway {
            http_listen: free_above(address, 0),
            redis_listen: free_above(address, 100),
            plain_text: true,
            anonymous: true,
            optional: true,
        },
        tls: Tls { ca: layout.authority().cert, cert: certificate.cert, key: certificate.key },
    };
    let comment =
        format!("Configuration of {}, created by `dynamo-node dev`. See dynamo-node.toml(5).", node.name());
    write_toml(&path, &comment, &file)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::cli::dev::args::DevArgs;
    use crate::config::Config;

    #[test]
    fn generated_config_is_valid() {
        let home = tempfile::tempdir().unwrap();
        let dir = Some(home.path().join("with \"quotes\""));
        let name = Some("t".parse().unwrap());
        let layout = Layout::of(&DevArgs { dir, name, ..DevArgs::default() }).unwrap();
        let node = layout.node(1);
        fs::create_dir_all(&node.path).unwrap();
        let listen: SocketAddr = "127.0.0.1:7700".parse().unwrap();
        let seeds = vec![Seed::from(listen)];
        let zone = Some("b".parse().unwrap());
        write_missing(&layout, &node, listen, NodeOptions { seeds: seeds.clone(), zone, is_relayed: false })
            .unwrap();
        fs::write(node.path.with_file_name(crate::config::DEV_MARKER), "").unwrap();
        let config = Config::read(&node.config()).unwrap();
        assert!(config.store.cache_bytes <= 128 << 20 && config.store.lanes == 2, "{:?}", config.store);
        assert_eq!(config.listen, listen);
        assert_eq!((config.zone.as_str(), config.seeds), ("b", seeds));
        assert_eq!(config.data_dir, node.data());
        assert_eq!(config.pid_file, Some(node.pid()));
        assert_eq!(config.tls.key, node.certificate().key);
    }

    #[test]
    fn user_edits_are_preserved() {
        let home = tempfile::tempdir().unwrap();
        let layout =
            Layout::of(&DevArgs { dir: Some(home.path().join("dev")), ..DevArgs::default() }).unwrap();
        let node = layout.node(1);
        fs::create_dir_all(&node.path).unwrap();
        fs::write(node.config(), "zone = \"a\"").unwrap();
        write_missing(&layout, &node, "127.0.0.1:7700".parse().unwrap(), NodeOptions::default()).unwrap();
        assert_eq!(fs::read_to_string(node.config()).unwrap(), "zone = \"a\"");
    }
}
