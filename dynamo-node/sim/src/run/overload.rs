//! Runs steady load through a burst or past a slow disk, and checks that service continues and returns.
//!
//! Clients are in the first zone. They send at a fixed rate, whatever the responses, and never retry.

use std::collections::BTreeMap;
use std::ops::Range;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::{Ancestry, Get, Put};
use dynamo_types::wire::rpc::{Answer, Request, Verb};
use dynamo_types::wire::update::{Operation, Update};

use super::Run;
use crate::check::{Check, Violation};
use crate::clock::EPOCH_MS;
use crate::event::Alarm;
use crate::options::Overload;
use crate::setup::{LINEARIZABLE, LWW};
use crate::world::StepResult;

const SECOND_US: u64 = 1_000_000;
const STEP_US: u64 = 5_000;

/// The load begins once the nodes have caught up.
const LOAD_US: Range<u64> = 5 * SECOND_US..35 * SECOND_US;
const OVERLOAD_US: Range<u64> = 8 * SECOND_US..20 * SECOND_US;

/// The time to recover after a burst, and to route around a disk.
const RECOVERY_US: u64 = 10 * SECOND_US;
const DETECTION_US: u64 = 5 * SECOND_US;

/// What a request may take within a site, whatever the link to other sites does.
const LOCAL_US: u64 = 30_000;

const VALUE_BYTES: usize = 10_000;

/// What a link between zones carries of such values.
const CAPACITY_PER_SECOND: u64 = 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Put,
    SmallGet,
    /// A small write by consensus.
    Lock,
}

#[derive(Debug)]
struct Sent {
    kind: Kind,
    key: Key,
    at_us: u64,
    /// The latency and the failure, once it is answered.
    result: Option<(u64, Option<Failure>)>,
}

type Requests = BTreeMap<CallId, Sent>;

impl Run {
    pub(super) fn play_overload(&mut self, overload: Overload) -> Result<(), Violation> {
        (0..self.world.machines.len()).for_each(|position| self.world.start(position));
        self.pause(LOAD_US.start)?;
        self.world.had_faults = true;
        if let Overload::Batches(arrival) = overload {
            return self.play_batches(arrival);
        }
        let requests = self.offer_load(overload)?;
        if let Some(message) = self.service_failure(overload, &requests) {
            self.violations.push(self.violation(Check::Recovery, message));
        }
        self.converge()?;
        let is_written = |sent: &&Sent| sent.kind == Kind::Put && matches!(sent.result, Some((_, None)));
        for Sent { key, .. } in requests.values().filter(is_written) {
            let get = self.request(Verb::Get(Get { bucket: LWW, key: key.clone(), r: None, strict: None }));
            let reply = self.call(0, 5 * SECOND_US, |call| Input::Client(call, get))?;
            let is_found = |answer| matches!(answer, Answer::Got(got) if !got.siblings.is_empty());
            if !matches!(reply, Some(Reply::Client(response)) if response.result.clone().is_ok_and(is_found))
            {
                return Err(self.violation(Check::Survival, format!("{key:?} was acknowledged, and is gone")));
            }
        }
        Ok(())
    }

    fn offer_load(&mut self, overload: Overload) -> Result<Requests, Violation> {
        let mut requests = Requests::new();
        let victim = self.world.machines.len() - 1;
        let mut gateways = if self.world.setup.wan.is_some() {
            self.world.setup.machines_in(0)
        } else {
            (0..victim).collect()
        };
        gateways.retain(|&at| at != victim);
        for due_us in
            (LOAD_US.start..LOAD_US.end + 6 * SECOND_US).step_by(usize::try_from(STEP_US).unwrap_or(1))
        {
            self.collect_until(due_us, &mut requests)?;
            let is_overloaded = OVERLOAD_US.contains(&due_us);
            let disk = &mut self.world.machine_mut(victim).disk;
            let mut puts_per_second = CAPACITY_PER_SECOND * 6 / 10;
            match overload {
                Overload::Burst(times) if is_overloaded => puts_per_second = times * CAPACITY_PER_SECOND,
                Overload::SlowDisk => disk.slowness = if is_overloaded { 800 } else { 1 },
                Overload::HungDisk if due_us == OVERLOAD_US.start => disk.stall(OVERLOAD_US.end),
                _ => {}
            }
            for (kind, per_second) in [(Kind::Put, puts_per_second), (Kind::SmallGet, 5), (Kind::Lock, 3)] {
                if LOAD_US.contains(&due_us) && due_us * per_second % SECOND_US < STEP_US * per_second {
                    let gateway = self.world.rng.pick(&gateways);
                    let key = Key::new(format!("key-{}", requests.len())).expect("a short key");
                    let request = self.request(verb(kind, key.clone()));
                    let call = self.world.ask(gateway, |call| Input::Client(call, request));
                    requests.insert(call, Sent { kind, key, at_us: due_us, result: None });
                }
            }
        }
        Ok(requests)
    }

