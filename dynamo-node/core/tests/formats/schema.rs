//! Extracts a type's wire schema: its fields and variants in encoding order, down to primitives.
//!
//! The type is repeatedly deserialized from dummy values, with different variants, until all have been
//! visited.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use dynamo_core::metadata::packed::PackedLists;
use dynamo_types::id::NodeId;
use dynamo_types::wire::protocol::{decode_plain, encode_plain};
use serde::de::value::{BytesDeserializer, U32Deserializer};
use serde::de::{self, DeserializeSeed, Deserializer, EnumAccess, IntoDeserializer, MapAccess, SeqAccess};
use serde::de::{VariantAccess, Visitor};
use serde::{Deserialize, forward_to_deserialize_any};

/// The type with a custom byte encoding, which only the samples cover.
pub(crate) const PACKED: &str = "PackedLists";

/// Supplies valid packed lists, since random bytes would almost never decode.
pub(crate) fn read_packed<'de, V: Visitor<'de>>(
    lists: &[(u32, Vec<NodeId>)],
    visitor: V,
) -> Result<V::Value, TraceError> {
    let packed = PackedLists::of(lists.iter().map(|(label, list)| (u64::from(*label), list.as_slice())));
    let bytes: Vec<u8> = decode_plain("lists", &encode_plain(&packed)).unwrap();
    visitor.visit_newtype_struct(BytesDeserializer::new(&bytes))
}

/// The schema of each field of a struct or variant.
type Parts = Vec<String>;

/// All visited structs and enums, by name.
#[derive(Default)]
pub(crate) struct Schemas {
    structs: BTreeMap<String, Parts>,
    enums: BTreeMap<String, BTreeMap<usize, (&'static str, Parts)>>,
    variants: BTreeMap<String, usize>,
    /// For each type, the indices of the fields and variants that this protocol lacks.
    newer: BTreeMap<String, BTreeSet<usize>>,
    /// The enum and index of each retired variant.
    retired: BTreeSet<(String, usize)>,
}

impl Schemas {
    /// Adds a type under the label `what`, along with all types that it contains.
    pub(crate) fn add<'de, T: Deserialize<'de>>(&mut self, what: &str) {
        loop {
            let mut schema = String::new();
            let read = T::deserialize(Tracer { schemas: self, place: what.to_owned(), schema: &mut schema });
            match read {
                Ok(_) => {}
                Err(TraceError(reason)) if reason == SKIPPED => continue,
                Err(error) => panic!("{schema}: {error}"),
            }
            if !self.has_unvisited(&schema, &mut BTreeSet::new()) {
                self.structs.insert(what.to_owned(), vec![schema]);
                return;
            }
        }
    }

    /// Whether this schema refers to a type with unvisited variants.
    fn has_unvisited(&self, schema: &str, seen: &mut BTreeSet<String>) -> bool {
        let names: Vec<&str> =
            schema.split(['<', '>', '(', ')', ' ', ',']).filter(|name| !name.is_empty()).collect();
        names.into_iter().any(|name| {
            if !seen.insert(name.to_owned()) {
                return false;
            }
            let has_unvisited =
                |parts: &Parts, seen: &mut _| parts.iter().any(|part| self.has_unvisited(part, seen));
            let visited = self.enums.get(name);
            visited.is_some_and(|visited| {
                self.variants
                    .get(name)
                    .is_some_and(|&count| visited.len() + self.newer_in(name).len() < count)
                    || visited.values().any(|(_, parts)| has_unvisited(parts, seen))
            }) || self.structs.get(name).is_some_and(|parts| has_unvisited(parts, seen))
        })
    }

    /// Chooses a variant that is unvisited, or contains an unvisited one.
    fn next_variant(&self, name: &str, count: usize) -> usize {
        let Some(visited) = self.enums.get(name) else { return 0 };
        let newer = self.newer_in(name);
        let has_unvisited = |variant: &usize| {
            !newer.contains(variant)
                && visited.get(variant).is_none_or(|(_, parts)| {
                    parts.iter().any(|part| self.has_unvisited(part, &mut BTreeSet::from([name.to_owned()])))
                })
        };
        let is_live = |&variant: &usize| !self.retired.contains(&(name.to_owned(), variant));
        (0..count).find(has_unvisited).or_else(|| (0..count).find(is_live)).unwrap_or(0)
    }

    /// Records the fields that this protocol lacks, and returns the others.
    fn note_newer(&mut self, name: &str, parts: Parts) -> Parts {
        let newer: BTreeSet<usize> = (0..parts.len()).filter(|&at| parts[at].is_empty()).collect();
        if !newer.is_empty() {
            self.newer.insert(name.to_owned(), newer);
        }
        parts.into_iter().filter(|part| !part.is_empty()).collect()
    }

