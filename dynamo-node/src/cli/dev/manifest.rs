//! `dev.toml`: the settings and ports that a development cluster was created with.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};

use dynamo_types::id::Name;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use serde::{Deserialize, Serialize};

use super::args::DevArgs;
use super::error::DevError;
use super::layout::{Layout, write_toml};
use super::zones::{self, BITS_PER_SECOND_MIN, LATENCY_MS_MAX, LOSS_PPM_MAX, ZONES_MAX};

const NODES: u8 = 3;
const REPLICAS: u8 = 3;
const BASE_PORT: u16 = 7700;

/// The range for picking free ports. It is below the ephemeral range, so a stopped node's port is still free
/// when it restarts.
const FREE_PORTS: std::ops::Range<u16> = 10_240..32_000;

/// The contents of `dev.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Manifest {
    /// The name of both the cluster and its profile.
    pub(super) profile: Name,
    /// The replication factor (N) at creation.
    pub(super) replicas: u8,
    /// Whether N applies within each zone, at creation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) local_quorums: bool,
    /// The number of partitions (Q).
    pub(super) partitions: u32,
    /// One UDP port per initial node.
    pub(super) ports: Vec<u16>,
    /// The number of initial zones. If set, the nodes are behind a relay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) zones: Option<u8>,
    /// The one-way delay between zones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) latency_ms: Option<u64>,
    /// The bandwidth between zones. Zero is unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) bits_per_second: Option<u64>,
    /// The packets lost between zones, per million.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) loss_ppm: Option<u32>,
}

impl Manifest {
    /// Loads the manifest and checks the arguments against it, or builds an unsaved one from them.
    pub(super) fn load_or_new(layout: &Layout, args: &DevArgs) -> Result<Self, DevError> {
        let manifest = match Self::read(layout)? {
            Some(manifest) => manifest.flag_conflict(layout, args).map_or(Ok(manifest), Err)?,
            None => Self::from_args(layout, args)?,
        };
        if link_flag(args).is_some() && manifest.zones.is_none() {
            return Err(DevError::NoZones { directory: layout.directory.clone() });
        }
        Ok(Self {
            latency_ms: args.latency_ms.or(manifest.latency_ms),
            bits_per_second: args.bits_per_second.or(manifest.bits_per_second),
            loss_ppm: args.loss_ppm.or(manifest.loss_ppm),
            ..manifest
        })
    }

    /// The link between each two zones.
    pub(super) fn link(&self) -> dynamo_relay::Link {
        dynamo_relay::Link {
            latency: std::time::Duration::from_millis(self.latency_ms.unwrap_or_default()),
            bits_per_second: self.bits_per_second.unwrap_or_default(),
            loss_ppm: self.loss_ppm.unwrap_or_default(),
        }
    }

