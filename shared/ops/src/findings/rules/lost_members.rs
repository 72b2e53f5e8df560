//! Adds to the findings about dead nodes the commands that recover from their loss.

use dynamo_types::wire::cluster::Status;

use crate::findings::format::count;
use crate::findings::{Check, ClusterSnapshot, Diagnosis, Member};

#[expect(clippy::ptr_arg, reason = "the signature of every rule")]
pub(super) fn run_checks(snapshot: &ClusterSnapshot, findings: &mut Vec<Diagnosis>) {
    // A stalled operation names its own commands, and no node is lost if all may be merely unreachable.
    let is_running = snapshot.operation.as_ref().is_some_and(|operation| !operation.state.is_over());
    if is_running || snapshot.responding().next().is_none() {
        return;
    }
    let is_dead = |finding: &Diagnosis| finding.code == Check::Down && finding.relations.is_down;
    let has_finding = |node: &&Member| {
        findings.iter().any(|finding| is_dead(finding) && finding.node.as_deref() == Some(node.name.as_str()))
    };
    let dead: Vec<&Member> = snapshot.nodes.iter().filter(has_finding).collect();
    let recovery = describe(snapshot, &dead);
    findings
        .iter_mut()
        .filter(|finding| is_dead(finding))
        .for_each(|finding| finding.evidence.push(recovery.clone()));
}

fn describe(snapshot: &ClusterSnapshot, dead: &[&Member]) -> String {
    let sites = snapshot.sites();
    let is_dead = |node: &Member| dead.iter().any(|other| other.node == node.node);
    let mut staying: Vec<_> =
        snapshot.nodes.iter().filter(|node| node.status != Status::Lost && !is_dead(node)).collect();
    let mut spares =
        snapshot.waiting.iter().filter(|name| snapshot.nodes.iter().all(|node| node.name != **name));
    let mut missing = 0;
    let mut commands = Vec::new();
    for &node in dead {
        let name = &node.name;
        let in_site = staying.iter().filter(|other| sites.of(other.node) == sites.of(node.node)).count();
        let is_site_lost = sites.are_several() && in_site == 0;
        if in_site >= snapshot.quorum.n().into() || is_site_lost {
            commands.push(format!("node remove {name} --confirm={name}"));
            continue;
        }
        staying.push(node);
        let spare = spares.next();
        missing += u64::from(spare.is_none());
        let by = spare.map_or("NEW", |spare| spare.as_str());
        commands.push(format!("node replace {name} --by {by} --confirm={name}"));
    }
    commands.push("plan commit --wait".to_owned());
    if !snapshot.has_majority() {
        commands = vec!["plan commit --without-majority --force --wait".to_owned()];
    }
    let commands: Vec<_> = commands.iter().map(|command| format!("`dynamo-ctl {command}`")).collect();
    let (subject, them) = if dead.len() == 1 { ("it is", "it") } else { ("all that are down are", "them") };
    let start = if missing > 0 { format!("start {}, ", count(missing, "new node")) } else { String::new() };
    format!("only if {subject} lost for good: keep {them} off, {start}then run {}", commands.join(", "))
}

#[cfg(test)]
mod tests {
    use crate::findings::sample::{healthy, kill_node};

    fn advice(dead: &[usize]) -> String {
        let mut snapshot = healthy();
        dead.iter().for_each(|&node| kill_node(&mut snapshot, node));
        let evidence = snapshot.diagnose().into_iter().flat_map(|finding| finding.evidence);
        evidence.filter(|line| line.contains("lost for good")).collect()
    }

    #[test]
    fn the_commands_suit_the_nodes_that_remain() {
        assert_eq!(advice(&[]), "");
        assert!(
            advice(&[4]).contains(
                "then run `dynamo-ctl node remove node-4 --confirm=node-4`, `dynamo-ctl plan commit"
            )
        );
        assert!(
            advice(&[3, 4]).contains("start 1 new node, then run `dynamo-ctl plan commit --without-majority")
        );
    }
}
