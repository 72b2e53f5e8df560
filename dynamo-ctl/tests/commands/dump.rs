//! Export and import on a real cluster: no lost or duplicated data, and interrupted runs resume.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use dynamo_testkit::{Lab, Output, await_until};
use serde_json::{Value, json};

fn expect(lab: &Lab, code: i32, line: &[&str]) -> Output {
    let output = lab.ctl(line);
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    output
}

fn import(lab: &Lab, code: i32, line: &[&str], stdin: &str) -> Value {
    let line: Vec<&str> = ["import", "-o", "json"].iter().chain(line).copied().collect();
    let output = lab.ctl_with_stdin(&line, stdin.as_bytes());
    assert_eq!(output.code, code, "{line:?}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

/// Maps each key of an export to its sorted values.
fn records(lines: &str) -> BTreeMap<String, Vec<String>> {
    let mut all = BTreeMap::new();
    for line in lines.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        if line["kind"] != "record" {
            continue;
        }
        let siblings = line["siblings"].as_array().unwrap().iter();
        let mut values: Vec<String> = siblings
            .map(|sibling| format!("{} {}", sibling["value"], sibling["expires_ms"].is_null()))
            .collect();
        values.sort();
        let before = all.insert(line["key"].to_string(), values);
        assert!(before.is_none(), "{} comes twice", line["key"]);
    }
    all
}

fn lines_of(count: usize) -> String {
    let line = |number| format!("{{\"key\":\"many:{number}\",\"value\":\"v{number}\"}}");
    (0..count).flat_map(|number| [line(number), "\n".to_owned()]).collect()
}

/// Starts `dynamo-ctl` in the background.
fn start(lab: &Lab, line: &[&str]) -> Child {
    let mut command = lab.command("dynamo-ctl");
    command.args(line).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Sends SIGINT once the checkpoint shows progress. Returns the exit status and standard error.
fn interrupt_once_begun(child: Child, checkpoint: &Path, is_begun: impl Fn(&Value) -> bool) -> (i32, String) {
    let begun = await_until(Duration::from_mins(1), || {
        let text = fs::read_to_string(checkpoint).unwrap_or_default();
        serde_json::from_str(&text).is_ok_and(|progress| is_begun(&progress))
    });
    assert!(begun, "nothing was done");
    Command::new("sh").args(["-c", &format!("kill -INT {}", child.id())]).status().unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status.code().unwrap_or(-1), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn export_and_import_round_trip() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    let every_byte: Vec<u8> = (0..=255).collect();
    assert_eq!(lab.ctl_with_stdin(&["put", "--key-encoding", "hex", "00ff", "-"], &every_byte).code, 0);
    expect(&lab, 0, &["put", "cart", "milk"]);
    expect(&lab, 0, &["put", "cart", "eggs"]);
    expect(&lab, 0, &["put", "cart", "eggs"]);
    expect(&lab, 0, &["put", "half", "gone", "--context-out", "seen"]);
    expect(&lab, 0, &["put", "half", "--context-in", "seen", "newer"]);
    expect(&lab, 0, &["delete", "half", "--context-in", "seen"]);
    expect(&lab, 0, &["put", "soon", "x", "--ttl", "1h"]);
    expect(&lab, 0, &["put", "empty", ""]);
    expect(&lab, 0, &["bucket", "set", "copy", "--create"]);
    expect(&lab, 0, &["bucket", "set", "newest", "--create", "--conflicts", "lww"]);

    let exported = expect(&lab, 0, &["export"]).text().to_owned();
    let all = records(&exported);
    assert_eq!(all.len(), 5);
    assert_eq!(
        all[r#"{"utf8":"cart"}"#],
        [r#"{"utf8":"eggs"} true"#, r#"{"utf8":"eggs"} true"#, r#"{"utf8":"milk"} true"#]
    );
    let head: Value = serde_json::from_str(exported.lines().next().unwrap()).unwrap();
    assert_eq!(
        (&head["schema"], &head["kind"], &head["buckets"]),
        (&1.into(), &"export".into(), &json!(["default"]))
    );
    let last: Value = serde_json::from_str(exported.lines().last().unwrap()).unwrap();
    assert_eq!(
        (&last["kind"], &last["records"], &last["keys_missing"]),
        (&"export-end".into(), &5.into(), &0.into())
    );

    // Importing into another bucket reproduces the data, and repeating the import writes nothing.
    let planned = import(&lab, 0, &["-n", "--bucket", "copy"], &exported);
    assert_eq!((&planned["written"], &planned["dry_run"]), (&5.into(), &true.into()));
    assert_eq!(expect(&lab, 0, &["keys", "--bucket", "copy"]).text(), "");
    let done = import(&lab, 0, &["--bucket", "copy"], &exported);
    assert_eq!(
        (&done["written"], &done["failed"], &done["export_is_whole"]),
        (&5.into(), &0.into(), &true.into())
    );
    assert_eq!(records(expect(&lab, 0, &["export", "--bucket", "copy"]).text()), all);
    assert_eq!(import(&lab, 0, &["--bucket", "copy", "--siblings"], &exported)["unchanged"], 5);
    let bytes = expect(&lab, 0, &["get", "--bucket", "copy", "--key-encoding", "hex", "00ff"]);
    assert_eq!(bytes.stdout, every_byte);

    // A last-writer-wins bucket rejects records with siblings.
    let lost = import(&lab, 3, &["--bucket", "newest"], &exported);
    let refused: BTreeSet<&str> =
        lost["items"].as_array().unwrap().iter().map(|line| line["code"].as_str().unwrap()).collect();
    assert!(lost["failed"].as_u64().unwrap() >= 1 && refused == BTreeSet::from(["keeps-one"]), "{lost:#}");

    // Keys that have a different value follow the chosen policy.
    expect(&lab, 0, &["put", "--bucket", "copy", "empty", "--update", "full"]);
    let outcome = lab.ctl_with_stdin(&["import", "--bucket", "copy"], exported.as_bytes()).expect_code(3);
    assert!(outcome.stderr.ends_with("--siblings to keep both values\n"), "{}", outcome.stderr);
    let occupied = import(&lab, 3, &["--bucket", "copy"], &exported);
    assert_eq!((&occupied["failed"], &occupied["items"][0]["code"]), (&1.into(), &"occupied".into()));
    assert_eq!(import(&lab, 0, &["--bucket", "copy", "--if-absent"], &exported)["kept"], 1);
    assert_eq!(import(&lab, 0, &["--bucket", "copy", "--siblings"], &exported)["added"], 1);
    expect(&lab, 5, &["get", "--bucket", "copy", "empty"]);
    assert_eq!(import(&lab, 0, &["--bucket", "copy", "--update"], &exported)["replaced"], 1);
    assert_eq!(expect(&lab, 0, &["get", "--bucket", "copy", "empty"]).text(), "");

    // Truncated input is detected. Invalid lines are reported and do not stop the import.
    let cut: String = exported.split_inclusive('\n').take(3).collect();
    assert_eq!(import(&lab, 3, &["--bucket", "copy"], &cut)["failed"], 0);
    import(&lab, 0, &["--bucket", "copy", "--allow-partial"], &cut);
    let some_bad = "{\"key\":\"a\",\"value\":\"1\"}\nmilk\n\n{\"key\":\"b\",\"vlaue\":\"2\"}\n{\"key\":\"c\",\"value\":\"3\"}\n";
    let outcome = lab.ctl_with_stdin(&["import"], some_bad.as_bytes()).expect_code(3);
    assert!(
        outcome.stderr.contains("line 2: invalid JSON: expected value")
            && outcome.stderr.contains("line 4: unknown field `vlaue`")
            && outcome.stderr.contains("hint: correct the line; run it again: "),
        "{}",
        outcome.stderr
    );
    assert_eq!(expect(&lab, 0, &["get", "c"]).text(), "3");
    let fast = import(&lab, 3, &["--fail-fast", "--bucket", "copy"], some_bad);
    assert_eq!(fast["failed"], 1);
    let lines =
        lab.ctl_with_stdin(&["import", "-o", "jsonl"], some_bad.as_bytes()).expect_code(3).text().to_owned();
    let results: BTreeMap<u64, String> = lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter_map(|line| Some((line["line"].as_u64()?, line["result"].as_str()?.to_owned())))
        .collect();
    let result = |line: u64| results[&line].as_str();
    assert_eq!([result(1), result(2), result(4), result(5)], ["unchanged", "failed", "failed", "unchanged"]);

    check_output_errors(&lab);

    // A closed pipe and invalid arguments.
    let ctl = lab.bin("dynamo-ctl");
    let head = lab.shell(&format!("(({} export; echo $? >&2) | head -1 >head.out) 2>&1", ctl.display()));
    assert_eq!((head.code, head.text()), (0, "0\n"), "a closed pipe is a quiet end");
    expect(&lab, 2, &["export", "-o", "json"]);
    expect(&lab, 2, &["export", "--partition", "16"]);
    expect(&lab, 4, &["export", "--bucket", "nobody"]);
    expect(&lab, 2, &["import", "nowhere"]);
}

/// Invalid output options fail before any write. An output error after a write reports that the change was
/// made.
fn check_output_errors(lab: &Lab) {
    let one = "{\"key\":\"d\",\"value\":\"4\"}\n";
    let shown = |line: &[&str], code| lab.ctl_with_stdin(line, one.as_bytes()).expect_code(code);
    shown(&["import", "-o", "jsonl", "--columns", "line,reslt"], 2);
    expect(lab, 2, &["put", "d", "4", "--columns", "replcas"]);
    expect(lab, 2, &["put", "d", "4", "--jq", ".replicas["]);
    expect(lab, 4, &["get", "d"]);
    let columns = shown(&["import", "-o", "jsonl", "--columns", "line,result"], 0);
    let columns: Vec<Value> =
        columns.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((&columns[0]["result"], &columns[0]["key"]), (&"written".into(), &Value::Null));
    assert_eq!(columns[1]["written"], 1);
    let failed = expect(lab, 1, &["put", "d", "5", "--update", "--jq", ".replicas.of"]);
    assert!(failed.stderr.contains("the change was made"), "{}", failed.stderr);
    assert_eq!(expect(lab, 0, &["get", "d"]).text(), "5");
    let failed = shown(&["import", "-o", "jsonl", "--update", "--jq", ".line.of"], 1);
    assert!(failed.stderr.contains("the changes made so far remain"), "{}", failed.stderr);
}

#[test]
fn interrupted_import_and_export_resume() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "16"]);
    fs::write(lab.path().join("lines"), lines_of(400)).unwrap();
    let checkpoint = lab.path().join("import.far");
    let line = ["import", "lines", "--resume", "import.far", "--concurrency", "4"];
    let slow: Vec<&str> = line.iter().chain(&["--rate", "40/s"]).copied().collect();
    let (code, stderr) = interrupt_once_begun(start(&lab, &slow), &checkpoint, |progress| {
        progress["done"][0][1].as_u64() >= Some(5)
    });
    assert_eq!(code, 130, "{stderr}");
    assert!(stderr.contains("run the same command with --resume import.far to continue"), "{stderr}");
    let wrong = expect(&lab, 5, &["import", "lines", "--resume", "import.far", "--update"]);
    assert!(wrong.stderr.contains("different policy"), "{}", wrong.stderr);
    let rest = import(&lab, 0, &line[1..], "");
    let before = rest["done_before"].as_u64().unwrap();
    let now = rest["written"].as_u64().unwrap();
    assert!(before >= 5 && now > 0 && before + now == 400, "{rest:#}");
    assert!(expect(&lab, 0, &line).stderr.contains("this import is already complete"));

    let checkpoint = lab.path().join("export.far");
    let line = ["export", "--to", "out", "--resume", "export.far"];
    let slow: Vec<&str> = line.iter().chain(&["--rate", "100/s"]).copied().collect();
    let (code, stderr) = interrupt_once_begun(start(&lab, &slow), &checkpoint, |progress| {
        progress["records"].as_u64() >= Some(20)
    });
    assert_eq!(code, 130, "{stderr}");
    assert!(stderr.contains("--resume export.far"), "{stderr}");
    let part = fs::read_to_string(lab.path().join("out")).unwrap();
    assert!(part.ends_with('\n') && records(&part).len() < 400 && !part.contains("export-end"));
    fs::write(lab.path().join("out"), part + "{\"half a li").unwrap();
    expect(&lab, 5, &["export", "--to", "out", "--resume", "export.far", "--prefix", "x"]);
    expect(&lab, 9, &["export", "--to", "out"]);
    expect(&lab, 0, &line);
    let out = fs::read_to_string(lab.path().join("out")).unwrap();
    assert_eq!(records(&out).len(), 400, "every key, and every key once");
    assert!(out.lines().last().unwrap().contains("\"records\":400"));
    // A finished checkpoint must not make a nightly export silently keep its first result.
    assert!(expect(&lab, 9, &line).stderr.contains("--force to start over"));
    expect(&lab, 0, &["put", "later", "1"]);
    let fresh = [&line[..], &["--force"]].concat();
    assert!(expect(&lab, 0, &fresh).stderr.contains("starting a new one"));
    assert_eq!(records(&fs::read_to_string(lab.path().join("out")).unwrap()).len(), 401);
    expect(&lab, 0, &["delete", "later"]);

    // With two of three nodes down, failures are reported. The same command retries them after recovery.
    cluster.kill9(2);
    cluster.kill9(3);
    let gone = expect(&lab, 3, &["export", "--to", "gone", "--resume", "gone.far", "--concurrency", "512"]);
    assert!(gone.stderr.starts_with("error: ") && gone.stderr.contains("hint: "), "{}", gone.stderr);
    // One node has every key, but cannot know that it has every bucket.
    let rescued = expect(&lab, 3, &["export", "--all-buckets", "--r", "1"]);
    assert!(rescued.stderr.contains("not confirmed"), "{}", rescued.stderr);
    assert!(records(rescued.text()).len() >= 400 && !rescued.text().contains("\"records\":"));
    expect(&lab, 6, &["export", "--bucket", "unknown"]);
    fs::write(lab.path().join("few"), lines_of(3) + "{\"key\":\"new\",\"value\":\"1\"}\n").unwrap();
    let few = ["few", "--resume", "few.far"];
    assert_eq!(import(&lab, 3, &few, "")["failed"], 4);
    cluster.restart(2);
    cluster.restart(3);
    let is_done = await_until(Duration::from_mins(1), || {
        lab.ctl(&["export", "--to", "gone", "--resume", "gone.far"]).code == 0
    });
    assert!(is_done, "the nodes are back");
    assert_eq!(records(&fs::read_to_string(lab.path().join("gone")).unwrap()).len(), 400);
    let done = import(&lab, 0, &["few", "--resume", "few.far"], "");
    assert_eq!((&done["unchanged"], &done["written"]), (&3.into(), &1.into()));
}

/// A nightly export must not destroy the last good one.
#[test]
fn export_replaces_its_file_atomically_and_exclusively() {
    const KEYS: usize = 600;
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    import(&lab, 0, &[], &lines_of(KEYS));
    let path = lab.path().join("backup");
    let to = path.to_str().unwrap();
    expect(&lab, 0, &["export", "--to", to]);
    let whole = fs::read_to_string(&path).unwrap();
    assert_eq!(records(&whole).len(), KEYS);

    let next = start(&lab, &["export", "--to", to, "--force", "--rate", "50/s"]);
    assert!(await_until(Duration::from_mins(1), || lab.path().join("backup.partial").exists()), "not begun");
    let refused = expect(&lab, 9, &["export", "--to", to, "--force"]);
    assert!(refused.stderr.contains("another export is writing"), "{refused:?}");
    lab.shell(&format!("kill -INT {}", next.id())).expect_code(0);
    let next = next.wait_with_output().unwrap();
    assert!(String::from_utf8(next.stderr).unwrap().contains("backup.partial"));
    assert_eq!(fs::read_to_string(&path).unwrap(), whole);

    expect(&lab, 0, &["put", "many:0", "--update", "newer"]);
    expect(&lab, 0, &["export", "--to", to, "--force"]);
    assert!(fs::read_to_string(&path).unwrap().contains("newer"));
    assert!(!lab.path().join("backup.partial").exists());
}

#[test]
fn an_import_notices_that_a_line_is_missing() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--partitions", "16"]);
    import(&lab, 0, &[], &lines_of(40));
    let whole = expect(&lab, 0, &["export"]).text().to_owned();
    let lost: String = whole
        .lines()
        .enumerate()
        .filter(|(at, _)| *at != 20)
        .map(|(_, line)| line.to_owned() + "\n")
        .collect();
    let outcome = lab.ctl_with_stdin(&["import", "--dry-run"], lost.as_bytes()).expect_code(3);
    assert!(outcome.stderr.contains("expected 40 records, found 39"), "{}", outcome.stderr);
    import(&lab, 0, &["--dry-run", "--allow-partial"], &lost);
    import(&lab, 0, &["--dry-run"], &(whole.clone() + &whole));
}

