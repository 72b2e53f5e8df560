//! Says what `conflict resolve` would do. The suggested command discards no change unless the user tells it to.

use std::collections::BTreeMap;

use dynamo_client::merge::{Format, Merge, Reason};
use dynamo_types::wire::client::Sibling;

use super::changes::path;
use super::list;
use crate::command::conflict::resolve::warning::{EXPIRY_TOLERANCE_MS, describe_expiry};
use crate::prelude::*;
use crate::units::finite_expiry;

/// The most paths or expiries that one sentence names.
const NAMED_MAX: usize = 3;

const PATH_WIDTH: usize = 60;

pub(super) struct Advice {
    /// The sentences before the command.
    pub(super) text: String,
    /// The option of `conflict resolve`, if it needs one.
    pub(super) option: Option<&'static str>,
}

/// `bytes_max` is the limit for a value in the key's bucket.
pub(super) fn of(siblings: &[Sibling], merge: &Merge, bytes_max: u64) -> Advice {
    let mut option = None;
    let outcome = match merge.value() {
        Err(_) => undecided(merge),
        Ok(None) if merge.rows().is_empty() => {
            "Every sibling deletes the key. To keep it deleted:".to_owned()
        }
        Ok(None) => "One side deleted the key, and no other changed it. To delete it:".to_owned(),
        Ok(Some(value)) if value.len() as u64 > bytes_max => {
            option = Some("--edit");
            format!(
                "The merged value has {}, but the limit is {}. To shorten it in an editor:",
                format_bytes(value.len() as u64),
                format_bytes(bytes_max)
            )
        }
        Ok(Some(_)) => match merge.rows().len() {
            0 if siblings.is_sorted_by(|one, other| one.value == other.value) => {
                "The siblings are identical. To keep their value:".to_owned()
            }
            0 => "The siblings differ only in notation or order. To keep their contents:".to_owned(),
            1 => "The change merges. To write the result:".to_owned(),
            2 => "Both changes merge. To write the result:".to_owned(),
            changes => format!("All {changes} changes merge. To write the result:"),
        },
    };
    Advice {
        text: expiries(siblings).map_or(outcome.clone(), |expiries| format!("{expiries} {outcome}")),
        option,
    }
}

fn undecided(merge: &Merge) -> String {
    if merge.format() == Format::Whole {
        return "These values cannot be merged by path or by line. `--with` merges them with a program of yours. \
                Without it, this asks which one to keep:"
            .to_owned();
    }
    let mut by_reason: BTreeMap<Reason, (Vec<String>, usize)> = BTreeMap::new();
    for row in merge.rows() {
        let Err(reason) = row.result() else { continue };
        let (paths, all) = by_reason.entry(reason).or_default();
        *all += 1;
        if paths.len() < NAMED_MAX {
            paths.push(preview(path(row).as_bytes(), PATH_WIDTH));
        }
    }
    let undecided = merge.undecided().count();
    let mut sentences = match merge.rows().len() - undecided {
        0 => Vec::new(),
        1 => vec!["1 change merges.".to_owned()],
        changes => vec![format!("{changes} changes merge.")],
    };
    for (reason, (paths, all)) in &by_reason {
        let subject = match all {
            1 => format!("{} is", paths.concat()),
            ..=NAMED_MAX => format!("Each of {} is", paths.join(", ")),
            _ => format!("Each of {all} paths is"),
        };
        sentences.push(format!("{subject} undecided: {reason}."));
    }
    if by_reason.contains_key(&Reason::UnmatchedItems) {
        sentences.push("If a field identifies the items, add `--by FIELD`.".to_owned());
    }
    sentences.push(format!("To decide {}:", if undecided == 1 { "it" } else { "them" }));
    sentences.join(" ")
}

/// `None` if the values expire together, or never.
fn expiries(siblings: &[Sibling]) -> Option<String> {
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
    Some(format!("A merge keeps the latest expiry: {}.", join_truncated(&clauses, NAMED_MAX)))
}
