//! A set or a map in JSON, as `export`, backups and `get` write it and `import` reads it.

use std::collections::BTreeMap;
use std::fmt;

use dynamo_client::DataType;
use dynamo_types::key::Value;
use dynamo_types::wire::types::Collection;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::sibling::InputBytes;
use crate::text::{JsonBytes, preview};

/// One field of a map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FieldOut {
    field: JsonBytes,
    value: JsonBytes,
}

/// The members, if it is a set.
pub fn members(collection: &Collection) -> Option<Vec<JsonBytes>> {
    let Collection::Set(members) = collection else { return None };
    Some(members.iter().map(|member| member.as_bytes().into()).collect())
}

/// The fields, if it is a map.
pub fn fields(collection: &Collection) -> Option<Vec<FieldOut>> {
    let Collection::Map(fields) = collection else { return None };
    let out = |(field, value): (&Value, &Value)| FieldOut {
        field: field.as_bytes().into(),
        value: value.as_bytes().into(),
    };
    Some(fields.iter().map(out).collect())
}

/// The fields of a map in the input: a list as it is exported, or an object. Repeated names are kept, to be refused.
#[derive(Debug)]
pub struct FieldsIn(Vec<FieldIn>);

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct FieldIn {
    field: InputBytes,
    value: InputBytes,
}

impl<'de> Deserialize<'de> for FieldsIn {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for FieldsIn {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"{"name": "value"} or [{"field": "name", "value": "value"}]"#)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some(field) = list.next_element()? {
            self.0.push(field);
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut object: A) -> Result<Self, A::Error> {
        while let Some((field, value)) = object.next_entry()? {
            self.0.push(FieldIn { field: InputBytes::Plain(field), value });
        }
        Ok(self)
    }
}

/// The collection that the fields `type`, `members` and `fields` of the input describe, if any.
pub fn read(
    data_type: Option<&str>,
    members: Option<Vec<InputBytes>>,
    fields: Option<FieldsIn>,
) -> Result<Option<Collection>, String> {
    let value = |text: InputBytes| text.into_bytes().map(Value::from);
    let collection = match (data_type, members, fields) {
        (None | Some("string" | "counter"), None, None) => return Ok(None),
        (None | Some("set"), Some(members), None) => {
            Collection::Set(members.into_iter().map(value).collect::<Result<_, _>>()?)
        }
        (None | Some("map"), None, Some(FieldsIn(list))) => {
            let mut fields = BTreeMap::new();
            for entry in list {
                let field = value(entry.field)?;
                if fields.insert(field.clone(), value(entry.value)?).is_some() {
                    return Err(format!("the map has the field `{}` twice", preview(field.as_bytes(), 40)));
                }
            }
            Collection::Map(fields)
        }
        (None | Some("set" | "map" | "string" | "counter"), ..) => {
            return Err(
                "a set has only `members`, a map only `fields`, and any other type only `value`".to_owned()
            );
        }
        (Some(other), ..) => {
            let other = preview(other.as_bytes(), 40);
            return Err(format!("unknown type `{other}`: expected string, counter, set or map"));
        }
    };
    if collection.is_empty() {
        return Err(format!("the {} is empty, and a key cannot hold an empty one", collection.data_type()));
    }
    Ok(Some(collection))
}

/// The noun for a collection's entries.
pub(crate) fn noun(data_type: DataType) -> &'static str {
    if data_type == DataType::Map { "field" } else { "member" }
}