#[test]
fn files_hold_the_ancestor_only_of_a_live_conflict() {
    let lab = Lab::new();
    let _cluster = lab.dev(&["--nodes", "1", "--partitions", "8"]);
    let ancestors = |bucket: &str| {
        let got: Value =
            serde_json::from_slice(&expect(&lab, 0, &["get", "cart", "-b", bucket, "-o", "json"]).stdout)
                .unwrap();
        got["ancestors"].clone()
    };
    let text = |line: &[&str]| String::from_utf8(expect(&lab, 0, line).stdout).unwrap();
    expect(&lab, 0, &["put", "cart", r#"["milk","older"]"#]);
    expect(&lab, 0, &["put", "cart", r#"["milk","shared"]"#, "--update"]);
    expect(&lab, 0, &["get", "cart", "--context-out", "seen"]);
    for value in [r#"["milk"]"#, r#"["milk","eggs"]"#] {
        expect(&lab, 0, &["put", "cart", value, "--context-in", "seen"]);
    }
    let original = ancestors("default");
    assert_eq!(original[0]["value"]["utf8"], r#"["milk","shared"]"#);
    assert_eq!(original[0]["pairs"], json!([[1, 2]]));
    let export = text(&["export"]);
    expect(&lab, 0, &["backup", "create", "backups"]);
    for file in [&export, &text(&["backup", "cat", "backups"])] {
        assert!(file.contains("shared") && !file.contains("older"), "{file}");
    }
    expect(&lab, 0, &["restore", "backups", "--bucket", "default", "--into", "restored"]);
    assert_eq!(ancestors("restored"), original);

    expect(&lab, 0, &["put", "cart", r#"["milk","tea"]"#, "--update"]);
    assert_eq!(ancestors("default"), json!([]));
    expect(&lab, 0, &["backup", "create", "backups"]);
    for file in [text(&["export"]), text(&["backup", "cat", "backups", "--bucket", "default"])] {
        assert!(!file.contains("shared") && !file.contains("eggs"), "{file}");
    }
    import(&lab, 0, &["--update"], &export);
    assert_eq!(ancestors("default"), original, "the value that the import replaced is not the ancestor");
}
