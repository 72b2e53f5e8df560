//! Issuing, renewing and inspecting certificates with an encrypted CA key.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic here is a finding")]

use std::fs;
use std::os::unix::fs::PermissionsExt;

use dynamo_testkit::{Lab, Output};
use serde_json::Value;

fn expect(lab: &Lab, code: i32, line: &str) -> Output {
    lab.ctl(&line.split(' ').collect::<Vec<_>>()).expect_code(code)
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn encrypted_ca_requires_its_passphrase() {
    let lab = Lab::new();
    let write = |name: &str, text: &str, mode| {
        let path = lab.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    };
    write("secret", "correct horse\n", 0o600);
    write("wrong", "battery\n", 0o600);
    write("open", "correct horse\n", 0o644);

    let no_terminal = expect(&lab, 2, "cert init --dir ca");
    assert!(no_terminal.stderr.contains("--passphrase-file"), "{}", no_terminal.stderr);
    let exposed = expect(&lab, 2, "cert init --dir ca --passphrase-file open");
    assert!(exposed.stderr.contains("can be read by others"), "{}", exposed.stderr);
    let made = json(&expect(&lab, 0, "cert init --dir ca --passphrase-file secret -o json"));
    assert_eq!(made["encrypted"], true);
    let key = fs::read_to_string(lab.path().join("ca/ca.key")).unwrap();
    assert!(key.starts_with("-----BEGIN ENCRYPTED PRIVATE KEY-----"), "{key}");
    assert_eq!(fs::metadata(lab.path().join("ca/ca.key")).unwrap().permissions().mode() & 0o777, 0o600);

    let issue = "cert issue --dir ca --role node --name n1 --san n1.example --san 192.0.2.1 --out n1";
    for (file, word) in [("", "cannot prompt"), (" --passphrase-file wrong", "wrong passphrase")] {
        let refused = expect(&lab, 2, &format!("{issue}{file}"));
        assert!(refused.stderr.contains(word), "{}", refused.stderr);
    }
    assert!(!lab.path().join("n1").exists(), "nothing was written");
    let line: Vec<&str> =
        issue.split(' ').chain(["--passphrase-file", "-", "--days", "10", "-o", "json"]).collect();
    let issued = json(&lab.ctl_with_stdin(&line, b"correct horse\n").expect_code(0));
    assert_eq!(issued["san"], serde_json::json!(["n1.example", "192.0.2.1"]));

    let inspected = expect(&lab, 0, "cert inspect n1/n1.pem -o json");
    assert_eq!(inspected.stderr, "", "a short-lived certificate is not due while it is new");
    let renew = "cert renew n1/n1.pem --dir ca --passphrase-file secret -o json";
    let planned = json(&expect(&lab, 0, &format!("{renew} --dry-run")));
    assert_eq!(planned["dry_run"], true);
    assert_eq!(json(&expect(&lab, 0, "cert inspect n1/n1.pem -o json"))["serial"], issued["serial"]);
    let renewed = json(&expect(&lab, 0, renew));
    let now = json(&expect(&lab, 0, "cert inspect n1/n1.pem -o json"));
    assert_eq!(now["serial"], renewed["serial"]);
    for same in ["role", "name", "cluster", "node", "san"] {
        assert_eq!(now[same], issued[same], "{same}");
    }
    assert_ne!(now["serial"], issued["serial"]);
    assert!(now["days_left"].as_u64() > issued["days_left"].as_u64());
    assert_eq!(json(&expect(&lab, 0, "cert inspect n1/n1.pem.old -o json"))["serial"], issued["serial"]);
    assert_eq!(fs::metadata(lab.path().join("n1/n1.key.old")).unwrap().permissions().mode() & 0o777, 0o600);

    expect(&lab, 0, "cert init --dir other --no-passphrase");
    let foreign = expect(&lab, 9, "cert renew n1/n1.pem --dir other");
    assert!(foreign.stderr.contains("different clusters"), "{}", foreign.stderr);
    for (code, issue) in [
        (9, "--role node --name n2 --out n1"),
        (2, "--role client --name ca --out n2"),
        (2, "--role client --name shop --days 0 --out n2"),
    ] {
        expect(&lab, code, &format!("cert issue --dir other {issue}"));
    }
    assert!(!lab.path().join("n1/n2.pem").exists(), "beside the certificate of another authority");
    assert!(!lab.path().join("n2").exists(), "nothing was written");
    expect(&lab, 0, "cert issue --dir other --role client --name shop --out n2");
    expect(&lab, 0, "cert issue --dir other --role node --name n2 --out n2");
    let authority = json(&expect(&lab, 0, "cert inspect ca/ca.pem -o json"));
    assert_eq!((&authority["role"], &authority["cluster"]), (&"authority".into(), &made["cluster"]));

    lab.require("command -v openssl");
    lab.shell("openssl pkey -in ca/ca.key -passin file:secret -noout").expect_code(0);
}
