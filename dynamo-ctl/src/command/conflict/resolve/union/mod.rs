//! Merges JSON siblings into their union.
//!
//! As in the paper's shopping cart (Dynamo §4.4), an added item is never lost, but a removed one can
//! reappear.

mod index;

use std::collections::BTreeMap;

use dynamo_types::key::Value;
use dynamo_types::shell::quoted;
use dynamo_types::wire::client::Sibling;

use self::index::{Index, ItemId, Items, Surplus};
use super::strategy::age;
use super::warning::{Warning, WarningKind};
use crate::command::conflict::excerpt::excerpt;
use crate::command::conflict::json::items::identifying_field;
use crate::command::conflict::json::{BYTE_ORDER_MARK, Field, Json, duplicate, number};
use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::preview;

/// The hint for siblings that have no union.
const OTHER_STRATEGIES_HINT: &str =
    "inspect the siblings with `dynamo-ctl conflict show`, then merge them three ways by leaving out --union";

/// The most warnings of one kind for a key. One more counts the rest.
const WARNINGS_MAX: usize = 5;

/// The field that identifies items is guessed from at most this many of the result's.
const SAMPLE_ITEMS_MAX: usize = 1_000;

/// How a union decides between versions that it cannot merge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Prefer {
    Newest,
}

/// The options of `--union`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Union {
    /// The fields that identify an array item.
    pub(super) by: Vec<String>,
    pub(super) prefer: Option<Prefer>,
}

#[derive(Debug)]
pub(super) struct United {
    /// `None` if all siblings are tombstones.
    pub(super) value: Option<Value>,
    pub(super) warnings: Vec<Warning>,
}