    /// Loads the manifest, if there is one.
    pub(super) fn read(layout: &Layout) -> Result<Option<Self>, DevError> {
        let invalid = |reason| DevError::InvalidFile { path: layout.marker(), reason };
        match dynamo_files::read_text(&layout.marker()) {
            Ok(text) => {
                let manifest: Self =
                    toml::from_str(&text).map_err(|error| invalid(error.message().to_owned()))?;
                manifest.check().map_err(invalid)?;
                Ok(Some(manifest))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(DevError::file("read", &layout.marker())(error)),
        }
    }

    /// Saves the manifest, which marks the directory as a development cluster.
    pub(super) fn write(&self, layout: &Layout) -> Result<(), DevError> {
        let comment = "Created by `dynamo-node dev`. --clean deletes this entire directory.";
        write_toml(&layout.marker(), comment, self)
    }

    /// The number of initial nodes.
    pub(super) fn nodes(&self) -> usize {
        self.ports.len()
    }

    /// The advertised addresses of the initial nodes.
    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        self.ports.iter().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port))).collect()
    }

    /// The replication factor, with majority read and write quorums.
    pub(super) fn quorum(&self) -> Result<Quorum, DevError> {
        Quorum::majority(self.replicas).map_err(|invalid| DevError::Usage(invalid.to_string()))
    }

    pub(super) fn partitions(&self) -> Result<Partitions, DevError> {
        Partitions::new(self.partitions).map_err(|invalid| DevError::Usage(invalid.to_string()))
    }

    /// Picks a free port that is not in `known` for an extra node. Prefers the next one if the cluster's
    /// ports are consecutive.
    pub(super) fn extra_node_port(&self, known: &BTreeSet<u16>) -> Result<u16, DevError> {
        let follows = |pair: &[u16]| matches!(pair, [one, next] if one.checked_add(1) == Some(*next));
        let is_usable = |port: &u16| !known.contains(port) && is_free((Ipv4Addr::LOCALHOST, *port).into());
        let last = self.ports.iter().chain(known).max().copied().unwrap_or(BASE_PORT);
        let is_consecutive = self.ports.len() > 1 && self.ports.windows(2).all(follows);
        if is_consecutive && let Some(next) = last.checked_add(1).filter(is_usable) {
            return Ok(next);
        }
        free_ports(8)?.into_iter().find(|port| is_usable(port)).ok_or(DevError::NoPorts)
    }

    /// The zone that a node gets by default, if the cluster has zones.
    pub(super) fn zone_of(&self, number: usize) -> Option<Name> {
        self.zones.map(|zones| zones::zone_of(number, zones))
    }

    /// Builds an unsaved manifest for a new cluster.
    pub(super) fn from_args(layout: &Layout, args: &DevArgs) -> Result<Self, DevError> {
        let nodes =
            nodes_of_sites(args)?.or(args.nodes).unwrap_or_else(|| NODES.max(args.zones.unwrap_or_default()));
        let replicas = args.replicas.or(args.replicas_per_zone).unwrap_or_else(|| nodes.min(REPLICAS));
        if let Some(flag) = link_flag(args)
            && args.zones.is_none()
        {
            return Err(DevError::Usage(format!("{flag} applies between zones; add --zones 3")));
        }
        for (flag, count) in [("--zones", args.zones.unwrap_or_default()), ("--replicas", replicas)] {
            if count > nodes {
                return Err(DevError::Usage(format!("{flag} {count} exceeds the number of nodes ({nodes})")));
            }
        }
        let ports = match args.base_port.unwrap_or(BASE_PORT) {
            0 => free_ports(nodes)?,
            base => consecutive_ports(base, nodes)?,
        };
        Ok(Self {
            profile: layout.profile.clone(),
            replicas,
            local_quorums: args.replicas_per_zone.is_some(),
            partitions: args.partitions.unwrap_or(Partitions::DEFAULT).count(),
            ports,
            zones: args.zones,
            latency_ms: args.latency_ms,
            bits_per_second: args.bits_per_second,
            loss_ppm: args.loss_ppm,
        })
    }

    /// Validates the manifest, which the user may have edited.
    fn check(&self) -> Result<(), String> {
        let distinct: BTreeSet<u16> = self.ports.iter().copied().collect();
        if self.ports.is_empty() || distinct.len() != self.ports.len() || distinct.contains(&0) {
            return Err("each node needs its own non-zero port".to_owned());
        }
        if usize::from(self.replicas) > self.ports.len() {
            return Err(format!("replicas = {} exceeds the number of nodes", self.replicas));
        }
        if self.zones.is_some_and(|zones| !(2..=ZONES_MAX).contains(&zones)) {
            return Err(format!("zones must be between 2 and {ZONES_MAX}"));
        }
        if self.latency_ms.is_some_and(|latency_ms| latency_ms > LATENCY_MS_MAX) {
            return Err(format!("latency_ms must be at most {LATENCY_MS_MAX}"));
        }
        if self.bits_per_second.is_some_and(|bits| (1..BITS_PER_SECOND_MIN).contains(&bits)) {
            return Err(format!("bits_per_second must be 0 or at least {BITS_PER_SECOND_MIN}"));
        }
        if self.loss_ppm > Some(LOSS_PPM_MAX) {
            return Err(format!("loss_ppm must be at most {LOSS_PPM_MAX}"));
        }
        Quorum::majority(self.replicas).map_err(|invalid| invalid.to_string())?;
        Partitions::new(self.partitions).map_err(|invalid| invalid.to_string())?;
        Ok(())
    }

    fn flag_conflict(&self, layout: &Layout, args: &DevArgs) -> Option<DevError> {
        if args.zones.is_some() && self.zones.is_none() {
            return Some(DevError::NoZones { directory: layout.directory.clone() });
        }
        let zones = self.zones.unwrap_or_default().to_string();
        let base_port = self.ports.first().map_or_default(u16::to_string);
        // `--base-port 0` accepts any ports, including the saved ones.
        let requested_base_port = args.base_port.filter(|port| *port != 0);
        let replicas_if =
            |applies: bool| if applies { self.replicas.to_string() } else { "unset".to_owned() };
        let flags = [
            ("--nodes", self.nodes().to_string(), args.nodes.map(|nodes| nodes.to_string())),
            (
                "--replicas-per-zone",
                replicas_if(self.local_quorums),
                args.replicas_per_zone.map(|n| n.to_string()),
            ),
            ("--replicas", replicas_if(!self.local_quorums), args.replicas.map(|n| n.to_string())),
            ("--partitions", self.partitions.to_string(), args.partitions.map(|q| q.count().to_string())),
            ("--zones", zones, args.zones.map(|zones| zones.to_string())),
            ("--base-port", base_port, requested_base_port.map(|port| port.to_string())),
            ("--name", self.profile.to_string(), Some(layout.profile.to_string())),
        ];
        flags.into_iter().find_map(|(flag, saved, requested)| {
            let requested = requested.filter(|requested| *requested != saved)?;
            Some(DevError::FlagConflict { directory: layout.directory.clone(), flag, saved, requested })
        })
    }
}

