//! Typed keys in general-purpose commands.

use serde_json::json;

use super::Shop;

#[test]
fn get_shows_contents_and_never_their_encoding() {
    let shop = Shop::open();
    for bucket in ["shop", "exact"] {
        shop.fill(bucket);
        let key = |name: &str| format!("-b {bucket} {name}");
        assert_eq!(shop.ok(&format!("get {}", key("visits"))), "7");
        for options in ["", "--all", "--sibling 1"] {
            assert_eq!(shop.ok(&format!("get {} {options}", key("cart"))), "eggs\nmilk\n");
        }
        assert_eq!(shop.ok(&format!("get {}", key("user"))), "city\tLondon\nname\tAda\n");
        shop.fails(&format!("get {} --raw", key("cart")), 5, "holds a set");
        let cart = shop.json(&format!("get {}", key("cart")));
        let item = &cart["items"][0];
        assert_eq!(item["members"], json!([{"utf8": "eggs"}, {"utf8": "milk"}]));
        assert_eq!(
            [&cart["type"], &item["value"], &item["dot"]],
            [&json!("set"), &json!(null), &json!(null)]
        );
        assert!(shop.ok(&format!("trace {}", key("cart"))).contains("found: a set"));
        assert!(shop.ok(&format!("conflict show {}", key("user"))).contains("a map; no conflict"));
        assert_eq!(shop.json(&format!("conflict show {}", key("user")))["items"], json!([]));
        shop.fails(&format!("conflict diff {} 1 1", key("cart")), 4, "the key is a set");
        shop.ok(&format!("conflict resolve {} --newest", key("cart")));
        assert_eq!(shop.ok(&format!("keys -b {bucket} | sort")), "binary\ncart\nuser\nvisits\n");
        assert_eq!(shop.json(&format!("bucket largest {bucket}"))["items"].as_array().unwrap().len(), 4);
        shop.assert_filled(bucket);
    }
    assert_eq!(shop.json("conflict list")["items"], json!([]));
}

#[test]
fn a_put_or_a_delete_resets_any_type() {
    let shop = Shop::open();
    for bucket in ["shop", "exact"] {
        shop.fill(bucket);
        shop.ok(&format!("put -b {bucket} cart text --update"));
        assert_eq!(shop.ok(&format!("get -b {bucket} cart")), "text");
        shop.ok(&format!("get -b {bucket} user --version-out v && dynamo-ctl map set -b {bucket} user a b"));
        shop.fails(&format!("delete -b {bucket} user --if-match $(cat v)"), 16, "condition not met");
        for key in ["cart", "user", "visits", "binary"] {
            shop.ok(&format!("delete -b {bucket} {key}"));
        }
        for bulk in [
            "keys -b $b -o jsonl | dynamo-ctl delete -b $b --from - --yes",
            "keys -b $b | dynamo-ctl delete -b $b --from - --yes",
        ] {
            shop.fill(bucket);
            shop.assert_filled(bucket);
            shop.ok(&bulk.replace("$b", bucket));
            assert_eq!(shop.ok(&format!("keys -b {bucket}")), "");
        }
    }
}

#[test]
fn an_update_is_traced_with_its_phases() {
    let shop = Shop::open();
    let phases =
        |line: &str| shop.ok(&format!("trace {line} --jq '[.items[].phase] | unique | join(\" \")'"));
    assert_eq!(phases("cart --add-member milk --add-member eggs"), "read replicate\n");
    assert!(phases("-b exact visits --increment -2").contains("accept"));
    let shown = shop.ok("trace cart --remove-member eggs --add-member tea --w 3 --ttl 1h");
    assert!(
        shown.starts_with("update cart") && shown.contains("W=3") && !shown.contains("majority"),
        "{shown}"
    );
    shop.ok("trace cart --add-member salt --dry-run");
    assert_eq!(shop.ok("get cart"), "milk\ntea\n");
    shop.ok("trace user --set-field name Ada");
    assert_eq!(shop.ok("map get user name"), "Ada");
    shop.fails("trace cart --increment 1", 5, "holds a set");
}

#[test]
fn typed_keys_survive_a_change_of_their_bucket_to_siblings_and_back() {
    let shop = Shop::open();
    shop.fill("shop");
    shop.ok("bucket set shop --conflicts siblings");
    shop.await_output("set add cart milk 2>/dev/null || echo refused", "refused\n");
    shop.fails("set add cart tea", 9, "keeps siblings");
    shop.assert_filled("shop");
    assert_eq!(shop.ok("counter add visits"), "8\n");
    shop.ok("put user plain --update");
    shop.ok("delete binary");

    shop.ok("bucket set shop --conflicts lww");
    shop.await_output("set add cart tea >/dev/null && echo added", "added\n");
    assert_eq!(shop.ok("set members cart"), "eggs\nmilk\ntea\n");
    assert_eq!([shop.ok("counter add visits"), shop.ok("get user")], ["9\n", "plain"]);
    shop.fails("get binary", 4, "not found");
}
