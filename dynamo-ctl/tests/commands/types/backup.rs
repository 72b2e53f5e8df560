//! Typed keys through `backup` and `restore`.

use std::fs;

use dynamo_testkit::disk;
use serde_json::Value;

use super::Shop;

/// The counts of a restore of one bucket: restored, unchanged, deleted since and changed since.
#[track_caller]
fn restore(shop: &Shop, options: &str) -> [u64; 4] {
    let report = shop.json(&format!("restore {options}"));
    ["restored", "unchanged", "deleted_since", "changed_since"]
        .map(|count| report["items"][0][count].as_u64().unwrap())
}

#[test]
fn restore_keeps_later_changes_by_default_and_is_idempotent() {
    let shop = Shop::open();
    shop.fill("shop");
    shop.fill("exact");
    shop.ok("backup create backups");
    for bucket in ["shop", "exact"] {
        let from = format!("backups -b {bucket}");
        let expires_ms = shop.expires_ms(bucket, "cart");
        assert_eq!(restore(&shop, &from), [0, 4, 0, 0]);
        shop.ok(&format!("counter add -b {bucket} visits 100"));
        shop.ok(&format!("set add -b {bucket} cart tea --ttl none"));
        shop.ok(&format!("map remove -b {bucket} user name city"));
        shop.ok(&format!("delete -b {bucket} binary"));
        assert_eq!(restore(&shop, &from), [0, 0, 2, 2]);
        assert_eq!(restore(&shop, &format!("{from} --deleted")), [2, 0, 0, 2]);
        assert_eq!(shop.ok(&format!("counter get -b {bucket} visits")), "107\n");
        assert_eq!(restore(&shop, &format!("{from} --overwrite --yes")), [2, 2, 0, 0]);
        shop.assert_filled(bucket);
        assert_eq!(shop.expires_ms(bucket, "cart"), expires_ms);
        let versions = shop.versions(bucket);
        assert_eq!(restore(&shop, &format!("{from} --deleted --overwrite --yes")), [0, 4, 0, 0]);
        assert_eq!(shop.versions(bucket), versions);
        assert_eq!(shop.ok(&format!("counter add -b {bucket} visits")), "8\n");
    }
    shop.fails("restore backups -b shop --into default", 3, "`cart`: bucket default keeps siblings");
}

#[test]
fn incremental_backups_restore_into_a_new_cluster() {
    let shop = Shop::open();
    shop.ok("counter add visits 3");
    shop.ok("backup create backups");
    shop.ok("set add cart milk tea");
    shop.ok("set add gone x");
    shop.ok("backup create backups");
    shop.ok("backup create backups");
    shop.ok("counter add visits -3");
    shop.ok("set remove cart tea");
    shop.ok("set remove gone x");
    shop.fill("shop");
    shop.fill("exact");
    shop.ok("backup create backups");
    shop.ok("backup prune backups --keep-last 1 --yes");
    shop.ok("backup verify backups");
    let saved = shop.ok("backup cat backups -b shop --key cart");
    assert!(
        saved.contains(r#"{"type":"set","members":[{"utf8":"eggs"},{"utf8":"milk"}],"expires_ms":"#),
        "{saved}"
    );

    let lab = dynamo_testkit::Lab::new();
    let new = Shop { cluster: lab.dev(&["--nodes", "3", "--partitions", "16"]), lab };
    let line = format!("restore {}", shop.lab.path().join("backups").display());
    new.ok(&line);
    let versions = [new.versions("shop"), new.versions("exact")];
    new.ok(&line);
    assert_eq!([new.versions("shop"), new.versions("exact")], versions);
    new.assert_filled("shop");
    new.assert_filled("exact");
    new.fails("get gone", 4, "not found");
}

#[test]
fn the_intact_collections_of_a_corrupt_backup_are_restored_whole() {
    let shop = Shop::open();
    let carts = (0..40).map(|cart| format!(r#"{{"key": "cart:{cart}", "members": ["eggs", "milk"]}}"#));
    shop.write("carts.jsonl", carts.collect::<Vec<_>>().join("\n"));
    shop.ok("import carts.jsonl -b shop");
    shop.ok("backup create backups -b shop");
    let layers = fs::read_dir(shop.lab.path().join("backups/layers")).unwrap();
    let largest = layers.map(|layer| layer.unwrap().path()).max_by_key(|path| path.metadata().unwrap().len());
    disk::flip(&largest.unwrap());

    let output = shop.run("restore backups -b shop --into copy -o json").expect_code(3);
    let report: Value = serde_json::from_str(output.text()).unwrap();
    let [restored, unreadable] =
        ["restored", "unreadable"].map(|count| report["items"][0][count].as_u64().unwrap());
    assert!(restored > 0 && unreadable > 0 && restored + unreadable == 40, "{report}");
    let members = shop.ok("keys -b copy | xargs -n 1 dynamo-ctl set members -b copy");
    assert_eq!(members, "eggs\nmilk\n".repeat(restored.try_into().unwrap()));
}
