//! Resolves node names, node ids and zones.
//!
//! A reinstalled machine appears as a pending node with the same name as a member. The name is enough for
//! commands that apply only to members or only to pending nodes. Others need an id, or a prefix of one.

use std::collections::BTreeSet;

use dynamo_client::near::{free_name, near};
use shared::id::Name;
use shared::wire::cluster::{NodeView, Status};
use shared::wire::plan::Change;

use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::few;

/// The shortest id prefix. Anything shorter is treated as a mistyped name.
const DIGITS_LEAST: usize = 4;

const ZONES_SHOWN: usize = 8;

/// The nodes that a command applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Candidates {
    /// Current and former members.
    Members,
    /// Nodes that are waiting to join.
    Newcomers,
    Anybody,
}

impl Candidates {
    /// Among nodes with the same name, the lowest rank wins.
    fn rank(self, status: Status) -> u8 {
        match (self, status) {
            (Self::Anybody, _)
            | (Self::Members, Status::Joining | Status::Active | Status::Leaving | Status::Lost)
            | (Self::Newcomers, Status::Waiting) => 0,
            (Self::Members, Status::Left) => 1,
            _ => 2,
        }
    }
}

/// Finds a node by name or id prefix.
pub fn find<'a>(nodes: &'a [NodeView], typed: &Name, whom: Candidates) -> Result<&'a NodeView, Problem> {
    let named: Vec<&NodeView> = nodes.iter().filter(|node| node.name == *typed).collect();
    let least = named.iter().map(|node| whom.rank(node.status)).min();
    let meant: Vec<&NodeView> =
        named.into_iter().filter(|node| Some(whom.rank(node.status)) == least).collect();
    let meant = if meant.is_empty() { with_id(nodes, typed.as_str()) } else { meant };
    match meant.as_slice() {
        [] => Err(unknown(nodes, typed)),
        [node] => Ok(node),
        several => Err(ambiguous(several, typed, whom)),
    }
}

/// The members of a zone, sorted by name.
pub fn zone<'a>(nodes: &'a [NodeView], typed: &Name) -> Result<Vec<&'a NodeView>, Problem> {
    let mut found: Vec<&NodeView> = serving(nodes).filter(|node| node.zone == *typed).collect();
    found.sort_by_key(|node| &node.name);
    if found.is_empty() {
        let unknown = Problem::new(Exit::NotFound, "unknown-node", format!("no member is in zone `{typed}`"));
        return Err(unknown.try_this(format!("the zones are: {}", few(&zones(nodes), ZONES_SHOWN))));
    }
    Ok(found)
}

/// Whether a name means a zone. A node of the same name takes precedence.
pub fn is_zone(nodes: &[NodeView], typed: &Name) -> bool {
    nodes.iter().all(|node| node.name != *typed) && zones(nodes).contains(&typed)
}

/// Resolves the name of a node or zone to its members.
pub fn node_or_zone<'a>(nodes: &'a [NodeView], typed: &Name) -> Result<Vec<&'a NodeView>, Problem> {
    if is_zone(nodes, typed) {
        return zone(nodes, typed);
    }
    let zones = zones(nodes);
    find(nodes, typed, Candidates::Members).map(|node| vec![node]).map_err(|problem| {
        if problem.code != "unknown-node" || zones.len() < 2 {
            return problem;
        }
        let hint = problem.hint.iter().map(|hint| format!("; {hint}")).collect::<Vec<_>>().concat();
        let problem = Problem { error: format!("node or zone `{typed}` not found"), ..problem };
        problem.try_this(format!("the zones are {}{hint}", few(&zones, ZONES_SHOWN)))
    })
}

fn serving(nodes: &[NodeView]) -> impl Iterator<Item = &NodeView> {
    nodes.iter().filter(|node| matches!(node.status, Status::Joining | Status::Active | Status::Leaving))
}

fn zones(nodes: &[NodeView]) -> Vec<&Name> {
    serving(nodes).map(|node| &node.zone).collect::<BTreeSet<_>>().into_iter().collect()
}

