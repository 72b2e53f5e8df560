//! `cluster init`: bootstraps a cluster from waiting nodes.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_client::internal::resolve;
use dynamo_ops::Observer;
use dynamo_types::key::VALUE_BYTES_MAX_DEFAULT;
use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;
use dynamo_types::wire::admin::{Init, InitMember};
use dynamo_types::wire::status::Whoami;

use crate::cluster::bootstrap::{check_sites, create};
use crate::prelude::*;
use crate::schema::replication::{QuorumForm, per_zone};
use crate::units::size;

/// Bootstrap a cluster from waiting nodes.
///
/// Every node must be reachable and have an empty store. The partition count (Q) is permanent: to change it,
/// `export` the data and `import` it into a new cluster. Specify a node by address, or by name if its address
/// is in the profile.
#[derive(Debug, Args)]
pub(super) struct ClusterInit {
    /// The name of the cluster.
    #[arg(long, value_name = "NAME")]
    name: Name,
    /// Replication factor; `cluster set --replicas` changes it later.
    #[arg(long, value_name = "N", default_value_t = 3)]
    replicas: u8,
    /// Keep N replicas in every zone, and apply R and W within each; see dynamo-sites(7).
    #[arg(long, value_name = "N", conflicts_with = "replicas")]
    replicas_per_zone: Option<u8>,
    /// Read quorum [default: a majority of N].
    #[arg(long, value_name = "R")]
    r: Option<u8>,
    /// Write quorum [default: a majority of N].
    #[arg(long, value_name = "W")]
    w: Option<u8>,
    /// Number of partitions, a power of two from 8 to 65536; cannot be changed later.
    #[arg(long, value_name = "Q", default_value_t = Partitions::DEFAULT.count())]
    partitions: u32,
    /// Default to strict quorums: count only a key's owners, never fallback nodes.
    #[arg(long)]
    strict: bool,
    /// When a replica acknowledges a write: synced or buffered.
    #[arg(long, value_name = "LEVEL", default_value_t = Durability::Synced)]
    durability: Durability,
    /// Create this bucket in addition to `default`; repeatable.
    #[arg(long = "bucket", value_name = "NAME")]
    buckets: Vec<Name>,
    /// Maximum value size.
    #[arg(long = "value-max", value_name = "SIZE", default_value_t = VALUE_BYTES_MAX_DEFAULT as u64, value_parser = size)]
    value_bytes_max: u64,
    /// Only show what would be created.
    #[arg(short = 'n', long)]
    dry_run: bool,
    /// The initial members, as host:port or by name.
    #[arg(value_name = "NODE", required = true)]
    nodes: Vec<String>,
}

impl Subcommand for ClusterInit {
    const EFFECT: Effect = Effect::changes::<InitialMember>();
    const EXITS: Exits = &[exit::CONNECT, exit::NODE_ACTION, &[Exit::Conflict]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl cluster init --name prod --replicas 3 n1.example:7400 n2.example:7400 n3.example:7400",
        "dynamo-ctl cluster init --name prod --replicas 3 --bucket sessions --dry-run n1 n2 n3",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let quorum = self.quorum()?;
        let partitions = self.partitions()?;
        let found = self.find(app).await?;
        let (first, members) = validate_members(found, quorum)?;
        let local_quorums = self.replicas_per_zone.is_some();
        if local_quorums {
            check_sites(quorum.n(), members.iter().map(|member| member.zone.clone())).map_err(|error| {
                Problem::usage(error)
                    .with_hint("no cluster was created; check `zone` in each node's configuration")
            })?;
        }
        if !quorum.overlaps() {
            app.output.note(&format!("R+W<=N ({quorum}): a read may miss an acknowledged write"));
        }
        let init = Init {
            name: self.name.clone(),
            quorum,
            partitions,
            strict: self.strict,
            durability: self.durability,
            value_bytes_max: self.value_bytes_max,
            buckets: self.all_buckets(),
            members,
        };
        let mut document = document(&init, local_quorums);
        if !self.dry_run {
            document.head.ring_version = Some(create(app, first, init, local_quorums).await?);
        }
        document.lines.insert(0, if self.dry_run { "would create:" } else { "created:" }.to_owned());
        app.output.document(&document)?;
        Ok(Exit::Ok)
    }
}

