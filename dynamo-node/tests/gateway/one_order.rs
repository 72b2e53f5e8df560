//! All writes of a key have one order, through any node and interface, and through planned maintenance.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::sync::{Arc, Barrier, Weak};
use std::thread;

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Cluster, Lab, await_until};
use serde_json::Value;

use crate::fixture::SCRIPTS;

/// The races run in parts, each far below the time limit for a script.
const SHARDS: usize = 12;

#[test]
fn raced_writes_match_a_serial_order_on_redis() {
    let lab = Lab::new();
    lab.require("type python3 redis-cli redis-server");
    let cluster = lab.dev(&["--nodes", "4", "--partitions", "16"]);
    let line = format!("python3 -B '{SCRIPTS}/raced_pairs.py'");
    for shard in (0..SHARDS).map(|shard| format!("{shard}/{SHARDS}")) {
        let environment = [("CLUSTER", cluster.directory().to_str().unwrap()), ("SHARD", &shard)];
        let ran = lab.shell_in(lab.path(), &line, &environment);
        assert_eq!(ran.code, 0, "{}", ran.stderr);
    }
}

struct Client(BufReader<TcpStream>);

impl Client {
    fn connect(cluster: &Cluster, node: usize) -> Self {
        let stream = TcpStream::connect(cluster.gateway(node, "redis")).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        Self(BufReader::new(stream))
    }

    /// The reply as a number; 0 for nil.
    fn ask(&mut self, command: &str) -> Result<usize, String> {
        self.0.get_mut().write_all(format!("{command}\r\n").as_bytes()).unwrap();
        let mut lines = (&mut self.0).lines().map(Result::unwrap);
        let reply = lines.next().unwrap();
        Ok(match reply.split_at(1) {
            (":", number) => number.parse().unwrap(),
            ("$", "-1") => 0,
            ("$", _) => lines.next().unwrap().parse().unwrap(),
            _ => return Err(format!("{command}: {reply}")),
        })
    }

    fn repeat(mut self, command: &str, is_running: &Weak<()>) -> Result<Vec<usize>, String> {
        let mut replies = vec![self.ask(command)?];
        while is_running.strong_count() > 0 {
            replies.push(self.ask(command)?);
        }
        Ok(replies)
    }
}

/// Clients of nodes 1 and 2 draw ids from one key, and increment and collect another.
fn under_load(
    cluster: &mut Cluster,
    [ids, meter]: &[String; 2],
    maintain: impl FnOnce(&mut Cluster),
) -> Result<(), String> {
    let draw = format!("INCR {ids}");
    let add = format!("INCR {meter}");
    let collect = format!("GETSET {meter} 0");
    let work = [(1, &collect), (1, &add), (2, &add), (1, &draw), (2, &draw), (1, &draw), (2, &draw)];
    let clients = work.map(|(node, command)| (Client::connect(cluster, node), command));
    Client::connect(cluster, 1).ask(&collect)?;
    let started = &Barrier::new(clients.len() + 1);
    let [collected, added_1, added_2, drawn @ ..] = thread::scope(|scope| {
        // A panic drops it too, which stops the clients.
        let running = Arc::new(());
        let threads = clients.map(|(client, command)| {
            let is_running = Arc::downgrade(&running);
            scope.spawn(move || {
                started.wait();
                client.repeat(command, &is_running)
            })
        });
        started.wait();
        maintain(cluster);
        drop(running);
        threads.map(|thread| thread.join().unwrap())
    });
    let collected = collected?.iter().sum::<usize>() + Client::connect(cluster, 1).ask(&collect)?;
    let added = added_1?.len() + added_2?.len();
    let drawn = drawn.into_iter().collect::<Result<Vec<_>, _>>()?.concat();
    let repeated = drawn.len() - BTreeSet::from_iter(&drawn).len();
    (repeated == 0 && collected == added).then_some(()).ok_or_else(|| {
        format!(
            "{repeated} of {} ids were repeated, and {collected} of {added} increments collected",
            drawn.len()
        )
    })
}

fn json(lab: &Lab, line: &[&str]) -> Value {
    serde_json::from_slice(&lab.ctl(&[line, &["-o", "json"]].concat()).expect_code(0).stdout).unwrap()
}

/// Two keys, chosen by the output of `ring owners`.
fn find_keys(lab: &Lab, is_wanted: impl Fn(&Value) -> bool) -> [String; 2] {
    let all = (0..1000).map(|number| format!("key:{number}"));
    let mut keys = all.filter(|key| is_wanted(&json(lab, &["ring", "owners", "-b", "redis-0", key])));
    [(); 2].map(|()| keys.next().unwrap())
}

/// Commits a change of the ring, under load on keys whose first owner changes.
fn change_ring(lab: &Lab, cluster: &mut Cluster, verb: &str, node: &str) -> Result<(), String> {
    assert!(await_until(TIMEOUT, || lab.ctl(&["node", verb, node]).code == 0), "{node} cannot {verb}");
    let diff = json(lab, &["plan", "diff"]);
    let keys = find_keys(lab, |owners| {
        let mut moves = diff["items"].as_array().unwrap().iter();
        moves
            .any(|moved| moved["partition"] == owners["partition"] && moved["before"][0] != moved["after"][0])
    });
    under_load(cluster, &keys, |_| drop(lab.commit_plan(&["--wait"])))
}

#[test]
fn maintenance_repeats_no_id_and_loses_no_increment() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "16"]);
    Client::connect(&cluster, 1).ask("INCR creates-the-bucket").unwrap();
    let keys = find_keys(&lab, |owners| owners["items"][0]["name"] == "node-3");
    let restart = under_load(&mut cluster, &keys, |cluster| {
        for _ in 0..2 {
            lab.ctl(&["node", "drain", "node-3", "--timeout", "50s"]).expect_code(0);
            cluster.terminate(3);
            cluster.restart(3);
            lab.await_health();
        }
    });
    cluster.add(None);
    let join = change_ring(&lab, &mut cluster, "join", "node-4");
    let decommission = change_ring(&lab, &mut cluster, "leave", "node-3");
    assert_eq!(
        [restart, join, decommission],
        [Ok(()), Ok(()), Ok(())],
        "in a restart, a join and a decommission"
    );
}
