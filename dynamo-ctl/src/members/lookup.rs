//! Resolves the names, ids and addresses of nodes, and zones.
//!
//! A reinstalled machine appears as a pending node with the same name as a member. The name is enough for
//! commands that apply only to members or only to pending nodes. Others need an id, or a prefix of one.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;

use dynamo_types::id::Name;
use dynamo_types::suggest::near;
use dynamo_types::wire::cluster::{NodeView, Status};
use dynamo_types::wire::plan::Change;

use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::join_truncated;

/// The shortest id prefix. Anything shorter is treated as a mistyped name.
const ID_PREFIX_MIN: usize = 4;

const ZONES_SHOWN: usize = 8;

/// A node as a command line names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeRef {
    /// A name, or a prefix of an id.
    Name(Name),
    /// The address that `node list` shows.
    Address(SocketAddr),
}

impl NodeRef {
    pub fn name(&self) -> Option<&Name> {
        match self {
            Self::Name(name) => Some(name),
            Self::Address(_) => None,
        }
    }

    fn is(&self, node: &NodeView) -> bool {
        match self {
            Self::Name(name) => node.name == *name,
            // A former member has no address.
            Self::Address(address) => node.address == *address && node.status != Status::Left,
        }
    }
}

impl FromStr for NodeRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if !text.contains(':') {
            return text.parse().map(Self::Name).map_err(|error| error.to_string());
        }
        let expected =
            "expected a node's name, its id, or its IP address and port as in `dynamo-ctl node list`";
        text.parse().map(Self::Address).map_err(|_| expected.to_owned())
    }
}

impl From<&Name> for NodeRef {
    fn from(name: &Name) -> Self {
        Self::Name(name.clone())
    }
}

impl From<&Self> for NodeRef {
    fn from(node: &Self) -> Self {
        node.clone()
    }
}

impl fmt::Display for NodeRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => name.fmt(f),
            Self::Address(address) => address.fmt(f),
        }
    }
}

/// The nodes that a command applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Candidates {
    /// Current and former members.
    Members,
    /// Nodes that are waiting to join.
    Pending,
    Any,
}

impl Candidates {
    /// Among nodes with the same name or address, the lowest rank wins.
    fn rank(self, status: Status) -> u8 {
        match (self, status) {
            (Self::Members | Self::Any, Status::Left) => 1,
            (Self::Any, _)
            | (Self::Members, Status::Joining | Status::Active | Status::Leaving | Status::Lost)
            | (Self::Pending, Status::Waiting) => 0,
            _ => 2,
        }
    }
}

/// Finds a node by name, id prefix or address.
pub fn find<'a>(
    nodes: &'a [NodeView],
    input: &NodeRef,
    candidates: Candidates,
) -> Result<&'a NodeView, Problem> {
    let named: Vec<&NodeView> = nodes.iter().filter(|node| input.is(node)).collect();
    let least = named.iter().map(|node| candidates.rank(node.status)).min();
    let matching: Vec<&NodeView> =
        named.into_iter().filter(|node| Some(candidates.rank(node.status)) == least).collect();
    let matching = if matching.is_empty() { with_id(nodes, &input.to_string()) } else { matching };
    match matching.as_slice() {
        [] => Err(unknown(nodes, input)),
        [node] => Ok(node),
        several => Err(ambiguous(several, input, candidates)),
    }
}

/// The members of a zone, sorted by name.
pub fn zone<'a>(nodes: &'a [NodeView], input: &Name) -> Result<Vec<&'a NodeView>, Problem> {
    let mut found: Vec<&NodeView> = serving(nodes).filter(|node| node.zone == *input).collect();
    found.sort_by_key(|node| &node.name);
    if found.is_empty() {
        let unknown = Problem::new(Exit::NotFound, "unknown-node", format!("no member is in zone `{input}`"));
        return Err(
            unknown.with_hint(format!("the zones are: {}", join_truncated(&zones(nodes), ZONES_SHOWN)))
        );
    }
    Ok(found)
}

