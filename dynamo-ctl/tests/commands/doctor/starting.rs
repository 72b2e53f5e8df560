//! A node starts without DNS if it can, and `doctor` quotes a node that cannot start.

use std::fs;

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
