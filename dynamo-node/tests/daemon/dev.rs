//! End-to-end tests of `dynamo-node dev`, with real programs in a temporary home directory.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Stdio};

use dynamo_client::{Client, GetOptions, Profile, Profiles, PutOptions};
use dynamo_ops::Observer;
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Cluster, Lab, await_until, is_alive};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::control::Query;
use dynamo_types::wire::node::NodeReport;
use rustix::process::{Pid, Signal, kill_process};

/// A blocking client and observer.
struct User {
    runtime: tokio::runtime::Runtime,
    client: Client,
    observer: Observer,
    bucket: Name,
}

impl User {
    fn of(lab: &Lab, cluster: &Cluster) -> Self {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let profile = profile(lab, cluster.profile());
        let (client, observer) = runtime.block_on(async {
            (Client::connect(&profile).await.unwrap(), Observer::connect(&profile).await.unwrap())
        });
        Self { runtime, client, observer, bucket: "default".parse().unwrap() }
    }

    fn put(&self, key: &str, value: &str) {
        let put = async {
            let key = Key::new(key.to_owned()).unwrap();
            let value = Value::from(value.to_owned());
            self.client.put(&self.bucket, &key, value, &PutOptions::default()).await
        };
        self.runtime.block_on(put).unwrap();
    }

    fn get(&self, key: &str) -> Vec<String> {
        let get = async {
            let key = Key::new(key.to_owned()).unwrap();
            self.client.get(&self.bucket, &key, &GetOptions::default()).await
        };
        let got = self.runtime.block_on(get).unwrap();
        let values = got.siblings.into_iter().filter_map(|sibling| sibling.value);
        values.map(|value| String::from_utf8(value.as_bytes().to_vec()).unwrap()).collect()
    }

    /// Whether a node, counted from 1, responds and has caught up.
    fn is_caught_up(&self, cluster: &Cluster, n: usize) -> bool {
        let status = self
            .runtime
            .block_on(self.observer.fetch::<NodeReport>(cluster.addresses()[n - 1], &Query::Status));
        status.is_ok_and(|status| {
            status.partitions_owned > 0 && status.partitions_compared == status.partitions_owned
        })
    }
}

/// A running `dynamo-node dev --join`.
struct ExtraNode {
    dev: Child,
    /// Its standard output after the `ready` line.
    stdout_lines: BufReader<ChildStdout>,
    profile: String,
    node: String,
    address: SocketAddr,
}

impl ExtraNode {
    fn start(lab: &Lab, arguments: &[&str]) -> Self {
        let mut dev = lab.command("dynamo-node");
        dev.args(["dev", "--join"]).args(arguments).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut dev = dev.spawn().unwrap();
        let mut stdout_lines = BufReader::new(dev.stdout.take().unwrap());
        let mut line = String::new();
        stdout_lines.read_line(&mut line).unwrap();
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        let ["ready", profile, node, address] = words.iter().map(String::as_str).collect::<Vec<_>>()[..]
        else {
            panic!("{line}");
        };
        let profile = profile.to_owned();
        let node = node.to_owned();
        let address = address.parse().unwrap();
        Self { dev, stdout_lines, profile, node, address }
    }

    /// Sends SIGINT, and returns the output after the `ready` line.
    fn stop(mut self) -> String {
        send(i32::try_from(self.dev.id()).unwrap(), Signal::INT);
        let mut rest = String::new();
        self.stdout_lines.read_to_string(&mut rest).unwrap();
        assert_eq!(self.dev.wait().unwrap().code(), Some(0));
        rest
    }

    fn id(&self, user: &User) -> NodeId {
        user.runtime.block_on(user.observer.whoami(self.address)).unwrap().node
    }
}

fn profiles(lab: &Lab) -> Profiles {
    Profiles::load(Some(&lab.config_home().join("dynamo/config.toml"))).unwrap()
}

fn profile(lab: &Lab, name: &str) -> Profile {
    profiles(lab).get(&name.parse().unwrap()).unwrap()
}

fn send(pid: i32, signal: Signal) {
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o777
}

