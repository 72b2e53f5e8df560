//! Says in sentences how the siblings of a key differ.

use std::collections::BTreeMap;

use dynamo_types::wire::client::Sibling;

use super::list;
use crate::command::conflict::excerpt::{common_prefix, excerpt};
use crate::command::conflict::json::items::identifying_field;
use crate::command::conflict::json::{Json, duplicate};
use crate::command::conflict::resolve::warning::{EXPIRY_TOLERANCE_MS, describe_expiry};
use crate::command::conflict::view::is_structured;
use crate::prelude::*;
use crate::text::is_terminal_safe;
use crate::units::finite_expiry;

const SENTENCES_MAX: usize = 8;

/// The most versions that one sentence names.
const VERSIONS_MAX: usize = 4;

const VALUE_WIDTH: usize = 48;

/// A value, or a part of one, with the number of its sibling.
type Side<'a, 'b> = (usize, &'b Json<'a>);

/// `values` are the values as they are shown, and `None` for tombstones.
pub(super) fn of_values(values: &[Option<&[u8]>]) -> Vec<String> {
    let numbered = || (1..).zip(values);
    let deleted: Vec<usize> = numbered().filter(|(_, value)| value.is_none()).map(|(n, _)| n).collect();
    let live: Vec<(usize, &[u8])> = numbered().filter_map(|(n, value)| Some((n, (*value)?))).collect();
    let mut sentences = Vec::new();
    if live.is_empty() {
        sentences.push("Nothing: every sibling deletes the key.".to_owned());
    } else if !deleted.is_empty() {
        let writers = list(live.iter().map(|(number, _)| *number));
        sentences.push(format!("{} deleted the key, but {writers} wrote a value.", list(deleted)));
    }
    let mut found = if live.iter().all(|(_, value)| is_structured(value)) {
        of_json(&live)
    } else {
        first_differences(&live)
    };
    if found.len() > SENTENCES_MAX {
        let more = found.split_off(SENTENCES_MAX - 1).len();
        found.push(format!("There are {more} more differences: see `conflict diff`."));
    }
    sentences.extend(found);
    sentences
}

/// `None` if no value expires.
pub(super) fn of_expiries(siblings: &[Sibling]) -> Option<String> {
    let values = (1..).zip(siblings).filter(|(_, sibling)| sibling.value.is_some());
    let mut groups: Vec<(Option<u64>, Vec<usize>)> = Vec::new();
    for (number, sibling) in values {
        let expiry = finite_expiry(sibling.expires_ms);
        let is_close = |other: Option<u64>| {
            other.unwrap_or(u64::MAX).abs_diff(expiry.unwrap_or(u64::MAX)) <= EXPIRY_TOLERANCE_MS
        };
        match groups.iter_mut().find(|(other, _)| is_close(*other)) {
            Some((_, numbers)) => numbers.push(number),
            None => groups.push((expiry, vec![number])),
        }
    }
    if groups.len() < 2 {
        return None;
    }
    let clause = |(expiry, numbers): (Option<u64>, Vec<usize>)| {
        let each = if numbers.len() > 1 { "each of " } else { "" };
        format!("{each}{} {}", list(numbers), describe_expiry(expiry))
    };
    let clauses: Vec<_> = groups.into_iter().map(clause).collect();
    Some(format!("The expiry: {}.", join_truncated(&clauses, VERSIONS_MAX)))
}

/// Compares each value with the first.
fn first_differences(values: &[(usize, &[u8])]) -> Vec<String> {
    let Some(((first, base), others)) = values.split_first() else { return Vec::new() };
    let sentence = |(number, value): &(usize, &[u8])| {
        let offset = common_prefix(base, value);
        let place = if is_terminal_safe(base) && is_terminal_safe(value) {
            let before = value.get(..offset).unwrap_or_default();
            format!("line {}", before.split(|byte| *byte == b'\n').count())
        } else {
            format!("byte {offset}")
        };
        format!("#{first} and #{number} first differ at {place}.")
    };
    others.iter().filter(|(_, value)| value != base).map(sentence).collect()
}