/// The zone that an argument means, if any. A node of the same name takes precedence.
pub fn as_zone<'a>(nodes: &[NodeView], input: &'a NodeRef) -> Option<&'a Name> {
    input.name().filter(|name| nodes.iter().all(|node| node.name != **name) && zones(nodes).contains(name))
}

/// Resolves a node or zone to its members.
pub fn node_or_zone<'a>(nodes: &'a [NodeView], input: &NodeRef) -> Result<Vec<&'a NodeView>, Problem> {
    if let Some(name) = as_zone(nodes, input) {
        return zone(nodes, name);
    }
    let zones = zones(nodes);
    find(nodes, input, Candidates::Members).map(|node| vec![node]).map_err(|problem| {
        if problem.code != "unknown-node" || zones.len() < 2 {
            return problem;
        }
        let hint = problem.hint.iter().map(|hint| format!("; {hint}")).collect::<Vec<_>>().concat();
        let problem = Problem { error: format!("node or zone `{input}` not found"), ..problem };
        problem.with_hint(format!("the zones are {}{hint}", join_truncated(&zones, ZONES_SHOWN)))
    })
}

/// The joining, active and leaving members.
pub fn serving(nodes: &[NodeView]) -> impl Iterator<Item = &NodeView> {
    nodes.iter().filter(|node| matches!(node.status, Status::Joining | Status::Active | Status::Leaving))
}

fn zones(nodes: &[NodeView]) -> Vec<&Name> {
    serving(nodes).map(|node| &node.zone).collect::<BTreeSet<_>>().into_iter().collect()
}

/// An identifier that selects `node` in any command: its name, or its id if the name is ambiguous.
pub fn unique_name(nodes: &[NodeView], node: &NodeView) -> String {
    let is_namesake = |other: &NodeView| other.name == node.name && other.node != node.node;
    let is_unique = !nodes
        .iter()
        .any(|other| is_namesake(other) && (other.status != Status::Left || node.status == Status::Left));
    if is_unique { node.name.to_string() } else { node.node.to_string() }
}

/// Identifies a pending node in requests: its name, or its id if several pending nodes share the name.
pub fn newcomer(nodes: &[NodeView], node: &NodeView) -> Name {
    let is_namesake = |other: &&NodeView| other.status == Status::Waiting && other.name == node.name;
    if nodes.iter().filter(is_namesake).count() <= 1 {
        return node.name.clone();
    }
    node.node.to_string().parse().expect("sixteen digits are a name")
}

/// The member that has a pending node's name. No other node can join under that name.
pub fn owner_of_name<'a>(nodes: &'a [NodeView], newcomer: &NodeView) -> Option<&'a NodeView> {
    let namesakes = nodes.iter().filter(|other| other.name == newcomer.name && other.node != newcomer.node);
    namesakes.into_iter().find(|other| !matches!(other.status, Status::Waiting | Status::Left))
}

/// Fails if a pending node cannot join because its name is taken.
pub fn check_name_is_free(nodes: &[NodeView], newcomer: &NodeView) -> Result<(), Problem> {
    if newcomer.status != Status::Waiting {
        return Ok(());
    }
    let Some(owner) = owner_of_name(nodes, newcomer) else {
        return Ok(());
    };
    let name = &newcomer.name;
    let error = format!("the name {name} is already used by a member");
    Err(Problem::new(Exit::Conflict, "name-taken", error).because(describe(&[owner, newcomer])).with_hint(format!(
        "to rebuild that member on the new machine, issue a certificate with its id: `dynamo-ctl cert issue --dir authority \
         --role node --name {name} --node-id {} --out {name}`",
        owner.node
    )))
}

/// Whether a staged change affects `node`.
pub fn is_about(change: &Change, node: &NodeView) -> bool {
    let is_node = |named: &Name| *named == node.name || named.as_str() == node.node.to_string();
    match (change, node.status) {
        (Change::Join { node: named, .. } | Change::Replace { by: named, .. }, Status::Waiting) => {
            is_node(named)
        }
        (Change::Join { .. }, _) | (_, Status::Waiting | Status::Left) => false,
        (other, _) => is_node(other.node()),
    }
}

