//! The systemd unit of `dynamo-first-cluster(7)`: with it a machine comes back from a power cut, and nobody has to be there.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use dynamo_ctl::packaging::FIRST_CLUSTER;
use dynamo_testkit::patience::PATIENCE;
use dynamo_testkit::{Lab, await_until};
use dynamo_transport::{Authority, Subject, Window};
use shared::id::{ClusterId, NodeId};

/// What systemd reads of the page.
struct Unit(&'static str);

impl Unit {
    fn of_the_page() -> Self {
        let (_, unit) = FIRST_CLUSTER.split_once("```ini\n").unwrap();
        Self(unit.split_once("```").unwrap().0)
    }

    fn value(&self, name: &str) -> Option<&'static str> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
    }

    /// Whether a node that ended so is started again, however often that was so before: as systemd.service(5) and
    /// systemd.unit(5) have it.
    fn starts_again_after(&self, code: i32) -> bool {
        let is_wanted = match self.value("Restart") {
            Some("always") => true,
            Some("on-failure") => code != 0,
            _ => false,
        };
        let ends_for_good = self.value("RestartPreventExitStatus").unwrap_or_default();
        let is_prevented = ends_for_good.split(' ').any(|prevented| prevented == code.to_string());
        let gives_up = self.value("StartLimitIntervalSec") != Some("0");
        is_wanted && !is_prevented && !gives_up
    }
}

/// A node's folder, as the page makes it.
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

    /// How a start ends that cannot succeed now.
    fn code(&self, config: &Path) -> i32 {
        self.lab.run("dynamo-node", &["run", "--config", config.to_str().unwrap()]).code
    }

    /// A start that succeeds.
    fn start(&self, config: &Path) -> Child {
        let mut node = self.lab.command("dynamo-node");
        node.args(["run", "--config", config.to_str().unwrap()]).stdin(Stdio::null()).stderr(Stdio::null());
        let node = node.spawn().unwrap();
        assert!(await_until(PATIENCE, || self.lab.path().join("pid").exists()), "it runs");
        node
    }
}

/// A certificate of a day that begins in so many hours.
fn valid_in(hours: u64) -> Window {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    let not_before = now - 60 + hours * 3600;
    Window { not_before, not_after: not_before + 24 * 3600 }
}

#[test]
fn what_passes_by_itself_after_a_power_cut_does_not_keep_a_node_down() {
    let (unit, machine) = (Unit::of_the_page(), Machine::new());
    // The clock is an hour behind, so that the certificate is not valid yet.
    let code = machine.code(&machine.config("127.0.0.1:0", valid_in(1)));
    assert!(code == 2 && unit.starts_again_after(code), "{code}");
    // The network has not given the machine its address yet.
    let code = machine.code(&machine.config("192.0.2.77:7400", valid_in(0)));
    assert!(code == 4 && unit.starts_again_after(code), "{code}");
    // A process that is on its way out still has the folder.
    let config = machine.config("127.0.0.1:0", valid_in(0));
    let mut before = machine.start(&config);
    let code = machine.code(&config);
    assert!(code == 3 && unit.starts_again_after(code), "{code}");
    before.kill().unwrap();
    before.wait().unwrap();
}
