//! Without options, commands lose no data, revive none, and leak none.

use std::time::Duration;

use dynamo_client::{
    Client, DeleteOptions, GetOptions, Key, Name, Profiles, PutOptions, Sibling, UpdateOptions, Value,
};
use dynamo_testkit::relay::Relay;
use dynamo_testkit::{Lab, await_until};

use crate::shell::ctl;

const PATIENCE: Duration = Duration::from_secs(90);

#[test]
fn an_update_keeps_the_expiry_and_a_context_protects_a_later_write() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    lab.require("type jq");
    ctl(&lab, 0, "bucket set shop --create --conflicts lww --ttl 9h");
    for bucket in ["default", "shop"] {
        let hours_left = || {
            let filter = "[.. | .expires_ms? | values | (. / 1000 - now) / 3600 | round] | unique";
            ctl(&lab, 0, &format!("export -b {bucket} | jq -sc '{filter}'")).text().trim().to_owned()
        };
        for (options, hours) in [("--ttl 1h", "[1]"), ("", "[1]"), ("--ttl none", "[]"), ("", "[]")] {
            ctl(&lab, 0, &format!("put -b {bucket} session data --update {options}"));
            assert_eq!(hours_left(), hours, "{bucket} {options}");
        }
    }
    ctl(&lab, 0, "get -b shop session --context-out seen && dynamo-ctl put -b shop session later");
    ctl(&lab, 5, "delete -b shop session --context-in seen");
    ctl(&lab, 5, "put -b shop session lost --context-in seen");
    assert_eq!(ctl(&lab, 0, "get -b shop session").text(), "later");
}

#[test]
fn an_export_revives_no_deleted_key_in_its_own_bucket() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    let keys =
        |bucket: &str| ctl(&lab, 0, &format!("keys -b {bucket} | sort | xargs")).text().trim().to_owned();
    ctl(&lab, 0, "put a 1 && dynamo-ctl put b 2 && dynamo-ctl export --to saved");
    // A key that the cluster has never had, as in the export of a removed node.
    lab.bash(r#"sed '/"utf8":"a"/{p;s/"utf8":"a"/"utf8":"lost"/}' saved > more"#).expect_code(0);
    ctl(&lab, 0, "delete b");
    let refused = ctl(&lab, 3, "import more");
    assert!(
        refused.stderr.contains("`b`: the key has been deleted") && refused.stderr.contains("--deleted"),
        "{refused:?}"
    );
    assert_eq!(keys("default"), "a lost");
    ctl(&lab, 3, "import saved --update --bucket default");
    ctl(&lab, 0, "bucket set copy --create && dynamo-ctl import saved --bucket copy");
    ctl(&lab, 0, "delete -b copy b && dynamo-ctl import saved --bucket copy");
    assert_eq!(keys("copy"), "a b");

    cluster.reconfigure(
        1,
        "[gateway]",
        "[core]\nrequest_timeout_max_ms = 4000\nreap_after_ms = 4500\nreap_interval_ms = 500\n[gateway]",
    );
    lab.await_health();
    let is_purged = || lab.ctl(&["import", "saved", "--dry-run"]).stderr.contains("may have been deleted");
    assert!(await_until(PATIENCE, is_purged));
    assert_eq!(keys("default"), "a lost");
    ctl(&lab, 0, "import saved --deleted");
    assert_eq!(keys("default"), "a b lost");
}

#[test]
fn secrets_are_private_and_keys_are_no_formulas() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    let keys = ["=1+1", "+1", "-1", "@a", "'=1", "''-", " =1", "\t=1", "'tis", "a,\"=b"];
    keys.iter().for_each(|key| _ = lab.ctl(&["put", "--", key, "x"]).expect_code(0));
    let modes = lab.bash(
        "umask 022; touch old; dynamo-ctl export --to new && dynamo-ctl export --to old --force && dynamo-ctl export > piped &&
         dynamo-ctl token issue shop > token && stat -c %a new old piped token",
    );
    assert_eq!(modes.text(), "600\n".repeat(4), "{modes:?}");

    for listing in ["keys", "bucket largest default"] {
        let printed = ctl(&lab, 0, &format!("{listing} -o csv"));
        let mut reader = csv::Reader::from_reader(printed.stdout.as_slice());
        for cell in
            reader.records().flat_map(|row| row.unwrap().iter().map(str::to_owned).collect::<Vec<_>>())
        {
            assert!(!cell.trim_start_matches(' ').starts_with(['=', '+', '-', '@', '\t']), "{cell}");
        }
        let deleted =
            ctl(&lab, 0, &format!("{listing} -o csv | dynamo-ctl delete --from - --yes --jq .deleted"));
        assert_eq!((deleted.text(), ctl(&lab, 0, "keys").text()), ("10\n", ""));
        ctl(&lab, 0, "import new --deleted");
    }
}

