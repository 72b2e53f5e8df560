//! Conditional writes through the Rust client and `dynamo-ctl`.

use std::fs;
use std::time::Duration;

use dynamo_client::{
    Client, Conditional, ConditionalOptions, GetOptions, Key, Name, Outcome, Profiles, Sibling,
    UpdateOptions, Value, Version,
};
use dynamo_testkit::{Cluster, Lab};
use dynamo_types::wire::update::{Operation, Output};
use futures_util::future::join_all;

/// Three nodes, with the linearizable bucket `exact`.
fn start(lab: &Lab) -> Cluster {
    let cluster = lab.dev(&["--nodes", "3", "--partitions", "8"]);
    ctl(lab, 0, "bucket set exact --linearizable");
    cluster
}

#[track_caller]
fn ctl(lab: &Lab, code: i32, line: &str) -> String {
    lab.shell_in(lab.path(), &format!("dynamo-ctl {line}"), &[]).expect_code(code).text().trim().to_owned()
}

#[track_caller]
fn json(lab: &Lab, code: i32, line: &str) -> serde_json::Value {
    serde_json::from_str(&ctl(lab, code, &format!("{line} -o json"))).unwrap()
}

async fn connect(lab: &Lab) -> Client {
    let profiles = Profiles::load(Some(&lab.config_home().join("dynamo/config.toml"))).unwrap();
    Client::connect(&profiles.choose(None).unwrap().1).await.unwrap()
}