/// An identifier that selects `node` in any command: its name, or its id if the name is ambiguous.
pub fn to_type(nodes: &[NodeView], node: &NodeView) -> String {
    let is_alone = nodes.iter().filter(|other| other.name == node.name).count() <= 1;
    if is_alone { node.name.to_string() } else { node.node.to_string() }
}

/// Identifies a pending node in requests: its name, or its id if several pending nodes share the name.
pub fn newcomer(nodes: &[NodeView], node: &NodeView) -> Name {
    let is_namesake = |other: &&NodeView| other.status == Status::Waiting && other.name == node.name;
    if nodes.iter().filter(is_namesake).count() <= 1 {
        return node.name.clone();
    }
    node.node.to_string().parse().expect("sixteen digits are a name")
}

/// The current or former member that has a pending node's name. No other node can join under that name.
pub fn owner_of_name<'a>(nodes: &'a [NodeView], newcomer: &NodeView) -> Option<&'a NodeView> {
    let namesakes = nodes.iter().filter(|other| other.name == newcomer.name && other.node != newcomer.node);
    namesakes.into_iter().find(|other| other.status != Status::Waiting)
}

/// Fails if a pending node cannot join because its name is taken.
pub fn has_own_name(nodes: &[NodeView], newcomer: &NodeView) -> Result<(), Problem> {
    let Some(owner) = owner_of_name(nodes, newcomer).filter(|_| newcomer.status == Status::Waiting) else {
        return Ok(());
    };
    let name = &newcomer.name;
    let problem = |error: String| {
        Problem::new(Exit::Conflict, "name-taken", error).because(in_words(&[owner, newcomer]))
    };
    let issue = "dynamo-ctl cert issue --dir authority --role node --name";
    Err(if owner.status == Status::Left {
        let known: Vec<&Name> = nodes.iter().map(|node| &node.name).collect();
        let free = free_name(name, &known);
        problem(format!("{name} is the name of a former member and cannot be reused")).try_this(format!(
            "run `{issue} {free} --out {free}` to issue the new node a certificate with an unused name"
        ))
    } else {
        problem(format!("the name {name} is already used by a member")).try_this(format!(
            "to rebuild that member on the new machine, issue a certificate with its id: `{issue} \
             {name} --node-id {} --out {name}`",
            owner.node
        ))
    })
}

/// Whether a staged change affects `node`.
pub fn is_about(change: &Change, node: &NodeView) -> bool {
    let is_it = |named: &Name| *named == node.name || named.as_str() == node.node.to_string();
    match (change, node.status) {
        (Change::Join { node: named, .. } | Change::Replace { by: named, .. }, Status::Waiting) => {
            is_it(named)
        }
        (Change::Join { .. }, _) | (_, Status::Waiting) => false,
        (other, _) => is_it(other.node()),
    }
}

fn with_id<'a>(nodes: &'a [NodeView], typed: &str) -> Vec<&'a NodeView> {
    if typed.len() < DIGITS_LEAST {
        return Vec::new();
    }
    let begins_so = |node: &&NodeView| node.node.to_string().starts_with(&typed.to_ascii_lowercase());
    nodes.iter().filter(begins_so).collect()
}

fn unknown(nodes: &[NodeView], typed: &Name) -> Problem {
    let unknown = Problem::new(Exit::NotFound, "unknown-node", format!("node `{typed}` not found"));
    match near(typed.as_str(), nodes.iter().map(|node| &node.name)).first() {
        Some(near) => unknown.try_this(format!("did you mean {near}?")),
        None => unknown.try_this("run `dynamo-ctl node list` to see members and pending nodes"),
    }
}

fn ambiguous(nodes: &[&NodeView], typed: &Name, whom: Candidates) -> Problem {
    let command = if whom == Candidates::Newcomers { "node join" } else { "node show" };
    let commands = nodes.iter().map(|node| format!("`dynamo-ctl {command} {}`", node.node));
    let commands: Vec<String> = commands.collect();
    Problem::new(Exit::Usage, "ambiguous-node", format!("`{typed}` matches {} nodes", nodes.len()))
        .because(in_words(nodes))
        .try_this(format!("use a node id: {}", commands.join(" or ")))
}