impl Union {
    /// Merges the siblings, oldest first. Tombstones are ignored.
    pub(super) fn merge(&self, siblings: &[Sibling]) -> Result<United, Problem> {
        let mut numbered: Vec<(usize, &Sibling)> = (1..).zip(siblings).collect();
        numbered.sort_by_key(|(_, sibling)| age(sibling));
        let mut merger = Merger { options: self, warnings: BTreeMap::new(), suggested_field: None };
        let mut merged: Option<(usize, Json<'_>)> = None;
        let mut index = Index::default();
        for (number, sibling) in numbered {
            let Some(value) = &sibling.value else { continue };
            let next = parsed(number, value, self.prefer)?;
            match &mut merged {
                None => merged = Some((number, next)),
                Some((_, so_far)) if kind(so_far) == kind(&next) => {
                    merger.merge("", so_far, &mut index, next)?;
                }
                Some((first, so_far)) => return Err(type_mismatch(*first, so_far, number, &next)),
            }
        }
        let merged = merged.map(|(_, json)| json);
        if let (Some(json), Some(field)) = (&merged, &merger.suggested_field) {
            self.check_fields_exist(json, field)?;
        }
        Ok(United {
            value: merged.map(|json| encode(&json, siblings)),
            warnings: merger.warnings.into_iter().flat_map(|(kind, texts)| limited(kind, texts)).collect(),
        })
    }

    /// A mistyped `--by` would keep both versions of every item.
    fn check_fields_exist(&self, merged: &Json<'_>, suggested: &str) -> Result<(), Problem> {
        if self.by.is_empty() || self.by.iter().any(|name| merged.mentions(name)) {
            return Ok(());
        }
        let error = format!("no item has the field `{}`", self.by.join("` or `"));
        Err(Problem::new(Exit::Refused, "no-union", error).with_hint(format!("try {}", by_option(suggested))))
    }
}

/// Keeps the siblings' byte order mark and final newline.
fn encode(json: &Json<'_>, siblings: &[Sibling]) -> Value {
    let values = || siblings.iter().flat_map(|sibling| &sibling.value).map(Value::as_bytes);
    let mark = if values().any(|value| value.starts_with(BYTE_ORDER_MARK.as_bytes())) {
        BYTE_ORDER_MARK
    } else {
        ""
    };
    let end = ["\r\n", "\n"].into_iter().find(|end| values().all(|value| value.ends_with(end.as_bytes())));
    Value::from(format!("{mark}{json}{}", end.unwrap_or_default()))
}

fn limited(kind: WarningKind, mut texts: Vec<String>) -> impl Iterator<Item = Warning> {
    if texts.len() > WARNINGS_MAX + 1 {
        let more = texts.split_off(WARNINGS_MAX).len();
        texts.push(format!("the same happens in {more} more places"));
    }
    texts.into_iter().map(move |text| Warning { kind, text })
}

fn by_option(field: &str) -> String {
    format!("--by {}", quoted(&preview(field.as_bytes(), 40)))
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

/// The state of one key's merge.
struct Merger<'o> {
    options: &'o Union,
    warnings: BTreeMap<WarningKind, Vec<String>>,
    /// The field in which two items agree, although both were kept.
    suggested_field: Option<String>,
}

impl Merger<'_> {
    /// Recursively merges a newer JSON value into an older one.
    fn merge<'a>(
        &mut self,
        path: &str,
        older: &mut Json<'a>,
        index: &mut Index,
        newer: Json<'a>,
    ) -> Result<(), Problem> {
        let repeated_field = match (&*older, &newer) {
            (Json::Object(old), Json::Object(new)) if index.fields.is_empty() => {
                duplicate(old).or_else(|| duplicate(new))
            }
            (Json::Object(_), Json::Object(new)) => duplicate(new),
            _ => None,
        };
        if let Some(name) = repeated_field {
            if older.identity() == newer.identity() {
                return Ok(());
            }
            let error = format!("a sibling has the field {} twice", child_path(path, &name));
            return Err(Problem::new(Exit::Refused, "no-union", error).with_hint(OTHER_STRATEGIES_HINT));
        }
        match (older, newer) {
            (Json::Array(older), Json::Array(newer)) => self.arrays(path, older, &mut index.items, newer),
            (Json::Object(older), Json::Object(newer)) => self.objects(path, older, index, newer),
            (older, newer) if older.identity() == newer.identity() => Ok(()),
            (older, newer) => {
                *older = self.choose(path, older, newer)?;
                *index = Index::default();
                Ok(())
            }
        }
    }

    /// Decides between two versions that cannot both be kept.
    fn choose<'a>(&mut self, path: &str, older: &Json<'a>, newer: Json<'a>) -> Result<Json<'a>, Problem> {
        let [old, new] = excerpts(older, &newer);
        let at = at(path);
        match self.options.prefer {
            Some(Prefer::Newest) => {
                self.warn(WarningKind::VersionDiscarded, format!("the newer {new} replaces {old}{at}"));
                Ok(newer)
            }
            None => Err(Problem::new(
                Exit::Refused,
                "no-union",
                format!("the siblings differ{at}: {old} and {new}"),
            )
            .because("these values cannot be merged")
            .with_hint("omit --union to merge three ways, or use --prefer newest to keep the newer one")),
        }
    }

    /// The fields of `older` come first.
    fn objects<'a>(
        &mut self,
        path: &str,
        older: &mut Vec<Field<'a>>,
        index: &mut Index,
        newer: Vec<Field<'a>>,
    ) -> Result<(), Problem> {
        for (position, field) in older.iter().enumerate().skip(index.fields.len()) {
            index.fields.insert(field.identity().into_owned(), (position, Index::default()));
        }
        for new in newer {
            if let Some((position, child)) = index.fields.get_mut(&*new.identity())
                && let Some(old) = older.get_mut(*position)
            {
                self.merge(&child_path(path, &new.name()), &mut old.value, child, new.value)?;
            } else {
                older.push(new);
            }
        }
        Ok(())
    }

    /// Multiset union: each item occurs as often as in the array that has it most. Items of `older` come first.
    fn arrays<'a>(
        &mut self,
        path: &str,
        older: &mut Vec<Json<'a>>,
        index: &mut Items,
        newer: Vec<Json<'a>>,
    ) -> Result<(), Problem> {
        let by = &self.options.by;
        let surplus = index.compare(older, &newer);
        if !surplus.is_new.contains(&true) {
            return Ok(());
        }
        self.warn_about_tuples(path, older, &newer);
        if surplus.has_older {
            self.warn_about_versions(path, older, index, &newer, &surplus);
        }
        let mut newer_ids = BTreeMap::<ItemId, usize>::new();
        newer
            .iter()
            .filter_map(|item| item.item_id(by))
            .for_each(|id| *newer_ids.entry(id).or_default() += 1);
        // The older version of each id, and whether either array repeats the id.
        let mut versions = BTreeMap::new();
        for (id, in_newer) in newer_ids {
            if let Some((position, in_older)) = index.find(older, &surplus, by, &id) {
                versions.insert(id, (position, in_older > 1 || in_newer > 1));
            }
        }
        for (new, _) in newer.into_iter().zip(surplus.is_new).filter(|(_, is_new)| *is_new) {
            if let Some(&(position, is_repeated)) = new.item_id(by).and_then(|id| versions.get(&id))
                && let Some(old) = older.get_mut(position)
            {
                if is_repeated {
                    return Err(ambiguous(path, by, old, &new));
                }
                *old = self.choose(path, old, new)?;
                index.replace(position, old, by);
            } else {
                older.push(new);
            }
        }
        Ok(())
    }

    /// Warns about items that `--by` does not cover, and that agree in what looks like their id.
    fn warn_about_versions(
        &mut self,
        path: &str,
        older: &[Json<'_>],
        index: &mut Items,
        newer: &[Json<'_>],
        surplus: &Surplus,
    ) {
        let sample = older.get(..SAMPLE_ITEMS_MAX).unwrap_or(older);
        let Some(field) = identifying_field(&[sample, newer]) else { return };
        let names = std::slice::from_ref(&field);
        let by = &self.options.by;
        let new_items = newer.iter().zip(&surplus.is_new).filter(|(_, is_new)| **is_new);
        let by_id: BTreeMap<_, _> =
            new_items.filter_map(|(item, _)| Some((item.item_id(names)?, item))).collect();
        for (id, new) in by_id {
            let found = index.find(older, surplus, names, &id);
            let Some(old) = found.and_then(|(position, _)| older.get(position)) else { continue };
            if old.item_id(by).is_some() && new.item_id(by).is_some() {
                continue;
            }
            let [old, new] = excerpts(old, new);
            let text = format!(
                "the result has both {old} and {new}{}; if they are versions of one item, use {}",
                at(path),
                by_option(&field)
            );
            self.warn(WarningKind::VersionsCombined, text);
            self.suggested_field.get_or_insert_with(|| field.clone());
        }
    }

    /// Two or three numbers may be a position or a range, whose union is meaningless.
    fn warn_about_tuples(&mut self, path: &str, older: &[Json<'_>], newer: &[Json<'_>]) {
        let is_number =
            |json: &Json<'_>| matches!(json, Json::Scalar(text) if number::identity(text).is_some());
        let is_tuple = older.len() == newer.len() && (2..=3).contains(&older.len());
        if is_tuple && older.iter().chain(newer).all(is_number) {
            let [old, new] = excerpts(&Json::Array(older.to_vec()), &Json::Array(newer.to_vec()));
            let text = format!(
                "the result joins {old} and {new}{} into one list, which is wrong for a position or a range",
                at(path)
            );
            self.warn(WarningKind::VersionsCombined, text);
        }
    }

    fn warn(&mut self, kind: WarningKind, text: String) {
        self.warnings.entry(kind).or_default().push(text);
    }
}

fn child_path(path: &str, name: &str) -> String {
    format!("{path}/{}", preview(name.as_bytes(), 60))
}

fn ambiguous(path: &str, by: &[String], older: &Json<'_>, newer: &Json<'_>) -> Problem {
    let [older, newer] = excerpts(older, newer);
    let error = format!("cannot tell whether {older} and {newer}{} are versions of one item", at(path));
    Problem::new(Exit::Refused, "no-union", error)
        .because(format!("one sibling has several items with this {}", by.join(" and ")))
        .with_hint("name more fields, as in --by sku,size, or use --with or --edit")
}

fn at(path: &str) -> String {
    if path.is_empty() { String::new() } else { format!(" at {path}") }
}

fn excerpts(older: &Json<'_>, newer: &Json<'_>) -> [String; 2] {
    let texts = [older.to_string(), newer.to_string()];
    let sides = texts.each_ref().map(String::as_bytes);
    sides.map(|side| excerpt(side, sides, 60))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::siblings;

    fn union(siblings: &[Sibling], prefer: Option<Prefer>) -> Result<United, Problem> {
        Union { by: Vec::new(), prefer }.merge(siblings)
    }

    /// The value and the warnings.
    fn by(fields: &str, prefer: Option<Prefer>, values: &[&str]) -> Result<(String, Vec<String>), Problem> {
        let values: Vec<_> = values.iter().map(|value| Some(value.as_bytes())).collect();
        let by = fields.split_terminator(',').map(str::to_owned).collect();
        let united = Union { by, prefer }.merge(&siblings::got(&values).siblings)?;
        let text = String::from_utf8(united.value.unwrap().as_bytes().to_vec()).unwrap();
        Ok((text, united.warnings.into_iter().map(|warning| warning.text).collect()))
    }

    const CARTS: [&str; 2] =
        [r#"[{"sku":"milk","qty":1},{"sku":"eggs","qty":1}]"#, r#"[{"sku":"milk","qty":2}]"#];

    #[test]
    fn versions_of_an_item_follow_prefer() {
        let (cart, warnings) = by("sku", Some(Prefer::Newest), &CARTS).unwrap();
        assert_eq!(cart, r#"[{"sku":"milk","qty":2},{"sku":"eggs","qty":1}]"#);
        assert_eq!(warnings, [r#"the newer {"sku":"milk","qty":2} replaces {"sku":"milk","qty":1}"#]);
        assert!(by("sku", None, &CARTS).unwrap_err().hint.unwrap().contains("--prefer newest"));
        assert_eq!(by("skuu", Some(Prefer::Newest), &CARTS).unwrap_err().hint.unwrap(), "try --by sku");
    }

    #[test]
    fn items_without_the_field_are_all_kept() {
        let carts = [r#"{"a":[{"sku":null,"n":1},7,7]}"#, r#"{"a":[{"sku":null,"n":2},7,{"sku":1}]}"#];
        let (cart, _) = by("sku", Some(Prefer::Newest), &carts).unwrap();
        assert_eq!(cart, r#"{"a":[{"sku":null,"n":1},7,7,{"sku":null,"n":2},{"sku":1}]}"#);
    }

    #[test]
    fn a_field_that_repeats_within_a_sibling_discards_nothing() {
        let carts = [
            r#"[{"sku":1,"size":"S"},{"sku":1,"size":"M"}]"#,
            r#"[{"sku":1,"size":"S"},{"sku":1,"size":"L"}]"#,
        ];
        assert!(by("sku", Some(Prefer::Newest), &carts).unwrap_err().error.starts_with("cannot tell"));
        let all = r#"[{"sku":1,"size":"S"},{"sku":1,"size":"M"},{"sku":1,"size":"L"}]"#;
        assert_eq!(by("sku,size", None, &carts).unwrap(), (all.to_owned(), Vec::new()));
    }

    #[test]
    fn only_likely_versions_get_a_warning() {
        let warnings = |values: &[&str]| by("", None, values).unwrap().1;
        assert!(warnings(&CARTS)[0].ends_with("use --by sku"));
        assert!(
            warnings(&[r#"[{"n":1,"what":"jam"}]"#, r#"[{"n":2,"what":"jam"}]"#])[0].ends_with("--by what")
        );
        assert!(
            warnings(&[r#"{"at":[52.5,13.4]}"#, r#"{"at":[48.1,11.6]}"#])[0].contains("at /at into one list")
        );
        let different =
            [r#"[{"unit":"box","qty":1,"name":"eggs"}]"#, r#"[{"unit":"box","qty":1,"name":"tea"}]"#];
        assert_eq!(warnings(&different), [""; 0]);
    }

    proptest::proptest! {
        #[test]
        fn each_sku_keeps_its_newest_quantity(
            carts in proptest::collection::vec(proptest::collection::btree_map(0..6_u8, 1..4_u8, 0..6), 2..5)
        ) {
            let encode = |cart: &BTreeMap<u8, u8>| {
                cart.iter().map(|(sku, qty)| serde_json::json!({"sku": sku, "qty": qty})).collect::<serde_json::Value>()
            };
            let texts: Vec<_> = carts.iter().map(|cart| encode(cart).to_string()).collect();
            let texts: Vec<_> = texts.iter().map(String::as_str).collect();
            let (merged, _) = by("sku", Some(Prefer::Newest), &texts).unwrap();
            let mut merged: Vec<serde_json::Value> = serde_json::from_str(&merged).unwrap();
            merged.sort_by_key(|item| item["sku"].as_u64());
            assert_eq!(serde_json::Value::from(merged), encode(&carts.into_iter().flatten().collect()));
        }
    }

    fn merged(values: &[Option<&str>], prefer: Option<Prefer>) -> Result<(String, usize), Problem> {
        let values: Vec<Option<&[u8]>> = values.iter().map(|value| value.map(str::as_bytes)).collect();
        let choice = union(&siblings::got(&values).siblings, prefer)?;
        let text = choice.value.map_or_else(
            || "(deleted)".to_owned(),
            |value| String::from_utf8(value.as_bytes().to_vec()).unwrap(),
        );
        Ok((text, choice.warnings.len()))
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
        let mut siblings = siblings::got(&[Some(b"[1]"), Some(b"[2]"), Some(b"[3]")]).siblings;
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
    fn tombstones_are_ignored() {
        assert_eq!(merged(&[Some("[1]"), None], None).unwrap(), ("[1]".into(), 0));
        assert_eq!(merged(&[None, None], None).unwrap(), ("(deleted)".into(), 0));
    }
}
