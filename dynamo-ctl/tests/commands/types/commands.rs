//! `counter`, `set` and `map` on a healthy cluster.

use super::Shop;

#[test]
fn counters_count_in_every_kind_of_bucket() {
    let shop = Shop::open();
    for bucket in ["shop", "exact", "default"] {
        let key = format!("-b {bucket} visits");
        shop.fails(&format!("counter get {key}"), 4, "--or-zero");
        assert_eq!(shop.ok(&format!("counter get {key} --or-zero")), "0\n");
        assert_eq!(shop.ok(&format!("counter add {key}")), "1\n");
        assert_eq!(shop.ok(&format!("counter add {key} -5")), "-4\n");
        assert_eq!(shop.ok(&format!("counter get {key} | dynamo-ctl counter add {key} -")), "-8\n");
        assert!(shop.ok(&format!("counter add {key} 100 --dry-run")).starts_with("would add 100"));
        assert_eq!(shop.ok(&format!("get {key}")), "-8");
        shop.ok(&format!("put {key} 9223372036854775807 --update"));
        shop.fails(&format!("counter add {key}"), 9, "overflow");
        shop.ok(&format!("put {key} many --update"));
        for command in ["add", "add --dry-run", "get", "compact"] {
            shop.fails(&format!("counter {command} {key}"), 5, "does not hold a 64-bit integer");
        }
    }
    shop.fails("counter add visits 1.5", 2, "invalid amount `1.5`");
    shop.fails("counter add visits - </dev/null", 2, "invalid amount");
    shop.fails("counter add hits --w 4", 2, "w");
}

#[test]
fn compacting_keeps_the_value_and_the_expiry() {
    let shop = Shop::open();
    shop.fails("counter compact visits", 4, "not found");
    shop.ok("put visits 10");
    shop.ok("counter add visits 5 --ttl 10h");
    let expires_ms = shop.expires_ms("shop", "visits");
    assert!(expires_ms.is_some());
    assert_eq!(shop.ok("counter compact visits -n"), "would fold 1 total of `visits` into 15\n");
    assert_eq!(shop.ok("counter compact visits"), "folded 1 total of `visits` into 15\n");
    assert_eq!(shop.ok("counter compact visits"), "`visits` is 15, and has no totals to fold\n");
    assert_eq!(shop.ok("counter add visits"), "16\n");
    assert_eq!(shop.expires_ms("shop", "visits"), expires_ms);
}

#[test]
fn sets_and_maps_work_in_pipelines() {
    let shop = Shop::open();
    for bucket in ["shop", "exact"] {
        let ok = |line: &str| {
            shop.ok(&format!("version >/dev/null; export DYNAMO_BUCKET={bucket}; dynamo-ctl {line}"))
        };
        assert_eq!(ok("set add a milk eggs 'rye bread' milk"), "");
        assert_eq!(ok("set add a milk tea --jq .added"), "1\n");
        assert_eq!(ok("set remove a tea salt --jq .removed"), "1\n");
        ok("set members a | dynamo-ctl set add b -");
        assert_eq!(ok("set members b"), "eggs\nmilk\nrye bread\n");
        assert_eq!(ok("set members b -o csv --columns member"), "member\neggs\nmilk\nrye bread\n");
        assert_eq!(ok("set members a | dynamo-ctl set contains b -"), "eggs\nmilk\nrye bread\n");
        assert_eq!(ok("set contains b milk tea -q || echo $?"), "4\n");
        assert_eq!(ok("set contains b milk tea || echo $?"), "milk\n4\n");
        ok("set members a -0 | dynamo-ctl set remove b -0 -");
        assert_eq!(ok("set count b"), "0\n");
        assert_eq!(ok("set members b || echo $?"), "4\n");
        ok("set members b --or-empty | dynamo-ctl set add c -");
        assert_eq!(ok("keys"), "a\n", "an empty set is no key");

        ok("map set m -- name Ada balance -3 note $'a\\tb' empty ''");
        ok("map list m | dynamo-ctl map set n -");
        assert_eq!(ok("map list n"), "balance\t-3\nempty\t\nname\tAda\nnote\ta\tb\n");
        ok("map get m name | dynamo-ctl map set n copy -");
        assert_eq!(ok("map get n copy"), "Ada");
        ok("map fields m | dynamo-ctl map remove n -");
        assert_eq!((ok("map fields n"), ok("map count n")), ("copy\n".into(), "1\n".into()));
        assert_eq!(ok("map get n name || echo $?"), "4\n");
    }
}

