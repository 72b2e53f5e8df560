//! Typed keys while nodes are down: what `inspect` shows, and what the hints say.

use std::collections::BTreeSet;

use dynamo_testkit::Lab;
use serde_json::json;

use super::Shop;

#[test]
fn inspect_shows_which_node_contributed_what() {
    let mut shop = Shop::open();
    shop.fails("inspect visits", 4, "not found");
    shop.ok("put visits 100 --w 3");
    shop.ok("counter add visits 5 --w 3");
    shop.ok("set add cart milk 'a member with a name that is much too long for its column' $'\\e[2J' --w 3 --ttl 1h");
    let first = shop.ok("inspect visits --jq '.totals[].node'");
    let number: usize = first.trim().trim_start_matches("node-").parse().unwrap();
    shop.cluster.kill9(number);
    shop.await_output("inspect visits --jq '.replicas[0].state'", "unreachable\n");
    // Until the others have noticed, an update may end with an unknown outcome.
    shop.await_output("status --jq '[.items[] | select(.code == \"DN\")] | length'", "1\n");
    assert_eq!(shop.ok("counter add visits 2"), "107\n");
    shop.fails("inspect visits", 3, first.trim());
    shop.fails("counter compact visits", 9, "could lose increments");

    shop.cluster.restart(number);
    shop.await_output("counter get visits --r 3 --strict", "107\n");
    shop.await_current("visits");
    let visits = shop.json("inspect visits");
    assert_eq!((&visits["merged"]["type"], &visits["merged"]["value"]), (&json!("counter"), &json!("107")));
    let totals = visits["totals"].as_array().unwrap();
    assert!(
        totals.len() == 2 && totals.contains(&json!({"node": first.trim(), "total": "5", "starts": 1})),
        "{visits}"
    );
    for key in ["visits", "cart"] {
        let shown = shop.ok(&format!("inspect {key}"));
        assert!(shown.lines().all(|line| line.chars().count() <= 80) && !shown.contains('\x1b'), "{shown}");
    }
    assert_eq!(shop.ok("inspect cart --jq '[.items[].nodes | length] | unique[]'"), "3\n");
    shop.await_output("counter compact visits", "folded 2 totals of `visits` into 107\n");
}

#[test]
fn a_single_node_takes_additions_and_explains_a_failed_removal() {
    let mut shop = Shop::open();
    shop.ok("set add cart milk eggs --w 3");
    shop.cluster.kill9(2);
    shop.cluster.kill9(3);
    shop.await_output("status --jq '[.items[] | select(.code == \"DN\")] | length'", "2\n");
    shop.ok("set add cart bread --w 1");
    shop.fails("set remove cart eggs --w 1", 6, "--r 1");
    assert_eq!(shop.ok("set members cart --r 1"), "bread\neggs\nmilk\n");
    shop.ok("set remove cart eggs --r 1 --w 1");
    shop.fails("set add -b exact cart milk", 6, "majority");

    // The other two come back alone, so they cannot catch up.
    shop.cluster.kill9(1);
    shop.cluster.restart(2);
    shop.cluster.restart(3);
    shop.await_output("set members cart", "eggs\nmilk\n");
    shop.cluster.restart(1);
    shop.await_output("set members cart --r 3 --strict", "bread\nmilk\n");
    shop.await_current("cart");
}

#[test]
fn inspect_distinguishes_incarnations() {
    let lab = Lab::new();
    let mut shop = Shop { cluster: lab.dev(&["--nodes", "1", "--partitions", "8"]), lab };
    shop.ok("bucket set shop --create --conflicts lww");
    for sum in ["1\n", "2\n", "3\n"] {
        assert_eq!(shop.ok("counter add visits"), sum);
        shop.cluster.kill9(1);
        shop.cluster.restart(1);
        shop.await_output("counter get visits", sum);
    }
    let shown = shop.ok("inspect visits");
    let writers: BTreeSet<_> = shown.split_whitespace().filter(|word| word.starts_with("node-1#")).collect();
    // Two random suffixes can collide; three practically never do.
    assert!(writers.len() > 1, "{shown}");
    assert_eq!(shop.json("inspect visits")["totals"], json!([{"node": "node-1", "total": "3", "starts": 3}]));
}
