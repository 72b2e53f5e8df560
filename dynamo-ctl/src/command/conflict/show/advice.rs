//! Suggests the commands that resolve a key, and says what each would lose.

use std::cmp::Reverse;

use dynamo_types::shell::quoted;
use dynamo_types::wire::client::Sibling;

use crate::command::conflict::resolve::strategy::{Prefer, age};
use crate::command::conflict::resolve::union::Union;
use crate::command::conflict::view::is_structured;
use crate::prelude::*;
use crate::schema::sibling::names;
use crate::text::is_terminal_safe;

/// The options of `conflict resolve`, after a sentence that introduces them.
pub(super) struct Advice {
    pub(super) purpose: String,
    pub(super) options: Vec<String>,
}

fn advice(purpose: impl Into<String>, options: &[&str]) -> Advice {
    Advice { purpose: purpose.into(), options: options.iter().map(|option| (*option).to_owned()).collect() }
}

/// The best comes first.
pub(super) fn for_siblings(siblings: &[Sibling]) -> Vec<Advice> {
    let values: Vec<&[u8]> =
        siblings.iter().filter_map(|sibling| Some(sibling.value.as_ref()?.as_bytes())).collect();
    let Some(first) = values.first() else { return vec![advice("Keep the key deleted:", &["--delete"])] };
    let mut all = Vec::new();
    if values.iter().all(|value| value == first) {
        // The copy that lives longest loses nothing.
        let kept = keep(siblings, |sibling| (sibling.expires_ms.unwrap_or(u64::MAX), age(sibling)));
        all.extend(kept.map(|(_, option)| advice("Keep the value:", &[&option])));
    } else {
        all.push(merge(siblings, &values));
        all.extend(keep(siblings, age).map(|(number, option)| {
            advice(format!("Or keep only the newest value, #{number}, and discard the rest:"), &[&option])
        }));
    }
    if values.len() < siblings.len() {
        all.push(advice("A value overrides the deletion. To delete the key instead:", &["--delete"]));
    }
    all
}

/// The number of the value that ranks highest, and the option that keeps it.
fn keep<R: Ord>(siblings: &[Sibling], rank: impl Fn(&Sibling) -> R) -> Option<(usize, String)> {
    let labelled = (1..).zip(siblings).zip(names(siblings));
    let values = labelled.filter(|((_, sibling), _)| sibling.value.is_some());
    let ((number, _), label) = values.min_by_key(|((_, sibling), _)| Reverse(rank(sibling)))?;
    Some((number, format!("--keep {label}")))
}

fn merge(siblings: &[Sibling], values: &[&[u8]]) -> Advice {
    if values.iter().all(|value| is_structured(value))
        && let Some(advice) = union(siblings)
    {
        advice
    } else if values.iter().all(|value| is_terminal_safe(value)) {
        advice("Merge them in an editor:", &["--edit"])
    } else {
        advice("Merge them with a program that knows their format:", &["--with PROGRAM"])
    }
}

/// Tries the union that it suggests.
fn union(siblings: &[Sibling]) -> Option<Advice> {
    let mut union = Union::default();
    if union.merge(siblings).is_err() {
        union.prefer = Some(Prefer::Newest);
    }
    if let Some(field) = union.merge(siblings).ok()?.suggested_field {
        // `--by` could not name it.
        if field.contains(',') || preview(field.as_bytes(), 40) != field || field.starts_with('-') {
            return None;
        }
        union = Union { by: vec![field], prefer: Some(Prefer::Newest) };
    }
    let warnings = union.merge(siblings).ok()?.warnings;
    let mut options = vec!["--union".to_owned()];
    options.extend(union.by.iter().map(|field| format!("--by {}", quoted(field))));
    options.extend(union.prefer.map(|prefer| match prefer {
        Prefer::Newest => "--prefer newest".to_owned(),
    }));
    let mut purpose = vec!["Merge them.".to_owned()];
    purpose
        .extend(warnings.first().map(|warning| format!("The {}.", warning.text.trim_start_matches("the "))));
    if warnings.len() > 1 {
        purpose.push("Add --dry-run to see more such cases.".to_owned());
    }
    purpose.push("Anything that only one client removed comes back:".to_owned());
    Some(Advice { purpose: purpose.join(" "), options })
}