#[test]
fn any_bytes_pass_or_are_reported() {
    let shop = Shop::open();
    shop.ok("set add a plain $'two\\nlines' '' $'\\xff'");
    let skipped = shop.run("set members a").expect_code(3);
    assert_eq!(skipped.stdout, b"plain\n\xff\n");
    assert!(skipped.stderr.contains("`two\\nlines`"), "{skipped:?}");
    shop.ok("set members a -0 | dynamo-ctl set add b -0 -");
    assert_eq!(shop.json("set members a")["items"], shop.json("set members b")["items"]);
    shop.fails("set members a -0 | dynamo-ctl set add c -", 2, "pass -0");
    shop.fails("set add c x -", 2, "--literal");
    shop.ok("set add 63 --key-encoding hex --literal -");
    assert_eq!(shop.ok("set members c"), "-\n");

    shop.write("saved.tsv", "\u{feff}name\tAda\r\n\r\ncity\tLondon\r\n");
    shop.ok("map set m --from saved.tsv");
    assert_eq!(shop.ok("map list m"), "city\tLondon\nname\tAda\n");
    shop.write("bad.tsv", "a\t1\nb 2\n");
    shop.fails("map set m --from bad.tsv", 2, "line 2");
    shop.fails("map set m a 1 b", 2, "field `b` has no value");
    assert_eq!(shop.ok("map count m"), "2\n");
}

#[test]
fn a_refused_update_changes_nothing_not_even_the_ttl() {
    let shop = Shop::open();
    shop.fill("shop");
    let versions = shop.versions("shop");
    for line in
        ["set add user x --ttl 1s", "set add user x -n", "set members user", "counter add user --ttl 1s"]
    {
        shop.fails(line, 5, "`user` holds a map");
    }
    for line in [
        "map set cart a b",
        "map remove cart a",
        "map get cart a",
        "counter get cart",
        "counter compact cart",
    ] {
        shop.fails(line, 5, "`cart` holds a set");
    }
    shop.fails("set add visits x -o json", 5, r#""code":"wrong-type""#);
    for line in ["set add -b default s x", "set add -b default s x -n", "map set -b default m a b"] {
        shop.fails(line, 9, "--conflicts lww");
    }
    shop.fails("set add cart --ttl 1s --from <(seq 4095)", 9, "the limit is 4096");
    shop.fails("set add cart --from <(seq 300000)", 9, "4,096 entries");
    shop.fails("map set user photo @<(head -c 300000 /dev/zero)", 9, "the limit is 262144");
    assert_eq!(shop.versions("shop"), versions);
    shop.ok("set add cart --from <(seq 4094)");
    assert_eq!(shop.ok("set count cart"), "4096\n");
}

#[test]
fn a_bucket_sets_the_limits_of_its_collections() {
    let shop = Shop::open();
    for bucket in ["shop", "exact"] {
        shop.ok(&format!("bucket set {bucket} --collection-entries-max 32768 --collection-bytes-max 1MiB"));
        shop.ok(&format!("set add -b {bucket} index --from <(seq 32768)"));
        shop.fails(&format!("set add -b {bucket} index more"), 9, "the limit is 32768");
        shop.ok(&format!("map set -b {bucket} user photo @<(head -c 1000000 /dev/zero)"));
        shop.fails(
            &format!("map set -b {bucket} user video @<(head -c 50000 /dev/zero)"),
            9,
            "the limit is 1048576",
        );
    }
    shop.ok("backup create saved && dynamo-ctl bucket delete shop --confirm shop");
    shop.ok("restore saved --bucket shop --deleted");
    assert_eq!(
        shop.ok("bucket show shop --jq '.collection_entries_max, .collection_bytes_max'"),
        "32768\n1048576\n"
    );
    assert_eq!(shop.ok("set count index"), "32768\n");

    // A lower limit stops growth, and loses nothing.
    shop.ok("bucket set shop --collection-entries-max default");
    shop.fails("set add index more", 9, "the limit is 4096");
    shop.ok("set remove index 1");
    assert_eq!(shop.ok("set count index"), "32767\n");
}

#[test]
fn the_ttl_belongs_to_the_whole_key() {
    let shop = Shop::open();
    shop.ok("set add cart milk --ttl 10h --keep-ttl");
    let first = shop.expires_ms("shop", "cart");
    assert!(first.is_some());
    shop.ok("set add cart eggs");
    shop.ok("set add cart tea --ttl 20h --keep-ttl");
    assert_eq!(shop.expires_ms("shop", "cart"), first);
    shop.ok("set add cart salt --ttl none");
    assert_eq!(shop.expires_ms("shop", "cart"), None);
    shop.ok("set remove cart salt --ttl 50ms");
    shop.await_output("set count cart", "0\n");
}