#[test]
fn an_operator_sees_no_whole_key() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    cluster.reconfigure(1, "[gateway]", "[log]\nslow_request_ms = 1\n[gateway]");
    lab.await_health();
    let lines =
        r#"seq 1500 | sed 's/.*/{"key":"session:secret&","siblings":[{"value":"a"},{"value":"b"}]}/'"#;
    lab.bash(&format!("{lines} | dynamo-ctl import")).expect_code(0);
    let certificate = cluster.directory().join("certificates/operator.pem");
    let address = cluster.addresses()[0];
    ctl(&lab, 0, &format!("profile add watch --cert {} --address {address}", certificate.display()));
    lab.bash("for _ in $(seq 30); do dynamo-ctl get session:secret1; done");
    for command in [
        "bucket largest default",
        "conflict list",
        "slowlog",
        "client errors",
        "doctor",
        "ring show",
        "audit list",
    ] {
        let printed = lab.bash(&format!("dynamo-ctl --profile watch {command} -o json 2>&1"));
        assert!(
            printed.text().contains("\"schema\"") && !printed.text().contains("secret"),
            "{command}: {}",
            printed.text()
        );
    }
    let increments = "INCR session:secret\\r\\n".repeat(9);
    let port = cluster.gateway(1, "redis").replace(':', "/");
    lab.bash(&format!(
        "exec 3<>/dev/tcp/{port}; printf 'SET session:secret x\\r\\n{increments}QUIT\\r\\n' >&3; cat <&3"
    ));
    let explained = ctl(&lab, 0, "--profile watch latency");
    assert!(
        explained.text().contains("INCR requests for `session:...") && !explained.text().contains("secret"),
        "{explained:?}"
    );
    let listed =
        ctl(&lab, 0, "--profile watch conflict list -o name | sort -u | grep -c '^session:\\.\\.\\.'");
    assert_eq!(listed.text(), "1500\n");
    assert_ne!(lab.bash("dynamo-ctl --profile watch conflict list --prefix session:s").code, 0);
    assert!(ctl(&lab, 0, "bucket largest default").text().contains("session:secret"));
}

#[test]
fn a_delete_removes_a_key_that_exists_only_across_a_cut() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "8"]);
    ctl(&lab, 0, "bucket set shop --create --conflicts lww");
    let relay = Relay::insert(&mut cluster);
    lab.await_health();
    relay.split(&[3]);
    relay.confine_tools(&[3]);
    let is_written =
        |key| await_until(PATIENCE, || lab.ctl(&["put", "-b", "shop", key, "x", "--w", "1"]).code == 0);
    assert!(["a", "b", "c", "kept"].into_iter().all(is_written));
    relay.confine_tools(&[1, 2]);
    for keys in ["a", "b c"] {
        assert!(await_until(PATIENCE, || lab.bash(&format!("dynamo-ctl delete -b shop {keys}")).code == 4));
    }
    relay.heal();
    let listed = || lab.ctl(&["keys", "-b", "shop", "--r", "3"]);
    assert!(await_until(PATIENCE, || listed().text() == "kept\n"), "{:?}", listed());
}

#[tokio::test]
async fn the_rust_client_deletes_by_default_and_updates_without_a_read_quorum() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "5", "--partitions", "32"]);
    ctl(&lab, 0, "bucket set lww --create --conflicts lww && dynamo-ctl bucket set exact --linearizable");
    let profiles = Profiles::load(Some(&lab.config_home().join("dynamo/config.toml"))).unwrap();
    let client = Client::connect(&profiles.choose(None).unwrap().1).await.unwrap();
    let buckets = ["default", "lww", "exact"].map(|name| name.parse::<Name>().unwrap());
    let values = async |bucket, key: &Key| {
        let got = client.get(bucket, key, &GetOptions { r: Some(3), ..GetOptions::default() }).await.ok()?;
        let mut all: Vec<u8> =
            got.siblings.iter().flat_map(|one| &one.value).flat_map(Value::as_bytes).copied().collect();
        all.sort_unstable();
        all.dedup();
        String::from_utf8(all).ok()
    };
    let mut keys = Vec::new();
    for bucket in &buckets {
        let deleted = Key::new("deleted").unwrap();
        client.put(bucket, &deleted, "a".into(), &PutOptions::default()).await.unwrap();
        client.delete(bucket, &deleted, &DeleteOptions::default()).await.unwrap();
        assert_eq!(values(bucket, &deleted).await.unwrap(), "", "{bucket}");
        let map = client.map();
        let survives = |node| ["node-1", "node-2"].contains(&map.members[node].name.as_str());
        for survivors in [0, 1] {
            let owners = |key: &Key| {
                map.owners_of(dynamo_types::token::Token::of(map.bucket_named(bucket).unwrap().0, key))
            };
            let mut all = (0..1_000).map(|number| Key::new(format!("k{number}")).unwrap());
            let key = all
                .find(|key| owners(key).iter().filter(|node| survives(*node)).count() == survivors)
                .unwrap();
            client
                .put(bucket, &key, "a".into(), &PutOptions { w: Some(3), ..PutOptions::default() })
                .await
                .unwrap();
            keys.push((bucket, key));
        }
    }
    (3..=5).for_each(|node| cluster.kill9(node));
    assert!(await_until(PATIENCE, || lab
        .ctl(&["status", "--jq", ".items[].code"])
        .text()
        .matches("DN")
        .count()
        == 3));
    let add = |siblings: Vec<Sibling>| {
        let read = siblings.iter().flat_map(|one| &one.value).flat_map(Value::as_bytes).copied();
        Some(Value::from(read.chain(*b"b").collect::<Vec<_>>()))
    };
    for (bucket, key) in &keys {
        let updated = client.update(bucket, key, &UpdateOptions::default(), add).await;
        assert_eq!(updated.is_ok(), bucket.as_str() == "default", "{bucket} {key}: {updated:?}");
    }
    (3..=5).for_each(|node| cluster.restart(node));
    lab.await_health();
    for (bucket, key) in &keys {
        let expected = if bucket.as_str() == "default" { "ab" } else { "a" };
        let deadline = std::time::Instant::now() + PATIENCE;
        while values(bucket, key).await.as_deref() != Some(expected) {
            assert!(std::time::Instant::now() < deadline, "{bucket} {key}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}
