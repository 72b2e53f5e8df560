//! Sends more large writes through one gateway than the links between sites carry, and checks that none times out.

use dynamo_core::record::row::Row;
use dynamo_types::key::{Key, Value};

use super::Run;
use crate::check::{Check, Violation};
use crate::gateway::{Kind, Sent, examples};
use crate::options::Arrival;
use crate::setup::LWW;

const DURATION_MS: u64 = 10_000;
const STEP_MS: u64 = 100;

impl Run {
    pub(super) fn play_batches(&mut self, arrival: Arrival) -> Result<(), Violation> {
        // Refusing everything must not pass. `served_min` is about half a second of a link for each batch.
        let (batches, writes, bytes, served_min) = match arrival {
            Arrival::AtOnce => (1, 180, 50_000, 24),
            Arrival::InFourBatches => (4, 180, 10_000, 48),
            Arrival::AllNodesPause => (720, 1, 10_000, 48),
            Arrival::GatewayPauses => (720, 1, 10_000, 24),
        };
        let began_us = self.world.now_us;
        let value = Value::from(vec![b'x'; bytes]);
        for number in 0..batches * writes {
            let in_us = number / writes * DURATION_MS * 1_000 / batches + self.world.rng.below(10_000);
            let row = Row::new(LWW, Key::new(format!("key-{number}")).expect("a short key"));
            self.gateways.send(&mut self.world, in_us, 0, (Kind::Set, row, value.clone()));
        }
        for ms in (0..DURATION_MS / STEP_MS).map(|step| step * STEP_MS) {
            match (arrival, [0, 300, 700].iter().position(|&offset| offset == ms % 1_000)) {
                (Arrival::AllNodesPause, Some(machine)) => self.world.freeze(machine, 600_000),
                (Arrival::GatewayPauses, _) if ms % 2_500 == 0 => self.world.freeze(0, 2_000_000),
                _ => {}
            }
            self.pause(STEP_MS * 1_000)?;
        }
        self.await_gateways()?;
        let (served, failed): (Vec<_>, Vec<_>) = self.gateways.sent.iter().partition(|sent| sent.is_served());
        let (refused, unknown): (Vec<&Sent>, Vec<_>) = failed.into_iter().partition(|sent| sent.is_refused());
        self.world.coverage.add("write of a batch served", served.len() as u64);
        self.world.coverage.add("write of a batch refused", refused.len() as u64);
        if !unknown.is_empty() || served.len() < served_min {
            let lines = examples(if unknown.is_empty() { &refused } else { &unknown }, &self.world, began_us);
            let [served, refused, unknown] = [served, refused, unknown].map(|requests| requests.len());
            let message =
                format!("{arrival:?}: {served} served, {refused} refused, {unknown} unknown{lines}");
            self.violations.push(self.violation(Check::Admission, message));
        }
        self.converge()?;
        for sent in self.gateways.sent.iter().filter(|sent| sent.is_served() || sent.is_refused()) {
            let row = &sent.row;
            let is_served = sent.is_served();
            if self.world.machine(0).disk.object(row).is_some() != is_served {
                let check = if is_served { Check::Survival } else { Check::RefusalKept };
                return Err(self.violation(check, format!("the disks contradict the response for {row:?}")));
            }
        }
        Ok(())
    }
}
