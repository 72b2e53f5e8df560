//! Whichever nodes are lost for good, the commands that the product prints lead to a healthy cluster.

mod removed_nodes;
mod ring_change;

use std::fs;

use dynamo_testkit::{Lab, await_until};
use ring_change::{RingChange, TIMEOUT};

fn decommission(nodes: usize, second_site: Option<usize>) -> RingChange {
    let change = RingChange::prepare(Lab::new(), nodes, second_site);
    change.ctl(&format!("node leave node-{nodes}"));
    change
}

/// Returns the advice that led there.
fn recover(change: &mut RingChange, dead: &[usize], members: usize) -> String {
    change.commit_and_kill(dead);
    let advice = change.advice(dead);
    change.follow(&advice);
    change.assert_recovers(members);
    advice
}

#[test]
fn two_of_six_nodes_die_during_a_decommission() {
    let mut change = decommission(6, None);
    change.commit_and_kill(&[2, 3]);
    let advice = change.advice(&[2, 3]);
    for command in [
        "dynamo-ctl status",
        "dynamo-ctl doctor",
        "dynamo-ctl op wait --timeout 3s",
        "dynamo-top -b -n1 --pane moves",
    ] {
        let mut shown = String::new();
        let agrees = await_until(TIMEOUT, || {
            shown = change
                .lab
                .bash(&format!("{command} 2>&1"))
                .text()
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ");
            shown.contains("node-2, node-3 are down")
                && shown.contains(advice.split_once("; start them").unwrap().1)
        });
        assert!(agrees, "`{command}` does not say {advice:?}: {shown}");
    }
    change.follow(&advice);
    let refused = change.lab.bash("dynamo-ctl op cancel $(dynamo-ctl op list -o name | head -n1)");
    assert!(refused.code != 0 && refused.stderr.contains("lost"), "{refused:?}");
    change.cluster.restart(2);
    assert!(await_until(TIMEOUT, || change.cluster.log(2).contains("no longer a cluster member")));
    change.assert_recovers(3);

    let doctor = change.lab.ctl(&["doctor", "--only", "data-loss"]);
    let finding = doctor.text();
    assert!(
        doctor.code != 0 && finding.contains("only node-2, node-3 acknowledged may be lost"),
        "{doctor:?}"
    );
    let acknowledge = change.lab.ctl(&["doctor", "--only", "data-loss", "--jq", ".items[0].command"]);
    change.lab.bash(acknowledge.text().trim()).expect_code(0);
    change.ctl("doctor --only data-loss");
}

#[test]
#[ignore = "long suite"]
fn one_node_dies_beside_a_bucket_with_w_1() {
    let mut change = decommission(6, None);
    change.ctl("bucket set clicks --w 1");
    assert!(recover(&mut change, &[2], 4).contains("--force"));
}

#[test]
#[ignore = "long suite"]
fn one_node_dies_in_each_site() {
    let advice = recover(&mut decommission(5, Some(3)), &[2, 7], 6);
    assert!(advice.contains("node replace node-7") && !advice.contains("--force"), "{advice}");
}

#[test]
#[ignore = "long suite"]
fn the_smaller_site_is_destroyed() {
    assert!(!recover(&mut decommission(4, Some(3)), &[5, 6, 7], 3).contains("--without-majority"));
}

#[test]
fn one_of_two_equal_sites_is_destroyed() {
    let mut change = RingChange::prepare(Lab::new(), 3, Some(3));
    change.join(1, None);
    assert!(recover(&mut change, &[4, 5, 6], 4).contains("--without-majority"));
}

#[test]
#[ignore = "long suite"]
fn cancelling_an_unreachable_new_site_keeps_the_majority() {
    let mut change = RingChange::prepare(Lab::new(), 3, Some(0));
    change.ctl("transfer limit --rate-bytes 32KiB --partitions 1");
    change.join(3, Some("b"));
    change.commit_and_kill(&[]);
    change.eventually("op list --jq '.items[0].settled > 0' | grep true");
    (4..=6).for_each(|node| change.cluster.kill9(node));
    let advice = change.advice(&[4, 5, 6]);
    assert!(advice.contains("op cancel"), "{advice}");
    change.follow(&advice);
    change.assert_recovers(3);
}

#[test]
fn apply_declares_a_dead_node_lost_during_a_decommission() {
    let mut change = decommission(5, None);
    let name = change.cluster.profile().to_owned();
    let nodes = [1, 3, 4]
        .map(|node| format!("node.node-{node}.address = '{}'\n", change.cluster.addresses()[node - 1]));
    fs::write(
        change.lab.path().join("cluster.toml"),
        format!("name = '{name}'\npartitions = 16\n{}", nodes.concat()),
    )
    .unwrap();
    change.commit_and_kill(&[2]);
    change.advice(&[2]);
    change.eventually("transfer limit --rate-bytes 1GiB");
    change.eventually(&format!("apply cluster.toml --remove --confirm={name}"));
    change.assert_recovers(3);
}

#[test]
fn an_old_disk_in_a_cluster_that_was_bootstrapped_again_is_kept_apart() {
    let mut change = RingChange::prepare(Lab::new(), 3, None);
    let move_data = |change: &RingChange, node, from, to| {
        let dir = change.cluster.node(node);
        fs::rename(dir.join(from), dir.join(to)).unwrap();
    };
    for node in 1..=3 {
        change.cluster.terminate(node);
        move_data(&change, node, "data", "old");
    }
    (1..=3).for_each(|node| change.cluster.restart(node));
    let addresses: Vec<String> = change.cluster.addresses().iter().map(ToString::to_string).collect();
    change.eventually(&format!(
        "cluster init --name {} --partitions 16 {}",
        change.cluster.profile(),
        addresses.join(" ")
    ));
    change.lab.await_health();
    change.ctl("put new value");
    change.cluster.terminate(3);
    move_data(&change, 3, "data", "new");
    move_data(&change, 3, "old", "data");
    change.cluster.restart(3);

    for command in ["health", "doctor"] {
        change.eventually(&format!("{command} | grep diverged | grep 'node-1, node-2' | grep node-3"));
        let output = change.lab.ctl(&[command]);
        assert!(output.code != 0 && output.text().contains("side to keep"), "{output:?}");
    }
    change.cluster.terminate(3);
    move_data(&change, 3, "data", "old");
    change.cluster.restart(3);
    change.lab.await_health();
    assert_eq!(change.ctl("keys"), "new");
}