/// Covers the whole life cycle in one test, since each step needs the previous one.
#[test]
fn a_cluster_serves_through_a_crash_stops_and_comes_back_with_its_data() {
    let lab = Lab::on_disk();
    let mut cluster = lab.dev(&[]);
    assert_eq!(cluster.profile(), "dev");
    assert_eq!(cluster.addresses().len(), 3);
    assert_eq!(profiles(&lab).current(), Some(&"dev".parse().unwrap()));
    assert_eq!(mode(cluster.directory()), 0o700);
    assert_eq!(mode(&cluster.node(1)), 0o700);
    assert_eq!(mode(&cluster.node(1).join("node.key")), 0o600);

    let user = User::of(&lab, &cluster);
    user.put("cart:42", "milk");
    assert_eq!(user.get("cart:42"), ["milk"]);

    let refused = lab.run("dynamo-node", &["dev"]).expect_code(3);
    assert!(refused.stderr.contains(&format!("pid {}", cluster.dev_pid())), "{}", refused.stderr);
    assert!(refused.stderr.contains("profile `dev`"), "{}", refused.stderr);

    cluster.kill9(3);
    assert!(
        await_until(TIMEOUT, || cluster.stderr_text().contains("node-3 was killed by signal 9")),
        "{}",
        cluster.stderr_text()
    );
    let again = format!("run --config {}", cluster.node(3).join("node.toml").display());
    assert!(cluster.stderr_text().contains(&again), "{}", cluster.stderr_text());
    for n in 0..20 {
        user.put(&format!("while-down:{n}"), "bread");
        assert_eq!(user.get(&format!("while-down:{n}")), ["bread"]);
    }

    cluster.restart(3);
    assert!(await_until(TIMEOUT, || user.is_caught_up(&cluster, 3)), "{}", cluster.log(3));

    let pids = [1, 2, 3].map(|n| cluster.pid(n));
    let addresses = cluster.addresses().to_vec();
    let nodes = [1, 2, 3].map(|n| cluster.node(n));
    cluster.stop().expect_code(0);
    assert!(
        pids.iter().all(|pid| !is_alive(*pid)),
        "a node was left behind, the one restarted by hand perhaps"
    );
    assert!(nodes.iter().all(|node| !node.join("pid").exists()));

    let refused = lab.run("dynamo-node", &["dev", "--nodes", "5"]).expect_code(2);
    assert!(
        refused.stderr.contains("created with --nodes 3") && refused.stderr.contains("--clean"),
        "{}",
        refused.stderr
    );

    let cluster = lab.dev(&["--nodes", "3"]);
    assert_eq!(cluster.addresses(), addresses);
    let user = User::of(&lab, &cluster);
    assert_eq!(user.get("cart:42"), ["milk"]);
    assert_eq!(user.get("while-down:7"), ["bread"]);
    cluster.stop().expect_code(0);

    let cluster = lab.dev(&["--clean", "--nodes", "1"]);
    assert_eq!(cluster.addresses().len(), 1);
    assert_eq!(User::of(&lab, &cluster).get("cart:42"), Vec::<String>::new());
}

#[test]
fn suggested_commands_work() {
    let lab = Lab::on_disk();
    for program in ["dynamo-ctl", "dynamo-top"] {
        assert!(lab.bin(program).is_file());
    }
    let cluster = lab.dev(&[]);
    let proposed = |words: &str| -> String {
        let find =
            || cluster.stdout_lines().into_iter().find(|line| line.starts_with("  ") && line.contains(words));
        assert!(await_until(TIMEOUT, || find().is_some()), "{words} in {:?}", cluster.stdout_lines());
        find().unwrap()
    };
    lab.shell(&proposed("dynamo-ctl put")).expect_code(0);
    assert_eq!(lab.shell(&proposed("dynamo-ctl get")).expect_code(0).stdout, b"milk");
    assert!(lab.shell(&proposed("dynamo-ctl status")).expect_code(0).text().contains("node-3"));
    let looked = lab.shell(&format!("{} --batch -n 1", proposed("dynamo-top"))).expect_code(0);
    assert!(looked.text().contains("3 of 3 nodes up"), "{}", looked.text());

    let victim = cluster.pid(3);
    lab.shell(&proposed("kill -9")).expect_code(0);
    assert!(await_until(TIMEOUT, || !is_alive(victim)));
    assert_eq!(lab.ctl(&["get", "cart:42"]).expect_code(0).stdout, b"milk");
    lab.ctl_with_stdin(&["put", "cart:43", "-"], b"bread").expect_code(0);
    assert_eq!(lab.ctl(&["get", "cart:43"]).expect_code(0).stdout, b"bread");
    cluster.stop().expect_code(0);
}

