//! Network faults as composable rules.
//!
//! Each rule has one effect in one direction, and matching rules apply in order. Unequal delays cause
//! reordering. Connections are in `links`.

use std::fmt;

use dynamo_core::interface::message::Body;

use crate::fault::Protocols;
use crate::rng::Rng;

type Filter = dyn Fn(usize, usize, &Body) -> bool;

/// Selects the messages that a scenario holds back, by sender, receiver and body.
pub(crate) struct Hold(pub(crate) Box<Filter>);

impl fmt::Debug for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hold")
    }
}

/// A set of machines, by their position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Side(u64);

impl Side {
    pub(crate) const MACHINES_MAX: usize = u64::BITS as usize;
    pub const ALL: Self = Self(u64::MAX);

    pub fn of(machines: impl IntoIterator<Item = usize>) -> Self {
        Self(machines.into_iter().fold(0, |set, machine| set | bit(machine)))
    }

    /// All but these.
    #[must_use]
    pub fn others(self) -> Self {
        Self(!self.0)
    }

    pub fn contains(self, machine: usize) -> bool {
        self.0 & bit(machine) != 0
    }
}

fn bit(machine: usize) -> u64 {
    u32::try_from(machine).ok().and_then(|machine| 1_u64.checked_shl(machine)).unwrap_or(0)
}

/// What a rule does to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NetworkFault {
    /// Adds a random delay in this range.
    Delay { min_us: u64, max_us: u64 },
    /// Drops it with this probability.
    Lose { per_mille: u64 },
    /// Duplicates it with this probability.
    Double { per_mille: u64 },
    /// With this probability, delivers it or a duplicate up to `max_us` late.
    Straggle { per_mille: u64, max_us: u64 },
    /// Drops all messages, and breaks the connection.
    Cut,
    /// Drops client requests. Peer messages are unaffected.
    CutClients,
    /// Holds it until this simulated time.
    Clog { until_us: u64 },
    /// The same, for the messages of these protocols only.
    Stall { protocols: Protocols, until_us: u64 },
}

/// A fault on messages from one set of machines to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    pub from: Side,
    pub to: Side,
    pub what: NetworkFault,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RuleId(u64);

/// Whether and when a message arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    Lost,
    /// It arrives at this time.
    Once(u64),
    /// It arrives at both times.
    Twice(u64, u64),
}

/// The active network rules.
#[derive(Debug, Default)]
pub struct Network {
    /// Whether messages with records are lost while small ones pass, as on a path that drops large packets.
    pub loses_records: bool,
    rules: Vec<(RuleId, Rule)>,
    added: u64,
}

impl Network {
    pub fn add(&mut self, rule: Rule) -> RuleId {
        self.added += 1;
        self.rules.push((RuleId(self.added), rule));
        RuleId(self.added)
    }

    pub fn remove(&mut self, id: RuleId) {
        self.rules.retain(|(other, _)| *other != id);
    }

    /// Removes all rules but the first, which sets the normal latency.
    pub fn heal(&mut self) {
        self.rules.retain(|(id, _)| *id == RuleId(1));
    }

    /// Whether there is any rule besides the normal latency.
    pub(crate) fn has_faults(&self) -> bool {
        self.rules.len() > 1
    }

    /// Whether all messages in this direction are dropped.
    pub fn is_cut(&self, from: usize, to: usize) -> bool {
        self.matching(from, to).any(|rule| rule.what == NetworkFault::Cut)
    }

    /// Whether only the clients in a machine's own zone reach it.
    pub(crate) fn is_isolated(&self, machine: usize) -> bool {
        self.rules
            .iter()
            .any(|(_, rule)| rule.what == NetworkFault::CutClients && rule.from.contains(machine))
    }

    /// The earliest time at which a message may leave.
    pub(crate) fn stalled_until_us(&self, from: usize, to: usize, body: &Body) -> u64 {
        let until_us = |rule: &Rule| match rule.what {
            NetworkFault::Stall { protocols, until_us } if protocols.contains(body) => until_us,
            _ => 0,
        };
        self.matching(from, to).map(until_us).max().unwrap_or(0)
    }

    /// Applies the rules to a message that is sent now.
    pub fn delivery(&self, from: usize, to: usize, now_us: u64, rng: &mut Rng) -> Delivery {
        let mut start_us = now_us;
        let mut doubled = false;
        let mut first_us = 0;
        let mut second_us = 0;
        let mut straggles_by_us = None;
        for rule in self.matching(from, to) {
            match rule.what {
                NetworkFault::Delay { min_us, max_us } => {
                    first_us += rng.between(min_us, max_us);
                    second_us += rng.between(min_us, 4 * max_us);
                }
                NetworkFault::Lose { per_mille } if rng.chance(per_mille) => return Delivery::Lost,
                NetworkFault::Double { per_mille } => doubled |= rng.chance(per_mille),
                NetworkFault::Straggle { per_mille, max_us } => {
                    if rng.chance(per_mille) {
                        straggles_by_us = Some(rng.between(0, max_us));
                    }
                }
                NetworkFault::Clog { until_us } => start_us = start_us.max(until_us),
                NetworkFault::Cut => return Delivery::Lost,
                NetworkFault::Lose { .. } | NetworkFault::CutClients | NetworkFault::Stall { .. } => {}
            }
        }
        if let Some(by_us) = straggles_by_us {
            let late_us = start_us + first_us + by_us;
            let twice = Delivery::Twice(start_us + first_us, late_us);
            return if rng.chance(800) { twice } else { Delivery::Once(late_us) };
        }
        if doubled {
            Delivery::Twice(start_us + first_us, start_us + second_us)
        } else {
            Delivery::Once(start_us + first_us)
        }
    }

    fn matching(&self, from: usize, to: usize) -> impl Iterator<Item = &Rule> {
        let concerns = move |rule: &&Rule| rule.from.contains(from) && rule.to.contains(to);
        self.rules.iter().map(|(_, rule)| rule).filter(concerns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivery(network: &Network, from: usize, to: usize) -> Delivery {
        network.delivery(from, to, 1_000, &mut Rng::new(3))
    }

    #[test]
    fn rules_compose() {
        let mut network = Network::default();
        assert_eq!(delivery(&network, 0, 1), Delivery::Once(1_000));
        network.add(Rule {
            from: Side::ALL,
            to: Side::ALL,
            what: NetworkFault::Delay { min_us: 5, max_us: 5 },
        });
        let clog = Rule { from: Side::of([0]), to: Side::ALL, what: NetworkFault::Clog { until_us: 9_000 } };
        let clog = network.add(clog);
        assert_eq!(delivery(&network, 0, 1), Delivery::Once(9_005));
        assert_eq!(delivery(&network, 1, 0), Delivery::Once(1_005));
        network.remove(clog);
        assert_eq!(delivery(&network, 0, 1), Delivery::Once(1_005));
    }

    #[test]
    fn a_cut_is_one_way() {
        let mut network = Network::default();
        network.add(Rule {
            from: Side::ALL,
            to: Side::ALL,
            what: NetworkFault::Delay { min_us: 1, max_us: 2 },
        });
        network.add(Rule { from: Side::of([0]), to: Side::of([0]).others(), what: NetworkFault::Cut });
        assert!(network.is_cut(0, 2) && !network.is_cut(2, 0) && !network.is_cut(1, 2));
        assert_eq!(delivery(&network, 0, 1), Delivery::Lost);
        network.heal();
        assert!(!network.is_cut(0, 2));
    }
}
