//! Merges JSON siblings into their union.
//!
//! As in the paper's shopping cart (Dynamo §4.4), an added item is never lost, but a removed one can
//! reappear.

use serde_json::Value as Json;
use shared::key::Value;
use shared::wire::client::Sibling;

use super::strategy::{Choice, Prefer, age, remaining_ttl};
use crate::command::conflict::loss::loss;
use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::preview;
use crate::units::now_ms;

/// The hint for siblings that have no union.
const OTHER_STRATEGIES_HINT: &str =
    "inspect the siblings with `dynamo-ctl conflict show`, then use --keep, --newest, --with or --edit";

/// Merges the siblings, oldest first. Tombstones are ignored; if all are tombstones, so is the result.
pub(super) fn union(siblings: &[Sibling], prefer: Option<Prefer>) -> Result<Choice, Problem> {
    let mut numbered: Vec<(usize, &Sibling)> = (1..).zip(siblings).collect();
    numbered.sort_by_key(|(_, sibling)| age(sibling));
    let mut merged: Option<(usize, Json)> = None;
    let mut choice = Choice { time_to_live: remaining_ttl(siblings, now_ms()), ..Choice::default() };
    for (number, sibling) in numbered {
        let Some(value) = &sibling.value else {
            choice
                .notes
                .push(format!("sibling {number} is a tombstone and was ignored: deleted data reappears"));
            continue;
        };
        let next = parsed(number, value, prefer)?;
        merged = Some(match merged {
            None => (number, next),
            Some((first, so_far)) if kind(&so_far) == kind(&next) => {
                (first, merge("", so_far, next, prefer)?)
            }
            Some((first, so_far)) => return Err(type_mismatch(first, &so_far, number, &next)),
        });
    }
    let ends_lines =
        siblings.iter().flat_map(|sibling| &sibling.value).all(|value| value.as_bytes().ends_with(b"\n"));
    let text = |json: &Json| json.to_string() + if ends_lines { "\n" } else { "" };
    choice.value = merged.map(|(_, json)| Value::from(text(&json)));
    Ok(choice)
}

fn parsed(number: usize, value: &Value, prefer: Option<Prefer>) -> Result<Json, Problem> {
    let refused = |what: &str| {
        Problem::new(Exit::Refused, "no-union", format!("sibling {number} {what}"))
            .with_hint(OTHER_STRATEGIES_HINT)
    };
    let json: Json = serde_json::from_slice(value.as_bytes())
        .map_err(|error| refused("is not valid JSON").because(error.to_string()))?;
    // Scalars can be merged only with --prefer.
    if kind(&json) == SCALAR && prefer.is_none() {
        return Err(refused("is JSON, but neither an array nor an object"));
    }
    loss(value.as_bytes()).map_or(Ok(json), |loss| Err(refused(&format!("has {loss}"))))
}

const SCALAR: &str = "a scalar";

fn kind(json: &Json) -> &'static str {
    match json {
        Json::Object(_) => "an object",
        Json::Array(_) => "an array",
        _ => SCALAR,
    }
}

fn type_mismatch(first: usize, so_far: &Json, number: usize, next: &Json) -> Problem {
    let error = format!("sibling {first} is {} and sibling {number} {}", kind(so_far), kind(next));
    Problem::new(Exit::Refused, "no-union", error).with_hint(OTHER_STRATEGIES_HINT)
}

/// Recursively merges an older and a newer JSON value.
fn merge(path: &str, older: Json, newer: Json, prefer: Option<Prefer>) -> Result<Json, Problem> {
    match (older, newer) {
        (Json::Object(mut older), Json::Object(newer)) => {
            for (name, value) in newer {
                let merged = match older.remove(&name) {
                    None => value,
                    Some(old) => merge(&format!("{path}/{name}"), old, value, prefer)?,
                };
                older.insert(name, merged);
            }
            Ok(Json::Object(older))
        }
        (Json::Array(older), Json::Array(newer)) => Ok(Json::Array(arrays(older, newer))),
        (older, newer) if older == newer => Ok(newer),
        (_, newer) if prefer == Some(Prefer::Newest) => Ok(newer),
        (older, newer) => Err(clash(path, &older, &newer)),
    }
}

/// Multiset union: each element occurs as often as in the array that has it most. Elements of `older` come
/// first.
fn arrays(older: Vec<Json>, newer: Vec<Json>) -> Vec<Json> {
    let mut unmatched: Vec<Option<Json>> = older.iter().cloned().map(Some).collect();
    let mut all = older;
    for element in newer {
        match unmatched.iter_mut().find(|old| old.as_ref() == Some(&element)) {
            Some(old) => *old = None,
            None => all.push(element),
        }
    }
    all
}