    fn request(&mut self, verb: Verb) -> Request {
        Request::new(RequestId(self.world.rng.draw_u128()), EPOCH_MS + self.world.now_us / 1_000, 5_000, verb)
    }

    fn collect_until(&mut self, until_us: u64, requests: &mut Requests) -> Result<(), Violation> {
        self.world.alarm(until_us.saturating_sub(self.world.now_us), Alarm::Pause);
        while self.world.now_us < until_us {
            if let Some(StepResult::Replied(call, reply)) = self.world.step()
                && let (Some(sent), Reply::Client(response)) = (requests.get_mut(&call), *reply)
            {
                sent.result = Some((self.world.now_us - sent.at_us, response.result.err()));
            }
        }
        self.world
            .contract_violation
            .take()
            .map_or(Ok(()), |message| Err(self.violation(Check::Conduct, message)))
    }

    fn service_failure(&mut self, overload: Overload, requests: &Requests) -> Option<String> {
        let round_trip_us = self.world.setup.wan.map_or(0, |wan| 2 * wan.latency_us(0, 1));
        let normal_us = 300_000 + 5 * round_trip_us;
        let is_served =
            |sent: &Sent, within_us| matches!(sent.result, Some((took_us, None)) if took_us <= within_us);
        let during = || requests.values().filter(|sent| OVERLOAD_US.contains(&sent.at_us));
        let normal_from_us = match overload {
            Overload::Burst(_) | Overload::Batches(_) => OVERLOAD_US.end + RECOVERY_US,
            Overload::SlowDisk | Overload::HungDisk => OVERLOAD_US.start + DETECTION_US,
        };
        if let Some(sent) =
            requests.values().find(|sent| sent.at_us >= normal_from_us && !is_served(sent, normal_us))
        {
            return Some(format!("service has not returned: {sent:?}"));
        }
        let Overload::Burst(_) = overload else {
            self.world.coverage.count("served beside a slow disk");
            return None;
        };
        self.world.coverage.count("recovered from a burst");
        let is_refused = |sent: &Sent| matches!(sent.result, Some((..SECOND_US, Some(Failure::Busy { .. }))));
        let is_wrong = |sent: &&Sent| match sent.kind {
            Kind::Put | Kind::SmallGet if self.options.setup.has_local_quorums() => {
                !is_served(sent, LOCAL_US)
            }
            Kind::Put => !is_served(sent, 3 * SECOND_US) && !is_refused(sent),
            Kind::SmallGet => !is_served(sent, 3 * round_trip_us + 20_000),
            Kind::Lock => !is_served(sent, normal_us),
        };
        if let Some(sent) = during().find(is_wrong) {
            return Some(format!("during the burst: {sent:?}"));
        }
        let written =
            during().filter(|sent| sent.kind == Kind::Put && is_served(sent, u64::MAX)).count() as u64;
        let capacity = CAPACITY_PER_SECOND * (OVERLOAD_US.end - OVERLOAD_US.start) / SECOND_US;
        (written * 10 < capacity * 8)
            .then(|| format!("{written} writes succeeded in a burst with room for {capacity}"))
    }
}

fn verb(kind: Kind, key: Key) -> Verb {
    match kind {
        Kind::SmallGet => Verb::Get(Get { bucket: LWW, key, r: None, strict: None }),
        Kind::Lock => Verb::Update(Update::new(LINEARIZABLE, key, vec![Operation::Increment(1)])),
        Kind::Put => Verb::Put(Put {
            bucket: LWW,
            key,
            value: Some(Value::from(vec![b'x'; VALUE_BYTES])),
            context: None,
            w: None,
            strict: None,
            durability: None,
            time_to_live_ms: None,
            ancestry: Ancestry::Context,
            protects_unseen: false,
        }),
    }
}
