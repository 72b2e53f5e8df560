//! Installs completions and man pages, uses them from real shells and `man`, and uninstalls them. A missing
//! shell is reported as skipped.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use dynamo_testkit::wait::{TIMEOUT, await_until};
use dynamo_testkit::{Lab, Output};

fn shell(lab: &Lab, line: &str) -> Output {
    lab.shell_in(lab.path(), line, &[])
}

/// The completions that bash offers for `line`.
fn in_bash(lab: &Lab, line: &str) -> Vec<String> {
    let script = format!(
        "source \"$XDG_DATA_HOME/bash-completion/completions/dynamo-ctl\"; COMP_LINE={line:?}; \
         COMP_POINT=${{#COMP_LINE}}; complete -p dynamo-ctl >/dev/null; _dynamo_ctl dynamo-ctl; \
         printf '%s\\n' \"${{COMPREPLY[@]}}\""
    );
    shell(lab, &script).expect_code(0).text().lines().map(str::to_owned).collect()
}

/// The completions that fish offers for `line`, without descriptions.
fn in_fish(lab: &Lab, line: &str) -> Vec<String> {
    let script = format!(
        "fish --no-config -c 'source $XDG_CONFIG_HOME/fish/completions/dynamo-ctl.fish; complete -C {line:?}'"
    );
    let shown = shell(lab, &script).expect_code(0);
    shown.text().lines().map(|line| line.split('\t').next().unwrap_or_default().to_owned()).collect()
}

/// Presses Tab after `line` in zsh, and waits until its terminal shows `wanted`.
fn in_zsh(lab: &Lab, line: &str, wanted: &str) -> Output {
    // The echoed input does not contain 42, so its appearance shows that zsh has finished the setup.
    let script = format!(
        "zmodload zsh/zpty\nzpty z 'TERM=dumb zsh -f -i'\n\
         zpty -w z 'PS1=; fpath=($XDG_DATA_HOME/zsh/site-functions $fpath); autoload -U compinit; \
         compinit -u -d $XDG_CACHE_HOME/zcompdump; print $((6*7))'\n\
         zpty -r -m z out '*42*' || exit 9\nzpty -w -n z \"{line}\"$'\\t'\n\
         zpty -r -m z out '*{wanted}*' || exit 8\nzpty -d z\n"
    );
    fs::write(lab.path().join("tab.zsh"), script).unwrap();
    shell(lab, "zsh -f tab.zsh")
}

/// The files, without the index of the man pages.
fn files_below(dir: &Path) -> Vec<String> {
    let found = Command::new("find").arg(dir).args(["-type", "f", "!", "-name", "*.db"]).output().unwrap();
    let mut files: Vec<String> =
        String::from_utf8(found.stdout).unwrap().lines().map(str::to_owned).collect();
    files.sort();
    files
}

/// Retries a completion until it matches, because a busy cluster can miss the short completion timeout.
fn offered(press: impl Fn() -> Vec<String>, wanted: &[String]) {
    let mut last = Vec::new();
    await_until(TIMEOUT, || {
        last = press();
        last == wanted
    });
    assert_eq!(last, wanted);
}

