//! Structural diff of JSON values. Equal array elements are aligned, so an insertion is one difference.

use std::collections::BTreeMap;
use std::time::Instant;

use similar::{Algorithm, DiffTag, capture_diff_slices_deadline};

use crate::command::conflict::diff::difference::{Change, DIFF_TIMEOUT, Difference};
use crate::command::conflict::excerpt::excerpt;
use crate::command::conflict::json::{Field, Json, duplicate};
use crate::text::preview;

/// Maximum length of a value's preview.
const SHOWN_MAX: usize = 72;

/// Returns the changes that turn `from` into `to`. `None` stands for a missing value.
pub(super) fn compare(from: Option<&Json<'_>>, to: Option<&Json<'_>>) -> Vec<Difference> {
    let mut found = Vec::new();
    walk(&mut found, "", from, to);
    found
}

fn walk(found: &mut Vec<Difference>, path: &str, from: Option<&Json<'_>>, to: Option<&Json<'_>>) {
    match (from, to) {
        (Some(Json::Object(from)), Some(Json::Object(to))) if duplicate(from).or(duplicate(to)).is_none() => {
            objects(found, path, from, to);
        }
        (Some(Json::Array(from)), Some(Json::Array(to))) => arrays(found, path, from, to),
        _ if from.map(Json::identity) == to.map(Json::identity) => {}
        _ => found.push(difference(path, from, to)),
    }
}

fn objects<'a>(found: &mut Vec<Difference>, path: &str, from: &[Field<'a>], to: &[Field<'a>]) {
    let [from, mut to] = [from, to]
        .map(|fields| fields.iter().map(|field| (field.identity(), field)).collect::<BTreeMap<_, _>>());
    for (name, old) in from {
        walk(found, &child_path(path, &old.name()), Some(&old.value), to.remove(&name).map(|new| &new.value));
    }
    for new in to.values() {
        walk(found, &child_path(path, &new.name()), None, Some(&new.value));
    }
}

/// A removed element is reported at its index in `from`, any other at its index in `to`.
fn arrays(found: &mut Vec<Difference>, path: &str, from: &[Json<'_>], to: &[Json<'_>]) {
    let texts = |values: &[Json<'_>]| -> Vec<String> { values.iter().map(Json::identity).collect() };
    let until = Some(Instant::now() + DIFF_TIMEOUT);
    for op in capture_diff_slices_deadline(Algorithm::Myers, &texts(from), &texts(to), until) {
        let (tag, old, new) = op.as_tag_tuple();
        if tag == DiffTag::Equal {
            continue;
        }
        // Paired elements count as changed, and the remainder as added or removed.
        let paired = old.len().min(new.len());
        for (old, new) in old.clone().zip(new.clone()) {
            walk(found, &child_path(path, &new.to_string()), from.get(old), to.get(new));
        }
        for old in old.skip(paired) {
            walk(found, &child_path(path, &old.to_string()), from.get(old), None);
        }
        for new in new.skip(paired) {
            walk(found, &child_path(path, &new.to_string()), None, to.get(new));
        }
    }
}

/// Appends an escaped segment to a JSON pointer (RFC 6901).
fn child_path(path: &str, name: &str) -> String {
    format!("{path}/{}", name.replace('~', "~0").replace('/', "~1"))
}

fn difference(path: &str, from: Option<&Json<'_>>, to: Option<&Json<'_>>) -> Difference {
    let change = Change::between(from, to);
    let texts: Vec<String> = from.map(Json::to_string).into_iter().chain(to.map(Json::to_string)).collect();
    let sides = || texts.iter().map(String::as_bytes);
    let values: Vec<String> = sides().map(|side| excerpt(side, sides(), SHOWN_MAX)).collect();
    let place = if path.is_empty() { "(root)".to_owned() } else { preview(path.as_bytes(), usize::MAX) };
    Difference {
        change,
        path: Some(path.to_owned()),
        from: from.map(Json::to_output),
        to: to.map(Json::to_output),
        lines: vec![format!("{} {place}  {}", change.sign(), values.join(" -> "))],
        ..Difference::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn diff_lines(from: &Value, to: &Value) -> Vec<String> {
        let texts = [from, to].map(Value::to_string);
        let [from, to] = texts.each_ref().map(|text| Json::parse(text.as_bytes()).unwrap());
        compare(Some(&from), Some(&to)).into_iter().flat_map(|difference| difference.lines).collect()
    }

    #[test]
    fn paths_are_added_removed_and_changed() {
        let from = json!({"milk": 1, "eggs": 2, "of": {"a/b": true, "c": [1]}});
        let to = json!({"milk": 3, "bread": 1, "of": {"a/b": false, "c": [1]}});
        assert_eq!(
            diff_lines(&from, &to),
            ["- /eggs  2", "~ /milk  1 -> 3", "~ /of/a~1b  true -> false", "+ /bread  1"]
        );
        assert_eq!(diff_lines(&from, &from), Vec::<String>::new());
    }

    #[test]
    fn an_insertion_does_not_shift_later_elements() {
        assert_eq!(diff_lines(&json!(["a", "b", "c"]), &json!(["x", "a", "b", "c"])), ["+ /0  \"x\""]);
        assert_eq!(diff_lines(&json!(["a", "b", "c"]), &json!(["a", "c"])), ["- /1  \"b\""]);
        assert_eq!(diff_lines(&json!([{"n": 1}, 2]), &json!([{"n": 5}, 2])), ["~ /0/n  1 -> 5"]);
    }

    #[test]
    fn a_type_change_replaces_the_whole_value() {
        assert_eq!(diff_lines(&json!({"a": [1]}), &json!({"a": {"b": 1}})), ["~ /a  [1] -> {\"b\":1}"]);
        assert_eq!(diff_lines(&json!([]), &json!({})), ["~ (root)  [] -> {}"]);
    }
}
