//! `status --from`: shows each node's own view of its peers, and its metadata version.

use dynamo_client::ClientError;
use dynamo_ops::poll;
use dynamo_types::wire::cluster::{ClusterView, NodeView};
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::status::Liveness;

use crate::prelude::*;
use crate::text::aligned;

/// The --from argument that selects every member.
const ALL: &str = "all";

/// Queries the selected nodes, and prints their views of their peers.
pub(super) async fn run(
    app: &mut App,
    members: &Members,
    from: &NodeRef,
    timeout: Duration,
) -> Result<Exit, Stop> {
    let mut nodes: Vec<NodeView> = members.with_lost().cloned().collect();
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    let observers: Vec<NodeView> =
        if from.to_string() == ALL { nodes.clone() } else { vec![members.member(from)?.clone()] };
    let answers = members.observer().report_of_each(&poll::each(&observers, timeout)).await;
    let observations: Vec<Observation> = observers
        .iter()
        .zip(answers)
        .map(|(node, (_, answer))| Observation { node: node.clone(), answer })
        .collect();
    let document = document(&nodes, &observations, &members.view);
    print(&mut app.output, &document, &nodes, &observations)?;
    Ok(if document.head.amiss == 0 { Exit::Ok } else { Exit::Degraded })
}

/// One observer's status response.
struct Observation {
    node: NodeView,
    answer: Result<NodeReport, ClientError>,
}

#[derive(Debug, Serialize)]
struct PeerViewsHead {
    /// The newest metadata version of any node.
    state_version: u64,
    /// The observers that did not respond, with the errors.
    silent: Vec<UnreachableNode>,
    /// Observers with an older metadata version.
    behind: Vec<String>,
    /// The number of peer views that are not `up`, plus unreachable and stale observers.
    amiss: u64,
}

#[derive(Debug, Serialize)]
struct UnreachableNode {
    node: String,
    error: String,
}

/// One node's view of one peer.
#[derive(Debug, Serialize)]
struct PeerView {
    observer: String,
    /// The observer's own metadata version.
    observer_state_version: Option<u64>,
    node: String,
    id: String,
    liveness: Liveness,
    since_ms: u64,
    /// The number of hints that the observer holds for the peer.
    hints: u64,
    /// The peer's metadata version, as last seen by the observer.
    state_version: Option<u64>,
}

fn document(
    nodes: &[NodeView],
    observations: &[Observation],
    view: &ClusterView,
) -> Document<PeerViewsHead, PeerView> {
    let versions =
        observations.iter().filter_map(|observation| observation.answer.as_ref().ok()?.whoami.state_version);
    let newest = versions.max().unwrap_or(view.version).max(view.version);
    let mut head = PeerViewsHead { state_version: newest, silent: Vec::new(), behind: Vec::new(), amiss: 0 };
    let mut items = Vec::new();
    for Observation { node, answer } in observations {
        match answer {
            Err(error) => {
                let error = error.cause().unwrap_or_else(|| error.to_string());
                head.silent.push(UnreachableNode { node: node.name.to_string(), error });
            }
            Ok(status) => {
                if status.whoami.state_version.is_none_or(|version| version < newest) {
                    head.behind.push(node.name.to_string());
                }
                let of_members = |peer: &&PeerLink| nodes.iter().any(|node| node.node == peer.node);
                let peers = status.peers.iter().filter(of_members);
                items.extend(peers.map(|peer| peer_view(node, status, peer, nodes)));
            }
        }
    }
    items.sort_by(|one, other| (&one.observer, &one.node).cmp(&(&other.observer, &other.node)));
    let not_up = items.iter().filter(|peer_view| peer_view.liveness != Liveness::Up).count();
    head.amiss = (not_up + head.silent.len() + head.behind.len()) as u64;
    Document { kind: "opinions", head, lines: Vec::new(), items }
}

fn peer_view(observer: &NodeView, status: &NodeReport, peer: &PeerLink, nodes: &[NodeView]) -> PeerView {
    let known = nodes.iter().find(|node| node.node == peer.node);
    PeerView {
        observer: observer.name.to_string(),
        observer_state_version: status.whoami.state_version,
        node: known.map_or_else(|| peer.node.to_string(), |node| node.name.to_string()),
        id: peer.node.to_string(),
        liveness: peer.liveness,
        since_ms: peer.since_ms,
        hints: peer.hints,
        state_version: peer.state_version,
    }
}

