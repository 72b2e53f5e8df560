//! The send queues of links, as the transport runs them: priorities, expiry, and the backlog that nodes are told of.

use std::collections::BTreeMap;

use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::{Backlog, Body};
use dynamo_types::wire::frame::Traffic;

use super::World;
use crate::event::Local;
use crate::mutant::Mutant;
use crate::network::Side;

/// Backlogs are reported in steps of this size.
const STEP_MS: u64 = 20;

#[derive(Debug, Default)]
pub(crate) struct Lanes {
    /// When each link between two zones will have sent the messages of each priority, and all more urgent ones.
    busy_until_us: BTreeMap<(usize, usize), [u64; 3]>,
    /// By sender, its incarnation, and receiver. Empty queues are left out.
    reported: BTreeMap<(usize, u64, usize), Backlog>,
    /// Senders whose queues to some machines are full of other traffic.
    pub(crate) congested: Vec<(Side, Side, Backlog)>,
}

impl World {
    /// When a message that is ready at some time has crossed to its receiver's zone. `None` if it expires first.
    pub(super) fn crosses_at(
        &mut self,
        (from, to): (usize, usize),
        body: &Body,
        bytes: usize,
        ready_us: u64,
    ) -> Option<u64> {
        let from = self.setup.zone_of(from);
        let to = self.setup.zone_of(to);
        let now_us = self.now_us;
        let wan = match self.setup.wan {
            Some(wan) if from != to => wan,
            _ => return Some(ready_us),
        };
        let is_plain_queue = self.mutant == Some(Mutant::UnboundedQueue);
        let traffic = if is_plain_queue { Traffic::Control } else { body.traffic(bytes) };
        let busy_until_us = self.lanes.busy_until_us.entry((from, to)).or_default();
        let delayed = busy_until_us.get_mut(traffic as usize..)?;
        let wait_us = delayed.first()?.saturating_sub(now_us);
        if wait_us > body.expires_after_ms(bytes) * 1_000 && !is_plain_queue {
            self.coverage.count("message expired in its queue");
            return None;
        }
        self.coverage.add("message queued between zones", (wait_us > 0).into());
        delayed
            .iter_mut()
            .for_each(|until_us| *until_us = now_us.max(*until_us) + wan.transmission_us(bytes));
        Some(ready_us.max(*delayed.first()?) + wan.latency_us(from, to))
    }

    /// Tells a node of the changes in its send queues.
    pub(super) fn report_backlogs(&mut self, from: usize) {
        let Lanes { busy_until_us, reported, congested } = &self.lanes;
        let is_idle = busy_until_us.is_empty() && reported.is_empty() && congested.is_empty();
        if is_idle || self.mutant == Some(Mutant::UnboundedQueue) {
            return;
        }
        let incarnation = self.machine(from).incarnation;
        for to in (0..self.machines.len()).filter(|&to| to != from) {
            let backlog = self.backlog(from, to);
            let key = (from, incarnation, to);
            let reported = &mut self.lanes.reported;
            let before = if backlog == Backlog::default() {
                reported.remove(&key)
            } else {
                reported.insert(key, backlog)
            };
            if before.unwrap_or_default() != backlog {
                let input = Input::Backlog(self.machine(to).me.node, backlog);
                self.schedule_event(from, incarnation, 0, Local::Ask(Box::new(input)));
            }
        }
    }

    fn backlog(&self, from: usize, to: usize) -> Backlog {
        let mut congested = self.lanes.congested.iter();
        if let Some(&(.., backlog)) =
            congested.find(|(senders, receivers, _)| senders.contains(from) && receivers.contains(to))
        {
            return backlog;
        }
        let zones = (self.setup.zone_of(from), self.setup.zone_of(to));
        let busy_until_us = self.lanes.busy_until_us.get(&zones).copied().unwrap_or_default();
        let [control_ms, values_ms, _] =
            busy_until_us.map(|until_us| until_us.saturating_sub(self.now_us) / 1_000 / STEP_MS * STEP_MS);
        Backlog { control_ms, values_ms, bulk_ms: values_ms }
    }
}
