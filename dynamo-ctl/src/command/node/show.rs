//! `node show`: one node.

use dynamo_ops::explain::nodes::{Comparison, Figure, current};
use dynamo_ops::explain::witnesses;
use dynamo_types::wire::cluster::Status;
use dynamo_types::wire::observed::evidence::Evidence;

use super::detail::Detail;
use crate::cluster::node_config::fetch;
use crate::members::lookup;
use crate::prelude::*;
use crate::schema::node::NodeForm;

/// The details are optional, so a hung node may delay the command only briefly.
const DETAIL_TIMEOUT: Duration = Duration::from_secs(3);

/// Show a node's status, resources, links and staged changes.
///
/// For each peer, LOSS covers the packets sent in the last 30 seconds, and OUTAGES and CRASHES cover the last
/// hour; planned restarts do not count. MTU is the largest UDP payload in use. LINK is ok, lossy, down or
/// mtu-black-hole: small packets pass, but not the 1,200 bytes that QUIC requires.
///
/// The last lines say how its CPU, disk, memory, links, clients and settings differ from those of its peers.
///
/// Resources and links come from the node itself, and need an operator or admin profile.
#[derive(Debug, Args)]
pub(super) struct NodeShow {
    /// The node, by name, id or address.
    #[arg(value_name = "NODE")]
    node: NodeRef,
}

#[derive(Debug, Serialize)]
struct NodeOutput {
    #[serde(flatten)]
    form: NodeForm,
    /// Null if the node did not report it.
    detail: Option<Detail>,
}

impl Subcommand for NodeShow {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] =
        &["dynamo-ctl node show node-3", "dynamo-ctl node show node-3 -o json | jq .stored_bytes"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let node = members.known(&self.node)?;
        let form = NodeForm::new(node, &members.view);
        let mut lines = lines(&form);
        let next = next(&form, node, &members.view);
        let name = Item::name(&form);
        let mut detail = None;
        if node.status != Status::Left && app.check_may_monitor().is_ok() {
            match fetch(&members, node, &Query::Node, app.timeout().min(DETAIL_TIMEOUT)).await {
                Ok(report) => lines.extend(detail.insert(Detail::new(report)).lines()),
                Err(problem) => lines.push(format!("resources and links are unknown: {}", problem.why())),
            }
            lines.extend(comparison(&members, node).await);
        }
        app.output.summary("node", NodeOutput { form, detail }, lines, &name)?;
        next.iter().for_each(|next| app.output.note(next));
        Ok(Exit::Ok)
    }
}

/// The node's use of CPU and disk, and how it differs from its peers. Empty until it has enough readings.
async fn comparison(members: &Members, node: &NodeView) -> Vec<String> {
    let reports = members.ask_responsive::<Evidence>(&Query::Evidence(())).await;
    let witnesses = witnesses(&reports);
    let Some(&own) = witnesses.iter().find(|witness| *witness.name == node.name) else { return Vec::new() };
    let figures =
        [("CPU", Figure::Cpu), ("scheduling delay", Figure::SchedulingDelay), ("disk sync", Figure::Sync)];
    let figure =
        |(name, figure): (&str, Figure)| Some(format!("{name} {}", figure.text(current(own, figure)?)));
    let figures: Option<Vec<String>> = figures.into_iter().map(figure).collect();
    let summary = Comparison::of(own, &witnesses).summary(own);
    figures.map(|figures| figures.join(", ")).into_iter().chain(summary).collect()
}

fn lines(node: &NodeForm) -> Vec<String> {
    let version = node.state_version.map_or_else(|| "none".to_owned(), |version| version.to_string());
    let boot = node.boot.map_or_else(String::new, |boot| format!(", boot {boot}"));
    let mut lines = vec![
        match (&node.address, &node.zone) {
            (Some(address), Some(zone)) => format!("{}  {address}  zone {zone}", node.name),
            _ => node.name.clone(),
        },
        format!("{}, seen: {}", variant_name(&node.status), node.seen().text),
        format!("id {}, metadata version {version}{boot}", node.id),
    ];
    if node.weight > 0 {
        lines.push(format!(
            "weight {}: {} replicas, {} owned (target {}), primary for {} partitions",
            node.weight,
            node.replicas,
            node.owned(),
            node.target(),
            node.first_replicas
        ));
    }
    let bytes = [(node.stored_bytes, "stored"), (node.disk_free_bytes, "disk free")];
    let bytes = bytes.map(|(bytes, what)| bytes.map(|bytes| format!("{} {what}", format_bytes(bytes))));
    let bytes: Vec<String> = bytes.into_iter().flatten().collect();
    if !bytes.is_empty() {
        lines.push(bytes.join(", "));
    }
    lines.extend(node.staged.iter().map(|change| format!("staged: {change}")));
    lines
}

/// Suggests the next step for a waiting node.
fn next(form: &NodeForm, node: &NodeView, view: &ClusterView) -> Option<String> {
    if node.status != Status::Waiting || !form.staged.is_empty() {
        return None;
    }
    Some(match lookup::check_name_is_free(&view.nodes, node) {
        Ok(()) => format!("not a member yet; to join, run `dynamo-ctl node join {} --wait`", form.typed),
        Err(Problem { error, hint, .. }) => format!("{error}; {}", hint.unwrap_or_default()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_node_is_told_line_by_line() {
        let view = sample::view();
        let texts = view.nodes.iter().map(|node| lines(&NodeForm::new(node, &view)).join("\n"));
        insta::assert_snapshot!(texts.collect::<Vec<_>>().join("\n\n"));
    }
}
