//! Orders ranges by load. A range passes another only with a clear lead, so that the numbers of spikes stay put.

/// A clear lead is this share of the other's load, and [`DEVIATIONS`] more than chance explains.
const LEAD: f64 = 0.1;
const DEVIATIONS: f64 = 2.0;

/// The ranges with any load, and their rates over `seconds`. `before` is their last order.
pub(super) fn rank(rates: &[f64], seconds: f64, before: &[u8]) -> Vec<(u8, f64)> {
    let mut waiting: Vec<_> =
        (0..=u8::MAX).zip(rates.iter().copied()).filter(|(_, rate)| *rate > 0.0).collect();
    waiting.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    waiting.sort_by_cached_key(|(range, _)| {
        before.iter().position(|known| known == range).unwrap_or(usize::MAX)
    });
    let leads =
        |one: f64, other: f64| one - other > LEAD * other + DEVIATIONS * ((one + other) / seconds).sqrt();
    let mut ranked: Vec<(u8, f64)> = Vec::new();
    for (range, rate) in waiting {
        let passed = ranked.iter().position(|(_, other)| leads(rate, *other));
        ranked.insert(passed.unwrap_or(ranked.len()), (range, rate));
    }
    ranked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_changes_its_rank_only_with_a_clear_lead() {
        let order = |rates: &[f64], before| {
            Vec::from_iter(rank(rates, 5.0, before).into_iter().map(|(range, _)| range))
        };
        assert_eq!(order(&[100.0, 110.0, 0.0, 50.0], &[]), [1, 0, 3]);
        assert_eq!(order(&[100.0, 110.0, 0.0, 50.0], &[0, 1, 3]), [0, 1, 3]);
        assert_eq!(order(&[100.0, 140.0, 900.0, 0.0], &[0, 1, 3]), [2, 1, 0]);
    }
}