#[test]
fn completions_and_man_pages_install_work_and_uninstall() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "3"]);
    cluster.add(None);
    lab.ctl(&["bucket", "set", "carts", "--create"]).expect_code(0);
    let rc = lab.path().join(".bashrc");
    fs::write(&rc, "# mine\n").unwrap();
    let planned = lab.ctl(&["completion", "--install", "--dry-run"]).expect_code(0);
    assert!(planned.text().contains("would be installed"), "{}", planned.text());
    assert!(files_below(&lab.path().join("data")).is_empty(), "a dry run installs nothing");
    let dirs: Vec<&str> = planned.text().lines().filter(|line| line.starts_with("  ")).collect();
    assert_eq!(dirs.iter().collect::<BTreeSet<_>>().len(), dirs.len(), "{dirs:?}");
    let installed = lab.ctl(&["completion", "--install"]).expect_code(0);
    assert!(installed.text().contains("fpath=("), "{}", installed.text());
    lab.ctl(&["man", "--install"]).expect_code(0);
    assert_eq!(fs::read_to_string(&rc).unwrap(), "# mine\n");

    let waiting = ["node-4"].map(str::to_owned);
    let members = ["node-1", "node-2", "node-3"].map(str::to_owned);
    offered(|| in_bash(&lab, "dynamo-ctl node leave "), &members);
    offered(|| in_bash(&lab, "dynamo-ctl node join "), &waiting);
    offered(|| in_bash(&lab, "dynamo-ctl get k --bucket=c"), &["carts".to_owned()]);
    assert_eq!(in_bash(&lab, "dynamo-ctl --profile d"), ["dev"]);
    lab.require("command -v fish");
    offered(|| in_fish(&lab, "dynamo-ctl node leave "), &members);
    assert!(in_fish(&lab, "dynamo-ctl rep").contains(&"repair".to_owned()));
    lab.require("command -v zsh");
    in_zsh(&lab, "dynamo-ctl node leave node-", "node-3").expect_code(0);
    lab.require("command -v man");
    let manual = lab.path().join("data/man").display().to_string();
    let man = |page: &str| lab.shell_in(lab.path(), &format!("man {page} | cat"), &[("MANPATH", &manual)]);
    for (page, words) in [
        ("dynamo", "WHEN NOT TO USE DYNAMO"),
        ("dynamo-ctl-put", "SYNOPSIS"),
        ("dynamo-ctl-node-add", "dynamo-ctl node join"),
        ("dynamo-node.toml", "ping_interval_ms"),
    ] {
        let shown = man(page).expect_code(0);
        assert!(shown.text().to_lowercase().contains(&words.to_lowercase()), "man {page}: {}", shown.text());
    }
    let printed = lab.ctl(&["man", "--page", "dynamo-ctl-node-add.1"]).expect_code(0);
    assert!(printed.text().contains(".TH DYNAMO-CTL-NODE-JOIN"), "{printed:?}");
    let found = lab.shell_in(lab.path(), "apropos rebalance", &[("MANPATH", &manual)]).expect_code(0);
    assert!(found.text().contains("dynamo-ctl-rebalance"), "{found:?}");

    // With the cluster down, cached names are still offered, and no error is shown.
    cluster.stop();
    offered(|| in_bash(&lab, "dynamo-ctl node leave "), &members);
    let silent =
        lab.run("dynamo-ctl", &["__complete", "fish", "dynamo-ctl", "repair", "quarantine", "drop", ""]);
    assert_eq!((silent.code, silent.text(), silent.stderr.as_str()), (0, "words\n", ""));

    let foreign = lab.path().join("data/man/man1/dynamo-other.1");
    fs::write(&foreign, ".TH OTHER 1\n").unwrap();
    lab.ctl(&["completion", "--uninstall"]).expect_code(0);
    lab.ctl(&["man", "--uninstall"]).expect_code(0);
    assert_eq!(files_below(&lab.path().join("data")), [foreign.display().to_string()]);
}

#[test]
fn keys_complete_by_bucket_and_prefix_and_siblings_by_label() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    lab.ctl(&["completion", "--install"]).expect_code(0);
    lab.ctl(&["bucket", "set", "carts"]).expect_code(0);
    for (bucket, keys) in [("default", 300), ("carts", 2)] {
        let line =
            |key| format!(r#"{{"key":"{bucket}-{key}","siblings":[{{"value":"a"}},{{"value":"b"}}]}}"#);
        let lines: Vec<String> = (0..keys).map(line).collect();
        lab.ctl_with_stdin(&["import", "-b", bucket], lines.join("\n").as_bytes()).expect_code(0);
    }
    let matching: Vec<String> =
        ["default-29".to_owned()].into_iter().chain((290..300).map(|key| format!("default-{key}"))).collect();
    offered(|| in_bash(&lab, "dynamo-ctl conflict show default-29"), &matching);
    offered(
        || in_bash(&lab, "dynamo-ctl conflict show -b carts "),
        &["carts-0", "carts-1"].map(str::to_owned),
    );
    assert_eq!(in_bash(&lab, "dynamo-ctl conflict show carts-"), [""]);
    let shown =
        lab.ctl(&["conflict", "show", "-b", "carts", "carts-1", "--jq", ".items[].keep"]).expect_code(0);
    let labels: Vec<String> = shown.text().lines().map(str::to_owned).collect();
    assert_eq!(labels.len(), 2);
    offered(|| in_bash(&lab, "dynamo-ctl conflict resolve carts-1 -b carts --keep "), &labels);
}

#[test]
fn system_install_uses_the_prefix() {
    let lab = Lab::new();
    let prefix = lab.path().join("usr/local").display().to_string();
    for what in ["completion", "man"] {
        lab.ctl(&[what, "--install", "--system", "--prefix", &prefix]).expect_code(0);
    }
    for file in [
        "bash-completion/completions/dynamo-ctl",
        "zsh/site-functions/_dynamo-node",
        "fish/vendor_completions.d/dynamo-top.fish",
        "man/man1/dynamo-node-run.1",
        "man/man5/dynamo-node.toml.5",
        "man/man7/dynamo-first-cluster.7",
        "man/man7/dynamo-upgrade.7",
        "man/man7/dynamo-authority.7",
    ] {
        assert!(Path::new(&prefix).join("share").join(file).is_file(), "{file}");
    }
    let script = Path::new(&prefix).join("share/zsh/site-functions/_dynamo-ctl");
    fs::write(&script, "# of somebody else\n").unwrap();
    let refused = lab.ctl(&["completion", "--install", "--system", "--prefix", &prefix]).expect_code(9);
    assert!(refused.stderr.contains("not installed by dynamo-ctl"), "{}", refused.stderr);
    for what in ["completion", "man"] {
        lab.ctl(&[what, "--uninstall", "--system", "--prefix", &prefix]).expect_code(0);
    }
    assert_eq!(files_below(Path::new(&prefix)), [script.display().to_string()]);
}
