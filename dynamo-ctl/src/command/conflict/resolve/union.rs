//! Merges JSON siblings into their union.
//!
//! As in the paper's shopping cart (Dynamo §4.4), an added item is never lost, but a removed one can
//! reappear.

use serde_json::{Map, Value as Json};
use shared::key::Value;
use shared::wire::client::Sibling;

use super::strategy::{Choice, Prefer, age, time_left};
use crate::command::conflict::loss::loss;
use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::preview;
use crate::units::now_ms;

/// The hint for siblings that have no union.
const OTHERWISE: &str =
    "inspect the siblings with `dynamo-ctl conflict show`, then use --keep, --newest, --with or --edit";

/// Merges the siblings, oldest first. Tombstones are ignored; if all are tombstones, so is the result.
pub(super) fn union(siblings: &[Sibling], prefer: Option<Prefer>) -> Result<Choice, Problem> {
    let mut numbered: Vec<(usize, &Sibling)> = (1..).zip(siblings).collect();
    numbered.sort_by_key(|(_, sibling)| age(sibling));
    let mut merged: Option<(usize, Json)> = None;
    let mut choice = Choice { time_to_live: time_left(siblings, now_ms()), ..Choice::default() };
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
                (first, Merge { prefer }.merge("", so_far, next)?)
            }
            Some((first, so_far)) => return Err(two_kinds(first, &so_far, number, &next)),
        });
    }
    let ends_lines = siblings.iter().filter_map(|sibling| sibling.value.as_ref()).all(ends_line);
    let text = |json: &Json| json.to_string() + if ends_lines { "\n" } else { "" };
    choice.value = merged.map(|(_, json)| Value::from(text(&json)));
    Ok(choice)
}

fn ends_line(value: &Value) -> bool {
    value.as_bytes().ends_with(b"\n")
}

fn parsed(number: usize, value: &Value, prefer: Option<Prefer>) -> Result<Json, Problem> {
    let refused = |what: String| Problem::new(Exit::Refused, "no-union", format!("sibling {number} {what}"));
    let json: Json = serde_json::from_slice(value.as_bytes()).map_err(|error| {
        refused("is not valid JSON".to_owned()).because(error.to_string()).try_this(OTHERWISE)
    })?;
    // Scalars can be merged only with --prefer.
    if kind(&json) == SCALAR && prefer.is_none() {
        return Err(refused("is JSON, but neither an array nor an object".to_owned()).try_this(OTHERWISE));
    }
    if let Some(loss) = loss(value.as_bytes()) {
        return Err(refused(format!("has {loss}")).try_this(OTHERWISE));
    }
    Ok(json)
}

const SCALAR: &str = "a scalar";

fn kind(json: &Json) -> &'static str {
    match json {
        Json::Object(_) => "an object",
        Json::Array(_) => "an array",
        _ => SCALAR,
    }
}

fn two_kinds(first: usize, so_far: &Json, number: usize, next: &Json) -> Problem {
    let error = format!("sibling {first} is {} and sibling {number} {}", kind(so_far), kind(next));
    Problem::new(Exit::Refused, "no-union", error).try_this(OTHERWISE)
}

/// Recursively merges an older and a newer JSON value.
struct Merge {
    prefer: Option<Prefer>,
}

impl Merge {
    fn merge(&self, path: &str, older: Json, newer: Json) -> Result<Json, Problem> {
        match (older, newer) {
            (Json::Object(older), Json::Object(newer)) => self.objects(path, older, newer).map(Json::Object),
            (Json::Array(older), Json::Array(newer)) => Ok(Json::Array(arrays(older, newer))),
            (older, newer) if older == newer => Ok(newer),
            (_, newer) if self.prefer == Some(Prefer::Newest) => Ok(newer),
            (older, newer) => Err(clash(path, &older, &newer)),
        }
    }

    fn objects(
        &self,
        path: &str,
        mut older: Map<String, Json>,
        newer: Map<String, Json>,
    ) -> Result<Map<String, Json>, Problem> {
        for (name, value) in newer {
            let merged = match older.remove(&name) {
                None => value,
                Some(old) => self.merge(&format!("{path}/{name}"), old, value)?,
            };
            older.insert(name, merged);
        }
        Ok(older)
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
        .try_this("use --prefer newest to keep the newer one")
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
    fn arrays_have_what_one_of_them_has_in_order() {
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
    fn of_two_scalars_the_newest_is_taken_where_it_is_preferred() {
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
    fn what_has_no_union_is_refused_and_named() {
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
    fn a_deletion_adds_nothing_and_that_is_said() {
        assert_eq!(merged(&[Some("[1]"), None], None).unwrap(), ("[1]".into(), 1));
        assert_eq!(merged(&[None, None], None).unwrap(), ("(deleted)".into(), 2));
    }
}
