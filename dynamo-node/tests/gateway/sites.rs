//! Applications on two sites with local quorums. Zone a has the odd nodes.

use dynamo_testkit::{Cluster, Lab};

use crate::applications::FRAMEWORKS;
use crate::fixture::{REDIS_PY, script};

fn two_sites(lab: &Lab) -> Cluster {
    lab.dev(&["--zones", "2", "--replicas-per-zone", "3", "--latency", "40ms", "--partitions", "16"])
}

#[test]
fn sessions_and_carts_survive_a_failover() {
    let lab = Lab::new();
    lab.require(FRAMEWORKS);
    script(&lab, &two_sites(&lab), "site_failover");
}

#[test]
fn a_returning_site_is_ready_only_once_it_has_caught_up() {
    let lab = Lab::new();
    lab.require(REDIS_PY);
    let mut cluster = two_sites(&lab);
    lab.bash("dynamo-ctl bucket set redis-0 --conflicts lww && dynamo-ctl transfer limit --rate-bytes 1KiB")
        .expect_code(0);
    [2, 4, 6].into_iter().for_each(|node| cluster.kill9(node));
    lab.bash(r#"for n in $(seq 200); do printf '{"key": "%d", "value": "%01000d"}\n' $n 0; done | dynamo-ctl import -b redis-0 -"#).expect_code(0);
    [2, 4, 6].into_iter().for_each(|node| cluster.restart(node));
    script(&lab, &cluster, "site_returns");
}
