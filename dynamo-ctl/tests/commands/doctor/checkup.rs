//! What `doctor` finds by trying: a node that would not start, a failing port, repeated warnings and a limit on recovery.

use std::fs;

use dynamo_ops::findings::Check;

use super::Fixes;
use super::advice::prints;
use super::fixture::{Fixture, append};

pub(crate) const TRIGGERS: &[Check] = &[
    Check::Gateway,
    Check::RepeatedWarning,
    Check::BackgroundWork,
    Check::StaleProfile,
    Check::RepeatedAction,
];

pub(crate) const FIXES: Fixes =
    &[(Check::BackgroundWork, &["transfer limit"]), (Check::StaleProfile, &["profile add"])];

#[test]
fn doctor_tries_what_an_operator_would() {
    let mut fixture = Fixture::new("8", "");
    next_start(&mut fixture);
    stale_profile(&mut fixture);
    strangers(&mut fixture);

    // One restart serves both faults.
    fixture.expect(0, "transfer limit --rate-bytes 1KiB");
    fixture.cluster.terminate(2);
    fixture.expect(0, "bench --prefix k: --keys 200 --value-size 32KiB --count 1 --warm-up 0s --reads 0");
    issue_gateway_certificate(&fixture, "other.example");
    let file = fixture.cluster.node(2).join("node.toml");
    let config = fs::read_to_string(&file).unwrap();
    fs::write(file, config.replace("plain_text = true", "cert = 'web.pem'\nkey = 'web.key'")).unwrap();
    fixture.cluster.restart(2);
    wrong_certificate(&mut fixture);
    limited_handoff(&mut fixture);
    let found = fixture.find_by(Check::RepeatedAction, None, &[], |fixture| {
        fixture.expect(0, "bucket set cache --create");
        fixture.expect(0, "bucket delete cache --confirm cache");
    });
    assert!(found.what.contains("delete bucket cache"), "{found:?}");
    fixture.end(TRIGGERS, FIXES);
}

fn next_start(fixture: &mut Fixture) {
    let file = fixture.cluster.node(3).join("node.toml");
    let good = fs::read_to_string(&file).unwrap();
    append(&file, "[log]\nlevle = 'info'\n");
    let found = fixture.find(Check::Failing, Some("node-3"), &[]);
    assert_eq!(found.what, "node-3 would not start again");
    assert!(found.shows("levle") && found.shows("was modified at"), "{found:?}");
    assert!(fixture.expect(9, "node restart --command false").stderr.contains(&found.evidence[0]));

    fs::write(&file, good.replace("/data\"", "/elsewhere\"")).unwrap();
    let found = fixture.find_as("warning", Check::PendingRestart, Some("node-3"), &[]);
    assert_eq!(found.what, "a restart of node-3 would change data_dir");
    assert!(!file.with_file_name("elsewhere").exists());
    fs::write(&file, good).unwrap();
    assert_eq!(fixture.expect(0, "doctor --only failing,pending-restart,gateway -o name").text(), "");
}

fn stale_profile(fixture: &mut Fixture) {
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let stale = silent.local_addr().unwrap().to_string();
    let file = fixture.lab.config_home().join("dynamo/config.toml");
    let profiles = fs::read_to_string(&file).unwrap();
    fs::write(file, profiles.replace(&fixture.cluster.addresses()[2].to_string(), &stale)).unwrap();
    let found = fixture.find(Check::StaleProfile, None, &[]);
    fixture.fix(
        |fixture| !fixture.run("profile show").text().contains(&stale),
        |fixture| fixture.run_steps(&found),
    );
}

/// A tool of another cluster has this one's address.
fn strangers(fixture: &mut Fixture) {
    let address = fixture.cluster.addresses()[0];
    fixture.expect(0, "cert init --dir other --no-passphrase");
    fixture.expect(0, "cert issue --dir other --role admin --name ann --out ann");
    fixture.expect(0, &format!("--config ann.toml profile add other --cert ann/ann.pem --address {address}"));
    let found = fixture.find_by(Check::RepeatedWarning, Some("node-1"), &[], |fixture| {
        fixture.run("--config ann.toml status");
        // The node logs only 30 rejections a minute.
        std::thread::sleep(std::time::Duration::from_secs(1));
    });
    assert_eq!((&*found.severity, &*found.what), ("note", "node-1 keeps logging: connection rejected"));
    assert!(found.shows("remote=127.") && found.shows("warnings since"), "{found:?}");
}

fn issue_gateway_certificate(fixture: &Fixture, host: &str) {
    fixture.shell(&format!(
        "dynamo-ctl cert issue --dir '{}' --role node --name web --san {host} --out {host} && cp {host}/web.* '{}'",
        fixture.authority().display(),
        fixture.cluster.node(2).display()
    ));
}

fn wrong_certificate(fixture: &mut Fixture) {
    let found = fixture.find_as("warning", Check::Gateway, Some("node-2"), &[]);
    assert_eq!(found.what, "the HTTP port of node-2 has a TLS certificate that clients reject");
    assert!(!found.shows("limit transfers"), "that change is unrelated: {found:?}");
    for text in ["it lists other.example", "on node-2: node started"] {
        assert!(found.shows(text), "{text}: {found:?}");
    }
    issue_gateway_certificate(fixture, &fixture.cluster.addresses()[1].ip().to_string());
    fixture.cluster.reload(2);
    fixture.await_cleared(Check::Gateway, None, &[]);
    let errors = fixture.expect(0, "client errors -o json");
    assert!(!["\"http\"", "\"redis\""].iter().any(|port| errors.text().contains(port)), "{errors:?}");
}

fn limited_handoff(fixture: &mut Fixture) {
    // Until the other nodes have reconnected to node-2, their hints wait for that instead.
    let found = fixture.find_with(Check::BackgroundWork, "transfer limit of 1.0KiB/s");
    assert!(found.what.starts_with("handoff"), "{found:?}");
    assert!(fixture.find(Check::Hints, Some("node-2"), &["hints-age=1ms"]).shows("--rate-bytes none"));
    fixture.fix(prints("status --jq [.items[].hints]|add", "0"), |fixture| {
        fixture.run_quoted(&[&found], "transfer limit --rate-bytes none");
    });
}
