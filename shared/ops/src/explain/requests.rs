//! What some requests have in common that the others do not, and who uses a resource.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use dynamo_types::id::Name;
use dynamo_types::wire::observed::clients::ClientId;
use dynamo_types::wire::observed::evidence::{Ending, SampledRequest};

use super::Witness;
use crate::format::size;

/// A property stands out if this share of a group has it.
const COMMON_PERCENT: u64 = 60;

/// It must also be this many times as frequent there as among the other requests.
const CONTRAST: u64 = 3;

/// A description mentions what this share of its requests has.
const TYPICAL_PERCENT: u64 = 80;

/// How many times the cost of the other requests is suspect. A write costs four reads.
const COST_RATIO: u64 = 8;

/// Requests with this share of the work flood the others.
const FLOOD_PERCENT: u64 = 75;

const LARGE_BYTES: u64 = 64 << 10;

/// A sampled request.
#[derive(Debug, Clone, Copy)]
pub(super) struct Request<'a> {
    sampled: &'a SampledRequest,
    /// How many such requests arrive in a million seconds.
    rate: u64,
}

/// Something that requests can share, from the most specific to the least.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Property<'a> {
    Key(Option<&'a Name>, &'a [u8]),
    /// A key up to its first separator, such as `cart:`.
    Prefix(Option<&'a Name>, &'a [u8]),
    Large,
    Operation(&'a str),
    Client(&'a ClientId),
    Bucket(&'a Name),
    Node(&'a str),
}

type Shares<'a> = BTreeMap<Property<'a>, u64>;

/// What requests compete for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resource {
    Bytes,
    Work,
}

/// The requests that take most of a resource.
#[derive(Debug)]
pub(super) struct User<'a> {
    pub(super) resource: Resource,
    requests: Vec<Request<'a>>,
    percent: u64,
    per_second: u64,
}

/// The requests that ended within `span_ms`.
pub(super) fn of<'a>(witnesses: &[Witness<'a>], span_ms: u64) -> Vec<Request<'a>> {
    let of_node = |witness: &Witness<'a>| {
        let window_ms = witness.evidence.window_ms.clamp(1_000, span_ms);
        let requests = witness.evidence.requests.iter().filter(move |sampled| sampled.age_ms < span_ms);
        requests.map(move |sampled| Request {
            sampled,
            rate: sampled.millirequests.saturating_mul(1_000_000) / window_ms,
        })
    };
    witnesses.iter().flat_map(of_node).collect()
}

impl<'a> Request<'a> {
    pub(super) fn ending(&self) -> Ending {
        self.sampled.ending
    }

    pub(super) fn age_ms(&self) -> u64 {
        self.sampled.age_ms
    }

    fn properties(&self) -> impl Iterator<Item = Property<'a>> + use<'a> {
        let request = &self.sampled.request;
        let bucket = request.bucket.as_ref();
        let key = request.key.as_deref();
        let prefix = key.and_then(|key| key.get(..=key.iter().position(|byte| b":/".contains(byte))?));
        let properties = [
            key.map(|key| Property::Key(bucket, key)),
            prefix.map(|prefix| Property::Prefix(bucket, prefix)),
            (request.value_bytes >= LARGE_BYTES).then_some(Property::Large),
            Some(Property::Operation(&request.operation)),
            Some(Property::Client(&request.client)),
            bucket.map(Property::Bucket),
            Some(Property::Node(&request.node)),
        ];
        properties.into_iter().flatten()
    }

    fn has(&self, property: Property<'_>) -> bool {
        self.properties().any(|own| own == property)
    }
}

impl Resource {
    /// What such requests use in a million seconds.
    fn of(self, request: &Request<'_>) -> u64 {
        let each = match self {
            Self::Bytes => request.sampled.request.value_bytes,
            Self::Work => request.sampled.work_us,
        };
        each.saturating_mul(request.rate)
    }

    /// Less than this per second delays nobody.
    fn floor(self) -> u64 {
        match self {
            Self::Bytes => 1 << 20,
            Self::Work => 100_000,
        }
    }
}