impl ClusterInit {
    fn quorum(&self) -> Result<Quorum, Problem> {
        let invalid = |error: dynamo_types::quorum::NotAQuorum| Problem::usage(error.to_string());
        Quorum::majority(self.replicas_per_zone.unwrap_or(self.replicas))
            .and_then(|quorum| quorum.with(self.r, self.w))
            .map_err(invalid)
    }

    fn partitions(&self) -> Result<Partitions, Problem> {
        Partitions::new(self.partitions).map_err(|error| Problem::usage(error.to_string()))
    }

    fn all_buckets(&self) -> Vec<Name> {
        let mut seen = BTreeSet::new();
        self.buckets.iter().filter(|name| name.as_str() != "default" && seen.insert(*name)).cloned().collect()
    }

    /// Resolves each node argument to an address and an identity.
    async fn find(&self, app: &mut App) -> Result<Vec<(SocketAddr, Whoami)>, Stop> {
        let mut found = Vec::new();
        let named: Vec<&String> = self.nodes.iter().filter(|node| !node.contains(':')).collect();
        let listed = if named.is_empty() { Vec::new() } else { profile_nodes(&app.observer().await?).await };
        for node in &self.nodes {
            if named.contains(&node) {
                found.push(by_name(node, &listed)?);
                continue;
            }
            let observer = app.observer_at(std::slice::from_ref(node)).await?;
            found.push(at_address(node, &observer).await?);
        }
        Ok(found)
    }
}

/// The profile's nodes that respond.
async fn profile_nodes(observer: &Observer) -> Vec<(SocketAddr, Whoami)> {
    let answers = observer.whoami_of_all(observer.addresses()).await;
    answers.into_iter().filter_map(|(address, answer)| answer.ok().map(|whoami| (address, whoami))).collect()
}

fn by_name(name: &str, listed: &[(SocketAddr, Whoami)]) -> Result<(SocketAddr, Whoami), Problem> {
    listed.iter().find(|(_, whoami)| whoami.name.as_str() == name).cloned().ok_or_else(|| {
        let near = dynamo_types::suggest::near(name, listed.iter().map(|(_, whoami)| &whoami.name));
        let unknown = Problem::new(
            Exit::NotFound,
            "unknown-node",
            format!("no node named `{name}` responds at the profile's addresses"),
        );
        match near.first() {
            Some(near) => unknown.with_hint(format!("did you mean {near}?")),
            None => unknown.with_hint("specify the node as host:port"),
        }
    })
}

