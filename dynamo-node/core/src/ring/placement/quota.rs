//! Computes how many replicas each member should hold: its weighted share of Q*N, within bounds.
//!
//! A member holds at most Q. A zone holds at most Q if there are N zones or more, and otherwise at least Q,
//! and at most its limit on each list. Any excess is shared by weight. Such quotas are always feasible: the uniform fractional assignment is a
//! flow, so an integral one exists.

use super::members::Members;
use super::table::Table;

/// The target number of replicas for each member.
#[derive(Debug)]
pub(super) struct Quotas {
    /// In whole replicas; they add up to Q*N.
    pub(super) replicas: Table<usize>,
    /// The ideal that they were rounded from, in thousandths of a replica.
    pub(super) ideal_millireplicas: Vec<u64>,
}

/// Replicas per unit of weight, as an exact fraction.
#[derive(Debug, Clone, Copy)]
struct Level {
    replicas: u128,
    weight: u128,
}

/// The minimum and maximum number of replicas in a zone.
#[derive(Debug, Clone, Copy)]
struct Bounds {
    least: u128,
    most: u128,
}

/// A member's ideal share, split into integer and fractional parts.
#[derive(Debug, Clone, Copy)]
struct Ideal {
    whole: usize,
    /// In units of 2^-40 replica.
    rest: u128,
    millireplicas: u64,
}

impl Quotas {
    /// Computes the quotas. Rounding favours members that already hold more than their integer part, since
    /// those replicas need not move.
    pub(super) fn new(members: &Members, partitions: usize, n: usize, held: &Table<usize>) -> Self {
        let (bounds, ideals) = ideals(members, partitions, n);
        let ideal_millireplicas = ideals.iter().map(|ideal| ideal.millireplicas).collect();
        Self { replicas: round(members, &bounds, &ideals, held, n * partitions), ideal_millireplicas }
    }

    /// The unrounded shares, in thousandths of a replica.
    pub(super) fn ideal_millireplicas(members: &Members, partitions: usize, n: usize) -> Vec<u64> {
        ideals(members, partitions, n).1.iter().map(|ideal| ideal.millireplicas).collect()
    }

    pub(super) fn of(&self, member: usize) -> usize {
        self.replicas.at(member)
    }

    /// `held` relative to the member's quota, in units of 2^-32.
    pub(super) fn fullness(&self, member: usize, held: usize) -> u64 {
        ((held as u64) << 32) / (self.of(member) as u64).max(1)
    }
}

/// The bounds of a zone that may hold up to `replicas_max` replicas of each partition.
fn bounds(replicas_max: usize, zones: usize, n: usize, cap: u128) -> Bounds {
    if zones >= n {
        return Bounds { least: 0, most: cap };
    }
    // Every list spans all zones, so each other zone takes at least one slot.
    let slots = replicas_max.min(n - zones + 1);
    Bounds { least: cap, most: slots as u128 * cap }
}

/// Computes each zone's level by water-filling. All zones share one level, except those that it would push
/// out of bounds.
fn levels(members: &Members, bounds: &[Bounds], cap: u128, total: u128) -> Vec<Level> {
    let weights: Vec<Vec<u128>> = members.by_zone().iter().map(|zone| weights(members, zone)).collect();
    let mut fixed: Vec<Option<u128>> = vec![None; bounds.len()];
    let level = loop {
        let free = weights.iter().zip(&fixed).filter(|(_, fixed)| fixed.is_none());
        let free: Vec<u128> = free.flat_map(|(weights, _)| weights).copied().collect();
        let left = total.saturating_sub(fixed.iter().flatten().sum());
        let level = fill(free, cap, left);
        if !fix(&mut fixed, &weights, bounds, cap, level) {
            break level;
        }
    };
    let of_zone = |(weights, fixed): (&Vec<u128>, &Option<u128>)| {
        fixed.map_or(level, |total| fill(weights.clone(), cap, total))
    };
    weights.iter().zip(&fixed).map(of_zone).collect()
}

