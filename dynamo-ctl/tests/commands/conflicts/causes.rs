//! `conflict show` explains a conflict and its commands work; `client list` names who made it.

use std::io::{Read, Write};
use std::net::TcpStream;

use dynamo_testkit::Lab;
use dynamo_testkit::wait::TIMEOUT;

use super::{one_node, script};
use crate::shell::{ctl, rows};

/// The text with its wrapping undone, after checking that it fits 80 columns.
fn shown(lab: &Lab, arguments: &str) -> String {
    let line = format!("stty cols 80; dynamo-ctl conflict show --color never {arguments}");
    let screen = lab.shell_in(lab.path(), r#"script -qec "$LINE" /dev/null < /dev/null"#, &[("LINE", &line)]);
    let screen = screen.expect_code(0);
    assert!(screen.text().lines().all(|line| line.chars().count() <= 80), "{}", screen.text());
    screen.text().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Pastes the suggested command into a shell.
fn follow_advice(lab: &Lab, arguments: &str) {
    let shown = ctl(lab, 0, &format!("conflict show {arguments}"));
    let joined = shown.text().replace("\\\n", "");
    let command = joined.lines().find(|line| line.starts_with("  dynamo-ctl conflict resolve")).unwrap();
    lab.bash(command).expect_code(0);
}

#[test]
fn show_says_what_changed_and_why_and_its_command_merges_the_cart() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    script(
        &lab,
        r#"dynamo-ctl bucket set shopping-carts; export DYNAMO_BUCKET=shopping-carts
        race "ann's cart" '[{"sku":"eggs","qty":1}]'
        dynamo-ctl put "ann's cart" '[{"sku":"milk","qty":2}]' --context-in seen --ttl 30h"#,
    );
    let key = r#"-b shopping-carts "ann's cart""#;
    let text = shown(&lab, key);
    for sentence in [
        "[sku=eggs] absent added",
        "#1 never expires, #2 expires in 1d",
        "without seeing each other's write",
        "Both changes merge",
    ] {
        assert!(text.contains(sentence), "{sentence}: {text}");
    }
    follow_advice(&lab, key);
    let merged = ctl(&lab, 0, &format!("get {key}"));
    for item in [r#"{"sku":"milk","qty":2}"#, r#"{"sku":"eggs","qty":1}"#] {
        assert!(merged.text().contains(item), "{merged:?}");
    }

    let key = "--key-encoding hex 2d0aff";
    script(&lab, &format!("dynamo-ctl put {key} '[1]'; dynamo-ctl put {key} '[1]'"));
    let text = shown(&lab, key);
    assert!(text.contains("#1 and #2 were written without a context"), "{text}");
    assert!(text.contains("dynamo-ctl client list --sort siblings"), "{text}");
    follow_advice(&lab, key);
    assert_eq!(ctl(&lab, 0, &format!("get {key}")).text(), "[1]");
}

#[test]
fn gzip_values_are_shown_as_text_and_survive_a_failed_pipeline() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    script(
        &lab,
        r#"for item in eggs tea; do echo "[\"$item\"]" | gzip | dynamo-ctl put cart -; done
        for end in a b; do { head -c 50000000 /dev/zero | tr '\0' x; echo $end; } | gzip -1 | dynamo-ctl put big -; done"#,
    );
    ctl(&lab, 9, "conflict resolve cart --with 'no-such-program | gzip'");
    let text = shown(&lab, "cart");
    assert!(text.contains(r#"[eggs] "eggs" absent"#) && !text.contains("MERGED"), "{text}");
    assert!(ctl(&lab, 0, "conflict diff cart").text().contains(r#""eggs" -> "tea""#));
    assert!(shown(&lab, "cart --as hex").contains("1f 8b"));
    let text = shown(&lab, "big --lines 1");
    assert!(text.contains("#2: the first 1.0MiB inside it") && text.contains("! undecided"), "{text}");
    assert!(!text.contains("identical"), "{text}");

    script(&lab, "for id in 1 9007199254740993; do echo [$id] | gzip | dynamo-ctl put ids -; done");
    let rounded = ctl(&lab, 9, "conflict resolve ids --with 'echo [1,9007199254740992] | gzip'");
    assert!(rounded.stderr.contains("rounded 9007199254740993"), "{rounded:?}");
}

#[test]
fn clients_that_create_siblings_are_named_on_every_interface() {
    let lab = Lab::new();
    let cluster = one_node(&lab);
    script(
        &lab,
        "dynamo-ctl bucket set redis-0 --conflicts siblings; race raced a b; dynamo-ctl put raced c",
    );
    let send = |port: &str, request: &str| {
        let mut stream = TcpStream::connect(cluster.gateway(1, port)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        stream.read_to_end(&mut Vec::new()).unwrap();
    };
    let put = "PUT /v1/buckets/default/keys/k HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 1\r\n\r\nv";
    (0..4).for_each(|_| send("http", put));
    // The second SET of a connection replaces its first.
    (0..2).for_each(|_| send("redis", "SET k v\r\nQUIT\r\n"));
    send("redis", "SET other v\r\nSET other w\r\nQUIT\r\n");

    let clients = rows(&lab, 0, "client list --sort siblings");
    let counts = |row: &serde_json::Value| {
        format!(
            "{} {} {}",
            row["protocol"].as_str().unwrap(),
            row["sibling_writes"],
            row["blind_sibling_writes"]
        )
    };
    let counts: Vec<_> = clients.as_array().unwrap().iter().take(3).map(counts).collect();
    assert_eq!(counts, ["http 3 3", "quic 2 1", "redis 1 1"]);
    let table = ctl(&lab, 0, "client list --sort siblings");
    assert!(table.text().contains("127.0.0.1 http: 3 siblings without a context"), "{table:?}");
}
