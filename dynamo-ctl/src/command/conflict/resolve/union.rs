//! Merges JSON siblings into their union.
//!
//! As in the paper's shopping cart (Dynamo §4.4), an added item is never lost, but a removed one can
//! reappear.

use std::collections::BTreeMap;

use shared::key::Value;
use shared::wire::client::Sibling;

use super::strategy::{Choice, Prefer, age, latest_expiry};
use crate::command::conflict::excerpt::excerpt;
use crate::command::conflict::json::{BYTE_ORDER_MARK, Field, Json, duplicate};
use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::preview;

/// The hint for siblings that have no union.
const OTHER_STRATEGIES_HINT: &str =
    "inspect the siblings with `dynamo-ctl conflict show`, then use --keep, --newest, --with or --edit";

/// Merges the siblings, oldest first. Tombstones are ignored; if all are tombstones, so is the result.
pub(super) fn union(siblings: &[Sibling], prefer: Option<Prefer>) -> Result<Choice, Problem> {
    let mut numbered: Vec<(usize, &Sibling)> = (1..).zip(siblings).collect();
    numbered.sort_by_key(|(_, sibling)| age(sibling));
    let mut merged: Option<(usize, Json<'_>)> = None;
    let mut choice = Choice { expires_ms: latest_expiry(siblings), ..Choice::default() };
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
    let values = || siblings.iter().flat_map(|sibling| &sibling.value).map(Value::as_bytes);
    let mark = if values().any(|value| value.starts_with(BYTE_ORDER_MARK.as_bytes())) {
        BYTE_ORDER_MARK
    } else {
        ""
    };
    let end = ["\r\n", "\n"].into_iter().find(|end| values().all(|value| value.ends_with(end.as_bytes())));
    choice.value = merged.map(|(_, json)| Value::from(format!("{mark}{json}{}", end.unwrap_or_default())));
    Ok(choice)
}

fn parsed(number: usize, value: &Value, prefer: Option<Prefer>) -> Result<Json<'_>, Problem> {
    let refused = |what: &str| {
        Problem::new(Exit::Refused, "no-union", format!("sibling {number} {what}"))
            .with_hint(OTHER_STRATEGIES_HINT)
    };
    let json = Json::parse(value.as_bytes())
        .map_err(|error| refused("is not valid JSON").because(error.to_string()))?;
    // Scalars can be merged only with --prefer.
    if kind(&json) == SCALAR && prefer.is_none() {
        return Err(refused("is JSON, but neither an array nor an object"));
    }
    Ok(json)
}

const SCALAR: &str = "a scalar";

fn kind(json: &Json<'_>) -> &'static str {
    match json {
        Json::Object(_) => "an object",
        Json::Array(_) => "an array",
        Json::Scalar(_) => SCALAR,
    }
}

fn type_mismatch(first: usize, so_far: &Json<'_>, number: usize, next: &Json<'_>) -> Problem {
    let error = format!("sibling {first} is {} and sibling {number} {}", kind(so_far), kind(next));
    Problem::new(Exit::Refused, "no-union", error).with_hint(OTHER_STRATEGIES_HINT)
}

/// Recursively merges an older and a newer JSON value.
fn merge<'a>(
    path: &str,
    older: Json<'a>,
    newer: Json<'a>,
    prefer: Option<Prefer>,
) -> Result<Json<'a>, Problem> {
    match (older, newer) {
        (Json::Array(older), Json::Array(newer)) => Ok(Json::Array(arrays(older, newer))),
        (older, newer) if older.identity() == newer.identity() => Ok(older),
        (Json::Object(older), Json::Object(newer)) => objects(path, older, newer, prefer).map(Json::Object),
        (_, newer) if prefer == Some(Prefer::Newest) => Ok(newer),
        (older, newer) => Err(clash(path, &older, &newer)),
    }
}

/// The fields of `older` come first.
fn objects<'a>(
    path: &str,
    mut older: Vec<Field<'a>>,
    newer: Vec<Field<'a>>,
    prefer: Option<Prefer>,
) -> Result<Vec<Field<'a>>, Problem> {
    let child_path = |name: String| format!("{path}/{}", preview(name.as_bytes(), 60));
    if let Some(name) = duplicate(&older).or_else(|| duplicate(&newer)) {
        let error = format!("a sibling has the field {} twice", child_path(name));
        return Err(Problem::new(Exit::Refused, "no-union", error).with_hint(OTHER_STRATEGIES_HINT));
    }
    let indexes: BTreeMap<_, usize> = older.iter().map(Field::identity).zip(0..).collect();
    for new in newer {
        match indexes.get(&new.identity()).and_then(|&index| older.get_mut(index)) {
            Some(old) => old.value = merge(&child_path(new.name()), old.value.clone(), new.value, prefer)?,
            None => older.push(new),
        }
    }
    Ok(older)
}

/// Multiset union: each element occurs as often as in the array that has it most. Elements of `older` come
/// first.
fn arrays<'a>(mut older: Vec<Json<'a>>, newer: Vec<Json<'a>>) -> Vec<Json<'a>> {
    let mut unmatched = BTreeMap::<String, usize>::new();
    older.iter().for_each(|element| *unmatched.entry(element.identity()).or_default() += 1);
    for element in newer {
        match unmatched.get_mut(&element.identity()) {
            Some(count) if *count > 0 => *count -= 1,
            _ => older.push(element),
        }
    }
    older
}

fn clash(path: &str, older: &Json<'_>, newer: &Json<'_>) -> Problem {
    let texts = [older.to_string(), newer.to_string()];
    let sides = texts.each_ref().map(String::as_bytes);
    let [older, newer] = sides.map(|side| excerpt(side, sides, 60));
    let error = format!("the siblings differ at {path}: {older} and {newer}");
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
    fn values_keep_their_notation() {
        let python = r#"[{"sku": "caf\u00e9", "price": 2.0, "at": 1798865081.0268939}]"#;
        let javascript = r#"[{"at":1798865081.0268939,"price":2,"sku":"café"},18446744073709551617]"#;
        assert_eq!(
            text(&[python, javascript]),
            r#"[{"sku":"caf\u00e9","price":2.0,"at":1798865081.0268939},18446744073709551617]"#
        );
        assert_eq!(text(&["\u{feff}{\"z\":null}", r#"{"a":1e999}"#]), "\u{feff}{\"z\":null,\"a\":1e999}");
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
        assert_eq!(
            refused(&[r#"{"a":[1],"a":[2]}"#, r#"{"b":1}"#]).error,
            "a sibling has the field /a twice"
        );
    }

    #[test]
    fn tombstones_are_ignored_with_a_note() {
        assert_eq!(merged(&[Some("[1]"), None], None).unwrap(), ("[1]".into(), 1));
        assert_eq!(merged(&[None, None], None).unwrap(), ("(deleted)".into(), 2));
    }
}
