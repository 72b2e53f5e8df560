//! Behaviour that scripts rely on: exit statuses, closed pipes and protected profiles.

#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::too_many_lines,
    reason = "a panic here is a finding, and one cluster serves many checks"
)]

use std::fs;

use dynamo_testkit::{Lab, Output};

/// Runs a shell script in which `ctl` calls `dynamo-ctl`.
fn script(lab: &Lab, text: &str) -> Output {
    lab.shell(&format!("ctl() {{ '{}' \"$@\"; }}\n{text}", lab.bin("dynamo-ctl").display()))
}

#[test]
fn scripts_can_rely_on_exit_statuses_and_pipes() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);

    // A `set -e` script completes if and only if every command did its work.
    let whole = script(
        &lab,
        "set -eu\n\
         ctl put stock:1 10\n\
         ctl put stock:1 --update 9 --context-out seen\n\
         ctl put stock:1 8 --context-in seen\n\
         ctl get stock:1 --raw > value\n\
         ctl put stock:2 @value\n\
         ctl get stock:1 | ctl put stock:3 -\n\
         ctl keys --prefix stock: -0 | xargs -0 -n1 '$CTL' get > all\n\
         ctl put --key-encoding hex 00ff hidden\n\
         ctl get --key-encoding base64 AP8= > hidden\n\
         ctl export --prefix stock: | ctl import\n\
         ctl bench --keys 2 --count 4 --warm-up 0s --cleanup --gate 'errors<=0' > /dev/null\n\
         if ctl get nothing 2>/dev/null; then exit 90; else test $? -eq 4; fi\n\
         echo done"
            .replace("$CTL", &lab.bin("dynamo-ctl").display().to_string())
            .as_str(),
    );
    assert_eq!(whole.code, 0, "{whole:?}");
    assert!(whole.text().ends_with("done\n") && whole.text().contains("3 keys: 3 unchanged"), "{whole:?}");
    assert_eq!(fs::read_to_string(lab.path().join("all")).unwrap(), "888");
    assert_eq!(fs::read_to_string(lab.path().join("hidden")).unwrap(), "hidden");
    for (code, line) in [
        (2, "ctl get stock:1 --r 9"),
        (3, "printf '{\"key\":\"milk\"}\\n' | ctl import > /dev/null"),
        (4, "ctl get nothing"),
        (5, "ctl put stock:1 other; ctl get stock:1 | cat > /dev/null; ctl get stock:1 > /dev/null"),
        (9, "ctl export --to all"),
        (15, "ctl bench --keys 1 --count 1 --warm-up 0s --cleanup --gate 'max<=0ms' > /dev/null"),
    ] {
        let stopped = script(&lab, &format!("set -eu\n{line}\necho never"));
        assert_eq!((stopped.code, stopped.text()), (code, ""), "{line}: {stopped:?}");
    }

    // A closed pipe ends the command silently, with status 0.
    for line in [
        "keys",
        "status",
        "export",
        "ring show",
        "node list -o jsonl",
        "audit list",
        "bucket list",
        "profile list",
        "config show",
        "man",
        "explain",
        "--help",
        "cluster show -o json",
    ] {
        let closed = script(
            &lab,
            &format!("((ctl {line}; echo $? >&3) 2>&1 >&4 | cat >&3) 3>told 4>&1 | true\ncat told"),
        );
        assert_eq!(closed.text(), "0\n", "{line}: {closed:?}");
    }

    // A protected profile allows reads, but changes require an explicit `--profile`.
    let config = lab.config_home().join("dynamo/config.toml");
    let text = fs::read_to_string(&config).unwrap();
    fs::write(&config, text.replace("[profile.dev]\n", "[profile.dev]\nprotected = true\n")).unwrap();
    assert!(lab.ctl(&["profile", "list"]).expect_code(0).text().contains("* protected"));
    lab.ctl(&["get", "stock:2"]).expect_code(0);
    lab.ctl(&["put", "stock:2", "-n", "7"]).expect_code(0);
    for line in [
        &["put", "stock:2", "7"][..],
        &["delete", "stock:2"],
        &["import", "all"],
        &["bench"],
        &["bucket", "set", "new", "--create"],
        &["conflict", "resolve", "stock:1", "--newest"],
        &["trace", "stock:2", "--put", "7"],
    ] {
        let refused = lab.ctl(line).expect_code(9);
        assert!(
            refused.stderr.contains("profile dev is protected") && refused.stderr.contains("--profile dev"),
            "{line:?}: {}",
            refused.stderr
        );
    }
    lab.ctl(&["--profile", "dev", "put", "stock:2", "--update", "7"]).expect_code(0);
    assert_eq!(lab.ctl(&["get", "stock:2"]).expect_code(0).text(), "7");

    // Any responding node of the profile is enough.
    cluster.kill9(1);
    assert_eq!(lab.ctl(&["get", "stock:2"]).expect_code(0).text(), "7");

    // Configuration errors include the line number.
    let good = lab.ctl(&["config", "check"]).expect_code(0);
    assert!(good.text().contains("1 profile, no problems"), "{}", good.text());
    let text = fs::read_to_string(&config).unwrap();
    fs::write(&config, format!("{text}\n[profile.other]\naddresses = [\"nowhere\"]\nca = \"none.pem\"\n"))
        .unwrap();
    let line = text.lines().count() + 3;
    let wrong = lab.ctl(&["config", "check", "-o", "name"]).expect_code(2);
    assert!(
        wrong.text().lines().any(|name| name.ends_with(&format!("config.toml:{line}"))),
        "{}",
        wrong.text()
    );
    fs::write(&config, "current = \n").unwrap();
    assert!(lab.ctl(&["config", "check"]).expect_code(2).stderr.contains("config.toml, line 1, column "));
    fs::write(&config, text).unwrap();
    let shown = lab.shell(&format!(
        "DYNAMO_TIMEOUT=3s '{}' config show --origin --color never -o csv",
        lab.bin("dynamo-ctl").display()
    ));
    let rows = shown.expect_code(0).text().to_owned();
    for row in ["timeout,environment", "color,flag", "addresses,file", "profile,file", "output,flag"] {
        let (name, origin) = row.split_once(',').unwrap();
        assert!(rows.lines().any(|line| line.contains(name) && line.contains(origin)), "{row}:\n{rows}");
    }
}