/// Pins the out-of-bounds zones on the side with the larger violation. The level then moves away from them,
/// so they stay pinned. Returns whether there were any.
fn fix(
    fixed: &mut [Option<u128>],
    weights: &[Vec<u128>],
    bounds: &[Bounds],
    cap: u128,
    level: Level,
) -> bool {
    let held = |weights: &Vec<u128>| -> u128 {
        weights.iter().map(|weight| (weight * level.replicas).min(cap * level.weight)).sum()
    };
    let held: Vec<u128> = weights.iter().map(held).collect();
    let mut below = 0;
    let mut above = 0;
    for ((held, bounds), _) in held.iter().zip(bounds).zip(&*fixed).filter(|(_, fixed)| fixed.is_none()) {
        below += (bounds.least * level.weight).saturating_sub(*held);
        above += held.saturating_sub(bounds.most * level.weight);
    }
    for ((held, bounds), fixed) in held.iter().zip(bounds).zip(fixed.iter_mut()) {
        if fixed.is_none() && below >= above && *held < bounds.least * level.weight {
            *fixed = Some(bounds.least);
        } else if fixed.is_none() && above >= below && *held > bounds.most * level.weight {
            *fixed = Some(bounds.most);
        }
    }
    below > 0 || above > 0
}

/// The level at which members with these weights hold `total` replicas, none more than `cap`.
fn fill(mut weights: Vec<u128>, cap: u128, total: u128) -> Level {
    weights.sort_by(|one, other| other.cmp(one));
    let mut level = Level { replicas: total, weight: weights.iter().sum() };
    for weight in weights {
        if weight * level.replicas <= cap * level.weight {
            break;
        }
        level = Level { replicas: level.replicas.saturating_sub(cap), weight: level.weight - weight };
    }
    Level { weight: level.weight.max(1), ..level }
}

fn weights(members: &Members, zone: &[usize]) -> Vec<u128> {
    let weight = |&member: &usize| members.weights().get(member).copied().map(u128::from);
    zone.iter().filter_map(weight).collect()
}

/// Each zone's bounds, and each member's ideal share within them.
fn ideals(members: &Members, partitions: usize, n: usize) -> (Vec<Bounds>, Vec<Ideal>) {
    let cap = partitions as u128;
    let zones = members.by_zone();
    let most = members.zone_replicas_max(n);
    let bounds: Vec<Bounds> =
        zones.iter().map(|zone| bounds(zone.len().min(most), zones.len(), n, cap)).collect();
    let levels = levels(members, &bounds, cap, n as u128 * cap);
    let weights = members.weights().iter().enumerate();
    let ideal = |(member, &weight)| ideal(weight, levels.get(members.zone(member)).copied(), cap);
    let ideals = weights.map(ideal).collect();
    (bounds, ideals)
}

fn ideal(weight: u32, level: Option<Level>, cap: u128) -> Ideal {
    let Level { replicas, weight: unit } = level.unwrap_or(Level { replicas: 0, weight: 1 });
    let share = (u128::from(weight) * replicas).min(cap * unit);
    Ideal {
        whole: usize::try_from(share / unit).unwrap_or(usize::MAX),
        rest: ((share % unit) << 40) / unit,
        millireplicas: u64::try_from((share * 1000 + unit / 2) / unit).unwrap_or(u64::MAX),
    }
}

/// Rounds the shares up or down so that they sum to `total`, within the zones' bounds.
fn round(
    members: &Members,
    bounds: &[Bounds],
    ideals: &[Ideal],
    held: &Table<usize>,
    total: usize,
) -> Table<usize> {
    let mut quotas: Table<usize> = ideals.iter().map(|ideal| ideal.whole).collect();
    let mut zones: Table<u128> = Table::filled(0, bounds.len());
    for (member, quota) in quotas.iter().enumerate() {
        let zone = members.zone(member);
        zones.set(zone, zones.at(zone) + quota as u128);
    }
    let mut left = total.saturating_sub(quotas.iter().sum());
    let mut raised: Table<bool> = Table::filled(false, members.len());
    let mut order: Vec<(usize, &Ideal)> =
        ideals.iter().enumerate().filter(|(_, ideal)| ideal.rest > 0).collect();
    order.sort_by_key(|&(member, ideal)| {
        (held.at(member) <= ideal.whole, std::cmp::Reverse(ideal.rest), member)
    });
    for needs_it in [true, false] {
        for &(member, ideal) in &order {
            let zone = members.zone(member);
            let Some(bounds) = bounds.get(zone) else { continue };
            let most = if needs_it { bounds.least } else { bounds.most };
            if left > 0 && !raised.at(member) && zones.at(zone) < most {
                raised.set(member, true);
                quotas.set(member, ideal.whole + 1);
                zones.set(zone, zones.at(zone) + 1);
                left -= 1;
            }
        }
    }
    quotas
}
