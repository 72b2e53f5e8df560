//! An announcement gives the real effect of a change.

use dynamo_testkit::{Lab, await_until, wait::TIMEOUT};

use crate::shell::{ctl, fill};
use crate::terminal::on_terminal;

#[test]
fn settings_name_the_requests_that_will_fail() {
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--partitions", "8"]);
    fill(&lab);
    let await_note = |line: &str, note: &str| {
        let notes = || ctl(&lab, 0, line).stderr;
        assert!(await_until(TIMEOUT, || notes().contains(note)), "{line}: {}", notes());
    };
    let over = "400 keys, which is over the new quota";
    let fragile = "writes will fail in 8 of 8 partitions if one node is lost";
    await_note("bucket set default --quota-keys 100 -n", over);
    await_note("bucket set default --quota-keys 900 -n", "within the new quota");
    await_note("cluster set --w 3 -n", fragile);
    await_note("cluster set --value-max 1KiB -n", "writes of values over 1.0KiB will fail");
    ctl(&lab, 0, r"cluster export > file && printf '[bucket.default]\nw = 3\nquota_keys = 9\n' >> file");
    await_note("apply file -n", over);
    await_note("apply file -n", fragile);
    assert!(!ctl(&lab, 0, "cluster set --strict -n").stderr.contains("will fail"));
    cluster.kill9(3);
    await_note("bucket set default --r 3 -n", "reads will fail in 8 of 8 partitions at once");
    assert!(ctl(&lab, 0, "bucket set default --r 3").stderr.contains("reads will fail"));
    ctl(&lab, 6, "get k1");
}

#[test]
fn a_site_that_is_cut_off_does_not_count_as_empty() {
    let lab = Lab::new();
    let cluster = lab.dev(&["--zones", "2", "--replicas-per-zone", "3", "--partitions", "8"]);
    let in_zone = |zone: &str, line: &str| lab.bash(&format!("DYNAMO_ZONE={zone} dynamo-ctl {line}"));
    assert!(await_until(TIMEOUT, || in_zone("a", "keys").stderr.is_empty()));
    cluster.cut("b");
    cluster.place_clients("b");
    in_zone("b", "put user:1 x").expect_code(0);
    cluster.place_clients("a");
    assert!(await_until(TIMEOUT, || in_zone("a", "keys").stderr.contains("zone b")));
    for (line, code) in [
        ("keys", 0),
        ("export", 0),
        ("backup create backups", 0),
        ("bucket delete default -n", 0),
        ("delete --prefix user: --yes", 3),
        ("delete --from - --yes <<< user:1", 3),
    ] {
        let output = in_zone("a", line).expect_code(code);
        assert!(
            output.stderr.contains("zone b, which is unreachable") && !output.text().contains("no keys"),
            "{line}: {output:?}"
        );
    }
    cluster.heal();
    assert!(await_until(TIMEOUT, || in_zone("a", "keys").text() == "user:1\n"));
    assert!(await_until(TIMEOUT, || in_zone("a", "delete --prefix user: --yes").code == 0));
    in_zone("a", "get user:1").expect_code(4);
}

#[test]
fn a_terminal_is_asked_before_a_foreign_backup_joins_other_keys() {
    let other = Lab::new();
    let lab = Lab::new();
    let _clusters = [&other, &lab].map(|lab| lab.dev(&["--nodes", "1", "--partitions", "8"]));
    ctl(&other, 0, "put foreign x && dynamo-ctl backup create backups");
    ctl(&lab, 0, "put own x && dynamo-ctl bucket set empty");
    let restore = format!("dynamo-ctl restore {}/backups", other.path().display());
    let asked = on_terminal(&lab, &restore, "echo n").expect_code(9);
    assert!(asked.text().contains("another cluster"), "{asked:?}");
    ctl(&lab, 4, "get foreign");
    on_terminal(&lab, &format!("{restore} --bucket default --into empty"), "echo n").expect_code(0);
    lab.bash(&restore).expect_code(0);
    ctl(&lab, 0, "get foreign");
}
