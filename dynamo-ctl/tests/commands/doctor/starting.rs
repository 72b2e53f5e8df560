//! A node starts without DNS if it can, and `doctor` quotes a node that cannot start.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Stdio};

use dynamo_ops::findings::Check;
use dynamo_testkit::{await_until, wait::TIMEOUT};

use super::fixture::Fixture;

#[test]
fn doctor_quotes_the_error_of_a_node_that_exits() {
    let mut fixture = Fixture::new("8", "");
    let home = fixture.cluster.node(3);
    assert!(await_until(TIMEOUT, || home.join("node.peers").exists()));
    fixture.cluster.terminate(3);
    let file = home.join("node.toml");
    let good = fs::read_to_string(&file).unwrap();
    fs::create_dir(home.join("other\x1b[2J")).unwrap();
    fs::write(home.join("other\x1b[2J/notes"), "").unwrap();
    for (config, status, cause) in [
        (good.replace("/data\"", "/other\\u001b[2J\""), 3, r"other\u{1b}[2J is not empty and holds no store"),
        (format!("zoen = 'a'\n{good}"), 2, "zoen"),
        (format!("drain_ms = = 1\n{good}"), 2, "extra `=`"),
    ] {
        fs::write(&file, config).unwrap();
        // As its service would.
        let is_quoted = || {
            fixture.lab.run("dynamo-node", &["run", "--config", file.to_str().unwrap()]).expect_code(status);
            fixture.run("doctor --only down").text().contains(cause)
        };
        assert!(await_until(TIMEOUT, is_quoted), "{cause}: {:?}", fixture.run("doctor"));
    }
    let has_advice = r#"any(.items[]; (.what | endswith("it cannot start")) and (.advice // "" | startswith("fix that cause")))"#;
    fixture.until("doctor --only down", has_advice);

    fs::write(&file, good).unwrap();
    fixture.cluster.restart(3);
    fixture.await_healthy();
    fixture.cluster.terminate(3);
    fixture.until("doctor --only down", r#"any(.items[]; .what | endswith("shut down cleanly"))"#);
}

#[test]
fn a_member_needs_dns_only_if_it_has_moved() {
    let mut fixture = Fixture::new("8", "");
    let names = Names::new(&fixture);
    let address = fixture.cluster.addresses()[2];
    let file = fixture.cluster.node(3).join("node.toml");
    let config = format!("advertise = 'three.test'\n{}", fs::read_to_string(&file).unwrap());
    fs::write(&file, &config).unwrap();
    for (answer, failure) in [
        ("silent", "node-3 did not answer the check of its next start"),
        ("", "node-3 cannot resolve its advertised name three.test"),
    ] {
        fixture.cluster.terminate(3);
        names.answer(answer);
        fixture.cluster.restart_with(3, &names.environment());
        fixture.await_healthy();
        fixture.expect(0, "put cart milk --w 3");
        let is_found = format!(r#"any(.items[]; .what == "{failure}" and .severity == "warning")"#);
        fixture.until("doctor --only failing", &is_found);
    }
    assert!(!fixture.run("doctor --only failing").text().contains("would not start"));
    names.answer(&address.ip().to_string());
    fixture.await_cleared(Check::Failing, Some("node-3"), &[]);

    fixture.cluster.terminate(3);
    names.answer("");
    let elsewhere = format!("{}:0", address.ip());
    fs::write(&file, config.replace(&address.to_string(), &elsewhere)).unwrap();
    let mut waiting = fixture.lab.command("dynamo-node");
    waiting.args(["run", "--config"]).arg(&file).envs(names.environment()).stderr(Stdio::null());
    let _waiting = Running(waiting.spawn().unwrap());
    let found = fixture.find_with(Check::Down, "cannot advertise three.test");
    assert!(found.what.ends_with("it cannot start") && found.shows("check DNS"), "{found:?}");
}

/// The name server of `names.c`.
struct Names {
    library: String,
    file: PathBuf,
}

impl Names {
    fn new(fixture: &Fixture) -> Self {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/names.c");
        fixture.lab.shell(&format!("cc -std=gnu23 -shared -fPIC -o names.so '{source}'")).expect_code(0);
        let home = fixture.lab.path();
        Self { library: home.join("names.so").display().to_string(), file: home.join("name") }
    }

    fn answer(&self, text: &str) {
        fs::write(&self.file, text).unwrap();
    }

    fn environment(&self) -> [(&str, &str); 2] {
        [("LD_PRELOAD", &self.library), ("NAME_FILE", self.file.to_str().unwrap())]
    }
}

/// Killed when it is dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}
