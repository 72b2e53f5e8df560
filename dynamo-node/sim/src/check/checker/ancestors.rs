//! Checks the ancestors that a read returned against what the writers had seen (rule P23).

use super::{CheckResult, Checker};
use crate::check::Check;
use crate::history::{Read, WriteId, write_of};
use crate::set::Set;

impl Checker<'_> {
    pub(super) fn true_ancestors(&mut self, read: &Read, seen: &[WriteId], at_us: u64) -> CheckResult {
        if read.ancestors.is_empty() {
            return Ok(());
        }
        let gone = self.gone.by(at_us, read.test_key, &self.pasts).clone();
        for reported in &read.ancestors {
            let is_of_key = |write: &WriteId| {
                self.history.writes.get(write.0).is_some_and(|entry| entry.test_key == read.test_key)
            };
            let Some(ancestor) = write_of(reported.value.as_bytes()).filter(is_of_key) else {
                return Err((Check::Ancestor, format!("{reported:?} was read, which nobody wrote there")));
            };
            for &(one, other) in &reported.pairs {
                let (Some(&one), Some(&other)) = (seen.get(one), seen.get(other)) else {
                    return Err((Check::Ancestor, format!("{reported:?} names a sibling that was not read")));
                };
                if let Some(reason) = self.objection(ancestor, [one, other], &gone) {
                    let [ancestor, one, other] = [ancestor, one, other].map(|write| self.describe(write));
                    return Err((
                        Check::Ancestor,
                        format!("{ancestor} is given as the ancestor of {one} and {other}, but {reason}"),
                    ));
                }
            }
        }
        Ok(())
    }

    /// Why a write is not the ancestor of a pair. A context also covers writes that were deleted or had expired when it
    /// was read, which its client cannot list: those are among `gone`.
    fn objection(&self, ancestor: WriteId, pair: [WriteId; 2], gone: &Set) -> Option<String> {
        let nth = self.pasts.nth(ancestor);
        let [one, other] = pair.map(|write| self.pasts.before(write));
        if !(gone.contains(nth) || (one.contains(nth) && other.contains(nth))) {
            return Some("they have not both seen it".to_owned());
        }
        let test_key = self.write_entry(ancestor).test_key;
        let older = self.pasts.before(ancestor);
        let common = one.intersection(other).filter(|&common| common != nth && !older.contains(common));
        let missed = common.filter_map(|common| self.pasts.at(test_key, common)).find(|&common| {
            let is_unknown_duplicate = self.write_entry(common).has_duplicates && self.may_return(common);
            let is_newer = self.pasts.before(common).contains(nth);
            !is_unknown_duplicate && (is_newer || !gone.contains(self.pasts.nth(common)))
        })?;
        Some(format!("both have also seen {}", self.describe(missed)))
    }
}