#[test]
fn paused_node_blocks_neither_requests_nor_shutdown() {
    let lab = Lab::on_disk();
    let cluster = lab.dev(&["--name", "frozen"]);
    assert_eq!(cluster.profile(), "dev-frozen");
    let user = User::of(&lab, &cluster);
    user.put("k", "v");
    cluster.freeze(2);
    user.put("k2", "v2");
    assert_eq!(user.get("k"), ["v"]);
    cluster.thaw(2);
    assert!(await_until(TIMEOUT, || user.is_caught_up(&cluster, 2)), "{}", cluster.log(2));
    cluster.freeze(2);
    let pid = cluster.pid(2);
    cluster.stop().expect_code(0);
    assert!(!is_alive(pid));
}

#[test]
fn orphaned_nodes_are_stopped_by_the_next_run() {
    let lab = Lab::on_disk();
    let cluster = lab.dev(&[]);
    User::of(&lab, &cluster).put("k", "v");
    let left = [1, 2, 3].map(|n| cluster.pid(n));
    send(cluster.dev_pid(), Signal::KILL);
    assert!(await_until(TIMEOUT, || !is_alive(cluster.dev_pid())));
    let again = lab.dev(&[]);
    assert!(await_until(TIMEOUT, || left.iter().all(|pid| !is_alive(*pid))));
    assert_eq!(User::of(&lab, &again).get("k"), ["v"]);
}

#[test]
fn startup_failure_shows_the_nodes_error() {
    let lab = Lab::on_disk();
    let cluster = lab.dev(&["--nodes", "2"]);
    let address = cluster.addresses()[1];
    let file = cluster.node(2).join("node.toml");
    cluster.stop().expect_code(0);

    let taken = UdpSocket::bind(address).unwrap();
    let refused = lab.run("dynamo-node", &["dev"]).expect_code(4);
    assert!(refused.stderr.contains(&address.to_string()), "{}", refused.stderr);
    drop(taken);

    let good = fs::read_to_string(&file).unwrap();
    fs::write(&file, good.replacen("listen", "lissten", 1)).unwrap();
    let failed = lab.run("dynamo-node", &["dev"]).expect_code(1);
    assert!(failed.stderr.contains("node-2 exited with status 2"), "{}", failed.stderr);
    assert!(failed.stderr.contains("unknown key `lissten`"), "{}", failed.stderr);
    assert_eq!(failed.stdout, b"");
}

#[test]
fn foreign_directories_and_profiles_are_preserved() {
    let lab = Lab::on_disk();
    let precious = lab.path().join("precious");
    fs::create_dir(&precious).unwrap();
    fs::write(precious.join("thesis.tex"), "").unwrap();
    for flags in [&["dev", "--clean", "--dir", "precious"][..], &["dev", "--dir", "precious"]] {
        let refused = lab.run("dynamo-node", flags).expect_code(3);
        assert!(refused.stderr.contains("was not created by `dynamo-node dev`"), "{}", refused.stderr);
    }
    assert!(precious.join("thesis.tex").exists());

    let cluster = lab.dev(&["--nodes", "1", "--dir", "a/x"]);
    assert_eq!(cluster.profile(), "dev-x");
    let refused = lab.run("dynamo-node", &["dev", "--nodes", "1", "--dir", "b/x"]).expect_code(2);
    assert!(refused.stderr.contains("the profile `dev-x` belongs to"), "{}", refused.stderr);
}

#[test]
fn production_profile_stays_current() {
    let lab = Lab::on_disk();
    let file = lab.config_home().join("dynamo/config.toml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(
        &file,
        "current = \"prod\"\n[profile.prod]\naddresses = [\"10.0.0.1:7000\"]\nca = \"ca.pem\"\n",
    )
    .unwrap();
    let cluster = lab.dev(&["--nodes", "1"]);
    assert_eq!(profiles(&lab).current(), Some(&"prod".parse().unwrap()));
    assert_eq!(profiles(&lab).iter().count(), 2);
    let names_it = || cluster.stdout_lines().iter().any(|line| line.contains("dynamo-ctl --profile dev put"));
    assert!(await_until(TIMEOUT, names_it), "{:?}", cluster.stdout_lines());
}

