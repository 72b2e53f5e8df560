//! Ranks zones by their distance from this client, so that requests are coordinated nearby.
//!
//! Every response says how far apart the nodes are. Only if they are far apart does the client measure its own round-trip time to
//! each zone, with probes that need no connection. Probes are not authenticated, so they decide only the order of attempts.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dynamo_transport::Endpoint;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::rpc::FAR_RTT_US;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::request::route::Candidate;

/// Zones within this round-trip time of the nearest count as equally near.
const NEAR: Duration = Duration::from_micros(FAR_RTT_US);

const MEASURE_EVERY: Duration = Duration::from_secs(30);

/// Applies while some zone has never answered.
const RETRY_EVERY: Duration = Duration::from_secs(2);

const PROBES_PER_ZONE: usize = 3;
const PROBE_BYTES: usize = 16;
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A node that has just started reports a distance of zero. That is ignored for
/// this long after a non-zero report.
const REPORT_VALID_FOR: Duration = Duration::from_secs(10);

/// Round-trip times to and between zones. On a LAN without a preferred zone, requests read only the atomics.
#[derive(Debug, Default)]
pub(crate) struct Distances {
    /// The longest round trip between nodes, as they report it.
    farthest_ms: AtomicU32,
    /// The round trip to the node that served the first map, if that is far.
    seed_ms: AtomicU32,
    has_preferred: AtomicBool,
    /// Whether some zone was measured to be farther than the nearest.
    has_far_zone: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    preferred: Option<Name>,
    /// The last two measurements of each zone. The lower counts, so that one delayed probe moves no traffic.
    measured: BTreeMap<Name, [Duration; 2]>,
    ranks: Arc<BTreeMap<Name, Duration>>,
    reported_at: Option<Instant>,
    measured_at: Option<Instant>,
    /// Successive rounds probe different members.
    rounds: usize,
}

/// An order of nodes, in which lower is nearer.
pub(crate) struct Ranks<'a> {
    map: &'a ClusterMap,
    /// `None`: all nodes are equal.
    zones: Option<Arc<BTreeMap<Name, Duration>>>,
}

impl Distances {
    /// The longest round trip between nodes; zero on a LAN.
    pub(crate) fn farthest(&self) -> Duration {
        Duration::from_millis(self.farthest_ms.load(Relaxed).into())
    }

    /// Like [`Self::farthest`], but zero while all zones are equally near. A far node is then a fault, and extends no timeout.
    pub(crate) fn between_sites(&self) -> Duration {
        if self.has_far_zone.load(Relaxed) { self.farthest() } else { Duration::ZERO }
    }

    /// An estimate of the round trip from here through a coordinator to its farthest replica.
    pub(crate) fn round_trip(&self) -> Duration {
        self.farthest() + Duration::from_millis(self.seed_ms.load(Relaxed).into())
    }

    pub(crate) fn set_seed(&self, rtt: Duration) {
        let ms = if rtt < NEAR { 0 } else { u32::try_from(rtt.as_millis()).unwrap_or(u32::MAX) };
        self.seed_ms.store(ms, Relaxed);
    }

    /// Records a response's [`farthest_rtt_ms`](dynamo_types::wire::rpc::Response::farthest_rtt_ms).
    pub(crate) fn reported(&self, farthest_ms: u32) {
        if farthest_ms == 0 && self.farthest().is_zero() {
            return;
        }
        let mut state = self.lock();
        let now = Instant::now();
        if farthest_ms > 0 || state.reported_at.is_none_or(|at| now >= at + REPORT_VALID_FOR) {
            state.reported_at = Some(now);
            self.farthest_ms.store(farthest_ms, Relaxed);
        }
    }

    pub(crate) fn prefer(&self, zone: Name) {
        let mut state = self.lock();
        state.preferred = Some(zone);
        state.rank();
        self.has_preferred.store(true, Relaxed);
    }

    pub(crate) fn preferred(&self) -> Option<Name> {
        self.lock().preferred.clone()
    }