fn with_id<'a>(nodes: &'a [NodeView], input: &str) -> Vec<&'a NodeView> {
    if input.len() < ID_PREFIX_MIN {
        return Vec::new();
    }
    let has_prefix = |node: &&NodeView| node.node.to_string().starts_with(&input.to_ascii_lowercase());
    nodes.iter().filter(has_prefix).collect()
}

fn unknown(nodes: &[NodeView], input: &NodeRef) -> Problem {
    let unknown = Problem::new(Exit::NotFound, "unknown-node", format!("node `{input}` not found"));
    match near(&input.to_string(), nodes.iter().map(|node| &node.name)).first() {
        Some(near) => unknown.with_hint(format!("did you mean {near}?")),
        None => unknown.with_hint("run `dynamo-ctl node list` to see members and pending nodes"),
    }
}

fn ambiguous(nodes: &[&NodeView], input: &NodeRef, candidates: Candidates) -> Problem {
    let command = if candidates == Candidates::Pending { "node join" } else { "node show" };
    let commands = nodes.iter().map(|node| format!("`dynamo-ctl {command} {}`", node.node));
    let commands: Vec<String> = commands.collect();
    Problem::new(Exit::Usage, "ambiguous-node", format!("`{input}` matches {} nodes", nodes.len()))
        .because(describe(nodes))
        .with_hint(format!("use a node id: {}", commands.join(" or ")))
}

