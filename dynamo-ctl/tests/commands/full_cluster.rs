//! A cluster that its own data has filled is cured by the advice that `doctor` prints.

use std::fs;
use std::time::Duration;

use dynamo_testkit::disk::copy_dir;
use dynamo_testkit::small_disk::{in_mount_namespace, mount_tmpfs, unmount};
use dynamo_testkit::{Cluster, Lab, await_until};

const TIMEOUT: Duration = Duration::from_mins(3);

/// Moves a node to a small disk of its own, whose low-water mark is too low for a compaction.
fn shrink_disk(cluster: &mut Cluster, node: usize) {
    cluster.terminate(node);
    let dir = cluster.node(node);
    fs::rename(dir.join("data"), dir.join("former")).unwrap();
    fs::create_dir(dir.join("data")).unwrap();
    mount_tmpfs(&dir.join("data"), 260);
    copy_dir(&dir.join("former"), &dir.join("data"));
    let config = fs::read_to_string(dir.join("node.toml")).unwrap();
    let store = "[store]\ndisk_free_bytes_min = '48MiB'\nmemtable_bytes = '4MiB'\n";
    fs::write(dir.join("node.toml"), format!("{config}\n{store}")).unwrap();
    cluster.restart(node);
}

#[track_caller]
fn eventually(lab: &Lab, line: &str) {
    assert!(
        await_until(TIMEOUT, || lab.bash(line).code == 0),
        "`{line}` fails: {:?}\n{:?}",
        lab.bash(line),
        lab.bash("dynamo-ctl doctor; dynamo-ctl op show")
    );
}

#[test]
#[ignore = "long suite"]
fn the_printed_advice_cures_a_cluster_that_its_own_data_has_filled() {
    in_mount_namespace(|| {
        let lab = Lab::new();
        let mut cluster = lab.dev(&["--partitions", "16"]);
        (1..=3).for_each(|node| shrink_disk(&mut cluster, node));
        lab.await_health();

        let fill = r#"mkdir values; n=0
            while head -c 524288 /dev/urandom >values/$n && dynamo-ctl put "key$n" - <values/$n; do n=$((n + 1)); done
            rm values/$n; echo $n"#;
        let filled = lab.bash(fill);
        let keys: u32 = filled.text().lines().last().unwrap().parse().unwrap();
        assert!(keys > 100 && filled.stderr.contains("free"), "{filled:?}");

        eventually(&lab, "dynamo-ctl doctor --only refuses | grep -q 'rejecting writes'");
        let advice = lab.ctl(&["doctor", "--only", "refuses", "--jq", ".items[0].advice"]);
        let join = advice.text().split('`').find(|part| part.starts_with("dynamo-ctl node join NEW"));
        let join =
            join.unwrap_or_else(|| panic!("no join in {advice:?}")).replace("NEW", "node-4 node-5 node-6");
        for _ in 4..=6 {
            let node = cluster.add(None);
            shrink_disk(&mut cluster, node);
        }
        eventually(&lab, &format!("{join} --yes"));

        eventually(&lab, "dynamo-ctl doctor");
        let check = r#"for n in $(ls values); do dynamo-ctl get "key$n" | cmp - "values/$n" || exit 1; done
            for n in $(seq 20); do dynamo-ctl put "more$n" - --w 3 <values/0 || exit 1; done"#;
        lab.bash(check).expect_code(0);
        (1..=6).for_each(|node| unmount(&cluster.node(node).join("data")));
    });
}
