//! Sets and maps grow towards the limits of their bucket.

use dynamo_ops::findings::Check;

use super::Fixes;
use super::advice::succeeds;
use super::fixture::Fixture;

pub(crate) const TRIGGERS: &[Check] = &[Check::CollectionLimit];
pub(crate) const FIXES: Fixes = &[(Check::CollectionLimit, &["bucket set"])];

#[test]
#[ignore = "long suite"]
fn a_full_collection_is_named_until_its_limit_is_raised() {
    let mut fixture = Fixture::new("8", "");
    fixture.expect(0, "bucket set shop --conflicts lww --collection-entries-max 100");
    fixture
        .shell("for n in $(seq 40); do dynamo-ctl map set -b shop user:$n bio $(printf '%0999d' $n); done");
    fixture.shell("seq 100 | dynamo-ctl set add -b shop index --from -");
    fixture.expect(9, "set add -b shop index one-more");
    let what = "in shop, `index` has 100 entries (limit 100): additions are rejected";
    assert_eq!(fixture.find(Check::CollectionLimit, None, &[]).what, what);

    // A full set is no longer written, so the nodes have to remember it.
    for node in 1..=3 {
        fixture.cluster.reconfigure(node, "redis_listen", "redis_listen");
    }
    assert_eq!(fixture.find(Check::CollectionLimit, None, &[]).what, what);
    // A store of release 0.3 has no such list.
    (1..=3).for_each(|node| fixture.cluster.terminate(node));
    for node in 1..=3 {
        std::fs::remove_file(fixture.cluster.node(node).join("data/COLLECTIONS")).unwrap();
        fixture.cluster.restart(node);
    }
    let found = fixture.find(Check::CollectionLimit, None, &[]);
    assert_eq!(found.what, what);
    fixture.fix(succeeds("set add -b shop index one-more"), |fixture| fixture.run_steps(&found));
    fixture.await_cleared(Check::CollectionLimit, None, &[]);

    fixture.shell("head -c 250000 /dev/zero > photo && dynamo-ctl map set -b shop user:1 photo @photo");
    assert!(fixture.find(Check::CollectionLimit, None, &[]).what.contains("`user:1` has 245"));
    fixture.expect(0, "delete -b shop user:1");
    fixture.await_cleared(Check::CollectionLimit, None, &[]);
    fixture.end(TRIGGERS, FIXES);
}