/// The number of nodes of a new cluster, if it has local quorums.
fn nodes_of_sites(args: &DevArgs) -> Result<Option<u8>, DevError> {
    let Some(replicas) = args.replicas_per_zone else { return Ok(None) };
    let needed = replicas.saturating_mul(args.zones.unwrap_or(1));
    let problem = match args.nodes.unwrap_or(needed) {
        _ if needed > Quorum::N_MAX => format!("exceeds {} replicas in all zones together", Quorum::N_MAX),
        nodes if nodes < needed => format!("needs at least {needed} nodes; raise --nodes, or omit it"),
        nodes => return Ok(Some(nodes)),
    };
    Err(DevError::Usage(format!("--replicas-per-zone {replicas} {problem}")))
}

/// Whether the UDP address can be bound.
pub(super) fn is_free(address: SocketAddr) -> bool {
    UdpSocket::bind(address).is_ok()
}

/// Reserves a port against other development clusters until this process exits, even while its node is down.
/// Returns `false` if it is already reserved.
///
/// Call it before probing the port: a probe binds it, which would fail the start of another cluster's node.
#[cfg(target_os = "linux")]
pub(super) fn claim(protocol: &str, port: u16) -> bool {
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net;

    let name = net::SocketAddr::from_abstract_name(format!("dynamo-dev-{protocol}-{port}"));
    let claimed = name.and_then(|name| net::UnixDatagram::bind_addr(&name)).map(std::mem::forget);
    !claimed.is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse)
}

/// Only Linux has names that all users share and that end with their process. Elsewhere the probe has to do.
#[cfg(not(target_os = "linux"))]
pub(super) fn claim(_: &str, _: u16) -> bool {
    true
}

/// A free address for a node behind the relay to bind, well clear of the consecutive ports around `advertised`.
pub(super) fn private_address(advertised: SocketAddr) -> Result<SocketAddr, DevError> {
    loop {
        if let Some(port) = free_ports(1)?.pop().filter(|port| port.abs_diff(advertised.port()) > 100) {
            return Ok((Ipv4Addr::LOCALHOST, port).into());
        }
    }
}

fn consecutive_ports(base: u16, nodes: u8) -> Result<Vec<u16>, DevError> {
    (0..u16::from(nodes))
        .map(|offset| base.checked_add(offset))
        .collect::<Option<Vec<u16>>>()
        .ok_or_else(|| DevError::Usage(format!("{nodes} ports starting at {base} would exceed 65535")))
}

/// Picks distinct free ports at random, so that concurrent starts do not collide.
fn free_ports(nodes: u8) -> Result<Vec<u16>, DevError> {
    let mut taken = Vec::new();
    for _ in 0..10_000 {
        if taken.len() == usize::from(nodes) {
            return Ok(taken);
        }
        let drawn = getrandom::u32().map_err(|_| DevError::NoPorts)?;
        let width = u32::from(FREE_PORTS.end - FREE_PORTS.start);
        let offset = u16::try_from(drawn % width).map_err(|_| DevError::NoPorts)?;
        let port = FREE_PORTS.start + offset;
        if claim("udp", port) && is_free((Ipv4Addr::LOCALHOST, port).into()) {
            taken.push(port);
        }
    }
    Err(DevError::NoPorts)
}

