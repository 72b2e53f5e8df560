//! The common ancestors of a conflict, in an export record.
//!
//! They are part of the first sibling's `conditions`, which is the only place where release 0.7 accepts a new field. An export is
//! the way back to that release.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use dynamo_types::key::Value;
use dynamo_types::wire::client::{Ancestor, Got, RestoredAncestor};
use serde::{Deserialize, Serialize};

use super::sibling::{Conditions, ImportSibling, InputBytes, SiblingIn, SiblingOut};
use crate::text::JsonBytes;

/// The newest version that the writers of some siblings had all seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AncestorForm {
    pub value: JsonBytes,
    /// The time of its write, as a Unix timestamp.
    pub written_ms: u64,
    /// The pairs of siblings whose ancestor it is, by their numbers.
    pub pairs: Vec<(usize, usize)>,
}

impl AncestorForm {
    /// Converts the ancestors of a key, numbering its siblings from 1.
    pub fn all(ancestors: &[Ancestor]) -> Vec<Self> {
        let form = |ancestor: &Ancestor| Self {
            value: ancestor.value.as_bytes().into(),
            written_ms: ancestor.wall_ms,
            pairs: ancestor.pairs.iter().map(|(one, other)| (one + 1, other + 1)).collect(),
        };
        ancestors.iter().map(form).collect()
    }
}

/// Also adds the conditions of each write. Otherwise the imported siblings would count as written without a context.
pub(super) fn record(got: &Got, siblings: &mut [SiblingOut]) {
    if got.ancestors.is_empty() {
        return;
    }
    let mut ancestors = AncestorForm::all(&got.ancestors);
    for (out, sibling) in siblings.iter_mut().zip(&got.siblings) {
        out.conditions.insert(Conditions::of(sibling)).ancestors = std::mem::take(&mut ancestors);
    }
}

pub(super) fn take(siblings: &mut [SiblingIn]) -> Vec<AncestorForm> {
    let conditions = siblings.first_mut().and_then(|first| first.conditions.as_mut());
    conditions.map_or_default(|conditions| std::mem::take(&mut conditions.ancestors))
}

/// A put carries one ancestor, so this forms disjoint groups in which every pair has the same. Other pairs lose theirs.
pub(super) fn assign(mut ancestors: Vec<AncestorForm>, siblings: &mut [ImportSibling]) -> Result<(), String> {
    let numbers = 1..=siblings.len();
    let mut pairs = ancestors.iter().flat_map(|ancestor| &ancestor.pairs);
    // If a filter has removed siblings, the numbers no longer name the right ones.
    if !pairs.all(|(one, other)| numbers.contains(one) && numbers.contains(other)) {
        return Ok(());
    }
    ancestors.sort_by_key(|ancestor| Reverse(ancestor.pairs.len()));
    for AncestorForm { value, written_ms, pairs } in ancestors {
        let value = Value::from(InputBytes::Bytes(value).into_bytes()?);
        let is_free = |number: usize| siblings.get(number - 1).is_some_and(|one| one.ancestor.is_none());
        let free = pairs.into_iter().filter(|(one, other)| is_free(*one) && is_free(*other));
        let members = first_group(&free.collect());
        let group = group_id(&value, members.iter().filter_map(|number| siblings.get(number - 1)));
        let ancestor = RestoredAncestor { group, value, wall_ms: written_ms };
        for number in members {
            if let Some(sibling) = siblings.get_mut(number - 1) {
                sibling.ancestor = Some(Box::new(ancestor.clone()));
            }
        }
    }
    Ok(())
}

/// The first pair, and each further sibling that forms a pair with all before it.
fn first_group(pairs: &BTreeSet<(usize, usize)>) -> Vec<usize> {
    let Some(&(first, _)) = pairs.first() else { return Vec::new() };
    let mut group = vec![first];
    for &(_, other) in pairs.iter().take_while(|(one, _)| *one == first) {
        if group.iter().all(|member| pairs.contains(&(*member, other))) {
            group.push(other);
        }
    }
    group
}

/// The same when an interrupted import is repeated.
fn group_id<'a>(ancestor: &Value, members: impl Iterator<Item = &'a ImportSibling>) -> u64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(ancestor.as_bytes());
    for member in members {
        hasher.update(&member.written_ms.unwrap_or(0).to_le_bytes());
        hasher.update(member.value.as_ref().map_or(&[], Value::as_bytes));
    }
    let mut id = [0; 8];
    hasher.finalize_xof().fill(&mut id);
    u64::from_le_bytes(id)
}

#[cfg(test)]
mod tests {
    use dynamo_types::key::Key;

    use super::*;
    use crate::dump::line::{self, Line, RecordOut};
    use crate::tests::siblings;

    fn exported(ancestors: &[(&'static str, &[(usize, usize)])]) -> serde_json::Value {
        let mut got = siblings::got(&[Some(b"a"), None, Some(b"c")]);
        for (value, pairs) in ancestors {
            got.ancestors.push(Ancestor { value: (*value).into(), wall_ms: 1, pairs: pairs.to_vec() });
        }
        let key = Key::new("k").unwrap();
        let record = RecordOut::new(&"b".parse().unwrap(), &key, &got, SiblingOut::without_writer);
        serde_json::from_slice(&line::record(&record)).unwrap()
    }

    fn imported(record: &serde_json::Value) -> Vec<Option<Value>> {
        let Ok(Line::Record(record)) = line::read(record.to_string().as_bytes()) else { panic!("{record}") };
        record.siblings.into_iter().map(|sibling| Some(sibling.ancestor?.value)).collect()
    }

    #[test]
    fn no_pair_gets_an_ancestor_that_it_did_not_have() {
        let old = || Some(Value::from("old"));
        let mut common = exported(&[("old", &[(0, 1), (0, 2), (1, 2)])]);
        assert_eq!(imported(&common), [old(), old(), old()]);
        common["siblings"].as_array_mut().unwrap().remove(1);
        assert_eq!(imported(&common), [None, None]);
        let nested = exported(&[("new", &[(1, 2)]), ("old", &[(0, 1), (0, 2)])]);
        assert_eq!(imported(&nested), [old(), old(), None]);
        assert_eq!(exported(&[])["siblings"][0].get("conditions"), None);
    }
}