fn sum(requests: &[Request<'_>], measure: impl Fn(&Request<'_>) -> u64) -> u64 {
    requests.iter().map(measure).fold(0, u64::saturating_add)
}

fn percent(part: u64, whole: u64) -> u64 {
    (u128::from(part) * 100)
        .checked_div(whole.into())
        .map_or(0, |percent| percent.try_into().unwrap_or(u64::MAX))
}

/// The percentage of a measure that the requests with each property account for.
fn shares<'a>(requests: &[Request<'a>], measure: impl Fn(&Request<'_>) -> u64) -> Shares<'a> {
    let mut shares = Shares::new();
    for request in requests {
        for property in request.properties() {
            let share = shares.entry(property).or_default();
            *share = share.saturating_add(measure(request));
        }
    }
    let whole = sum(requests, measure);
    shares.values_mut().for_each(|share| *share = percent(*share, whole));
    shares
}

/// Describes what sets the troubled requests apart, with the shares that show it.
pub(super) fn in_common(troubled: &[Request<'_>], others: &[Request<'_>]) -> Option<String> {
    let usual = shares(others, |request| request.rate);
    let usual = |property: &Property<'_>| usual.get(property).copied().unwrap_or(0);
    // Without other requests, all would have the same client and bucket, but not the same key.
    let is_telling = |property: &Property<'_>| !others.is_empty() || matches!(property, Property::Key(..));
    let (property, share) = shares(troubled, |request| request.rate)
        .into_iter()
        .filter(|(property, share)| {
            *share >= COMMON_PERCENT.max(usual(property) * CONTRAST) && is_telling(property)
        })
        .min_by_key(|(property, share)| Reverse((share - usual(property)) / 10))?;
    let group: Vec<_> = troubled.iter().filter(|request| request.has(property)).copied().collect();
    let (kind, origin) = describe(&group, |request| request.rate, Some(property));
    Some(format!("{kind} ({share}% of them, {}% of the others{origin})", usual(&property)))
}

/// Few requests that take most of a resource. They often delay other clients more than their own.
pub(super) fn costly_user<'a>(all: &[Request<'a>]) -> Option<User<'a>> {
    [Resource::Bytes, Resource::Work].into_iter().find_map(|resource| {
        let used = shares(all, |request| resource.of(request));
        let common = used.into_iter().filter(|(_, share)| *share >= COMMON_PERCENT);
        let mut users = common.map(|(property, _)| User::of(all, resource, property));
        users.find(|user| user.uses_much() && user.is_costly(all))
    })
}

/// One client of several that causes most of the work. If the nodes are saturated, any kind of request can be the one,
/// even if its estimated work is low.
pub(super) fn flood<'a>(all: &[Request<'a>], is_saturated: bool) -> Option<User<'a>> {
    let work = shares(all, |request| Resource::Work.of(request));
    let mut floods = work.into_iter().filter(|(_, share)| *share >= FLOOD_PERCENT);
    floods.find_map(|(property, _)| {
        let user = User::of(all, Resource::Work, property);
        let is_harmful = match property {
            Property::Node(_) => false,
            Property::Client(_) => is_saturated || user.uses_much(),
            _ => is_saturated,
        };
        (is_harmful && user.requests.len() < all.len()).then_some(user)
    })
}

