//! The JSON body of an update, as operations.

use std::collections::BTreeSet;
use std::fmt;

use dynamo_types::key::Value;
use dynamo_types::wire::types::{COLLECTION_BYTES_MAX, COLLECTION_ENTRIES_CEILING};
use dynamo_types::wire::update::Operation;
use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer};

use super::Kind;
use crate::gateway::http::render::{JsonBytes, bytes_json};

/// Fits a full collection of the default size, even though JSON escaping expands a byte to up to six.
pub(super) const BODY_BYTES_MAX: u64 = 8 * COLLECTION_BYTES_MAX;

/// Short entries take many times their size once parsed. A full collection can still be emptied at once.
const LIST_ENTRIES_MAX: u64 = COLLECTION_ENTRIES_CEILING;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CounterBody {
    increment: i64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SetBody {
    add: Option<Names>,
    remove: Option<Names>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MapBody {
    set: Option<Fields>,
    remove: Option<Names>,
}

/// For a collection, the last operation returns its size.
pub(super) fn parse(kind: Kind, text: &[u8]) -> Result<Vec<Operation>, String> {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    operations(kind, text).map_err(|why| {
        let example = match kind {
            Kind::Counter => r#"{"increment": 1}"#,
            Kind::Set => r#"{"add": ["milk"], "remove": ["eggs"]}"#,
            Kind::Map => r#"{"set": {"name": "Ada"}, "remove": ["city"]}"#,
        };
        format!("{why}; nothing was changed: send a body such as {example}")
    })
}

/// Additions come first, since a collection loses its TTL if it is empty in between. An empty list is left out, so that
/// `"remove": []` needs no read quorum.
fn operations(kind: Kind, text: &[u8]) -> Result<Vec<Operation>, String> {
    let operations = match kind {
        Kind::Counter => return Ok(vec![Operation::Increment(object::<CounterBody>(text)?.increment)]),
        Kind::Set => {
            let SetBody { add, remove } = object(text)?;
            let (add, remove) = either(add.map(|add| add.0), remove, |member| member)?;
            [
                add.map(Operation::AddMembers),
                remove.map(Operation::RemoveMembers),
                Some(Operation::CountMembers),
            ]
        }
        Kind::Map => {
            let MapBody { set, remove } = object(text)?;
            let (set, remove) = either(set.map(|set| set.0), remove, |(field, _)| field)?;
            [set.map(Operation::SetFields), remove.map(Operation::RemoveFields), Some(Operation::CountFields)]
        }
    };
    Ok(operations.into_iter().flatten().collect())
}

/// Requires a JSON object, because serde would also accept an array for a struct.
fn object<T: DeserializeOwned>(text: &[u8]) -> Result<T, String> {
    if !text.trim_ascii_start().starts_with(b"{") {
        return Err("the body is not a JSON object".to_owned());
    }
    serde_json::from_slice(text).map_err(|error| error.to_string())
}

/// Additions and removals, each `None` if empty.
type Changes<T> = (Option<Vec<T>>, Option<Vec<Value>>);

/// The body must have one of the two lists, and no name in both.
fn either<T>(
    added: Option<Vec<T>>,
    removed: Option<Names>,
    name: fn(&T) -> &Value,
) -> Result<Changes<T>, String> {
    if added.is_none() && removed.is_none() {
        return Err("the body names no change".to_owned());
    }
    let removed = removed.map(|names| names.0).filter(|names| !names.is_empty());
    let names: BTreeSet<&Value> = removed.iter().flatten().collect();
    if let Some(both) = added.iter().flatten().map(name).find(|name| names.contains(name)) {
        return Err(format!("{} is both written and removed", bytes_json(both.as_bytes())));
    }
    Ok((added.filter(|added| !added.is_empty()), removed))
}

/// An array of members or field names.
struct Names(Vec<Value>);

/// An object or, for names that are not text, an array of pairs.
struct Fields(Vec<(Value, Value)>);

impl<'de> Deserialize<'de> for Names {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(NamesVisitor).map(Self)
    }
}

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(FieldsVisitor).map(Self)
    }
}

struct NamesVisitor;

impl<'de> de::Visitor<'de> for NamesVisitor {
    type Value = Vec<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut array: A) -> Result<Self::Value, A::Error> {
        bounded(|| Ok(array.next_element()?.map(|JsonBytes(name)| name.into())))
    }
}

struct FieldsVisitor;

