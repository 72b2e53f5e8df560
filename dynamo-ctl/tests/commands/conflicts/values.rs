//! Every command keeps what it was not asked to change, or refuses and writes nothing. A key's name is its seed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use dynamo_testkit::Lab;
use dynamo_testkit::values::{Conflict, Values};

use super::{Contents, assert_contents, export, import, one_node, script};
use crate::docs::examples::GUIDES;
use crate::shell::ctl;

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

pub(super) fn generate(seeds: u64) -> (BTreeMap<String, Conflict>, Contents) {
    let conflicts: BTreeMap<_, _> =
        (0..seeds).map(|seed| (seed.to_string(), Values::new(seed).conflict())).collect();
    let contents =
        conflicts.iter().map(|(key, conflict)| (key.clone(), conflict.siblings.to_vec())).collect();
    (conflicts, contents)
}

/// Resolves the contents in a new bucket.
fn resolve(lab: &Lab, bucket: &str, contents: &Contents, how: &str, code: i32) -> Contents {
    import(lab, bucket, contents);
    let editor = r#"VISUAL="sed -Ei -e 1d -e '/^<{7,} sibling 1/d' -e '/^={7,} sibling 2/,/^>{7}/d'""#;
    let resolve = format!("{editor} dynamo-ctl conflict resolve -b {bucket} --from list --yes {how}");
    ctl(lab, code, &format!("keys -b {bucket} > list && {resolve}"));
    export(lab, bucket)
}

pub(super) fn assert_same_items(lab: &Lab, pairs: &[[String; 2]]) {
    fs::write(lab.path().join("pairs"), serde_json::to_vec(pairs).unwrap()).unwrap();
    lab.shell_in(lab.path(), r#"python3 -c "$PROGRAM" < pairs"#, &[("PROGRAM", SAME_ITEMS)]).expect_code(0);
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