fn clash(path: &str, older: &Json, newer: &Json) -> Problem {
    let shown = |json: &Json| preview(json.to_string().as_bytes(), 60);
    let error = format!("the siblings differ at {path}: {} and {}", shown(older), shown(newer));
    Problem::new(Exit::Refused, "no-union", error)
        .because("these values cannot be merged")
        .with_hint("use --prefer newest to keep the newer one")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::conflict::sample;

    fn merged(values: &[Option<&str>], prefer: Option<Prefer>) -> Result<(String, usize), Problem> {
        let values: Vec<Option<&[u8]>> = values.iter().map(|value| value.map(str::as_bytes)).collect();
        let choice = union(&sample::got(&values).siblings, prefer)?;
        let text = choice.value.map_or_else(
            || "(deleted)".to_owned(),
            |value| String::from_utf8(value.as_bytes().to_vec()).unwrap(),
        );
        Ok((text, choice.notes.len()))
    }

    fn text(values: &[&str]) -> String {
        merged(&values.iter().map(|value| Some(*value)).collect::<Vec<_>>(), None).unwrap().0
    }

    #[test]
    fn arrays_merge_as_ordered_multisets() {
        assert_eq!(text(&[r#"["milk", "eggs"]"#, r#"["bread", "milk"]"#]), r#"["milk","eggs","bread"]"#);
        assert_eq!(text(&["[1]", "[2]", "[3, 1]"]), "[1,2,3]");
        assert_eq!(text(&["[1, 1]", "[1]"]), "[1,1]", "two of a kind stay two");
        assert_eq!(text(&["[1]\n", "[2]\n"]), "[1,2]\n", "lines stay lines");
    }

    #[test]
    fn objects_are_merged_all_the_way_down() {
        assert_eq!(
            text(&[r#"{"a":[1],"b":{"c":1}}"#, r#"{"a":[2],"b":{"d":2}}"#]),
            r#"{"a":[1,2],"b":{"c":1,"d":2}}"#
        );
        let clashing = [Some(r#"{"a":{"n":1}}"#), Some(r#"{"a":{"n":2}}"#)];
        let clash = merged(&clashing, None).unwrap_err();
        assert_eq!((clash.exit.code(), clash.error.as_str()), (9, "the siblings differ at /a/n: 1 and 2"));
        assert_eq!(merged(&clashing, Some(Prefer::Newest)).unwrap().0, r#"{"a":{"n":2}}"#);
    }

    #[test]
    fn prefer_newest_resolves_scalars() {
        let prefer = Some(Prefer::Newest);
        assert_eq!(merged(&[Some("5"), Some("6")], prefer).unwrap().0, "6");
        let mixed = merged(&[Some("5"), Some("[6]")], prefer).unwrap_err();
        assert_eq!(mixed.error, "sibling 1 is a scalar and sibling 2 an array");
    }

    #[test]
    fn a_union_does_not_depend_on_the_order_of_the_siblings() {
        let mut siblings = sample::got(&[Some(b"[1]"), Some(b"[2]"), Some(b"[3]")]).siblings;
        let one = union(&siblings, None).unwrap().value;
        siblings.reverse();
        assert_eq!(union(&siblings, None).unwrap().value, one);
    }

    #[test]
    fn unmergeable_siblings_are_rejected() {
        let refused = |values: &[&str]| {
            let values: Vec<Option<&str>> = values.iter().map(|value| Some(*value)).collect();
            merged(&values, None).unwrap_err()
        };
        assert_eq!(refused(&["[1]", "milk"]).error, "sibling 2 is not valid JSON");
        assert_eq!(refused(&["7", "[1]"]).error, "sibling 1 is JSON, but neither an array nor an object");
        assert_eq!(refused(&["[1]", "{}"]).error, "sibling 1 is an array and sibling 2 an object");
        assert!(refused(&["[1]", "[18446744073709551616]"]).error.contains("which would lose precision"));
        assert_eq!(
            refused(&[r#"{"a":[1],"a":[2]}"#, r#"{"b":1}"#]).error,
            "sibling 1 has a duplicate field `a`, which would lose one of its values"
        );
    }

    #[test]
    fn tombstones_are_ignored_with_a_note() {
        assert_eq!(merged(&[Some("[1]"), None], None).unwrap(), ("[1]".into(), 1));
        assert_eq!(merged(&[None, None], None).unwrap(), ("(deleted)".into(), 2));
    }
}
