//! A cluster with the threads and shards of a 32-core machine, whose data is not in memory.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use dynamo_testkit::machine::{Machine, set_disk_slow};
use dynamo_testkit::{Cluster, Lab};

const KEYS: usize = 1200;
const CLIENTS: usize = 12;

/// Long keys, and a block for each value, give even this small table an index that no shard of the cache could hold whole.
fn key(number: usize) -> String {
    format!("{number:0200}")
}

fn value(number: usize, version: &str) -> String {
    format!("{version}{number:04200}")
}

/// Sends a command for each number, concurrently through all nodes, and compares its reply.
fn expect_replies(cluster: &Cluster, numbers: Range<usize>, exchange: impl Fn(usize) -> [String; 2] + Sync) {
    thread::scope(|threads| {
        for client in 0..CLIENTS {
            let exchanges = numbers.clone().skip(client).step_by(CLIENTS).map(&exchange);
            let stream = TcpStream::connect(cluster.gateway(1 + client % 3, "redis")).unwrap();
            threads.spawn(move || {
                let mut lines = BufReader::new(&stream).lines().map(Result::unwrap);
                for [command, reply] in exchanges {
                    (&stream).write_all(format!("{command}\r\n").as_bytes()).unwrap();
                    reply.lines().for_each(|line| assert_eq!(lines.next().unwrap(), line));
                }
            });
        }
    });
}

fn set(cluster: &Cluster, numbers: Range<usize>, version: &str) {
    expect_replies(cluster, numbers, |n| [format!("SET {} {}", key(n), value(n, version)), "+OK".to_owned()]);
}

fn get(cluster: &Cluster, numbers: Range<usize>, version: &str) {
    expect_replies(cluster, numbers, |n| {
        let value = value(n, version);
        [format!("GET {}", key(n)), format!("${}\n{value}", value.len())]
    });
}

/// The bytes that `work` makes the store's readers read, and those of its shards and writer, on all nodes.
fn bytes_read(cluster: &Cluster, work: impl FnOnce()) -> [usize; 2] {
    let sample = |task: &Path| {
        let [name, io] = ["comm", "io"].map(|file| fs::read_to_string(task.join(file)).ok());
        Some((task.to_owned(), (name?, io?.split_whitespace().nth(1)?.parse().ok()?)))
    };
    let threads = || -> BTreeMap<PathBuf, (String, usize)> {
        let tasks = (1..=3).flat_map(|n| fs::read_dir(format!("/proc/{}/task", cluster.pid(n))).unwrap());
        tasks.filter_map(|task| sample(&task.ok()?.path())).collect()
    };
    let before = threads();
    work();
    let after = threads();
    let sum = |prefix: &str| -> usize {
        let named = after.iter().filter(|(_, (name, _))| name.starts_with(prefix));
        named.map(|(task, (_, bytes))| bytes - before.get(task).map_or(0, |(_, bytes)| *bytes)).sum()
    };
    let shared = ["store-shard", "store-writer"];
    assert!(
        shared.iter().all(|prefix| after.values().any(|(name, _)| name.starts_with(prefix))),
        "{after:?}"
    );
    [sum("store-read"), shared.map(sum).iter().sum()]
}

#[test]
fn only_readers_wait_for_the_disk_with_32_processors() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    // Its tables leave level 0, where indexes are pinned.
    cluster.reconfigure(1, "[tls]", "[store]\nmemtable_bytes = '1MiB'\n[tls]");
    lab.await_health();
    set(&cluster, 0..KEYS, "old");

    let machine = Machine { processors: 32, read_latency: Duration::from_millis(1), ..Machine::default() };
    let environment = machine.environment(lab.path()).unwrap();
    let mut environment: Vec<_> = environment.iter().map(|(name, value)| (*name, value.as_str())).collect();
    environment.push(("DYNAMO_NODE_STORE_CACHE_BYTES", "16MiB"));
    // This file keeps the nodes small.
    fs::remove_file(cluster.directory().join("dev.toml")).unwrap();
    let check =
        lab.shell_in(&cluster.node(1), "dynamo-node check --config node.toml", &environment).expect_code(0);
    assert!(check.text().contains("8 for store shards, 8 for compaction"), "{check:?}");
    for n in 1..=3 {
        // A restart empties the caches and causes a flush.
        cluster.terminate(n);
        cluster.restart_with(n, &environment);
    }
    lab.await_health();
    set_disk_slow(lab.path(), true).unwrap();

    let [readers, shared] = bytes_read(&cluster, || get(&cluster, 0..300, "old"));
    assert!(readers + shared < 300 * 32 * 1024, "300 GETs read {readers} + {shared} bytes");
    assert!(shared < readers / 20, "GETs: readers read {readers} bytes, shared threads {shared}");

    let [readers, shared] = bytes_read(&cluster, || set(&cluster, 300..600, "new"));
    assert!(shared < readers / 20, "overwrites: readers read {readers} bytes, shared threads {shared}");

    let [_, shared] = bytes_read(&cluster, || {
        thread::scope(|threads| {
            threads.spawn(|| set(&cluster, 600..750, "new"));
            threads.spawn(|| get(&cluster, 750..900, "old"));
            let listing = lab.ctl(&["keys", "--bucket", "redis-0"]).expect_code(0);
            let mut listed: Vec<_> = listing.text().lines().collect();
            listed.sort_unstable();
            assert_eq!(listed, (0..KEYS).map(key).collect::<Vec<_>>());
        });
    });
    assert!(shared < 16 * 1024, "beside a listing, shared threads read {shared} bytes");
    get(&cluster, 300..750, "new");
}
