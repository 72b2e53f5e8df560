//! Deployment and routine care: the cluster file, renewal, rolling restarts and backups in S3.

mod apply;
mod restart_faults;
mod s3;
mod s3_server;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;

use dynamo_client::{Client, GetOptions, Key, Profiles, PutOptions, Value};
use dynamo_ctl::manual::FIRST_CLUSTER;
use dynamo_testkit::transcript::steps;

use self::s3_server::S3Server;
use crate::fake_hosts::{FakeHosts, PACKAGING};
use crate::shape_registry::ShapeRegistry;

const RESTART: &str =
    r#"dynamo-ctl node restart --command 'ssh "root@$NODE_HOST" systemctl restart dynamo-node'"#;

/// Each node's certificate serial number and process id.
fn processes(hosts: &FakeHosts) -> Vec<(String, String)> {
    let of = |machine| {
        let serial = hosts.expect(machine, 0, "dynamo-ctl cert inspect etc/dynamo/node.pem --jq .serial");
        (serial.text().to_owned(), hosts.expect(machine, 0, "cat node.pid").text().to_owned())
    };
    ["a", "b", "c", "d"].map(of).into()
}

/// Writes and reads new keys through one client until told to stop. Returns their number, and panics if a request fails.
fn load(hosts: &FakeHosts, stop: &AtomicBool) -> usize {
    let profiles = Profiles::load(Some(&hosts.lab.config_home().join("dynamo/config.toml"))).unwrap();
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let client = Client::connect(&profiles.get(&"first".parse().unwrap()).unwrap()).await.unwrap();
        let bucket = "default".parse().unwrap();
        let mut written = 0;
        while !stop.load(Relaxed) {
            let key = Key::new(format!("load:{written}")).unwrap();
            let value = Value::from("kept");
            client.put(&bucket, &key, value.clone(), &PutOptions::default()).await.unwrap();
            let got = client.get(&bucket, &key, &GetOptions::default()).await.unwrap();
            assert_eq!(got.siblings.first().and_then(|sibling| sibling.value.clone()), Some(value));
            written += 1;
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
        written
    })
}

/// Stops the load even if the test fails.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

#[test]
fn a_cluster_is_set_up_twice_maintained_under_load_and_restored_from_s3() {
    let hosts = FakeHosts::new();
    let page = steps(FIRST_CLUSTER);
    page.iter().for_each(|step| hosts.follow(step));
    let first = processes(&hosts);
    page.iter().for_each(|step| hosts.follow(step));
    assert_eq!(processes(&hosts), first, "repeating the page replaced a certificate or restarted a node");

    let stop = AtomicBool::new(false);
    let mut shapes = ShapeRegistry::open();
    let written = thread::scope(|scope| {
        let writer = scope.spawn(|| load(&hosts, &stop));
        let stopping = Stop(&stop);
        shapes.record_document(
            "cert renew --nodes",
            &hosts.admin(0, "dynamo-ctl cert renew --nodes --dir authority -o json"),
        );
        shapes.record_document("node restart", &hosts.admin(0, &format!("{RESTART} -o json")));
        drop(stopping);
        writer.join().unwrap()
    });
    shapes.close(|_| false);
    let renewed = processes(&hosts);
    assert!(
        written > 0 && first.iter().zip(&renewed).all(|(old, new)| old.0 != new.0 && old.1 != new.1),
        "{renewed:?}"
    );
    hosts.admin(0, "ssh root@192.0.2.1 dynamo-node install - < bundles/node-a.bundle");
    assert_eq!(processes(&hosts), renewed, "an old bundle undid the renewal");

    let s3 = S3Server::start(&hosts.lab);
    hosts.admin(0, "dynamo-ctl put --bucket sessions ada open");
    hosts.admin(0, "dynamo-ctl cert issue --dir authority --role reader --name backup --out backup");
    hosts.admin(0, "dynamo-ctl --config backup/config.toml profile add first --cert backup/backup.pem --address 192.0.2.1:7400");
    let unit = std::fs::read_to_string(format!("{PACKAGING}/dynamo-backup.service")).unwrap();
    let keep = unit.split("BACKUP_KEEP=").nth(1).unwrap().split('"').next().unwrap();
    for line in unit.lines().filter_map(|line| line.strip_prefix("ExecStart=")) {
        hosts.admin(0, &format!("{} export DYNAMO_CONFIG=backup/config.toml BACKUP_URL=s3://backups/first BACKUP_KEEP='{keep}'; {line}", s3.exports));
    }
    ["a", "b", "c", "d"].iter().for_each(|machine| {
        _ = hosts.expect(machine, 0, "systemctl disable --now dynamo-node && rm -r etc var");
    });
    page.iter()
        .filter(|step| step.command.contains("dynamo-node install"))
        .for_each(|step| hosts.follow(step));
    hosts.admin(0, "dynamo-ctl apply cluster.toml --yes");
    hosts.admin(4, "dynamo-ctl get greeting");
    hosts.admin(0, &format!("{} dynamo-ctl restore s3://backups/first", s3.exports));
    assert_eq!(hosts.admin(0, "dynamo-ctl keys --prefix load: -o name").text().lines().count(), written);
    assert_eq!(
        hosts.admin(0, "dynamo-ctl get greeting && dynamo-ctl get --bucket sessions ada").text(),
        "helloopen"
    );
}
