mod drafts;
mod json;
mod model;
mod text;

use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::ClockEntry;
use dynamo_types::wire::conflict::Circumstances;

use super::*;

/// Stands for a tombstone.
const DELETED: &str = "(deleted)";

/// Later ones are newer.
fn siblings(values: &[&str]) -> Vec<Sibling> {
    let sibling = |(number, value): (u64, &&str)| Sibling {
        value: (*value != DELETED).then(|| Value::from((*value).to_owned())),
        dot: ClockEntry { actor: number, node: None, counter: 1, wall_ms: number },
        wall_ms: number,
        expires_ms: None,
        policy: ConflictPolicy::Siblings,
        circumstances: Circumstances::default(),
    };
    (1..).zip(values).map(sibling).collect()
}

fn ancestor(value: &str, wall_ms: u64, pairs: &[(usize, usize)]) -> Ancestor {
    Ancestor { value: Value::from(value.to_owned()), wall_ms, pairs: pairs.to_vec() }
}

fn merge_by(by: &[&str], base: &str, values: &[&str]) -> Merge {
    let pairs: Vec<_> = (0..values.len()).flat_map(|high| (0..high).map(move |low| (low, high))).collect();
    let by: Vec<_> = by.iter().map(|name| (*name).to_owned()).collect();
    Merge::new(&siblings(values), &[ancestor(base, 0, &pairs)], &by)
}

fn merge(base: &str, values: &[&str]) -> Merge {
    merge_by(&[], base, values)
}

/// The value, or the undecided paths and their reasons.
fn outcome(merge: &Merge) -> String {
    match merge.value() {
        Ok(Some(value)) => String::from_utf8_lossy(value.as_bytes()).into_owned(),
        Ok(None) => DELETED.to_owned(),
        Err(_) => {
            let paths =
                merge.undecided().map(|(_, row)| format!("{} {:?}", row.path(), row.result().unwrap_err()));
            Vec::from_iter(paths).join("; ")
        }
    }
}

/// Each case is the ancestor, two siblings and the outcome.
fn check(cases: &[[&str; 4]]) {
    for [base, one, other, expected] in cases {
        assert_eq!(outcome(&merge(base, &[one, other])), *expected, "{base} to {one} and {other}");
        assert_eq!(outcome(&merge(base, &[other, one])), *expected, "{base} to {other} and {one}");
    }
}

#[test]
fn a_deletion_wins_only_against_an_unchanged_value() {
    check(&[
        ["[1]", DELETED, "[1.0]", DELETED],
        ["[1]", DELETED, "[2]", ". RemovedAndChanged"],
        ["a\nb\n", DELETED, "a\nb\n", DELETED],
        ["a\nb\n", DELETED, "a\n", ". RemovedAndChanged"],
    ]);
    assert_eq!(outcome(&Merge::new(&siblings(&[DELETED, DELETED]), &[], &[])), DELETED);
    assert_eq!(outcome(&Merge::new(&[], &[], &[])), DELETED);
}

#[test]
fn binary_values_and_broken_json_are_never_spliced() {
    check(&[
        ["\0a\nb\nc\n", "\0a\nb\nc\n", "\0a\nb\n", "\0a\nb\n"],
        ["\0a\nb\nc\n", "\0A\nb\nc\n", "\0a\nb\nC\n", ". ChangedDifferently"],
        ["[\n1,\n2,\n3\n]", "[\n0,\n2,\n3\n]", "[\n1,\n2,\n3\n", ". ChangedDifferently"],
    ]);
    let deep =
        |first: u8, last: u8| format!("{}{first},\n0,\n{last}{}", "[".repeat(9_000), "]".repeat(9_000));
    check(&[[&deep(0, 0), &deep(1, 0), &deep(0, 1), ". ChangedDifferently"]]);
}

#[test]
fn without_an_ancestor_every_difference_is_undecided() {
    for (values, expected) in [
        ([r#"{"a":1,"b":["x"]}"#, r#"{"a":1.0,"b":["x","y"],"c":2}"#], "b[y] NoAncestor; c NoAncestor"),
        ([r#"["x","y"]"#, r#"["y","x"]"#], ". NoAncestor"),
        (["a\nb\n", "a\nb\nc\n"], "line 3 NoAncestor"),
        (["a", "a\n"], "line 1 NoAncestor"),
        (["a", DELETED], ". NoAncestor"),
        (["7", "7"], "7"),
    ] {
        assert_eq!(outcome(&Merge::new(&siblings(&values), &[], &[])), expected);
    }
}

#[test]
fn each_pair_is_judged_by_its_own_ancestor() {
    let old = ancestor(r#"["a"]"#, 1, &[(0, 2), (1, 2)]);
    let new = ancestor(r#"["a","tea"]"#, 2, &[(0, 1)]);
    let both = [new, old.clone()];
    let merged = |third, ancestors: &[Ancestor]| {
        outcome(&Merge::new(&siblings(&[r#"["a"]"#, r#"["a","tea"]"#, third]), ancestors, &[]))
    };
    assert_eq!(merged(r#"["a","b"]"#, &both), r#"["a","b"]"#);
    assert_eq!(merged(r#"["a","b"]"#, &[old]), "[tea] NoAncestor");
    assert_eq!(merged(r#"["a","tea"]"#, &both), "[tea] RemovedAndChanged");
}

#[test]
fn the_newest_change_is_preferred_to_a_newer_sibling_without_one() {
    let mut merge =
        merge(r#"{"at":1,"n":1}"#, &[r#"{"at":3,"n":2}"#, r#"{"at":2,"n":3}"#, r#"{"at":1,"n":1}"#]);
    assert_eq!(merge.prefer_newest(|path| path.matches("at")), 1);
    assert_eq!(merge.value().unwrap_err().to_string(), "the siblings have undecided paths: n");
    assert!(matches!(merge.decide(1, Choice::Value("4,".into())), Err(InvalidChoice::NotJson(_))));
    assert_eq!(merge.decide(1, Choice::Sibling(3)), Err(InvalidChoice::NoSuchSibling));
    merge.decide(1, Choice::Value(" 4\n".into())).unwrap();
    assert_eq!(outcome(&merge), r#"{"at":2,"n":4}"#);
    merge.decide(0, Choice::Remove).unwrap();
    assert_eq!(outcome(&merge), r#"{"n":4}"#);
}

#[test]
fn many_siblings_merge() {
    let values: Vec<_> = (0..200).map(|number| format!(r#"["kept","{number}"]"#)).collect();
    let merged = outcome(&merge(r#"["kept","removed"]"#, &Vec::from_iter(values.iter().map(String::as_str))));
    assert_eq!(serde_json::from_str::<Vec<String>>(&merged).unwrap().len(), 201);
    assert!(!merged.contains("removed"));
}
