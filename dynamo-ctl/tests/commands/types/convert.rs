//! Making a bucket linearizable in place.

use dynamo_testkit::await_until;
use dynamo_testkit::wait::TIMEOUT;

use super::Shop;

#[test]
fn a_bucket_becomes_linearizable_with_its_data_once_all_nodes_have_it() {
    let mut shop = Shop::open();
    shop.fill("shop");
    shop.fails("bucket set default --linearizable", 9, "it keeps siblings");
    shop.cluster.terminate(3);
    shop.ok("put greeting hello");
    shop.fails("bucket set shop --linearizable", 9, "retry when all nodes are up");
    shop.cluster.restart(3);
    assert!(await_until(TIMEOUT, || shop.run("bucket set shop --linearizable").text().contains("changed:")));

    assert_eq!(shop.json("bucket show shop")["linearizable"], true);
    shop.assert_filled("shop");
    assert_eq!(shop.ok("get greeting").trim_end(), "hello");
    assert_eq!(shop.ok("counter add visits 1"), "8\n");
    shop.ok("put greeting goodbye");
    assert_eq!(shop.ok("get greeting").trim_end(), "goodbye");
    assert!(shop.json("get greeting --all").to_string().contains("consensus"));
}