fn in_words(nodes: &[&NodeView]) -> String {
    let told = nodes.iter().map(|node| {
        let (name, id, address) = (&node.name, node.node, node.address);
        match node.status {
            Status::Waiting => format!("{name} (id {id}) is a pending node at {address}"),
            Status::Left => format!("{name} (id {id}) is a former member"),
            _ => format!("{name} (id {id}) is a member at {address}"),
        }
    });
    told.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use shared::id::NodeId;

    use super::*;
    use crate::form::sample;

    const ANEW: NodeId = NodeId(0x00c0_ffee_0000_0001);

    /// Three members, a pending node, and a reinstalled machine with the name of the node at index `of`.
    fn nodes(of: usize) -> Vec<NodeView> {
        let mut nodes = sample::view().nodes;
        let anew = NodeView { node: ANEW, name: nodes[of].name.clone(), ..nodes[3].clone() };
        nodes.push(anew);
        nodes
    }

    fn found(nodes: &[NodeView], typed: &str, whom: Candidates) -> Result<NodeId, Problem> {
        find(nodes, &typed.parse().unwrap(), whom).map(|node| node.node)
    }

    #[test]
    fn a_name_of_two_nodes_means_the_one_that_the_command_is_for() {
        let nodes = nodes(2);
        assert_eq!(found(&nodes, "node-3", Candidates::Members), Ok(NodeId(3)));
        assert_eq!(found(&nodes, "node-3", Candidates::Newcomers), Ok(ANEW));
        let problem = found(&nodes, "node-3", Candidates::Anybody).unwrap_err();
        assert_eq!((problem.exit.code(), problem.code), (2, "ambiguous-node"));
        let hint = problem.hint.unwrap();
        for id in [NodeId(3), ANEW] {
            assert!(problem.cause.as_ref().unwrap().contains(&id.to_string()), "{:?}", problem.cause);
            assert!(hint.contains(&format!("`dynamo-ctl node show {id}`")), "{hint}");
            assert_eq!(found(&nodes, &id.to_string(), Candidates::Anybody), Ok(id));
        }
    }

    #[test]
    fn the_beginning_of_an_id_is_enough_where_it_is_that_of_one_node() {
        let nodes = nodes(2);
        assert_eq!(found(&nodes, "00c0", Candidates::Members), Ok(ANEW));
        assert_eq!(found(&nodes, "00C0ffee", Candidates::Members), Ok(ANEW));
        assert_eq!(found(&nodes, "0000", Candidates::Members).unwrap_err().code, "ambiguous-node");
        assert_eq!(found(&nodes, "00c", Candidates::Members).unwrap_err().code, "unknown-node");
        assert_eq!(found(&nodes, "beef", Candidates::Members).unwrap_err().code, "unknown-node");
    }

    #[test]
    fn what_is_to_be_typed_means_one_node() {
        for node in nodes(2) {
            let typed = to_type(&nodes(2), &node);
            assert_eq!(found(&nodes(2), &typed, Candidates::Anybody), Ok(node.node), "{typed}");
        }
        let waiting = nodes(3);
        assert_eq!(found(&waiting, "node-4", Candidates::Newcomers).unwrap_err().code, "ambiguous-node");
        assert_eq!(newcomer(&waiting, &waiting[4]).as_str(), ANEW.to_string());
        assert_eq!(newcomer(&nodes(2), &nodes(2)[4]).as_str(), "node-3");
    }

    #[test]
    fn what_is_staged_of_a_member_is_not_staged_of_who_waits_under_its_name() {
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
        assert_eq!(concerned(&Change::Join { node: name(&ANEW.to_string()), weight: 1, zone: None }), [ANEW]);
    }

    #[test]
    fn nobody_joins_under_the_name_of_another_and_a_certificate_helps() {
        let mut nodes = nodes(2);
        assert_eq!(has_own_name(&nodes, &nodes[3]), Ok(()));
        let hint = |nodes: &[NodeView]| has_own_name(nodes, &nodes[4]).unwrap_err().hint.unwrap();
        assert!(
            hint(&nodes).contains("--name node-3 --node-id 0000000000000003 --out node-3`"),
            "{}",
            hint(&nodes)
        );
        nodes[2].status = Status::Left;
        assert!(hint(&nodes).contains("--name node-3b --out node-3b`"), "{}", hint(&nodes));
    }
}