    fn newer_in(&self, name: &str) -> BTreeSet<usize> {
        self.newer.get(name).cloned().unwrap_or_default()
    }

    /// Rewrites the counts in type names to those of this protocol.
    fn renamed(&self, mut text: String) -> String {
        for (name, newer) in &self.newer {
            let Some((bare, count)) = name.split_once('/') else { continue };
            let digits = count.find(|digit: char| !digit.is_ascii_digit()).unwrap_or(count.len());
            let (count, place) = count.split_at(digits);
            let left = count.parse::<usize>().expect("a count") - newer.len();
            let is_whole = |rest: &str| !rest.starts_with(|next: char| next.is_ascii_digit());
            let parts: Vec<&str> = text.split(name.as_str()).collect();
            let mut renamed = parts.first().copied().unwrap_or_default().to_owned();
            for rest in parts.iter().skip(1) {
                let begins = !renamed.ends_with(|before: char| before.is_ascii_alphanumeric())
                    || renamed.ends_with("Result/2");
                let of =
                    if begins && is_whole(rest) { format!("{bare}/{left}{place}") } else { name.clone() };
                renamed += &of;
                renamed += rest;
            }
            text = renamed;
        }
        text
    }
}

impl fmt::Display for Schemas {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, parts) in &self.structs {
            writeln!(out, "{}", self.renamed(format!("{name} {}", parts.join(", "))))?;
        }
        for (name, variants) in &self.enums {
            for (number, (variant, parts)) in variants {
                let line = format!("{name} {number} {variant} {}", parts.join(", "));
                writeln!(out, "{}", self.renamed(line.trim_end().to_owned()))?;
            }
        }
        Ok(())
    }
}

/// The prefix of the error for a variant that this protocol lacks.
const NEWER: &str = "a message of protocol";

/// The error for the payload of a retired variant.
const RETIRED: &str = "an enum without variants";

/// The error that replaces either once the variant is recorded.
const SKIPPED: &str = "a variant that the protocol does not have was passed over";

#[derive(Debug)]
pub(crate) struct TraceError(String);

impl fmt::Display for TraceError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

impl std::error::Error for TraceError {}

impl de::Error for TraceError {
    fn custom<T: fmt::Display>(reason: T) -> Self {
        Self(reason.to_string())
    }
}

/// A deserializer that supplies dummy values and records the types requested.
struct Tracer<'a> {
    schemas: &'a mut Schemas,
    /// Distinguishes instances of a generic type.
    place: String,
    schema: &'a mut String,
}

/// Traces the elements of a sequence, map or struct.
struct Part<'a> {
    schemas: &'a mut Schemas,
    place: String,
    names: &'static [&'static str],
    parts: Parts,
    left: usize,
}

impl Part<'_> {
    fn read<'de, S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, TraceError> {
        let name = self.names.get(self.parts.len()).copied().unwrap_or_default();
        let mut schema = String::new();
        let place = format!("{}.{name}", self.place);
        let value = seed.deserialize(Tracer { schemas: self.schemas, place, schema: &mut schema })?;
        self.parts.push(match (name, schema) {
            // A field that the protocol does not have is not read.
            (_, schema) if schema.is_empty() => schema,
            ("", schema) => schema,
            (name, schema) => format!("{name} {schema}"),
        });
        Ok(value)
    }
}

impl<'de> SeqAccess<'de> for &mut Part<'_> {
    type Error = TraceError;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, TraceError> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        self.read(seed).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left)
    }
}

impl<'de> MapAccess<'de> for &mut Part<'_> {
    type Error = TraceError;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, TraceError> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, TraceError> {
        self.read(seed)
    }
}

impl<'a> Tracer<'a> {
    fn part(self, names: &'static [&'static str], left: usize) -> (Part<'a>, &'a mut String) {
        (Part { schemas: self.schemas, place: self.place, names, parts: Vec::new(), left }, self.schema)
    }
}

macro_rules! plain {
    ($($read:ident $visit:ident $name:literal $value:expr;)*) => {
        $(fn $read<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
            self.schema.push_str($name);
            visitor.$visit($value)
        })*
    };
}

