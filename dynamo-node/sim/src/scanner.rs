//! A client that lists buckets during faults, requesting each page from a random node.

use std::collections::BTreeSet;

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::id::RequestId;
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};
use dynamo_types::wire::scan::{RecordPage, RecordScan, Scan, ScanPage};

use crate::clock::EPOCH_MS;
use crate::commands::any_member;
use crate::event::Alarm;
use crate::history::{ClientEvent, History, Listing};
use crate::setup::{LWW, SIBLINGS};
use crate::world::{Access, World};

/// How long a page may take, in milliseconds.
const TIMEOUT_MS: u32 = 800;

/// A listing is abandoned after this many failed requests.
const FAILURES_MAX: u32 = 4;

/// A listing in progress.
#[derive(Debug)]
struct Progress {
    /// Its position in the history.
    number: usize,
    scan: Scan,
    /// The oldest metadata version that any of its pages can be read by.
    oldest_version: u64,
    keys: BTreeSet<Key>,
    failures: u32,
}

/// Runs one listing at a time.
#[derive(Debug, Default)]
pub(crate) struct Scanner {
    current: Option<Progress>,
    call: Option<CallId>,
    /// The number of the only alarm that is still valid.
    alarm: u64,
}

impl Scanner {
    /// Requests the next page, or the same one again.
    pub(crate) fn act(&mut self, world: &mut World, history: &mut History, alarm: u64) {
        if alarm != self.alarm {
            return;
        }
        if let Some(progress) = &mut self.current {
            progress.failures += u32::from(self.call.is_some());
        }
        if self.current.take_if(|progress| progress.failures >= FAILURES_MAX).is_some() {
            world.coverage.count("listing failed");
        }
        let scan = self.current.get_or_insert_with(|| begin(world, history)).scan.clone();
        let id = RequestId(world.rng.draw_u128());
        // A page of records must have the same keys, so a listing mixes both kinds.
        let wants_records = id.0.is_multiple_of(2);
        let verb = if wants_records { Verb::Records(with_records(&scan)) } else { Verb::Scan(scan) };
        let request = Request::new(id, EPOCH_MS + world.now_us / 1_000, TIMEOUT_MS, verb);
        let machine = if world.setup.has_local_quorums() {
            any_member(world)
        } else {
            world.rng.index(world.machines.len())
        };
        self.call = Some(world.ask(machine, |call| Input::Client(call, request)));
        self.wake_in(world, u64::from(TIMEOUT_MS) + 10);
    }

    /// Handles a reply, if it is to this client's call.
    pub(crate) fn on_reply(&mut self, world: &mut World, history: &mut History, call: CallId, reply: &Reply) {
        if self.call != Some(call) {
            return;
        }
        let Some(progress) = self.current.as_mut() else { return };
        let page = match reply {
            Reply::Client(Response { result: Ok(Answer::Scanned(page)), .. }) => page,
            Reply::Client(Response { result: Ok(Answer::Records(page)), .. }) => &keys_of(world, page),
            _ => return self.wake_in(world, 30),
        };
        self.call = None;
        if !is_well_formed(&progress.scan, page) {
            world.contract_violation.get_or_insert(format!("{:?} was answered with {page:?}", progress.scan));
        }
        progress.keys.extend(page.keys.iter().cloned());
        if let Some(next) = progress.scan.following(page) {
            progress.scan = next;
            return self.wake_in(world, 1);
        }
        if let Some(listing) = history.listings.get_mut(progress.number) {
            listing.r = world.counted(Access::Read, progress.scan.r, progress.oldest_version, None);
            world.coverage.add("keys listed while N changed", world.has_mixed_factors().into());
            listing.keys = std::mem::take(&mut progress.keys);
            history.events.push((world.now_us, ClientEvent::ListingEnded(progress.number)));
        }
        self.current = None;
        let think_ms = world.rng.between(1, 400);
        self.wake_in(world, think_ms);
    }

    /// Replaces the pending alarm.
    pub(crate) fn wake_in(&mut self, world: &mut World, ms: u64) {
        self.alarm += 1;
        world.alarm(ms * 1_000, Alarm::Scanner(self.alarm));
    }
}

fn begin(world: &mut World, history: &mut History) -> Progress {
    let quorum = world.current_state().quorum;
    let mut scan = Scan::new(if world.rng.chance(850) { SIBLINGS } else { LWW });
    scan.limit = world.rng.pick(&[1, 3, 4_096, 4_096]);
    scan.r = world.rng.pick(&[None, None, None, None, Some(1), Some(quorum.n())]);
    let number = history.listings.len();
    history.events.push((world.now_us, ClientEvent::ListingBegan(number)));
    history.listings.push(Listing { at_us: world.now_us, bucket: scan.bucket, r: 0, keys: BTreeSet::new() });
    Progress { number, scan, oldest_version: world.oldest_version(), keys: BTreeSet::new(), failures: 0 }
}

fn with_records(scan: &Scan) -> RecordScan {
    let mut records = RecordScan::new(vec![scan.bucket]);
    records.first = scan.first;
    records.last = scan.last;
    records.limit = scan.limit;
    records.r = scan.r;
    records
}

/// No client writes an empty value, so one in a page came from a replica that sent only versions.
fn keys_of(world: &mut World, page: &RecordPage) -> ScanPage {
    let siblings = page.records.iter().flat_map(|record| &record.got).flat_map(|got| &got.siblings);
    if siblings.flat_map(|sibling| &sibling.value).any(Value::is_empty) {
        world.contract_violation.get_or_insert(format!("a value is missing from {page:?}"));
    }
    ScanPage::new(page.records.iter().map(|record| record.key.clone()).collect(), page.next)
}

/// A page makes progress, keeps to its limit and its range, and has each key once, in token order.
fn is_well_formed(scan: &Scan, page: &ScanPage) -> bool {
    let tokens = page.keys.iter().map(|key| Token::of(scan.bucket, key)).chain(page.next);
    page.keys.len() <= scan.limit as usize
        && page.next != Some(scan.first)
        && tokens.clone().all(|token| token >= scan.first)
        && tokens.is_sorted_by(|left, right| left < right)
}