fn plus_one(siblings: &[Sibling]) -> Value {
    let value = siblings.first().and_then(|sibling| sibling.value.as_ref());
    let count: u32 = value.map_or(0, |value| str::from_utf8(value.as_bytes()).unwrap().parse().unwrap());
    Value::from((count + 1).to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_clients_count_exactly() {
    let lab = Lab::new();
    let _cluster = start(&lab);
    let key = Key::new("count").unwrap();
    let options = ConditionalOptions::default();
    let [default, exact]: [Name; 2] = ["default", "exact"].map(|name| name.parse().unwrap());
    join_all((0..4).map(|_| async {
        let client = connect(&lab).await;
        for _ in 0..10 {
            loop {
                let got = client.get(&default, &key, &GetOptions::default()).await.unwrap();
                let value = plus_one(&got.siblings);
                let seen = Version::of(&got);
                if client.put_if(&default, &key, value, seen.into(), &options).await.unwrap().is_applied() {
                    break;
                }
            }
            client.apply(&default, &key, vec![], vec![Operation::Increment(1)], &options).await.unwrap();
        }
    }))
    .await;
    assert_eq!(ctl(&lab, 0, "get count"), "80");

    let client = connect(&lab).await;
    let rounds = UpdateOptions { rounds_max: 12, ..UpdateOptions::default() };
    let updates = (0..12).map(|_| client.update(&exact, &key, &rounds, |siblings| Some(plus_one(&siblings))));
    for updated in join_all(updates).await {
        updated.unwrap();
    }
    assert_eq!(ctl(&lab, 0, "get -b exact count"), "12");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_survives_a_dead_first_owner_and_writes_nothing_without_a_majority() {
    let lab = Lab::new();
    let mut cluster = start(&lab);
    let client = connect(&lab).await;
    let bucket = "default".parse().unwrap();
    let key = Key::new("lock").unwrap();
    let options = ConditionalOptions::default().with_timeout(Duration::from_secs(40));
    let create = || client.put_if_absent(&bucket, &key, Value::from("1"), &options);
    let Conditional::Applied(first) = create().await.unwrap() else { panic!("the key is new") };
    assert_eq!(create().await.unwrap(), Conditional::NotMet(first));

    let map = client.map();
    let owners = map.owners_of(dynamo_types::token::Token::of(map.bucket_named(&bucket).unwrap().0, &key));
    let owner = |rank: usize| map.name_of(owners[rank])["node-".len()..].parse().unwrap();
    // An update within 20 ms of the last one is sent without a probe.
    let pause = || tokio::time::sleep(Duration::from_millis(50));
    cluster.kill9(owner(0));
    pause().await;
    let increment = || client.apply(&bucket, &key, vec![], vec![Operation::Increment(1)], &options);
    let second = increment().await.unwrap();
    assert_eq!(second.results, [Ok(Output::Integer(2))]);
    assert!(!client.delete_if(&bucket, &key, first.into(), &options).await.unwrap().is_applied());

    cluster.terminate(owner(1));
    pause().await;
    let error = increment().await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("quorum-not-met", Outcome::Unchanged));
    ctl(&lab, 6, &format!("delete lock --if-match {}", second.version));
    ctl(&lab, 6, "trace new --put v --if-absent");
    ctl(&lab, 0, "put plain v --w 1");

    cluster.restart(owner(0));
    cluster.restart(owner(1));
    ctl(&lab, 0, "status --until '.health == \"healthy\"' --watch=200ms");
    assert!(client.delete_if(&bucket, &key, second.version.into(), &options).await.unwrap().is_applied());
}

#[test]
fn shell_scripts_lock_and_count() {
    let lab = Lab::new();
    let _cluster = start(&lab);
    ctl(&lab, 0, "put lock nobody --if-absent --dry-run");
    let first = ctl(&lab, 0, "put lock alice --if-absent --ttl 1h");
    assert_eq!(ctl(&lab, 16, "put lock bob --if-absent"), "");
    let got = json(&lab, 0, "get lock");
    assert_eq!(got["version"], first);
    assert_eq!(got["items"][0]["dot"]["node"], "consensus");
    assert!(got["items"][0]["expires_ms"].is_u64());
    let renewed = json(&lab, 0, &format!("put lock alice --if-match {first}"));
    ctl(&lab, 16, &format!("delete lock --if-match {first}"));
    for (code, flag) in [(0, "--dry-run"), (0, ""), (16, "")] {
        ctl(&lab, code, &format!("delete lock --if-match {} {flag}", renewed["version"]));
    }
    for line in [
        "put k v --if-absent --update",
        "put k v --if-absent --if-match V",
        "put k v --if-absent --w 3",
        "put k v --if-match V --sloppy",
        "put k v --if-match ''",
        "delete k --if-match V --if-exists",
        "delete --prefix k --if-match V",
        "trace k --if-absent",
    ] {
        ctl(&lab, 2, &line.replace('V', &first));
    }

    let workers = "for w in 1 2 3; do (for _ in 1 2 3 4; do
        until n=$(dynamo-ctl get hits --version-out v$w); dynamo-ctl put hits $((n + 1)) --if-match $(cat v$w)
        do [ $? = 16 ] || exit; done
    done) & done; wait";
    let ran = lab.shell_in(lab.path(), workers, &[]);
    assert_eq!(ctl(&lab, 0, "get hits"), "12", "{ran:?}");

    for line in ["trace t --put v --if-absent", "trace -b exact t --put v"] {
        let trace = ctl(&lab, 0, line);
        for phase in ["prepare", "accept", "commit"] {
            assert!(trace.contains(&format!("{phase}: majority reached")), "{trace}");
        }
    }
    assert_eq!(json(&lab, 16, "trace t --put v --if-absent")["verdict"]["code"], "precondition-failed");
    let read = json(&lab, 0, "trace -b exact t");
    assert!(read["verdict"]["found"] == true && read["items"][0]["phase"] == "read", "{read}");
}

#[test]
fn a_linearizable_bucket_drops_no_unread_write() {
    let lab = Lab::new();
    let _cluster = start(&lab);
    ctl(&lab, 0, "put -b exact k old --context-out stale");
    ctl(&lab, 0, "put -b exact k new");
    ctl(&lab, 5, "put -b exact k lost --context-in stale");
    ctl(&lab, 5, "delete -b exact k --context-in stale");
    fs::write(lab.path().join("in"), "key,value\nk,imported\n").unwrap();
    for (code, policy) in [(3, ""), (3, "--siblings"), (0, "--if-absent")] {
        ctl(&lab, code, &format!("import -b exact {policy} < in"));
    }
    assert_eq!(ctl(&lab, 0, "get -b exact k"), "new");
    ctl(&lab, 0, "import -b exact --update < in");
    assert_eq!(ctl(&lab, 0, "get -b exact k --context-out stale"), "imported");
    ctl(&lab, 0, "delete -b exact k");
    ctl(&lab, 5, "put -b exact k revived --context-in stale");

    // An ordinary bucket still gets the sibling, and the pair does not fit into a linearizable one.
    ctl(&lab, 0, "put k first --if-absent");
    ctl(&lab, 0, "import --siblings < in");
    assert_eq!(ctl(&lab, 0, "get k --all | sort"), "first\nimported");
    ctl(&lab, 3, "export -b default | dynamo-ctl import -b exact");
}