fn of_json(values: &[(usize, &[u8])]) -> Vec<String> {
    let parsed: Vec<_> =
        values.iter().filter_map(|(number, value)| Some((*number, Json::parse(value).ok()?))).collect();
    let sides: Vec<Side<'_, '_>> = parsed.iter().map(|(number, json)| (*number, json)).collect();
    let mut found = Vec::new();
    compare(&mut found, &Place::default(), &sides);
    if found.is_empty()
        && values.iter().any(|(_, value)| Some(value) != values.first().map(|(_, first)| first))
    {
        found.push("Only the notation: the values are the same JSON.".to_owned());
    }
    found
}

/// A place within a value, such as `qty of sku "milk" in items`.
#[derive(Default)]
struct Place {
    /// The fields below the innermost item.
    fields: Vec<String>,
    item: Option<String>,
}

impl Place {
    fn field(&self, name: &str) -> Self {
        let fields = [self.fields.as_slice(), &[preview(name.as_bytes(), 30)]].concat();
        Self { fields, item: self.item.clone() }
    }

    fn item(&self, label: &str) -> Self {
        Self { fields: Vec::new(), item: Some(format!("{label}{}", self.within())) }
    }

    fn name(&self) -> Option<String> {
        let fields = (!self.fields.is_empty()).then(|| self.fields.join("."));
        fields.into_iter().chain(self.item.clone()).reduce(|fields, item| format!("{fields} of {item}"))
    }

    fn within(&self) -> String {
        self.name().map_or_default(|name| format!(" in {name}"))
    }
}

fn compare(found: &mut Vec<String>, place: &Place, sides: &[Side<'_, '_>]) {
    let versions = grouped(sides.iter().map(|side| (side.1.identity(), *side)));
    if versions.len() < 2 {
        return;
    }
    let arrays: Option<Vec<_>> = sides
        .iter()
        .map(|(number, json)| if let Json::Array(items) = json { Some((*number, &items[..])) } else { None })
        .collect();
    if let Some(arrays) = arrays {
        compare_arrays(found, place, &arrays);
    } else if sides
        .iter()
        .all(|(_, json)| matches!(json, Json::Object(fields) if duplicate(fields).is_none()))
    {
        compare_objects(found, place, sides);
    } else {
        let texts: Vec<String> =
            versions.iter().filter_map(|(_, sides)| Some(sides.first()?.1.to_string())).collect();
        let clause = |(text, (_, sides)): (&String, &(String, Vec<Side<'_, '_>>))| {
            let shown = excerpt(text.as_bytes(), texts.iter().map(String::as_bytes), VALUE_WIDTH);
            format!("{shown} in {}", numbers(sides))
        };
        let clauses: Vec<_> = texts.iter().zip(&versions).map(clause).collect();
        let name = place.name().unwrap_or_else(|| "The value".to_owned());
        found.push(format!("{name} is {}.", join_truncated(&clauses, VERSIONS_MAX)));
    }
}

fn compare_objects(found: &mut Vec<String>, place: &Place, sides: &[Side<'_, '_>]) {
    let fields = sides.iter().flat_map(|(number, json)| {
        let fields = if let Json::Object(fields) = json { &fields[..] } else { &[] };
        fields.iter().map(|field| (field.name(), (*number, &field.value)))
    });
    for (name, holders) in grouped(fields) {
        let place = place.field(&name);
        if holders.len() < sides.len() {
            found.push(only(&holders, &place.name().unwrap_or_default()));
        }
        compare(found, &place, &holders);
    }
}

