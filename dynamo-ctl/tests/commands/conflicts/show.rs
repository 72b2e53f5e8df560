//! `conflict show` and the guide, with values as applications write them.

use dynamo_ctl::text::is_terminal_safe;
use dynamo_testkit::Lab;
use dynamo_testkit::transcript::steps;
use dynamo_testkit::values::Conflict;

use super::values::{assert_same_items, generate};
use super::{assert_contents, import, one_node, script};
use crate::docs::examples::{GUIDES, README};
use crate::shell::{ctl, rows};

#[test]
fn values_are_piped_unchanged_and_shown_with_their_difference() {
    let lab = Lab::new();
    let (conflicts, contents) = generate(40);
    let _cluster = one_node(&lab);
    ctl(&lab, 0, "bucket set copy && dynamo-ctl bucket set piped");
    import(&lab, "default", &contents);
    ctl(&lab, 0, "export | dynamo-ctl import -b copy");
    assert_contents(&lab, "copy", &contents);
    for (key, Conflict { items, .. }) in &conflicts {
        ctl(&lab, 0, &format!("get {key} --sibling 1 | dynamo-ctl put -b piped {key} --update -"));
        let [show, diff] =
            ["show -o wide", "diff"].map(|verb| ctl(&lab, 0, &format!("conflict {verb} {key}")));
        assert!(is_terminal_safe(&show.stdout) && is_terminal_safe(&diff.stdout), "{key}");
        assert!(show.text().contains("! undecided"), "{show:?}");
        assert!(diff.text().contains(" difference"), "{diff:?}");
        for added in items.iter().flatten().rev().take(2) {
            let timestamp = added.split([':', ',']).nth(3).unwrap();
            assert!(diff.text().contains(timestamp), "{diff:?}");
        }
        let label = rows(&lab, 0, &format!("conflict show {key}"))[0]["keep"].take();
        ctl(&lab, 0, &format!("conflict resolve {key} --keep {label}"));
    }
    let oldest = contents.into_iter().map(|(key, values)| (key, values[..1].to_vec())).collect();
    assert_contents(&lab, "default", &oldest);
    assert_contents(&lab, "piped", &oldest);
    let same = ctl(&lab, 0, "put same a && dynamo-ctl put same a && dynamo-ctl conflict show same");
    assert!(same.text().contains("The siblings are identical"), "{same:?}");
}

#[test]
fn the_guide_merges_the_carts_of_python_and_javascript() {
    let lab = Lab::new();
    lab.require("type jq python3 node");
    let _cluster = one_node(&lab);
    let programs = r#"set -e
        add='import json, sys, time; print(json.dumps(json.load(sys.stdin) + [{"sku": sys.argv[1], "price": 2.0, "at": time.time()}]))'
        js='console.log(JSON.stringify([...JSON.parse(fs.readFileSync(0)), {sku: "🍞", price: 0.1 + 0.2, gift: null}]))'
        echo [] | python3 -c "$add" café > base
        python3 -c "$add" œufs < base > python; node -e "$js" < base > javascript; node -e "$js" < python"#;
    let expected = lab.bash(programs).expect_code(0).text().to_owned();
    let guide = include_str!("../../../../shared/docs/guides/conflicts.md");
    let mut merges = 0;
    for step in steps(guide) {
        let files = [
            (r#"'["milk"]'"#, "@base"),
            (r#"'["milk","eggs"]'"#, "@python"),
            (r#"'["milk","bread"]'"#, "@javascript"),
        ];
        let line = files.iter().fold(step.command, |line, (cart, file)| line.replace(cart, file));
        let output = lab.bash(&line).expect_code(step.code);
        if step.output.iter().any(|shown| shown.contains("eggs") && shown.contains("bread")) {
            assert_same_items(&lab, &[[output.text().to_owned(), expected.clone()]]);
            merges += 1;
        }
    }
    assert_eq!(merges, 2, "three ways, and --with");
}

#[test]
fn the_tables_in_the_manual_are_what_show_prints() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    for page in [README, GUIDES] {
        let table = page.split("```text\n").find(|block| block.starts_with("PATH")).unwrap();
        let rows = table.split_once('\n').unwrap().1.split_once("```").unwrap().0;
        let steps = steps(page);
        let last = steps.iter().position(|step| step.command.contains("conflict show")).unwrap();
        let key = steps[last].command.rsplit(' ').next().unwrap();
        let lines: Vec<_> =
            steps[..=last].iter().map(|step| &*step.command).filter(|line| line.contains(key)).collect();
        let shown = script(&lab, &format!("export LC_ALL=C.UTF-8 TERM=xterm; {}", lines.join("\n")));
        assert!(shown.text().contains(rows), "{}", shown.text());
    }
}

#[test]
fn signals_end_a_show_that_does_not_yield() {
    let lab = Lab::new();
    let _cluster = one_node(&lab);
    // The output exceeds a pipe, whose reader stops early.
    let lines = "head -c 500000 /dev/zero | dynamo-ctl put big -; mkfifo pipe
        dynamo-ctl conflict show big --lines 100000 > pipe & exec 3< pipe
        head -c 5000 <&3 > /dev/null; kill -TERM $!; wait $! || echo $?";
    assert_eq!(script(&lab, lines).text(), "143\n");
}
