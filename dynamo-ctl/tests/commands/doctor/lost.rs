//! Nodes that are lost for good, and reinstalled hosts that come back with a new identity.

use std::fs;

use dynamo_ops::findings::Check;

use super::advice::succeeds;
use super::fixture::{Finding, Fixture, append};
use super::{Fixes, storage};

pub(crate) const TRIGGERS: &[Check] = &[Check::Stranger];

pub(crate) const FIXES: Fixes = &[
    (Check::Down, &["node remove", "node replace", "plan commit"]),
    (Check::Reaping, &["node remove", "node replace", "plan commit"]),
    (Check::NoQuorum, &["node replace", "plan commit"]),
    (Check::ShortQuorum, &["node replace", "plan commit"]),
    (Check::Stranger, &["cert issue"]),
];

const KEYS: u64 = 12;

#[test]
fn lost_nodes_are_removed_replaced_and_reinstalled() {
    let mut fixture = Fixture::start(&["--nodes", "4", "--partitions", "8"], storage::LINES);
    fixture.expect(0, "bucket set whole --create --r 3 --w 3 --strict");
    fixture.expect(0, &format!("bench --prefix kept: --keys {KEYS} --count 1 --warm-up 0s"));

    let [down, reaping] = lose(&mut fixture, 4);
    fixture.fix(is_whole, |fixture| {
        fixture.run_quoted(&[&down, &reaping], "node remove node-4 --confirm node-4");
        fixture.commit(&[&down, &reaping]);
    });

    // The name of a former member is free.
    reinstall(&mut fixture, 4);
    fixture.find(Check::NotAdmitted, Some("node-4"), &[]);
    let [down, reaping] = lose(&mut fixture, 3);
    let [short, none] = [Check::ShortQuorum, Check::NoQuorum].map(|code| fixture.find(code, None, &[]));
    fixture.fix(is_whole, |fixture| {
        let all = [&down, &reaping, &short, &none];
        fixture.run_quoted(&all, "node replace node-3 --by node-4 --confirm node-3");
        fixture.commit(&all);
    });

    fixture.cluster.kill9(2);
    reinstall(&mut fixture, 2);
    let stranger = fixture.find(Check::Stranger, Some("node-2"), &[]);
    fixture.fix(is_whole, |fixture| {
        fixture.run_steps(&stranger);
        fixture.cluster.kill9(2);
        start_empty(fixture, 2, &format!("{}/node-2", stranger.command.split_once("--out ").unwrap().1));
    });
    fixture.end(TRIGGERS, FIXES);
}

/// Whether every key has three readable copies, and no hint or tombstone is left.
fn is_whole(fixture: &Fixture) -> bool {
    let filter = "[([.items[].records] | add), ([.items[].hints] | add)]";
    fixture.ctl(&["status", "--jq", filter]).text().trim() == format!("[{},0]", 3 * KEYS)
        && (0..KEYS).all(|n| succeeds(&format!("get kept:{n} --r 3 --strict"))(fixture))
}

/// Kills a node, and leaves hints and tombstones that wait for it.
fn lose(fixture: &mut Fixture, n: usize) -> [Finding; 2] {
    fixture.expect(0, &format!("bench --prefix gone: --keys {KEYS} --count 1 --warm-up 0s"));
    fixture.cluster.kill9(n);
    let down = fixture.find_down(n);
    fixture.expect(0, "delete --prefix gone: --yes");
    [down, fixture.find(Check::Reaping, Some(&format!("node-{n}")), &[])]
}

/// Starts a stopped node under its old name, with a certificate issued as for a new node.
fn reinstall(fixture: &mut Fixture, n: usize) {
    let name = format!("node-{n}");
    let file = fixture.cluster.node(n).join("node.toml");
    let config = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("seeds = [\"{}\"]", fixture.cluster.addresses()[0])).unwrap();
    append(&file, &config);
    let authority = fixture.authority();
    fixture.expect(
        0,
        &format!("cert issue --dir {} --role node --name {name} --out {name}", authority.display()),
    );
    start_empty(fixture, n, &format!("{name}/{name}"));
}

fn start_empty(fixture: &mut Fixture, n: usize, certificate: &str) {
    let node = fixture.cluster.node(n);
    fs::remove_dir_all(node.join("data")).unwrap();
    for kind in ["pem", "key"] {
        fs::copy(fixture.lab.path().join(format!("{certificate}.{kind}")), node.join(format!("node.{kind}")))
            .unwrap();
    }
    fixture.cluster.restart(n);
}
