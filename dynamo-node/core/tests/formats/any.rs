//! Generates arbitrary values of any deserializable type from a seed.
//!
//! Many types, such as names and quorums, reject most random input. A rejected attempt is retried with fewer
//! random fields, down to defaults that every type accepts.

use std::collections::BTreeSet;

use serde::de::value::U32Deserializer;
use serde::de::{self, DeserializeSeed, Deserializer, EnumAccess, IntoDeserializer, MapAccess, SeqAccess};
use serde::de::{VariantAccess, Visitor};
use serde::{Deserialize, forward_to_deserialize_any};

use super::schema::{PACKED, TraceError, read_packed};

/// The number of attempts after which only defaults are used.
const ATTEMPTS_MAX: u64 = 40;

/// Generates a value from a seed.
pub(crate) fn any<T: for<'de> Deserialize<'de>>(seed: u64) -> T {
    any_with(seed).0
}

/// Also returns the names of the structs and variants that the value contains.
pub(crate) fn any_with<T: for<'de> Deserialize<'de>>(seed: u64) -> (T, BTreeSet<String>) {
    let draw = |attempt: u64| {
        let random_permille = 500 * (ATTEMPTS_MAX - attempt) / ATTEMPTS_MAX;
        let visited = BTreeSet::new();
        let mut generator = Generator { state: seed ^ (attempt << 48), random_permille, depth: 0, visited };
        let drawn = T::deserialize(&mut generator).ok()?;
        Some((drawn, generator.visited))
    };
    (0..=ATTEMPTS_MAX).find_map(draw).expect("the tamest values are taken by every type")
}

struct Generator {
    state: u64,
    random_permille: u64,
    depth: u32,
    visited: BTreeSet<String>,
}

impl Generator {
    fn draw(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, end: u64) -> u64 {
        self.draw() % end
    }

    fn is_random(&mut self) -> bool {
        self.below(1_000) < self.random_permille
    }

    /// Returns the default, or a random number that is usually small.
    fn number(&mut self, default: u64) -> u64 {
        match self.is_random() {
            false => default,
            true if self.below(4) == 0 => self.draw(),
            true => self.below(300),
        }
    }

    /// A collection length. It is zero beyond a maximum depth, so that recursion ends.
    fn length(&mut self) -> usize {
        let most = if self.depth > 12 { 1 } else { 3 };
        usize::try_from(self.below(most)).expect("a small number")
    }

    fn text(&mut self) -> String {
        let length = 1 + self.below(9);
        (0..length)
            .map(|_| char::from(b"abcxyz-019"[usize::try_from(self.below(6)).expect("small")]))
            .collect()
    }
}

/// Generates the elements of a sequence, map or struct.
struct Parts<'a> {
    generator: &'a mut Generator,
    left: usize,
}

impl<'de> SeqAccess<'de> for Parts<'_> {
    type Error = TraceError;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, TraceError> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        self.generator.depth += 1;
        let drawn = seed.deserialize(&mut *self.generator).map(Some);
        self.generator.depth -= 1;
        drawn
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left)
    }
}

impl<'de> MapAccess<'de> for Parts<'_> {
    type Error = TraceError;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, TraceError> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, TraceError> {
        seed.deserialize(&mut *self.generator)
    }
}

macro_rules! numbers {
    ($($read:ident $visit:ident $kind:ty, $default:literal;)*) => {
        $(
            #[expect(clippy::cast_possible_truncation, reason = "any number will do")]
            fn $read<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
                visitor.$visit(self.number($default) as $kind)
            }
        )*
    };
}

impl<'de> Deserializer<'de> for &mut Generator {
    type Error = TraceError;

    numbers! {
        deserialize_u8 visit_u8 u8, 1;
        deserialize_u16 visit_u16 u16, 1;
        deserialize_u32 visit_u32 u32, 8;
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_u64(self.number(1))
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_i128(i128::from(self.number(0).cast_signed()) << if self.is_random() { 64 } else { 0 })
    }

    fn deserialize_u128<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        let high = if self.is_random() { u128::from(self.draw()) << 64 } else { 0 };
        visitor.visit_u128(high | u128::from(self.number(0)))
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_i64(self.number(0).cast_signed())
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_f64(f64::from(u32::try_from(self.below(1 << 20)).expect("small")) / 8.0)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_bool(self.is_random())
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        self.deserialize_string(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_string(if self.is_random() { self.text() } else { "a".to_owned() })
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        self.deserialize_byte_buf(visitor)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_byte_buf(if self.is_random() { self.text().into_bytes() } else { b"k".to_vec() })
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    forward_to_deserialize_any! { i8 i16 i32 f32 char identifier ignored_any }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, TraceError> {
        Err(de::Error::custom("a form that no message has had so far"))
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        if self.length() == 0 { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        if name == PACKED {
            return read_packed(&Vec::deserialize(self)?, visitor);
        }
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        let left = self.length();
        visitor.visit_seq(Parts { generator: self, left })
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, TraceError> {
        let left = self.length();
        visitor.visit_map(Parts { generator: self, left })
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, TraceError> {
        visitor.visit_seq(Parts { generator: self, left: count })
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
        self.visited.insert(format!("{name}/{}", fields.len()));
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        if variants.is_empty() {
            return Err(de::Error::custom("a retired variant"));
        }
        let number = self.below(variants.len() as u64);
        self.visited.insert(format!("{name}/{} {number}", variants.len()));
        visitor.visit_enum(Chosen { generator: self, number })
    }
}

/// A randomly chosen enum variant.
struct Chosen<'a> {
    generator: &'a mut Generator,
    number: u64,
}

impl<'de> EnumAccess<'de> for Chosen<'_> {
    type Error = TraceError;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), TraceError> {
        let number = u32::try_from(self.number).expect("few variants");
        let number: U32Deserializer<TraceError> = number.into_deserializer();
        Ok((seed.deserialize(number)?, self))
    }
}

impl<'de> VariantAccess<'de> for Chosen<'_> {
    type Error = TraceError;

    fn unit_variant(self) -> Result<(), TraceError> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, TraceError> {
        seed.deserialize(self.generator)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, TraceError> {
        self.generator.deserialize_tuple(count, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, TraceError> {
        self.generator.deserialize_tuple(fields.len(), visitor)
    }
}