/// Identifies the node at `host:port`, using the first of the host's addresses that responds.
async fn at_address(node: &str, observer: &Observer) -> Result<(SocketAddr, Whoami), Stop> {
    let addresses = resolve(&[node.to_owned()]).await?;
    let mut failed = None;
    for (address, answer) in observer.whoami_of_all(&addresses).await {
        match answer {
            Ok(whoami) => return Ok((address, whoami)),
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    // `resolve` returns at least one address.
    Err(failed.map_or_else(|| Problem::usage(format!("cannot resolve `{node}`")), Problem::from).into())
}

/// Checks that the nodes can form a cluster. Returns the address to send the request to, and the members.
fn validate_members(
    found: Vec<(SocketAddr, Whoami)>,
    quorum: Quorum,
) -> Result<(SocketAddr, Vec<InitMember>), Problem> {
    let refused = |error: String| Problem::new(Exit::Refused, "pre-flight", error);
    let taken: Vec<String> = found
        .iter()
        .filter_map(|(_, who)| {
            who.state_version.map(|version| format!("{} (metadata version {version})", who.name))
        })
        .collect();
    if !taken.is_empty() {
        let taken = taken.join(", ");
        return Err(refused(format!("these nodes already belong to a cluster: {taken}"))
            .with_hint("see `dynamo-ctl cluster show`"));
    }
    let mut ids = BTreeSet::new();
    let mut names = BTreeSet::new();
    for (_, who) in &found {
        if !ids.insert(who.node) {
            return Err(Problem::usage(format!("{} is listed twice", who.name)));
        }
        if !names.insert(&who.name) {
            return Err(refused(format!("two nodes are named {}", who.name)));
        }
    }
    if found.len() < usize::from(quorum.n()) {
        let wanted = quorum.n();
        let given = found.len();
        return Err(Problem::usage(format!(
            "replication factor {wanted} requires at least {wanted} nodes; {given} given"
        )));
    }
    let first = found.first().map(|(address, _)| *address);
    let members = found.into_iter().map(|(_, who)| InitMember {
        node: who.node,
        name: who.name,
        address: who.address,
        zone: who.zone,
        weight: 1,
    });
    let members = members.collect();
    first.map(|first| (first, members)).ok_or_else(|| Problem::usage("no nodes given"))
}

/// Machine-readable result of `cluster init`.
#[derive(Debug, Serialize)]
struct Created {
    cluster: String,
    #[serde(flatten)]
    quorum: QuorumForm,
    partitions: u32,
    strict: bool,
    durability: Durability,
    value_bytes_max: u64,
    buckets: Vec<String>,
    ring_version: Option<u64>,
    /// Whether N, R and W apply within each zone.
    local_quorums: bool,
}

#[derive(Debug, Serialize)]
pub(crate) struct InitialMember {
    name: String,
    id: String,
    address: String,
    zone: String,
}

fn document(init: &Init, local_quorums: bool) -> Document<Created, InitialMember> {
    let items: Vec<InitialMember> = init
        .members
        .iter()
        .map(|member| InitialMember {
            name: member.name.to_string(),
            id: member.node.to_string(),
            address: member.address.to_string(),
            zone: member.zone.to_string(),
        })
        .collect();
    let buckets: Vec<String> =
        std::iter::once("default".to_owned()).chain(init.buckets.iter().map(Name::to_string)).collect();
    let lines = vec![
        format!(
            "cluster {}  {}{}  Q={}",
            init.name,
            init.quorum,
            per_zone(local_quorums),
            init.partitions.count()
        ),
        format!(
            "{}, {}, values up to {}, buckets: {}",
            if init.strict { "strict" } else { "sloppy" },
            init.durability,
            format_bytes(init.value_bytes_max),
            buckets.join(", ")
        ),
    ];
    let head = Created {
        cluster: init.name.to_string(),
        quorum: init.quorum.into(),
        partitions: init.partitions.count(),
        strict: init.strict,
        durability: init.durability,
        value_bytes_max: init.value_bytes_max,
        buckets,
        ring_version: None,
        local_quorums,
    };
    Document { kind: "cluster-init", head, lines, items }
}

impl Item for InitialMember {
    const KIND: &str = "member";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NODE", |row| cell(&row.name)),
        Column::new("ADDRESS", |row| cell(&row.address)),
        Column::new("ZONE", |row| cell(&row.zone)),
        Column::new("ID", |row| cell(&row.id)),
    ];
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::{Boot, ClusterId, NodeId};

    use super::*;

    fn node(number: u16, state_version: Option<u64>) -> (SocketAddr, Whoami) {
        let address = SocketAddr::from(([127, 0, 0, 1], 7400 + number));
        let whoami = Whoami {
            cluster: ClusterId(7),
            node: NodeId(number.into()),
            name: format!("n{number}").parse().unwrap(),
            address,
            zone: "z1".parse().unwrap(),
            boot: Boot(1),
            state_version,
            program: "0".into(),
            serial: None,
            speaks: dynamo_types::wire::Protocol::NEWEST,
        };
        (address, whoami)
    }

    fn problem(found: Vec<(SocketAddr, Whoami)>) -> (u8, String) {
        let problem = validate_members(found, Quorum::DEFAULT).unwrap_err();
        (problem.exit.code(), problem.error)
    }

    #[test]
    fn bootstrap_needs_enough_distinct_waiting_nodes() {
        let waiting = |number| node(number, None);
        let (first, members) =
            validate_members(vec![waiting(2), waiting(1), waiting(3)], Quorum::DEFAULT).unwrap();
        assert_eq!(first, waiting(2).0);
        assert_eq!(members.iter().map(|member| member.node.0).collect::<Vec<_>>(), [2, 1, 3]);

        assert_eq!(problem(vec![waiting(1), waiting(2)]).0, 2);
        assert_eq!(problem(vec![waiting(1), waiting(1), waiting(2)]), (2, "n1 is listed twice".into()));
        let taken = vec![waiting(1), node(2, Some(4)), waiting(3)];
        let wanted = "these nodes already belong to a cluster: n2 (metadata version 4)";
        assert_eq!(problem(taken), (9, wanted.into()));
    }

    #[test]
    fn a_node_is_found_by_its_name() {
        let listed = [node(1, None), node(2, None)];
        assert_eq!(by_name("n2", &listed).unwrap().1.node, NodeId(2));
        let unknown = by_name("n3", &listed).unwrap_err();
        assert_eq!(unknown.exit.code(), 4);
        assert!(unknown.hint.unwrap().starts_with("did you mean n"));
    }
}