#[test]
fn extra_nodes_start_stop_and_resume_independently() {
    let lab = Lab::on_disk();
    let refused = lab.run("dynamo-node", &["dev", "--join"]).expect_code(3);
    assert!(refused.stderr.contains("there is no development cluster in"), "{}", refused.stderr);

    let cluster = lab.dev(&["--nodes", "2", "--partitions", "16"]);
    let user = User::of(&lab, &cluster);
    let three = ExtraNode::start(&lab, &["--zone", "b"]);
    let node = three.node.clone();
    let address = three.address;
    let id = three.id(&user);
    assert_eq!((node.as_str(), three.profile.as_str()), ("node-3", "dev"));
    let file = fs::read_to_string(cluster.node(3).join("node.toml")).unwrap();
    let seeds: Vec<_> = cluster.addresses().iter().map(|address| format!("\"{address}\"")).collect();
    assert!(
        file.contains(&format!("seeds = [{}]", seeds.join(", "))) && file.contains("zone = \"b\""),
        "{file}"
    );
    let linked = || cluster.log(3).lines().filter(|line| line.contains(" peer connected ")).count() == 2;
    assert!(await_until(TIMEOUT, linked), "{}", cluster.log(3));
    let four = ExtraNode::start(&lab, &[]);
    assert_eq!(four.node, "node-4");
    let refused = lab.run("dynamo-node", &["dev", "--join=node-3"]).expect_code(3);
    assert!(refused.stderr.contains("node-3 is already running (pid"), "{}", refused.stderr);
    let refused = lab.run("dynamo-node", &["dev", "--join=node-1"]).expect_code(2);
    assert!(refused.stderr.contains("node-1 to node-2"), "{}", refused.stderr);

    let stdout_lines = three.stop();
    assert!(stdout_lines.contains("dynamo-ctl node join node-3 --wait\n"), "{stdout_lines}");
    assert!(!cluster.node(3).join("pid").exists());
    user.put("k", "v");
    let refused = lab.run("dynamo-node", &["dev", "--join=node-3", "--zone", "c"]).expect_code(2);
    assert!(refused.stderr.contains("created in zone `b`"), "{}", refused.stderr);
    let five = ExtraNode::start(&lab, &["--new"]);
    assert_eq!(five.node, "node-5");
    let again = ExtraNode::start(&lab, &[]);
    assert_eq!((again.node.as_str(), again.address, again.id(&user)), ("node-3", address, id));

    // `dev --join` fails when its node dies.
    send(cluster.pid(4), Signal::KILL);
    let ExtraNode { mut dev, .. } = four;
    assert_eq!(dev.wait().unwrap().code(), Some(1));

    // Stopping `dev` leaves the added nodes running.
    let pids = [3, 5].map(|n| cluster.pid(n));
    send(cluster.dev_pid(), Signal::TERM);
    assert!(await_until(TIMEOUT, || [1, 2].iter().all(|n| !cluster.node(*n).join("pid").exists())));
    assert!(pids.iter().all(|pid| is_alive(*pid)));
    five.stop();
    let stdout_lines = again.stop();
    assert!(stdout_lines.contains("node-3 is waiting"), "{stdout_lines}");
    cluster.stop().expect_code(0);
    let refused = lab.run("dynamo-node", &["dev", "--join"]).expect_code(1);
    assert!(refused.stderr.contains("is not running"), "{}", refused.stderr);

    // `dev` starts every node that has a directory, whether or not it has joined.
    fs::remove_dir_all(lab.state_home().join("dynamo/dev/node-5")).unwrap();
    let cluster = lab.dev(&[]);
    assert_eq!(cluster.addresses().len(), 4);
    assert!([1, 2, 3, 4].iter().all(|n| is_alive(cluster.pid(*n))));
    assert_eq!(User::of(&lab, &cluster).get("k"), ["v"]);
    let five = ExtraNode::start(&lab, &[]);
    assert_eq!(five.node, "node-5");
    five.stop();
    cluster.stop().expect_code(0);
}

