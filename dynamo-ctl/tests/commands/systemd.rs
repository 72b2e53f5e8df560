//! Checks that the systemd unit recovers a node after a power failure, without an operator.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Lab, await_until};
use dynamo_transport::{Authority, Subject, Window};
use dynamo_types::id::{ClusterId, NodeId};

/// The text of a systemd unit.
struct Unit(&'static str);

impl Unit {
    const PACKAGED: Self = Self(include_str!("../../../shared/packaging/dynamo-node.service"));

    fn value(&self, name: &str) -> Option<&'static str> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
    }

    /// Whether systemd always restarts a node after this exit status, according to systemd.service(5) and
    /// systemd.unit(5).
    fn restarts_after(&self, code: i32) -> bool {
        let is_wanted = match self.value("Restart") {
            Some("always") => true,
            Some("on-failure") => code != 0,
            _ => false,
        };
        let fatal_statuses = self.value("RestartPreventExitStatus").unwrap_or_default();
        let is_prevented = fatal_statuses.split(' ').any(|prevented| prevented == code.to_string());
        let gives_up = self.value("StartLimitIntervalSec") != Some("0");
        is_wanted && !is_prevented && !gives_up
    }
}

/// A node's directory, laid out as in the manual.
struct Machine {
    lab: Lab,
    authority: Authority,
}

impl Machine {
    fn new() -> Self {
        Self { lab: Lab::new(), authority: Authority::create(ClusterId(7), valid_in(0)).unwrap() }
    }

    fn config(&self, listen: &str, certificate: Window) -> PathBuf {
        let home = self.lab.path();
        let subject = Subject::Node { node: NodeId(1), name: "node-a".parse().unwrap() };
        let issued = self.authority.issue(&subject, certificate).unwrap();
        issued.write(&home.join("node.pem"), &home.join("node.key")).unwrap();
        fs::write(home.join("ca.pem"), self.authority.certificate_pem()).unwrap();
        let text = format!(
            "listen = \"{listen}\"\ndata_dir = \"data\"\npid_file = \"pid\"\n\
             [tls]\nca = \"ca.pem\"\ncert = \"node.pem\"\nkey = \"node.key\"\n"
        );
        let path = home.join("node.toml");
        fs::write(&path, text).unwrap();
        path
    }

    /// Runs a node that is expected to fail at startup, and returns its exit status.
    fn code(&self, config: &Path) -> i32 {
        self.lab.run("dynamo-node", &["run", "--config", config.to_str().unwrap()]).code
    }

    /// Starts a node and waits for its pid file.
    fn start(&self, config: &Path) -> Child {
        let mut node = self.lab.command("dynamo-node");
        node.args(["run", "--config", config.to_str().unwrap()]).stdin(Stdio::null()).stderr(Stdio::null());
        let node = node.spawn().unwrap();
        assert!(await_until(TIMEOUT, || self.lab.path().join("pid").exists()), "it runs");
        node
    }
}

/// A one-day validity period that starts in `hours`.
fn valid_in(hours: u64) -> Window {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let not_before = now - 60 + hours * 3600;
    Window { not_before, not_after: not_before + 24 * 3600 }
}

#[test]
fn systemd_restarts_a_node_after_transient_boot_failures() {
    let unit = Unit::PACKAGED;
    let machine = Machine::new();
    // The clock is an hour behind, so that the certificate is not valid yet.
    let code = machine.code(&machine.config("127.0.0.1:0", valid_in(1)));
    assert!(code == 2 && unit.restarts_after(code), "{code}");
    // The network has not given the machine its address yet.
    let code = machine.code(&machine.config("192.0.2.77:7400", valid_in(0)));
    assert!(code == 4 && unit.restarts_after(code), "{code}");
    // The previous process still holds the lock on the data directory.
    let config = machine.config("127.0.0.1:0", valid_in(0));
    let mut before = machine.start(&config);
    let code = machine.code(&config);
    assert!(code == 3 && unit.restarts_after(code), "{code}");
    before.kill().unwrap();
    before.wait().unwrap();
}

/// systemd never retries a unit whose requirement has failed. See "Implicit Dependencies" in systemd.exec(5).
#[test]
fn the_unit_does_not_require_its_data_disk() {
    for setting in ["Requires", "BindsTo", "RequiresMountsFor", "StateDirectory", "WorkingDirectory"] {
        assert_eq!(Unit::PACKAGED.value(setting), None, "{setting}");
    }
}

#[test]
fn node_notifies_systemd_and_logs_json() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    let path = lab.path().join("notify");
    let config = cluster.node(1).join("node.toml");
    let systemd = UnixDatagram::bind(&path).unwrap();
    // Read continuously, because a full socket would block the node.
    let (sender, messages) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let mut buffer = [0; 4096];
        while systemd
            .recv(&mut buffer)
            .is_ok_and(|length| sender.send(String::from_utf8_lossy(&buffer[..length]).into_owned()).is_ok())
        {
        }
    });
    let await_message = |words: &str| {
        assert!(
            await_until(TIMEOUT, || messages.try_iter().any(|message| message.contains(words))),
            "{words}"
        );
    };
    cluster.terminate(1);
    fs::write(
        &config,
        format!("drain_ms = 200\n{}\n[log]\nformat = \"json\"\n", fs::read_to_string(&config).unwrap()),
    )
    .unwrap();
    let line = format!(
        "(WATCHDOG_PID=$BASHPID exec dynamo-node run --config '{}') >/dev/null 2>log & echo $!",
        config.display()
    );
    let started = lab.shell_in(
        lab.path(),
        &line,
        &[("NOTIFY_SOCKET", path.to_str().unwrap()), ("WATCHDOG_USEC", "1000000")],
    );
    ["STATUS=serving", "READY=1", "WATCHDOG=1"].into_iter().for_each(await_message);
    lab.shell(&format!("kill -HUP {}", started.text())).expect_code(0);
    ["RELOADING=1", "READY=1"].into_iter().for_each(await_message);
    lab.shell(&format!("kill {}", started.text())).expect_code(0);
    await_message("STOPPING=1");
    assert!(await_until(TIMEOUT, || !dynamo_testkit::is_alive(started.text().trim().parse().unwrap())));
    fs::remove_file(cluster.node(1).join("node.key")).unwrap();
    lab.bash(&format!("dynamo-node run --config '{}' 2>>log", config.display())).expect_code(2);
    let log = fs::read_to_string(lab.path().join("log")).unwrap();
    assert!(log.lines().count() > 2, "{log}");
    for line in log.lines() {
        let entry: serde_json::Value = serde_json::from_str(line).expect(line);
        assert!(entry["level"].is_string() && entry["timestamp"].is_string(), "{line}");
    }
}
