//! Typed keys that a stale store brings back after their deletion was purged.

use std::fs;

use dynamo_testkit::await_until;

use super::Shop;
use crate::repair::{FAST_PURGE, LONG_TIMEOUT, copy, records};

#[test]
fn quarantined_keys_are_listed_and_restored_by_type() {
    let mut shop = Shop::open();
    for n in 1..=3 {
        shop.cluster.terminate(n);
        let file = shop.cluster.node(n).join("node.toml");
        fs::write(&file, format!("{}\n{FAST_PURGE}", fs::read_to_string(&file).unwrap())).unwrap();
        shop.cluster.restart(n);
    }
    let await_up = |shop: &Shop| shop.await_output("status >/dev/null && echo up", "up\n");
    await_up(&shop);
    shop.fill("shop");
    shop.ok("put kept plain --w 3");
    for key in ["visits", "cart", "user", "binary"] {
        shop.await_current(key);
    }
    let data = shop.cluster.node(1).join("data");
    let copied = shop.lab.path().join("copy");
    shop.cluster.kill9(1);
    copy(&data, &copied);
    shop.cluster.restart(1);
    await_up(&shop);
    shop.ok("keys | grep -v kept | dynamo-ctl delete --from - --yes");
    assert!(await_until(LONG_TIMEOUT, || records(&shop.lab) == 3), "{:?}", shop.run("repair status"));

    shop.cluster.kill9(1);
    copy(&copied, &data);
    shop.cluster.restart(1);
    let listed = || shop.run("repair quarantine list").text().to_owned();
    assert!(await_until(LONG_TIMEOUT, || listed().lines().count() == 5), "{}", listed());
    await_up(&shop);
    assert!(listed().contains("(set, 2 members)") && listed().contains("(map, 2 fields)"), "{}", listed());

    shop.ok("set add cart tea");
    shop.fails("repair quarantine restore --all", 3, "would overwrite the current value");
    assert_eq!(shop.ok("set members cart"), "tea\n");
    shop.ok("delete cart");
    shop.ok("repair quarantine restore --all");
    shop.assert_filled("shop");
    assert!(shop.expires_ms("shop", "cart").is_some());
}