#[test]
fn zones_are_cut_and_healed_and_survive_a_restart_with_an_extra_node() {
    let lab = Lab::new();
    // Longer than a socket address can be.
    let directory = format!("{}/wide", "d".repeat(120));
    let select = ["--dir", &directory];
    let dev = |arguments: &[&str]| lab.run("dynamo-node", &[&["dev"], arguments, &select].concat());
    let cluster =
        lab.dev(&[&select[..], &["--zones", "3", "--latency", "5ms", "--partitions", "16"]].concat());
    assert!(await_until(TIMEOUT, || cluster.stdout_lines().iter().any(|line| line.starts_with("Ctrl-C"))));
    let stdout_lines = cluster.stdout_lines();
    let paste = |verb: &str| {
        let line = stdout_lines.iter().find(|line| line.contains(verb)).unwrap();
        lab.shell(line).expect_code(0).text().to_owned()
    };
    let all_three = ["put", "k", "v", "--w", "3"];

    assert!(paste(" cut c ").contains("cut off"));
    assert_ne!(lab.ctl(&[&all_three[..], &["--timeout", "2s"]].concat()).code, 0);
    assert!(dev(&["cut", "x"]).expect_code(2).stderr.contains("the zones are a, b, c"));
    dev(&["--clean", "heal"]).expect_code(2);
    assert!(!paste(" heal ").contains("cut off"));
    assert!(await_until(TIMEOUT, || lab.ctl(&all_three).code == 0));
    assert!(cluster.bytes_between_zones() > 0);

    let four = ExtraNode::start(&lab, &[&select[..], &["--zone", "b"]].concat());
    let address = four.address;
    assert!(await_until(TIMEOUT, || lab.ctl(&["node", "list"]).text().contains(&address.to_string())));
    four.stop();
    cluster.cut("b");
    cluster.stop().expect_code(0);
    assert!(dev(&["zones"]).expect_code(1).stderr.contains("is not running"));
    // A refused --clean keeps the data.
    dev(&["--clean", "--zones", "4", "--nodes", "3"]).expect_code(2);

    let cluster = lab.dev(&[&select[..], &["--latency", "1ms"]].concat());
    let zones = dev(&["zones"]).expect_code(0).text().to_owned();
    assert!(zones.contains("node-2, node-4") && zones.contains("1 ms one way"), "{zones}");
    assert!(!zones.contains("cut off"), "{zones}");
    let user = User::of(&lab, &cluster);
    assert!(user.get("k").contains(&"v".to_owned()));
    assert!(await_until(TIMEOUT, || user.runtime.block_on(user.observer.whoami(address)).is_ok()));
}

#[test]
fn signal_during_startup_exits_cleanly() {
    let lab = Lab::on_disk();
    let mut dev = lab.command("dynamo-node");
    let mut dev = dev.args(["dev", "--base-port", "0"]).stdin(Stdio::null()).spawn().unwrap();
    let node = lab.state_home().join("dynamo/dev/node-1");
    assert!(await_until(TIMEOUT, || node.join("log").exists()));
    send(i32::try_from(dev.id()).unwrap(), Signal::TERM);
    let mut ended = None;
    assert!(await_until(TIMEOUT, || {
        ended = dev.try_wait().unwrap();
        ended.is_some()
    }));
    assert_eq!(ended.unwrap().code(), Some(0));
    assert!(!node.join("pid").exists());
}

#[test]
fn wiped_extra_member_is_not_reported_as_waiting() {
    let lab = Lab::on_disk();
    let cluster = lab.dev(&["--partitions", "16"]);
    let four = ExtraNode::start(&lab, &[]);
    assert!(await_until(TIMEOUT, || lab.ctl(&["node", "join", "node-4"]).code == 0));
    lab.ctl(&["plan", "commit", "--yes"]).expect_code(0);
    four.stop();
    fs::remove_dir_all(cluster.node(4).join("data")).unwrap();
    let stdout_lines = ExtraNode::start(&lab, &[]).stop();
    assert!(stdout_lines.contains("node-4 is a member"), "{stdout_lines}");
}

#[test]
fn the_version_subcommand_and_flag_print_the_same_line() {
    let lab = Lab::new();
    for spelling in ["version", "--version"] {
        let output = lab.run("dynamo-node", &[spelling]).expect_code(0);
        assert_eq!(output.text().trim_end(), concat!("dynamo-node ", env!("CARGO_PKG_VERSION")));
    }
}