fn describe(nodes: &[&NodeView]) -> String {
    let descriptions = nodes.iter().map(|node| {
        let name = &node.name;
        let id = node.node;
        let address = node.address;
        match node.status {
            Status::Waiting => format!("{name} (id {id}) is a pending node at {address}"),
            Status::Left => format!("{name} (id {id}) is a former member"),
            _ => format!("{name} (id {id}) is a member at {address}"),
        }
    });
    descriptions.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use dynamo_types::id::NodeId;

    use super::*;
    use crate::schema::sample;

    const REINSTALLED: NodeId = NodeId(0x00c0_ffee_0000_0001);

    /// Three members, a pending node, and a reinstalled machine with the name of the node at index `of`.
    fn nodes(of: usize) -> Vec<NodeView> {
        let mut nodes = sample::view().nodes;
        let reinstalled = NodeView { node: REINSTALLED, name: nodes[of].name.clone(), ..nodes[3].clone() };
        nodes.push(reinstalled);
        nodes
    }

    fn found(nodes: &[NodeView], input: &str, candidates: Candidates) -> Result<NodeId, Problem> {
        find(nodes, &input.parse().unwrap(), candidates).map(|node| node.node)
    }

    #[test]
    fn duplicate_name_resolves_by_candidate_kind() {
        let nodes = nodes(2);
        assert_eq!(found(&nodes, "node-3", Candidates::Members), Ok(NodeId(3)));
        assert_eq!(found(&nodes, "node-3", Candidates::Pending), Ok(REINSTALLED));
        let problem = found(&nodes, "node-3", Candidates::Any).unwrap_err();
        assert_eq!((problem.exit.code(), problem.code), (2, "ambiguous-node"));
        let hint = problem.hint.unwrap();
        for id in [NodeId(3), REINSTALLED] {
            assert!(problem.cause.as_ref().unwrap().contains(&id.to_string()), "{:?}", problem.cause);
            assert!(hint.contains(&format!("`dynamo-ctl node show {id}`")), "{hint}");
            assert_eq!(found(&nodes, &id.to_string(), Candidates::Any), Ok(id));
        }
    }

    #[test]
    fn unique_id_prefix_selects_a_node() {
        let nodes = nodes(2);
        assert_eq!(found(&nodes, "00c0", Candidates::Members), Ok(REINSTALLED));
        assert_eq!(found(&nodes, "00C0ffee", Candidates::Members), Ok(REINSTALLED));
        assert_eq!(found(&nodes, "0000", Candidates::Members).unwrap_err().code, "ambiguous-node");
        assert_eq!(found(&nodes, "00c", Candidates::Members).unwrap_err().code, "unknown-node");
        assert_eq!(found(&nodes, "beef", Candidates::Members).unwrap_err().code, "unknown-node");
    }

    #[test]
    fn an_address_selects_the_node_that_is_listed_with_it() {
        let mut nodes = sample::view().nodes;
        assert_eq!(found(&nodes, "127.0.0.1:7402", Candidates::Any), Ok(NodeId(2)));
        assert_eq!(found(&nodes, "127.0.0.1:7499", Candidates::Any).unwrap_err().code, "unknown-node");
        // The replacement of a dead member often has its address.
        nodes[3].address = nodes[2].address;
        assert_eq!(found(&nodes, "127.0.0.1:7403", Candidates::Members), Ok(NodeId(3)));
        assert_eq!(found(&nodes, "127.0.0.1:7403", Candidates::Pending), Ok(NodeId(4)));
        assert_eq!(found(&nodes, "127.0.0.1:7403", Candidates::Any).unwrap_err().code, "ambiguous-node");
        nodes[1].status = Status::Left;
        assert_eq!(found(&nodes, "127.0.0.1:7402", Candidates::Any).unwrap_err().code, "unknown-node");
    }

    #[test]
    fn a_node_argument_is_shown_as_it_was_typed() {
        for text in ["node-1", "00c0", "192.0.2.1:7400", "[2001:db8::1]:7400"] {
            assert_eq!(text.parse::<NodeRef>().unwrap().to_string(), text);
        }
        for text in ["", "a b", "host:7400", "192.0.2.1:", "192.0.2.1:70000"] {
            assert!(text.parse::<NodeRef>().is_err(), "{text}");
        }
    }

    #[test]
    fn unique_name_resolves_to_its_node() {
        for node in nodes(2) {
            let input = unique_name(&nodes(2), &node);
            assert_eq!(found(&nodes(2), &input, Candidates::Any), Ok(node.node), "{input}");
        }
        let waiting = nodes(3);
        assert_eq!(found(&waiting, "node-4", Candidates::Pending).unwrap_err().code, "ambiguous-node");
        assert_eq!(newcomer(&waiting, &waiting[4]).as_str(), REINSTALLED.to_string());
        assert_eq!(newcomer(&nodes(2), &nodes(2)[4]).as_str(), "node-3");
    }

    #[test]
    fn staged_change_skips_a_pending_node_with_the_same_name() {
        let nodes = nodes(2);
        let concerned = |change: &Change| -> Vec<NodeId> {
            nodes.iter().filter(|node| is_about(change, node)).map(|node| node.node).collect()
        };
        let name = |text: &str| text.parse::<Name>().unwrap();
        assert_eq!(concerned(&Change::Leave { node: name("node-3") }), [NodeId(3)]);
        assert_eq!(
            concerned(&Change::Replace { node: name("node-3"), by: name("node-4") }),
            [3, 4].map(NodeId)
        );
        assert_eq!(
            concerned(&Change::Join { node: name(&REINSTALLED.to_string()), weight: 1, zone: None }),
            [REINSTALLED]
        );
    }

    #[test]
    fn taken_name_is_rejected_with_a_certificate_hint() {
        let mut nodes = nodes(2);
        assert_eq!(check_name_is_free(&nodes, &nodes[3]), Ok(()));
        let hint = |nodes: &[NodeView]| check_name_is_free(nodes, &nodes[4]).unwrap_err().hint.unwrap();
        assert!(
            hint(&nodes).contains("--name node-3 --node-id 0000000000000003 --out node-3`"),
            "{}",
            hint(&nodes)
        );
        nodes[2].status = Status::Left;
        assert_eq!(check_name_is_free(&nodes, &nodes[4]), Ok(()), "the name of a former member is free");
    }
}
