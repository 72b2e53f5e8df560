//! Every command keeps what it was not asked to change, or refuses and writes nothing. A key's name is its seed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use dynamo_ctl::text::is_terminal_safe;
use dynamo_testkit::Lab;
use dynamo_testkit::transcript::steps;
use dynamo_testkit::values::{Conflict, Values};

use super::{Contents, assert_contents, export, import, one_node, script};
use crate::examples::GUIDES;
use crate::shell::{ctl, rows};

/// Compares JSON with a parser other than ours, which keeps all digits and duplicate fields.
const SAME_ITEMS: &str = "
import decimal, json, sys
decimal.getcontext().prec = 99
number = lambda text: decimal.Decimal(text).normalize()
pairs = lambda fields: ('object', fields)
items = lambda text: sorted(map(repr, json.loads(text, parse_float=number, parse_int=number, object_pairs_hook=pairs)))
for found, expected in json.load(sys.stdin):
    assert items(found) == items(expected), (found, expected)
";

fn generate(seeds: u64) -> (BTreeMap<String, Conflict>, Contents) {
    let conflicts: BTreeMap<_, _> =
        (0..seeds).map(|seed| (seed.to_string(), Values::new(seed).conflict())).collect();
    let contents =
        conflicts.iter().map(|(key, conflict)| (key.clone(), conflict.siblings.to_vec())).collect();
    (conflicts, contents)
}

/// Resolves the contents in a new bucket.
fn resolve(lab: &Lab, bucket: &str, contents: &Contents, how: &str, code: i32) -> Contents {
    import(lab, bucket, contents);
    let editor = r#"VISUAL="sed -Ei -e 1,2d -e '/^=+ sibling 2/,\$d'""#;
    let resolve = format!("{editor} dynamo-ctl conflict resolve -b {bucket} --from list --yes {how}");
    ctl(lab, code, &format!("keys -b {bucket} > list && {resolve}"));
    export(lab, bucket)
}

fn assert_same_items(lab: &Lab, pairs: &[[String; 2]]) {
    fs::write(lab.path().join("pairs"), serde_json::to_vec(pairs).unwrap()).unwrap();
    lab.shell_in(lab.path(), r#"python3 -c "$PROGRAM" < pairs"#, &[("PROGRAM", SAME_ITEMS)]).expect_code(0);
}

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
        let [show, diff] = ["show", "diff"]
            .map(|verb| lab.bash(&format!("TERM=dumb dynamo-ctl conflict {verb} {key}")).expect_code(0));
        assert!(is_terminal_safe(&show.stdout) && is_terminal_safe(&diff.stdout), "{key}");
        let mut columns = show.text().lines().filter_map(|line| line.split_once(" | ")).skip(1);
        assert!(
            columns.any(|(left, right)| left.trim() != right.trim() && !right.ends_with("lines)")),
            "{show:?}"
        );
        assert!(diff.text().contains(" difference"), "{diff:?}");
        for added in items.iter().flatten().rev().take(2) {
            let timestamp = added.split([':', ',']).nth(3).unwrap();
            assert!(show.text().contains(timestamp) && diff.text().contains(timestamp), "{show:?} {diff:?}");
        }
        let label = rows(&lab, 0, &format!("conflict show {key}"))[0]["keep"].take();
        ctl(&lab, 0, &format!("conflict resolve {key} --keep {label}"));
    }
    let oldest = contents.into_iter().map(|(key, values)| (key, values[..1].to_vec())).collect();
    assert_contents(&lab, "default", &oldest);
    assert_contents(&lab, "piped", &oldest);
    let same = ctl(&lab, 0, "put same a && dynamo-ctl put same a && dynamo-ctl conflict show same");
    assert!(same.text().contains("#1 and #2 are identical"), "{same:?}");
}

#[test]
fn built_in_strategies_keep_the_bytes() {
    let lab = Lab::new();
    let (conflicts, contents) = generate(300);
    let _cluster = one_node(&lab);
    let union = resolve(&lab, "union", &contents, "--union", 3);
    let newest = resolve(&lab, "newest", &contents, "--newest", 0);
    let edited = resolve(&lab, "edited", &contents, "--edit", 3);
    for (key, Conflict { siblings, items, .. }) in &conflicts {
        let mark = if siblings[0].starts_with("\u{feff}".as_bytes()) { "\u{feff}" } else { "" };
        let merged = items.as_ref().map(|items| vec![format!("{mark}[{}]", items.join(",")).into_bytes()]);
        assert_eq!(union[key], merged.unwrap_or(siblings.to_vec()), "{key}");
        assert_eq!(newest[key], siblings[1..], "{key}");
        let is_editable = str::from_utf8(&siblings[0]).is_ok_and(|text| !text.is_empty());
        assert_eq!(edited[key], if is_editable { &siblings[..1] } else { siblings }, "{key}");
    }
    assert_eq!(resolve(&lab, "deleted", &contents, "--delete --save saved", 0), Contents::new());
    ctl(&lab, 0, "import saved");
    assert_contents(&lab, "deleted", &contents);
}

#[test]
fn the_documented_merge_commands_keep_every_item_or_write_nothing() {
    let lab = Lab::new();
    let (conflicts, contents) = generate(150);
    lab.require("type jq python3");
    let _cluster = one_node(&lab);
    let help = lab.bash("COLUMNS=300 dynamo-ctl conflict resolve --help").expect_code(0);
    let examples = |text: &str| -> Vec<String> {
        let joined = text.split("\\\n").map(str::trim_start).collect::<String>();
        joined.lines().filter_map(|line| Some(line[line.find("--with \"")?..].to_owned())).collect()
    };
    let found = [examples(help.text()), examples(GUIDES)];
    assert!(found.iter().all(|examples| !examples.is_empty()), "{found:?}");
    for (number, example) in found.iter().flatten().collect::<BTreeSet<_>>().into_iter().enumerate() {
        let resolved = resolve(&lab, &format!("b{number}"), &contents, example, 3);
        let mut pairs = Vec::new();
        for (key, Conflict { siblings, items, is_ordinary }) in &conflicts {
            match (&resolved[key][..], items) {
                ([merged], Some(items)) => {
                    pairs
                        .push([String::from_utf8(merged.clone()).unwrap(), format!("[{}]", items.join(","))]);
                }
                (left, _) => assert!(left == siblings && !is_ordinary, "{key}: {example}"),
            }
        }
        assert_same_items(&lab, &pairs);
        script(&lab, &format!(r#"race r{number} '["milk","milk","tea"]' '["milk","jam","milk"]'"#));
        let merged =
            ctl(&lab, 0, &format!("conflict resolve r{number} {example} && dynamo-ctl get r{number}"));
        assert_eq!(merged.text(), r#"["jam","milk","milk","tea"]"#, "{example}");
    }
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
    assert_eq!(merges, 2, "--with and --union");
}