/// A flag that was given and describes the links between zones.
fn link_flag(args: &DevArgs) -> Option<&'static str> {
    let latency = args.latency_ms.map(|_| "--latency");
    latency.or(args.bits_per_second.map(|_| "--bandwidth")).or(args.loss_ppm.map(|_| "--loss"))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::daemon::fatal::{Exit, FatalError};

    fn layout(dir: &std::path::Path) -> Layout {
        let args = DevArgs { dir: Some(dir.to_owned()), name: Some("t".parse().unwrap()), ..args() };
        Layout::of(&args).unwrap()
    }

    fn args() -> DevArgs {
        DevArgs { base_port: Some(0), ..DevArgs::default() }
    }

    #[test]
    fn allocated_ports_stay_reserved_while_unbound() {
        assert!(free_ports(3).unwrap().into_iter().all(|port| !claim("udp", port)));
    }

    #[test]
    fn defaults_to_three_nodes_and_replicas() {
        let dir = tempfile::tempdir().unwrap();
        let manifest = Manifest::load_or_new(&layout(dir.path()), &DevArgs::default()).unwrap();
        assert_eq!(manifest.ports, [7700, 7701, 7702]);
        assert_eq!((manifest.replicas, manifest.partitions), (3, 1024));
        assert_eq!(manifest.quorum().unwrap(), Quorum::DEFAULT);
    }

    #[test]
    fn replicas_are_limited_by_node_count() {
        let dir = tempfile::tempdir().unwrap();
        let layout = layout(dir.path());
        let one = DevArgs { nodes: Some(1), ..args() };
        assert_eq!(Manifest::load_or_new(&layout, &one).unwrap().replicas, 1);
        let refused = Manifest::load_or_new(&layout, &DevArgs { replicas: Some(2), ..one }).unwrap_err();
        assert!(refused.to_string().contains("exceeds the number of nodes"), "{refused}");
    }

    #[test]
    fn flags_must_match_saved_settings() {
        let dir = tempfile::tempdir().unwrap();
        let layout = layout(dir.path());
        let manifest = Manifest::load_or_new(&layout, &args()).unwrap();
        manifest.write(&layout).unwrap();
        assert_eq!(Manifest::load_or_new(&layout, &args()).unwrap(), manifest, "ports are remembered");
        assert_eq!(Manifest::load_or_new(&layout, &DevArgs { nodes: Some(3), ..args() }).unwrap(), manifest);
        for (requested, flag) in [
            (DevArgs { nodes: Some(4), ..args() }, "--nodes 4"),
            (DevArgs { replicas: Some(2), ..args() }, "--replicas 2"),
            (DevArgs { replicas_per_zone: Some(3), ..args() }, "--replicas-per-zone 3"),
            (DevArgs { partitions: Some(Partitions::new(8).unwrap()), ..args() }, "--partitions 8"),
            (DevArgs { base_port: Some(9), ..args() }, "--base-port 9"),
        ] {
            let refused = Manifest::load_or_new(&layout, &requested).unwrap_err();
            assert!(refused.to_string().contains(flag), "{refused}");
            let fatal = FatalError::from(refused);
            assert!(fatal.hint.contains("--clean"), "{fatal}");
            assert_eq!(fatal.exit, Exit::Configuration);
        }
    }

    #[test]
    fn zones_are_fixed_and_the_latency_is_kept_until_another_is_given() {
        let dir = tempfile::tempdir().unwrap();
        let layout = layout(dir.path());
        let load =
            |zones, latency_ms| Manifest::load_or_new(&layout, &DevArgs { zones, latency_ms, ..args() });
        assert!(load(None, Some(40)).unwrap_err().to_string().contains("add --zones"));
        let manifest = load(Some(5), Some(40)).unwrap();
        assert_eq!(manifest.nodes(), 5);
        manifest.write(&layout).unwrap();
        assert_eq!(load(None, None).unwrap(), manifest);
        assert_eq!(load(None, Some(10)).unwrap().latency_ms, Some(10));
        assert!(load(Some(3), None).unwrap_err().to_string().contains("created with --zones 5"));

        Manifest { zones: None, latency_ms: None, ..manifest }.write(&layout).unwrap();
        for refused in [load(Some(3), None), load(None, Some(40))] {
            assert!(matches!(refused, Err(DevError::NoZones { .. })));
        }
    }

    #[test]
    fn rejects_invalid_manifest() {
        let dir = tempfile::tempdir().unwrap();
        let layout = layout(dir.path());
        for text in [
            "",
            "profile = \"dev-t\"\nreplicas = 3\npartitions = 64\nports = []\n",
            "profile = \"dev-t\"\nreplicas = 3\npartitions = 64\nports = [1, 2, 2]\n",
            "profile = \"dev-t\"\nreplicas = 3\npartitions = 65\nports = [1, 2, 3]\n",
            "profile = \"dev-t\"\nreplicas = 4\npartitions = 64\nports = [1, 2, 3]\n",
        ] {
            fs::write(layout.marker(), text).unwrap();
            assert!(
                matches!(Manifest::load_or_new(&layout, &args()), Err(DevError::InvalidFile { .. })),
                "{text}"
            );
        }
    }

    #[test]
    fn extra_node_gets_an_unused_port() {
        let ports = free_ports(2).unwrap();
        let manifest = Manifest {
            profile: "dev".parse().unwrap(),
            replicas: 1,
            local_quorums: false,
            partitions: 16,
            ports: ports.clone(),
            zones: None,
            latency_ms: None,
            bits_per_second: None,
            loss_ppm: None,
        };
        let known: BTreeSet<u16> = ports.iter().copied().collect();
        let another = manifest.extra_node_port(&known).unwrap();
        assert!(!ports.contains(&another) && another >= 1024, "{another}");
    }

    #[test]
    fn ports_stay_in_range() {
        assert!(consecutive_ports(65_534, 3).is_err());
        let free = free_ports(5).unwrap();
        assert!(free.iter().all(|port| FREE_PORTS.contains(port)));
        assert_eq!(free.iter().collect::<BTreeSet<_>>().len(), 5);
    }
}
