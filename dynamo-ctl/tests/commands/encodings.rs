//! Input files in the encodings and line endings that editors, shells and spreadsheets produce.

use std::fs;

use dynamo_testkit::{Lab, Output};
use serde_json::Value;

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

/// Encodes text as Windows does, in UTF-8 and UTF-16: with a byte order mark, CRLF and a trailing empty line.
fn windows_encodings(text: &str) -> [Vec<u8>; 2] {
    let marked = ["\u{feff}", &text.replace('\n', "\r\n"), "\r\n"].concat();
    let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    [marked.into_bytes(), utf16]
}

#[test]
fn reads_lists_contexts_and_plans_in_windows_encodings() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    let file = lab.path().join("file");
    for saved in windows_encodings("one\ntwo\nthree\n") {
        for key in ["one", "two", "three"] {
            expect(&lab, 0, &["put", key, "milk"]);
            expect(&lab, 0, &["put", key, "eggs"]);
        }
        fs::write(&file, saved).unwrap();
        expect(&lab, 0, &["conflict", "resolve", "--from", "file", "--newest", "--yes"]);
        assert_eq!(expect(&lab, 0, &["conflict", "list", "-o", "name"]).text(), "");
    }

    // A header and a key with a trailing space match no keys, and are reported.
    expect(&lab, 0, &["put", "one", "bread"]);
    fs::write(&file, "key\none\nthree \n").unwrap();
    let outcome =
        expect(&lab, 3, &["conflict", "resolve", "--from", "file", "--newest", "--yes", "-o", "json"]);
    let outcome: Value = serde_json::from_slice(&outcome.stdout).unwrap();
    let outcomes: Vec<&str> =
        outcome["items"].as_array().unwrap().iter().map(|item| item["outcome"].as_str().unwrap()).collect();
    assert_eq!(outcomes, ["failed", "resolved", "failed"], "{outcome:#}");
    assert!(outcome["items"][2]["error"].as_str().unwrap().contains("key `three ` not found"), "{outcome:#}");

    expect(&lab, 0, &["get", "one", "--context-out", "context"]);
    let context = fs::read_to_string(lab.path().join("context")).unwrap();
    for saved in windows_encodings(&context) {
        fs::write(&file, saved).unwrap();
        expect(&lab, 0, &["put", "one", "cheese", "--context-in", "file", "--dry-run"]);
    }

    expect(&lab, 0, &["node", "weight", "node-1", "2"]);
    let plan = expect(&lab, 0, &["plan", "export"]).text().to_owned();
    for saved in windows_encodings(&plan) {
        expect(&lab, 0, &["plan", "clear"]);
        fs::write(&file, saved).unwrap();
        expect(&lab, 0, &["plan", "apply", "file"]);
    }
    fs::write(&file, b"gr\xfc\xdfe").unwrap();
    let refused = expect(&lab, 2, &["plan", "apply", "file"]);
    assert!(refused.stderr.contains("line 1 is not UTF-8"), "{refused:?}");
}

#[test]
fn cert_inspect_accepts_the_same_files_as_a_node() {
    let lab = Lab::new();
    expect(&lab, 0, &["cert", "init", "--dir", "ca", "--no-passphrase"]);
    expect(&lab, 0, &["cert", "issue", "--dir", "ca", "--role", "node", "--name", "n1", "--out", "n1"]);
    let read = |name: &str| fs::read_to_string(lab.path().join(name)).unwrap();
    let certificate = read("n1/n1.pem");
    let key = read("n1/n1.key");
    let file = lab.path().join("file");
    for saved in windows_encodings(&[key.trim_end(), &certificate].concat()) {
        fs::write(&file, saved).unwrap();
        assert!(expect(&lab, 0, &["cert", "inspect", "file"]).text().contains("n1"));
    }
    fs::write(&file, [0x30, 0x82, 1, 0, 0x30, 0x82, 0xff]).unwrap();
    let refused = expect(&lab, 2, &["cert", "inspect", "file"]);
    assert!(refused.stderr.contains("not PEM"), "{refused:?}");
}