impl<'a> User<'a> {
    fn of(all: &[Request<'a>], resource: Resource, property: Property<'_>) -> Self {
        let requests: Vec<_> = all.iter().filter(|request| request.has(property)).copied().collect();
        let used = sum(&requests, |request| resource.of(request));
        let percent = percent(used, sum(all, |request| resource.of(request)));
        Self { resource, requests, percent, per_second: used / 1_000_000 }
    }

    fn uses_much(&self) -> bool {
        self.per_second >= self.resource.floor()
    }

    /// Whether each of its requests costs far more than the others do.
    fn is_costly(&self, all: &[Request<'_>]) -> bool {
        let totals = |requests| {
            let used = sum(requests, |request| self.resource.of(request));
            (u128::from(used), u128::from(sum(requests, |request| request.rate)))
        };
        let (used, count) = totals(&self.requests);
        let (all_used, all_count) = totals(all);
        all_count > count && used * (all_count - count) >= u128::from(COST_RATIO) * (all_used - used) * count
    }

    /// Whether it enters the cluster through this node, which then differs from its peers for that reason.
    pub(super) fn is_on(&self, node: &Name) -> bool {
        let shares = shares(&self.requests, |request| self.resource.of(request));
        shares.get(&Property::Node(node.as_str())).is_some_and(|share| *share >= COMMON_PERCENT)
    }
}

impl fmt::Display for User<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, origin) = describe(&self.requests, |request| self.resource.of(request), None);
        let percent = self.percent;
        match self.resource {
            Resource::Bytes => {
                write!(f, "{kind} move {percent}% of all bytes ({}/s{origin})", size(self.per_second))
            }
            Resource::Work => {
                let rate = sum(&self.requests, |request| request.rate).div_ceil(1_000_000);
                write!(f, "{kind} cause {percent}% of all work ({rate}/s{origin})")
            }
        }
    }
}

/// Names what most of these requests are, and then where they come from. `chosen` is what selected them.
fn describe(
    requests: &[Request<'_>],
    measure: impl Fn(&Request<'_>) -> u64,
    chosen: Option<Property<'_>>,
) -> (String, String) {
    let mut typical = shares(requests, measure);
    typical.retain(|_, share| *share >= TYPICAL_PERCENT);
    let mut kind = "requests".to_owned();
    let mut subject = None;
    let mut origin = String::new();
    for property in typical.into_keys() {
        let text = match property {
            Property::Key(_, key) => format!(" for `{}`", String::from_utf8_lossy(key)),
            Property::Prefix(_, prefix) => format!(" for `{}*`", String::from_utf8_lossy(prefix)),
            Property::Large => format!(" with values of {} or more", size(LARGE_BYTES)),
            Property::Operation(operation) => {
                kind = format!("{} requests", operation.to_uppercase());
                continue;
            }
            Property::Client(client) => format!(" from {client}"),
            Property::Bucket(bucket) => format!(" in bucket {bucket}"),
            Property::Node(node) => format!(" on {node}"),
        };
        match property {
            Property::Key(..) | Property::Prefix(..) | Property::Large => _ = subject.get_or_insert(text),
            _ if Some(property) == chosen => subject.get_or_insert_default().push_str(&text),
            _ => origin += &text,
        }
    }
    if !origin.is_empty() {
        origin.insert(0, ';');
    }
    (kind + &subject.unwrap_or_default(), origin)
}

/// The percentage of these requests that arrived at a node, or waited for it.
pub(super) fn share_through(requests: &[Request<'_>], node: &Name) -> u64 {
    let passing = |request: &Request<'_>| {
        let request_nodes = &request.sampled.request;
        let mut nodes =
            request_nodes.replica.iter().chain(&request_nodes.forwarded_to).chain([&request_nodes.node]);
        if nodes.any(|name| name == node.as_str()) { request.rate } else { 0 }
    };
    percent(sum(requests, passing), sum(requests, |request| request.rate))
}

/// Where these requests spend most of their time, unless that is in queues, which says nothing.
pub(super) fn longest_phase(requests: &[Request<'_>]) -> Option<String> {
    let time = |phase: fn(&SampledRequest) -> u64| {
        sum(requests, |request| phase(request.sampled).saturating_mul(request.rate))
    };
    let total = time(|sampled| sampled.request.total_us);
    let phases = [
        ("disks", percent(time(|sampled| sampled.request.disk_us), total)),
        ("other nodes", percent(time(|sampled| sampled.request.network_us), total)),
    ];
    let (phase, share) = phases.into_iter().find(|(_, share)| *share >= COMMON_PERCENT)?;
    Some(format!("they spend {share}% of their time waiting for {phase}"))
}
