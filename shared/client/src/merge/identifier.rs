//! Finds what identifies the items of an array across its versions.

use std::borrow::Cow;

use foldhash::{HashMap, HashSet};

use super::outline::Outline;
use super::path;
use crate::json::items::ID_NAMES;
use crate::json::tokens::is_number;
use crate::json::{Json, minimally_escaped};

#[derive(Debug)]
pub(super) enum Identifier {
    /// The items are strings.
    Itself,
    /// Quoted names, minimally escaped.
    Fields(Vec<String>),
}

impl Identifier {
    /// The caller still has to check that every item has an id of its own.
    pub(super) fn of(outline: &Outline, arrays: &[&str], by: &[String]) -> Option<Self> {
        let items = || arrays.iter().flat_map(|array| outline.members(array)).map(|item| item.value);
        if items().all(|item| item.starts_with('"')) {
            return Some(Self::Itself);
        }
        if !items().all(|item| item.starts_with('{')) {
            return None;
        }
        let named =
            Self::Fields(by.iter().map(|name| serde_json::Value::from(name.as_str()).to_string()).collect());
        if !by.is_empty() && items().any(|item| named.id(outline, item).is_some()) {
            return Some(named);
        }
        evident_field(outline, arrays).map(|name| Self::Fields(vec![name]))
    }

    pub(super) fn fields(&self) -> &[String] {
        if let Self::Fields(names) = self { names } else { &[] }
    }

    /// Equal for the versions of one item.
    pub(super) fn id<'a>(&self, outline: &Outline, item: &'a str) -> Option<Cow<'a, str>> {
        let Self::Fields(names) = self else { return Some(minimally_escaped(item)) };
        let values: Vec<_> =
            names.iter().map(|name| field(outline, item, name).map_or_default(identity)).collect();
        values.iter().any(|value| !value.is_empty()).then(|| values.join(",").into())
    }

    /// The id as a path shows it.
    pub(super) fn label(&self, outline: &Outline, item: &str) -> String {
        let Self::Fields(names) = self else { return path::id(item) };
        let pair =
            |name: &String| Some(format!("{}={}", path::name(name), path::id(field(outline, item, name)?)));
        Vec::from_iter(names.iter().filter_map(pair)).join(",")
    }
}

/// Equal for valid JSON texts that differ only in notation.
pub(super) fn identity(text: &str) -> Cow<'_, str> {
    if text.starts_with('"') { minimally_escaped(text) } else { Json::of_valid(text).identity().into() }
}

/// The value of a field, unless it is null.
fn field<'a>(outline: &Outline, object: &'a str, name: &str) -> Option<&'a str> {
    let member = outline.members(object).find(|member| minimally_escaped(member.quoted_name()) == name)?;
    (member.value != "null").then_some(member.value)
}

/// In how many items a field has a value that no earlier item of the same array has.
#[derive(Default)]
struct Distinct {
    strings: usize,
    numbers: usize,
}

fn evident_field(outline: &Outline, arrays: &[&str]) -> Option<String> {
    // Only a field of the first item can be in all of them.
    let first = arrays.iter().find_map(|array| outline.members(array).next())?;
    let names = outline.members(first.value).map(|member| minimally_escaped(member.quoted_name()));
    let mut fields: HashMap<_, _> = names.map(|name| (name, Distinct::default())).collect();
    let mut items = 0;
    for array in arrays {
        let mut seen = HashSet::default();
        for item in outline.members(array) {
            items += 1;
            for member in outline.members(item.value) {
                let name = minimally_escaped(member.quoted_name());
                let Some(distinct) = fields.get_mut(&name) else { continue };
                let count = match member.value {
                    value if value.starts_with('"') => &mut distinct.strings,
                    value if is_number(value) && id_rank(&name).is_some() => &mut distinct.numbers,
                    _ => continue,
                };
                *count += usize::from(seen.insert((name, identity(member.value))));
            }
        }
    }
    let unique = || fields.iter().filter(|(_, distinct)| distinct.strings + distinct.numbers == items);
    if let Some((_, name)) = unique().filter_map(|(name, _)| Some((id_rank(name)?, name))).min() {
        return Some(name.to_string());
    }
    let mut strings = unique();
    let (only, _) = strings.next()?;
    strings.next().is_none().then(|| only.to_string())
}

fn id_rank(quoted_name: &str) -> Option<usize> {
    ID_NAMES.iter().position(|known| quoted_name.trim_matches('"').eq_ignore_ascii_case(known))
}