fn compare_arrays(found: &mut Vec<String>, place: &Place, arrays: &[(usize, &[Json<'_>])]) {
    let field = identifying_field(&arrays.iter().map(|(_, items)| *items).collect::<Vec<_>>());
    let id_of = |item: &Json<'_>| Some(item.field(field.as_ref()?)?.identity());
    let items = arrays.iter().flat_map(|(number, items)| items.iter().map(|item| (*number, item)));
    let before = found.len();
    for (id, versions) in grouped(items.map(|side| (id_of(side.1), side))) {
        let is_repeated = grouped(versions.iter().map(|(number, _)| (*number, ()))).len() < versions.len();
        if id.is_none() || is_repeated {
            compare_counts(found, place, arrays, &versions);
        } else if let (Some(field), Some((_, item))) = (&field, versions.first()) {
            if versions.len() < arrays.len() {
                found.push(only(&versions, &format!("{}{}", shown(item), place.within())));
            }
            let id = item.field(field).map_or_default(shown);
            compare(found, &place.item(&format!("{} {id}", preview(field.as_bytes(), 30))), &versions);
        }
    }
    if found.len() == before {
        found.push(format!("The order of the items{}.", place.within()));
    }
}

/// Compares how often each array has each of `items`.
fn compare_counts(
    found: &mut Vec<String>,
    place: &Place,
    arrays: &[(usize, &[Json<'_>])],
    items: &[Side<'_, '_>],
) {
    for (_, copies) in grouped(items.iter().map(|side| (side.1.identity(), *side))) {
        let times = |number: usize| copies.iter().filter(|(holder, _)| *holder == number).count();
        let counts = grouped(arrays.iter().map(|(number, _)| (times(*number), *number)));
        let ([_, _, ..], Some((_, item))) = (counts.as_slice(), copies.first()) else { continue };
        let item = format!("{}{}", shown(item), place.within());
        if counts.iter().all(|(times, _)| *times <= 1) {
            found.push(only(&copies, &item));
        } else {
            let clause = |(times, numbers): (usize, Vec<usize>)| {
                format!("{} in {}", count(times as u64, "time"), list(numbers))
            };
            let clauses: Vec<_> = counts.into_iter().map(clause).collect();
            found.push(format!("{item} occurs {}.", join_truncated(&clauses, VERSIONS_MAX)));
        }
    }
}

fn only(holders: &[Side<'_, '_>], what: &str) -> String {
    format!("Only {} {} {what}.", numbers(holders), if holders.len() == 1 { "has" } else { "have" })
}

fn numbers(sides: &[Side<'_, '_>]) -> String {
    list(sides.iter().map(|(number, _)| *number))
}

fn shown(json: &Json<'_>) -> String {
    preview(json.to_string().as_bytes(), VALUE_WIDTH)
}

/// Groups values by key, in the order in which the keys first occur.
fn grouped<K: Ord + Clone, V>(pairs: impl Iterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut indexes = BTreeMap::new();
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        let index = *indexes.entry(key.clone()).or_insert(groups.len());
        match groups.get_mut(index) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn said(values: &[&str]) -> Vec<String> {
        of_values(&values.iter().map(|value| (*value != "-").then_some(value.as_bytes())).collect::<Vec<_>>())
    }

    #[test]
    fn items_are_compared_by_their_identifying_field() {
        assert_eq!(
            said(&[
                r#"{"items":[{"sku":"milk","qty":2}]}"#,
                r#"{"items":[{"sku":"eggs","qty":2},{"sku":"milk","qty":1}],"gift":true}"#,
                "-"
            ]),
            [
                "#3 deleted the key, but #1 and #2 wrote a value.",
                r#"qty of sku "milk" in items is 2 in #1, 1 in #2."#,
                r#"Only #2 has {"sku":"eggs","qty":2} in items."#,
                "Only #2 has gift."
            ]
        );
    }

    #[test]
    fn repeats_order_and_notation_are_differences() {
        assert_eq!(said(&["[7,7]", "[7]", "[7]"]), ["7 occurs 2 times in #1, 1 time in #2 and #3."]);
        assert_eq!(said(&["[1,2]", "[2,1]"]), ["The order of the items."]);
        assert_eq!(said(&["[1.0]", "[ 1 ]"]), ["Only the notation: the values are the same JSON."]);
        assert_eq!(said(&["a\nb", "a\nc"]), ["#1 and #2 first differ at line 2."]);
        let many = said(&["[]", &format!("{:?}", (0..100).collect::<Vec<_>>())]);
        assert_eq!(many.last().unwrap(), "There are 93 more differences: see `conflict diff`.");
    }
}
