//! Which backups a retention policy keeps.

use std::collections::{BTreeMap, BTreeSet};

use super::dates::Dates;
use super::folder::Manifest;
use crate::prelude::*;

#[derive(Debug, Args)]
#[group(required = true)]
pub(super) struct Rules {
    /// Keep the newest COUNT backups.
    #[arg(long = "keep-last", value_name = "COUNT")]
    last: Option<usize>,
    /// Keep the last backup of each day, for the last COUNT days with a backup.
    #[arg(long = "keep-daily", value_name = "COUNT")]
    daily: Option<usize>,
    /// Keep the last backup of each week (Monday to Sunday), for the last COUNT weeks with a backup.
    #[arg(long = "keep-weekly", value_name = "COUNT")]
    weekly: Option<usize>,
    /// Keep the last backup of each month, for the last COUNT months with a backup.
    #[arg(long = "keep-monthly", value_name = "COUNT")]
    monthly: Option<usize>,
}

impl Rules {
    /// The ids to retain. A misdated or unconfirmed backup displaces no other, so the rules are also applied without those.
    pub(super) fn retained<'a>(&self, all: &'a [Manifest], dates: &Dates) -> BTreeSet<&'a str> {
        let by_date: [&dyn Fn(&Manifest) -> bool; 3] =
            [&|_| true, &|backup| !dates.is_followed(backup), &|backup| dates.doubt(backup).is_none()];
        let mut retained = BTreeSet::new();
        for counts in by_date {
            let counted = all.iter().filter(|backup| counts(backup));
            retained.extend(self.select(counted.clone().filter(|backup| !backup.is_unconfirmed)));
            retained.extend(self.select(counted));
        }
        retained
    }

    fn select<'a>(
        &self,
        backups: impl Iterator<Item = &'a Manifest> + Clone,
    ) -> impl Iterator<Item = &'a str> {
        let mut kept: BTreeMap<_, BTreeSet<u64>> = BTreeMap::new();
        backups.clone().for_each(|backup| _ = kept.entry(&backup.scope).or_default().insert(backup.began_ms));
        kept.values_mut().for_each(|series| *series = self.kept(series));
        backups
            .filter(move |backup| kept.get(&backup.scope).is_some_and(|kept| kept.contains(&backup.began_ms)))
            .map(|backup| backup.id.as_str())
    }

    /// Returns the start times of the backups to retain from one series.
    fn kept(&self, series: &BTreeSet<u64>) -> BTreeSet<u64> {
        const DAY_MS: u64 = 86_400_000;
        let last_of_each = |most: Option<usize>, period: fn(u64) -> String| {
            let mut newest: Vec<u64> = series.iter().rev().copied().collect();
            newest.dedup_by_key(|at_ms| period(*at_ms));
            newest.into_iter().take(most.unwrap_or(0))
        };
        last_of_each(self.last.max(Some(1)), |at_ms| at_ms.to_string())
            .chain(last_of_each(self.daily, |at_ms| (at_ms / DAY_MS).to_string()))
            // 1970 began on a Thursday.
            .chain(last_of_each(self.weekly, |at_ms| ((at_ms / DAY_MS + 3) / 7).to_string()))
            .chain(last_of_each(self.monthly, |at_ms| {
                format_timestamp(at_ms).chars().take("2026-12".len()).collect()
            }))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rule_keeps_the_last_backup_of_its_periods() {
        // Twice a day until Wednesday, 2026-11-25.
        let series = (0..100).map(|back| 1_795_608_000_000 - back * 43_200_000).collect();
        let kept = |rules: Rules| {
            rules
                .kept(&series)
                .into_iter()
                .map(|at_ms| format_timestamp(at_ms)[5..13].to_owned())
                .collect::<Vec<_>>()
        };
        assert_eq!(kept(Rules { last: Some(0), daily: None, weekly: None, monthly: None }), ["11-25T12"]);
        let two = Some(2);
        assert_eq!(
            kept(Rules { last: two, daily: two, weekly: two, monthly: two }),
            ["10-31T12", "11-22T12", "11-24T12", "11-25T00", "11-25T12"]
        );
    }
}