/// The dummy values pass every validation that decoding performs.
impl<'de> Deserializer<'de> for Tracer<'_> {
    type Error = TraceError;

    plain! {
        deserialize_bool visit_bool "bool" false;
        deserialize_u8 visit_u8 "u8" 1;
        deserialize_u16 visit_u16 "u16" 1;
        deserialize_u32 visit_u32 "u32" 8;
        deserialize_u64 visit_u64 "u64" 1;
        deserialize_u128 visit_u128 "u128" 0;
        deserialize_i64 visit_i64 "i64" 0;
        deserialize_i128 visit_i128 "i128" 0;
        deserialize_f64 visit_f64 "f64" 0.0;
        deserialize_str visit_str "text" "a";
        deserialize_string visit_str "text" "a";
        deserialize_bytes visit_bytes "bytes" b"k";
        deserialize_byte_buf visit_bytes "bytes" b"k";
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    forward_to_deserialize_any! { i8 i16 i32 f32 char identifier ignored_any }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, TraceError> {
        Err(TraceError("a form that no message has had so far".to_owned()))
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        self.schema.push_str("()");
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        let mut schema = String::new();
        let value =
            visitor.visit_some(Tracer { schemas: self.schemas, place: self.place, schema: &mut schema });
        *self.schema = format!("Option<{schema}>");
        value
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        if name == PACKED {
            name.clone_into(self.schema);
            return read_packed(&[], visitor);
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        let (mut part, schema) = self.part(&[], 1);
        let value = visitor.visit_seq(&mut part);
        *schema = format!("Seq<{}>", part.parts.join(", "));
        value
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        let (mut part, schema) = self.part(&[], 1);
        let value = visitor.visit_map(&mut part);
        *schema = format!("Map<{}>", part.parts.join(", "));
        value
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, TraceError> {
        let (mut part, schema) = self.part(&[], count);
        let value = visitor.visit_seq(&mut part);
        part.parts.retain(|part| !part.is_empty());
        *schema = format!("({})", part.parts.join(", "));
        value
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        self.deserialize_tuple(count, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        let name = format!("{name}/{}", fields.len());
        let (mut part, schema) = Tracer { place: name.clone(), ..self }.part(fields, fields.len());
        let value = visitor.visit_seq(&mut part);
        schema.push_str(&name);
        let parts = part.schemas.note_newer(&name, part.parts);
        if value.is_ok() {
            let before = part.schemas.structs.insert(name.clone(), parts.clone());
            assert!(before.is_none_or(|before| before == parts), "two structures are called {name}");
        }
        value
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        if variants.is_empty() {
            return Err(TraceError(RETIRED.to_owned()));
        }
        // `Result` is generic, so its name includes its location.
        let place = if name == "Result" { self.place } else { String::new() };
        let name = format!("{name}/{}{place}", variants.len());
        self.schema.push_str(&name);
        self.schemas.variants.insert(name.clone(), variants.len());
        let number = self.schemas.next_variant(&name, variants.len());
        let mut chosen = Chosen { schemas: self.schemas, name, number, parts: Vec::new() };
        let value = visitor.visit_enum(&mut chosen);
        if let Err(TraceError(reason)) = &value
            && reason.starts_with(NEWER)
        {
            chosen.schemas.newer.entry(chosen.name.clone()).or_default().insert(number);
            return Err(TraceError(SKIPPED.to_owned()));
        }
        if let Err(TraceError(reason)) = &value
            && reason == RETIRED
        {
            let visited = chosen.schemas.enums.entry(chosen.name.clone()).or_default();
            visited.insert(number, (variants[number], Vec::new()));
            chosen.schemas.retired.insert((chosen.name, number));
            return Err(TraceError(SKIPPED.to_owned()));
        }
        if let (Ok(_), Some(&variant)) = (&value, variants.get(number)) {
            let Chosen { schemas, name, parts, .. } = chosen;
            let parts: Parts = parts.into_iter().filter(|part| !part.is_empty()).collect();
            let visited = schemas.enums.entry(name.clone()).or_default();
            let before = visited.insert(number, (variant, parts.clone()));
            assert!(before.is_none_or(|(_, before)| before == parts), "two enumerations are called {name}");
        }
        value
    }
}

/// The enum variant being traced.
struct Chosen<'a> {
    schemas: &'a mut Schemas,
    name: String,
    number: usize,
    parts: Parts,
}

impl Chosen<'_> {
    fn read<T>(
        &mut self,
        names: &'static [&'static str],
        count: usize,
        read: impl FnOnce(&mut Part<'_>) -> Result<T, TraceError>,
    ) -> Result<T, TraceError> {
        let place = format!("{}.{}", self.name, self.number);
        let mut part = Part { schemas: self.schemas, place, names, parts: Vec::new(), left: count };
        let value = read(&mut part);
        self.parts = part.parts;
        value
    }
}

impl<'de> EnumAccess<'de> for &mut Chosen<'_> {
    type Error = TraceError;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), TraceError> {
        let number = u32::try_from(self.number).expect("few variants");
        let number: U32Deserializer<TraceError> = number.into_deserializer();
        Ok((seed.deserialize(number)?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Chosen<'_> {
    type Error = TraceError;

    fn unit_variant(self) -> Result<(), TraceError> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, TraceError> {
        self.read(&[], 1, |part| part.read(seed))
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, TraceError> {
        self.read(&[], count, |part| visitor.visit_seq(part))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        self.read(fields, fields.len(), |part| visitor.visit_seq(part))
    }
}
