//! Typed keys through `export` and `import`.

use super::Shop;

#[test]
fn an_export_is_imported_once_however_often_it_is_repeated() {
    let shop = Shop::open();
    shop.fill("shop");
    shop.ok("export > shop.jsonl");
    let original = shop.versions("shop");
    assert_eq!(shop.json("import shop.jsonl --update")["unchanged"], 4);
    assert_eq!(shop.versions("shop"), original);

    shop.ok("bucket set copy --create --conflicts lww");
    for bucket in ["copy", "exact"] {
        let import = format!("import shop.jsonl -b {bucket}");
        assert_eq!(shop.json(&format!("{import} --dry-run"))["written"], 4);
        assert_eq!(shop.json(&import)["written"], 4);
        shop.assert_filled(bucket);
        assert_eq!(shop.expires_ms(bucket, "cart"), shop.expires_ms("shop", "cart"));
        let versions = shop.versions(bucket);
        for policy in ["", "--update", "--if-absent", "--siblings"] {
            assert_eq!(shop.json(&format!("{import} {policy}"))["unchanged"], 4);
        }
        assert_eq!(shop.versions(bucket), versions);
        assert_eq!(shop.ok(&format!("counter add -b {bucket} visits")), "8\n");
    }
}

#[test]
fn a_key_that_differs_follows_the_policy() {
    let shop = Shop::open();
    shop.fill("shop");
    shop.ok("export > shop.jsonl");
    for bucket in ["shop", "exact"] {
        let import = format!("import shop.jsonl -b {bucket}");
        shop.ok(&format!("set add -b {bucket} cart tea"));
        shop.ok(&format!("put -b {bucket} user text"));
        shop.ok(&format!("put -b {bucket} binary text"));
        shop.ok(&format!("delete -b {bucket} visits --if-exists && dynamo-ctl set add -b {bucket} visits x"));
        let versions = shop.versions(bucket);
        shop.fails(&import, 3, "4 of 4 lines failed");
        shop.fails(&format!("{import} --siblings"), 3, "4 of 4 lines failed");
        assert_eq!(shop.json(&format!("{import} --if-absent"))["kept"], 4);
        assert_eq!(shop.versions(bucket), versions);
        assert_eq!(shop.json(&format!("{import} --update"))["replaced"], 4);
        shop.assert_filled(bucket);
    }
}

#[test]
fn a_bucket_that_keeps_siblings_refuses_each_collection() {
    let shop = Shop::open();
    shop.fill("shop");
    for options in ["--dry-run", ""] {
        let stderr =
            shop.fails(&format!("export | dynamo-ctl import -b default {options}"), 3, "3 of 4 lines failed");
        assert!(
            stderr.contains("`cart`: bucket default keeps siblings") && stderr.contains("--conflicts lww"),
            "{stderr}"
        );
    }
    assert_eq!(shop.ok("keys -b default"), "visits\n");
}

#[test]
fn collections_can_be_written_by_hand() {
    let shop = Shop::open();
    shop.write(
        "hand.jsonl",
        r#"{"key":"cart","members":["milk",{"base64":"ZWdncw=="},"milk"]}
           {"key":"user","type":"map","fields":{"name":"Ada"}}
           {"key":"old","members":["x"],"expires_ms":1000}
           {"key":"empty","members":[]}"#,
    );
    shop.fails("import hand.jsonl -b shop", 3, "line 4: the set is empty");
    assert_eq!(shop.ok("keys | sort"), "cart\nuser\n");
    assert_eq!((shop.ok("get cart"), shop.ok("get user")), ("eggs\nmilk\n".into(), "name\tAda\n".into()));
    // Merging can make a collection larger than additions may.
    let members: Vec<String> = (0..6_000).map(|number| format!("{number:060}")).collect();
    shop.write("large.jsonl", serde_json::json!({"key": "large", "members": members}).to_string());
    shop.ok("import large.jsonl -b shop");
    assert_eq!(shop.ok("set count large"), "6000\n");
}
