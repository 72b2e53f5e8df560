//! A seeded drill for what the simulator cannot see: quotas, readiness and memory while a fault lasts.
//!
//! `DYNAMO_DRILL_SEED` chooses the faults and the load.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use dynamo_testkit::{Cluster, Lab};

use crate::fixture::{REDIS_PY, SCRIPTS};

const NODES: usize = 5;

/// Quick purges, and the buffer sizes of a container with 1 GiB.
const SETTINGS: &str = "[core]\nrequest_timeout_max_ms = 4000\nreap_after_ms = 4500\nreap_interval_ms = 500\n\
     [store]\ncache_bytes = '102MiB'\nmemtable_bytes = '51MiB'\n[gateway]\nmemory_bytes_max = '204MiB'";

#[derive(Debug, Clone, Copy)]
enum Fault {
    Dead,
    Paused,
    DeadBesideRestart,
    DeadDuringRingChange,
}

/// Runs the clients against all nodes but `gone`, which is 0 in a healthy cluster.
fn check_promises(lab: &Lab, cluster: &Cluster, gone: usize, round: &str) {
    let nodes: Vec<String> = (1..=NODES).filter(|&node| node != gone).map(|node| node.to_string()).collect();
    let environment = [("CLUSTER", cluster.directory().to_str().unwrap()), ("ROUND", round)];
    let line = format!("python3 -B '{SCRIPTS}/lasting_faults.py' {}", nodes.join(" "));
    let ran = lab.shell_in(lab.path(), &line, &environment);
    assert_eq!(ran.code, 0, "round {round}: {}", ran.stderr);
}

#[test]
#[ignore = "long suite"]
fn promises_hold_while_a_fault_lasts() {
    let seed = std::env::var("DYNAMO_DRILL_SEED").unwrap_or_else(|_| "0".to_owned());
    let draw = |what: &str| {
        usize::try_from(BuildHasherDefault::<DefaultHasher>::new().hash_one((&seed, what)) >> 32).unwrap()
    };
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let mut cluster = lab.dev(&["--nodes", &NODES.to_string(), "--partitions", "16"]);
    (1..=NODES).for_each(|node| cluster.reconfigure(node, "[gateway]", SETTINGS));
    lab.await_health();
    lab.bash("dynamo-ctl bucket set sessions --conflicts lww --quota-keys 200").expect_code(0);
    check_promises(&lab, &cluster, 0, &format!("{seed}-healthy"));

    let mut faults = [Fault::Dead, Fault::Paused, Fault::DeadBesideRestart, Fault::DeadDuringRingChange];
    faults.sort_by_key(|fault| draw(&format!("{fault:?}")));
    for fault in faults {
        let victim = 1 + draw(&format!("victim of {fault:?}")) % NODES;
        let other = 1 + victim % NODES;
        match fault {
            Fault::Dead => cluster.kill9(victim),
            Fault::Paused => cluster.freeze(victim),
            Fault::DeadBesideRestart => {
                cluster.kill9(victim);
                cluster.kill9(other);
                cluster.restart(other);
            }
            Fault::DeadDuringRingChange => {
                lab.bash(&format!("dynamo-ctl node weight node-{victim} 3 && dynamo-ctl plan commit --yes"))
                    .expect_code(0);
                cluster.kill9(victim);
            }
        }
        check_promises(&lab, &cluster, victim, &format!("{seed}-{fault:?}-{victim}"));
        if matches!(fault, Fault::Paused) {
            cluster.thaw(victim);
        } else {
            cluster.restart(victim);
        }
        lab.await_health();
    }
    check_promises(&lab, &cluster, 0, &format!("{seed}-healed"));
}