    /// The current order. Starts a measurement in the background if one is due.
    pub(crate) fn ranks<'a>(self: &Arc<Self>, endpoint: &Endpoint, map: &'a ClusterMap) -> Ranks<'a> {
        let is_wide = !self.farthest().is_zero();
        if is_wide {
            self.measure_if_due(endpoint, map);
        }
        let zones = (is_wide || self.has_preferred.load(Relaxed)).then(|| Arc::clone(&self.lock().ranks));
        Ranks { map, zones }
    }

    /// Waits for the first echo, which comes from the nearest zone, so that even the first request goes there.
    pub(crate) async fn find_nearest(self: &Arc<Self>, endpoint: &Endpoint, map: &ClusterMap) {
        if !self.farthest().is_zero()
            && let Some(mut echoes) = self.measure_if_due(endpoint, map)
        {
            _ = tokio::time::timeout(self.round_trip() * 2, echoes.recv()).await;
        }
    }

    /// The channel gets a message when a zone has been measured.
    fn measure_if_due(self: &Arc<Self>, endpoint: &Endpoint, map: &ClusterMap) -> Option<mpsc::Receiver<()>> {
        let round = self.lock().begin_round(map, Instant::now())?;
        let mut zones = BTreeMap::<&Name, Vec<SocketAddr>>::new();
        for member in map.members.values() {
            zones.entry(&member.zone).or_default().push(member.address);
        }
        let (echoed, echoes) = mpsc::channel(1);
        for (zone, members) in zones {
            let first = round * PROBES_PER_ZONE % members.len();
            let targets = members.into_iter().cycle().skip(first).take(PROBES_PER_ZONE).collect();
            let this = Arc::clone(self);
            let endpoint = endpoint.clone();
            let zone = zone.clone();
            let echoed = echoed.clone();
            tokio::spawn(async move {
                if let Some(rtt) = first_echo(&endpoint, targets).await {
                    this.add(zone, rtt);
                    _ = echoed.try_send(());
                }
            });
        }
        Some(echoes)
    }

    /// Records a zone's round-trip time.
    pub(crate) fn add(&self, zone: Name, rtt: Duration) {
        let mut state = self.lock();
        let [last, before] = state.measured.entry(zone).or_insert([rtt; 2]);
        *before = std::mem::replace(last, rtt);
        state.rank();
        let rtts = || state.measured.values().map(|&[last, before]| last.min(before));
        self.has_far_zone.store(rtts().max() > rtts().min().map(|nearest| nearest + NEAR), Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Returns the number of the round, if one is due.
    fn begin_round(&mut self, map: &ClusterMap, now: Instant) -> Option<usize> {
        let age = self.measured_at.map_or(Duration::MAX, |at| now - at);
        let is_complete = || map.members.values().all(|member| self.measured.contains_key(&member.zone));
        if age < RETRY_EVERY || (age < MEASURE_EVERY && is_complete()) {
            return None;
        }
        self.measured.retain(|zone, _| map.members.values().any(|member| member.zone == *zone));
        self.measured_at = Some(now);
        self.rounds += 1;
        Some(self.rounds)
    }

    fn rank(&mut self) {
        let rtts = || self.measured.iter().map(|(zone, &[last, before])| (zone, last.min(before)));
        let near = rtts().map(|(_, rtt)| rtt).min().unwrap_or_default() + NEAR;
        let measured = rtts().map(|(zone, rtt)| (zone.clone(), rtt.max(near)));
        let preferred = self.preferred.clone().map(|zone| (zone, Duration::ZERO));
        self.ranks = Arc::new(measured.chain(preferred).collect());
    }
}

impl Ranks<'_> {
    /// A zone that has not answered comes last.
    pub(crate) fn of(&self, node: NodeId) -> Duration {
        let rank = || self.zones.as_ref()?.get(&self.map.members.get(&node)?.zone).copied();
        rank().unwrap_or(Duration::MAX)
    }

    /// Equally near nodes keep their order.
    pub(crate) fn sort(&self, candidates: &mut [Candidate]) {
        if self.zones.is_some() {
            candidates.sort_by_key(|candidate| candidate.node.map_or(Duration::MAX, |node| self.of(node)));
        }
    }
}

async fn first_echo(endpoint: &Endpoint, targets: Vec<SocketAddr>) -> Option<Duration> {
    let began = Instant::now();
    let probes: FuturesUnordered<_> =
        targets.into_iter().map(|target| endpoint.probe(target, PROBE_BYTES, PROBE_TIMEOUT)).collect();
    probes.any(std::future::ready).await.then(|| began.elapsed())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::route;
    use crate::sample;

    /// Node `n1` is in zone `z1`, and so on.
    fn map() -> ClusterMap {
        let mut map = sample::map(&[1, 2, 3, 4]);
        map.members.iter_mut().for_each(|(node, member)| member.zone = zone(node.0));
        map
    }

    fn zone(number: u64) -> Name {
        format!("z{number}").parse().unwrap()
    }

    fn order(distances: &Distances) -> Vec<u16> {
        let map = &map();
        let zones = Some(Arc::clone(&distances.lock().ranks));
        let mut members = route::members(map);
        Ranks { map, zones }.sort(&mut members);
        members.iter().map(|member| member.address.port()).collect()
    }

    #[test]
    fn zones_are_ordered_by_preference_then_distance_and_noise_changes_nothing() {
        let distances = Distances::default();
        let add = |number, ms| distances.add(zone(number), Duration::from_millis(ms));
        [(2, 80), (3, 3), (4, 1)].into_iter().for_each(|(number, ms)| add(number, ms));
        assert_eq!(order(&distances), [3, 4, 2, 1], "3 and 4 are equally near, and 1 has not answered");
        add(3, 200);
        assert_eq!(order(&distances), [3, 4, 2, 1], "one late probe");
        add(3, 200);
        assert_eq!(order(&distances), [4, 2, 3, 1]);
        distances.prefer(zone(1));
        assert_eq!(order(&distances), [1, 4, 2, 3]);
    }

    #[test]
    fn a_reported_distance_is_between_sites_only_if_a_zone_is_far() {
        let distances = Distances::default();
        let ms = Duration::from_millis;
        distances.reported(200);
        (1..=2).for_each(|number| distances.add(zone(number), ms(number)));
        assert_eq!(distances.between_sites(), ms(0));
        distances.add(zone(3), ms(200));
        assert_eq!(distances.between_sites(), ms(200));
    }

    #[test]
    fn zones_are_measured_again_and_sooner_if_one_has_not_answered() {
        let distances = Distances::default();
        let map = map();
        let now = Instant::now();
        let is_due = |after| distances.lock().begin_round(&map, now + after).is_some();
        assert!(is_due(Duration::ZERO) && !is_due(RETRY_EVERY / 2) && is_due(RETRY_EVERY));
        (1..=4).for_each(|number| distances.add(zone(number), NEAR));
        assert!(!is_due(RETRY_EVERY * 3) && is_due(RETRY_EVERY + MEASURE_EVERY));
    }
}