/// Prints a matrix, unless another format or table options were requested.
fn print(
    output: &mut Output,
    document: &Document<PeerViewsHead, PeerView>,
    nodes: &[NodeView],
    observations: &[Observation],
) -> Result<(), Stop> {
    if !output.format().is_table() || output.shape != crate::output::Shape::default() {
        return Ok(output.document(document)?);
    }
    output.set_condition_input(document)?;
    let lines = matrix(nodes, observations, &document.head);
    Ok(output.document(&Document::plain("opinions", (), lines))?)
}

fn matrix(nodes: &[NodeView], observations: &[Observation], head: &PeerViewsHead) -> Vec<String> {
    let heading = ["SEEN BY".to_owned()].into_iter();
    let heading =
        heading.chain(nodes.iter().map(|node| node.name.to_string())).chain(["METADATA".to_owned()]);
    let mut rows: Vec<Vec<String>> = vec![heading.collect()];
    for Observation { node, answer } in observations {
        let cells = nodes.iter().map(|other| matrix_cell(node.node, other.node, answer.as_ref().ok()));
        let ring = match answer.as_ref().map(|status| status.whoami.state_version) {
            Err(_) => "no response".to_owned(),
            Ok(None) => "none".to_owned(),
            Ok(Some(version)) if version < head.state_version => format!("{version} (stale)"),
            Ok(Some(version)) => version.to_string(),
        };
        rows.push([node.name.to_string()].into_iter().chain(cells).chain([ring]).collect());
    }
    let mut lines = aligned(&rows);
    lines
        .extend(head.silent.iter().map(|silent| format!("! cannot query {}: {}", silent.node, silent.error)));
    if !head.behind.is_empty() {
        let newest = head.state_version;
        lines.push(format!("! not yet at metadata version {newest}: {}", head.behind.join(", ")));
    }
    let nodes = count(nodes.len() as u64, "node");
    if head.amiss == 0 {
        lines.push(format!("{nodes}, none reported suspect or down"));
    }
    lines
}

fn matrix_cell(observer: NodeId, node: NodeId, status: Option<&NodeReport>) -> String {
    if observer == node {
        return "-".to_owned();
    }
    let Some(status) = status else { return "?".to_owned() };
    let Some(peer) = status.peers.iter().find(|peer| peer.node == node) else { return "unknown".to_owned() };
    match peer.liveness {
        Liveness::Up => "up".to_owned(),
        Liveness::Suspect => format!("suspect {}", format_duration(peer.since_ms)),
        Liveness::Down => format!("down {}", format_duration(peer.since_ms)),
    }
}

impl Item for PeerView {
    const KIND: &str = "opinion";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("SEEN BY", |row| cell(&row.observer)),
        Column::new("NODE", |row| cell(&row.node)),
        Column::new("LIVENESS", |row| match row.liveness {
            Liveness::Up => cell("up").good(),
            Liveness::Suspect => cell("suspect").warning(),
            Liveness::Down => cell("down").bad(),
        }),
        Column::new("FOR", |row| cell(format_duration(row.since_ms))),
        Column::new("HINTS", |row| cell(row.hints)),
        Column::new("METADATA", |row: &Self| or_dash(row.state_version)),
    ];

    fn name(&self) -> String {
        format!("{}/{}", self.observer, self.node)
    }
}

#[cfg(test)]
mod tests {
    use dynamo_client::Attempts;

    use super::super::tests::{peer, status};
    use super::*;
    use crate::schema::sample;

    #[test]
    fn who_sees_whom_is_a_matrix_with_the_silent_and_those_behind_below() {
        let view = sample::view();
        let nodes: Vec<NodeView> = view.nodes[..3].to_vec();
        let mut one = status(1, 0);
        one.whoami.state_version = Some(5);
        one.peers = vec![peer(2, Liveness::Up, 0), peer(3, Liveness::Down, 61_000)];
        let mut two = status(2, 0);
        two.whoami.state_version = Some(4);
        two.peers = vec![peer(1, Liveness::Up, 0), peer(3, Liveness::Suspect, 2_000)];
        let answers = [Ok(one), Ok(two), Err(ClientError::NoNodeReachable { attempts: Attempts::default() })];
        let observations: Vec<Observation> =
            nodes.iter().cloned().zip(answers).map(|(node, answer)| Observation { node, answer }).collect();
        let document = document(&nodes, &observations, &view);
        assert_eq!((document.items.len(), document.head.amiss), (4, 4));
        insta::assert_snapshot!(matrix(&nodes, &observations, &document.head).join("\n"));
    }
}
