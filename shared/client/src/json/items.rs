//! Recognises the versions of one array item, such as two lines of a cart with the same `sku`.

use std::collections::BTreeSet;

use super::{Field, Json};

/// Names that usually identify an item, in lower case and best first.
pub(crate) const ID_NAMES: [&str; 9] =
    ["sku", "product_id", "productid", "item_id", "itemid", "id", "_id", "uuid", "key"];

/// Names that often do.
const LABEL_NAMES: [&str; 5] = ["name", "product", "item", "title", "code"];

impl Json<'_> {
    /// The value of an object's field, unless it is null.
    pub fn field(&self, name: &str) -> Option<&Self> {
        let Self::Object(fields) = self else { return None };
        let value = &fields.iter().find(|field| field.name() == name)?.value;
        (!matches!(value, Self::Scalar("null"))).then_some(value)
    }

    /// Whether any object within it has this field.
    pub fn mentions(&self, name: &str) -> bool {
        self.descendants().any(|json| json.field(name).is_some())
    }

    /// Equal for items that agree in these fields. `None` if it has none of them.
    pub fn item_id(&self, names: &[String]) -> Option<Vec<Option<String>>> {
        let id: Vec<_> = names.iter().map(|name| self.field(name).map(Self::identity)).collect();
        id.iter().any(Option::is_some).then_some(id)
    }
}

/// Guesses which field identifies the items of these versions of an array. The guess never decides what is written.
pub fn identifying_field(arrays: &[&[Json<'_>]]) -> Option<String> {
    let is_unique = |name: &str| {
        arrays.iter().all(|items| {
            let mut seen = BTreeSet::new();
            items.iter().filter_map(|item| item.field(name)).all(|value| seen.insert(value.identity()))
        })
    };
    let first_objects = arrays.iter().filter_map(|items| {
        items.iter().find_map(|item| if let Json::Object(fields) = item { Some(fields) } else { None })
    });
    let mut ranked: Vec<_> =
        first_objects.flatten().filter_map(|field| Some((rank(field)?, field.name()))).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    let mut best = ranked.into_iter().take(CANDIDATES_MAX);
    best.find(|(rank, name)| *rank < ID_NAMES.len() || is_unique(name)).map(|(_, name)| name)
}

/// Each candidate costs a pass over the arrays.
const CANDIDATES_MAX: usize = 16;

/// Lower is likelier. A number under any other name is more often a quantity or a price.
fn rank(field: &Field<'_>) -> Option<usize> {
    let Json::Scalar(value) = field.value else { return None };
    let name = field.name();
    let known = ID_NAMES.iter().chain(&LABEL_NAMES).position(|known| name.eq_ignore_ascii_case(known));
    let unknown = ID_NAMES.len() + LABEL_NAMES.len();
    if value == "null" {
        None
    } else if known.is_some() {
        known
    } else if name.ends_with("_id") || name.ends_with("Id") {
        Some(unknown)
    } else {
        value.starts_with('"').then_some(unknown + 1)
    }
}