impl<'de> de::Visitor<'de> for FieldsVisitor {
    type Value = Vec<(Value, Value)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object, or an array of [field, value] pairs")
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut array: A) -> Result<Self::Value, A::Error> {
        bounded(|| Ok(array.next_element()?.map(pair)))
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        bounded(|| Ok(object.next_entry()?.map(pair)))
    }
}

fn pair((JsonBytes(field), JsonBytes(value)): (JsonBytes, JsonBytes)) -> (Value, Value) {
    (field.into(), value.into())
}

fn bounded<T, E: de::Error>(mut next: impl FnMut() -> Result<Option<T>, E>) -> Result<Vec<T>, E> {
    let mut entries = Vec::new();
    while let Some(entry) = next()? {
        if entries.len() as u64 == LIST_ENTRIES_MAX {
            return Err(E::custom(format!("a list has more than {LIST_ENTRIES_MAX} entries")));
        }
        entries.push(entry);
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, btree_set, vec};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    use super::*;

    fn bytes() -> impl Strategy<Value = Value> {
        prop_oneof![vec(any::<u8>(), 0..6), ".{0,6}".prop_map(String::into_bytes)].prop_map(Value::from)
    }

    fn json(value: &Value) -> serde_json::Value {
        bytes_json(value.as_bytes())
    }

    #[test]
    fn an_empty_removal_does_not_make_an_addition_need_a_read_quorum() {
        let operations = parse(Kind::Set, br#"{"add": ["milk"], "remove": []}"#).unwrap();
        assert!(!operations.iter().any(Operation::is_removal));
    }

    #[test]
    fn a_list_is_refused_before_all_of_it_is_read() {
        let body = format!(r#"{{"remove": [{} not even JSON"#, r#""","#.repeat(40_000));
        assert!(parse(Kind::Map, body.as_bytes()).unwrap_err().contains("more than 32768 entries"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn members_survive_json(add in btree_set(bytes(), 1..5), remove in btree_set(bytes(), 1..5)) {
            let list = |names: &BTreeSet<Value>| names.iter().map(json).collect::<Vec<_>>();
            let body = json!({ "remove": list(&remove), "add": list(&add) });
            let expected = add.is_disjoint(&remove).then(|| vec![
                Operation::AddMembers(Vec::from_iter(add)),
                Operation::RemoveMembers(Vec::from_iter(remove)),
                Operation::CountMembers,
            ]);
            prop_assert_eq!(parse(Kind::Set, body.to_string().as_bytes()).ok(), expected);
        }

        #[test]
        fn fields_survive_json_as_an_object_or_as_pairs(fields in btree_map("base64|.{0,6}", bytes(), 1..5), binary in bytes()) {
            let object: serde_json::Map<_, _> = fields.iter().map(|(field, value)| (field.clone(), json(value))).collect();
            let mut fields: Vec<_> = fields.into_iter().map(|(field, value)| (Value::from(field), value)).collect();
            let parsed = |set| parse(Kind::Map, json!({ "set": set }).to_string().as_bytes()).unwrap().remove(0);
            prop_assert_eq!(parsed(json!(object)), Operation::SetFields(fields.clone()));
            fields.push((binary.clone(), binary));
            let pairs = fields.iter().map(|(field, value)| json!([json(field), json(value)])).collect();
            prop_assert_eq!(parsed(pairs), Operation::SetFields(fields));
        }

        #[test]
        fn an_increment_is_exact_or_refused(by in prop_oneof![any::<i64>().prop_map(i128::from), any::<i128>().prop_map(|by| by >> 62)]) {
            let expected = i64::try_from(by).ok().map(|by| vec![Operation::Increment(by)]);
            prop_assert_eq!(parse(Kind::Counter, format!(r#"{{"increment":{by}}}"#).as_bytes()).ok(), expected);
        }

        #[test]
        fn rejects_truncated_body_and_trailing_bytes(cut in 0..100_usize, more in "[!-~]{1,4}") {
            for (kind, body) in [
                (Kind::Counter, r#"{"increment":12}"#),
                (Kind::Set, r#"{"add":["a",{"base64":"/w=="}],"remove":["b"]}"#),
                (Kind::Map, r#"{"set":[["a","1"]],"remove":["b"]}"#),
            ] {
                prop_assert!(parse(kind, body.as_bytes()).is_ok());
                prop_assert!(parse(kind, &body.as_bytes()[..cut % body.len()]).is_err());
                prop_assert!(parse(kind, (body.to_owned() + &more).as_bytes()).is_err());
            }
        }
    }
}
