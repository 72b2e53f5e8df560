//! `node list`: lists members, former members and waiting nodes.

use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::replication::ReplicationReport;

use crate::members::lookup;
use crate::prelude::*;
use crate::schema::node::NodeForm;
use crate::schema::replication::ReplicationForm;

/// List members and nodes waiting to join.
///
/// STATUS is the membership state: waiting (has a certificate and an empty store, not yet a member), joining
/// (receiving data), active, leaving (streaming its data to others) or, with --all, left. SEEN is liveness as
/// reported by the queried member. OWNED is the share of partitions that the node replicates, and TARGET its ideal
/// share by weight. STAGED
/// lists changes awaiting `plan commit`.
#[derive(Debug, Args)]
pub(super) struct NodeList {
    /// Include former members.
    #[arg(long)]
    all: bool,
}

impl Subcommand for NodeList {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl node list",
        "dynamo-ctl node list -o wide --all",
        "dynamo-ctl node list -o json | jq -r '.items[] | select(.status == \"waiting\").name'",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let mut view = members.view.clone();
        if app.check_may_monitor().is_ok() {
            refresh_sizes(&members, &mut view).await;
        }
        let document = document(&view, &members.replication().await?, self.all);
        app.output.document(&document)?;
        notes(&members.view).iter().for_each(|note| app.output.note(note));
        Ok(Exit::Ok)
    }
}

/// Takes each member's sizes from the member itself, as `status` does. Those from gossip are several seconds old.
async fn refresh_sizes(members: &Members, view: &mut ClusterView) {
    for (node, status) in members.ask_responsive::<NodeReport>(&Query::Status).await {
        if let Some(known) = view.nodes.iter_mut().find(|known| known.node == node.node) {
            known.stored_bytes = Some(status.store.stored_bytes);
            known.disk_free_bytes = Some(status.store.disk_free_bytes);
        }
    }
}

/// Suggests next steps for waiting nodes.
fn notes(view: &ClusterView) -> Vec<String> {
    let is_staged = |node: &NodeView| view.staged.iter().any(|staged| lookup::is_about(&staged.change, node));
    let waiting = view.nodes.iter().filter(|node| node.status == Status::Waiting && !is_staged(node));
    let (can_join, cannot): (Vec<&NodeView>, Vec<&NodeView>) =
        waiting.partition(|node| lookup::check_name_is_free(&view.nodes, node).is_ok());
    let typed = |node: &&NodeView| lookup::unique_name(&view.nodes, node);
    let can_join: Vec<String> = can_join.iter().map(typed).collect();
    let join = (!can_join.is_empty())
        .then(|| format!("to join, run `dynamo-ctl node join {} --wait`", can_join.join(" ")));
    let others = cannot.iter().map(|node| {
        format!(
            "{} cannot join because its name is taken; see `dynamo-ctl node show {}`",
            node.name,
            typed(node)
        )
    });
    join.into_iter().chain(others).collect()
}

#[derive(Debug, Serialize)]
struct NodesHead {
    cluster: String,
    id: String,
    version: u64,
    ring_version: u64,
    staged: usize,
}

fn document(view: &ClusterView, report: &ReplicationReport, all: bool) -> Document<NodesHead, NodeForm> {
    let shown = view.nodes.iter().filter(|node| all || node.status != Status::Left);
    let items: Vec<NodeForm> = shown.map(|node| NodeForm::new(node, view)).collect();
    let staged = view.staged.len() + report.reassignments.len() + usize::from(report.staged.is_some());
    let mut lines = vec![format!(
        "cluster {}  {}  Q={}  ring version {}  {}",
        view.name,
        view.quorum,
        view.partitions,
        view.ring_version,
        match staged {
            0 => "nothing staged".to_owned(),
            staged => format!("{} staged", count(staged as u64, "change")),
        }
    )];
    lines.extend(ReplicationForm::new(report, view).lines());
    let head = NodesHead {
        cluster: view.name.to_string(),
        id: view.cluster.to_string(),
        version: view.version,
        ring_version: view.ring_version,
        staged,
    };
    Document { kind: "nodes", head, lines, items }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::Format;
    use crate::output::tests::captured;
    use crate::schema::sample;

    #[test]
    fn members_and_who_waits_are_one_line_each() {
        let (mut output, out, _) = captured(Some(Format::Wide), false);
        output.document(&document(&sample::view(), &sample::replication(), false)).unwrap();
        insta::assert_snapshot!(out.text());
    }

    #[test]
    fn all_includes_former_members() {
        let mut view = sample::view();
        view.nodes[2].status = Status::Left;
        assert_eq!(document(&view, &sample::replication(), false).items.len(), 3);
        assert_eq!(document(&view, &sample::replication(), true).items.len(), 4);
    }
}
