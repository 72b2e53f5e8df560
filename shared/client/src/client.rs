//! [`Client`] reads and writes keys. It routes each request to a replica and keeps its copy of the ring
//! current.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use dynamo_transport::Credentials;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::{BucketId, Name, RequestId};
use dynamo_types::key::{Key, Value};
use dynamo_types::map::{ClusterMap, ConflictPolicy};
use dynamo_types::suggest::near;
use dynamo_types::token::{PartitionId, Token};
use dynamo_types::wire::Plane;
use dynamo_types::wire::client::{Get, Got, Written};
use dynamo_types::wire::rpc::{Answer, Options, Stamping, Verb};
use tokio::time::Instant;

use crate::clock::{now_ms, now_us};
use crate::error::ClientError;
use crate::options::{DeleteOptions, GetOptions, PutOptions, WriteMode};
use crate::profile::{Profile, zone_from_environment};
use crate::request::call::{Call, Completed, Dispatcher, deadline_after, failed};
use crate::request::distance::Ranks;
use crate::request::route::{self, Candidate};
use crate::request::site::{self, Routing};
use crate::request::throttle::Slot;
use crate::seeds::Seeds;
use crate::settings::Settings;

/// The delay before also dialling the next seed, while fetching the first cluster map.
const SEED_DIAL_DELAY: Duration = Duration::from_millis(40);

/// How long a request without retries queues under overload. If it failed immediately, a caller that retries
/// in a loop would keep its thread from reading responses.
const NO_RETRY_QUEUE_TIMEOUT: Duration = Duration::from_millis(2);

/// The pause between refreshes of the map while requests fail.
const MAP_CHECK_PAUSE: Duration = Duration::from_secs(1);

/// A client for one cluster. Clones are cheap and share connections and the cluster map.
#[derive(Debug, Clone)]
pub struct Client {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    dispatcher: Dispatcher,
    /// The seed addresses, used again if no member in the map is reachable.
    seeds: Arc<Seeds>,
    routing: RwLock<Routing>,
    is_checking_map: AtomicBool,
    /// The newest cluster metadata version seen in any response.
    newest_version: AtomicU64,
    refreshing: tokio::sync::Mutex<()>,
}

impl Client {
    /// Connects using a profile and the default [`Settings`].
    pub async fn connect(profile: &Profile) -> Result<Self, ClientError> {
        let credentials = profile.client_credentials()?;
        Self::connect_with(&profile.addresses, &credentials, Settings::default()).await
    }

    /// Connects through any of the seed addresses (`host:port`) and fetches the cluster map.
    ///
    /// If `DYNAMO_ZONE` is set, the client [prefers that zone](Self::prefer_zone).
    pub async fn connect_with(
        addresses: &[String],
        credentials: &Credentials,
        settings: Settings,
    ) -> Result<Self, ClientError> {
        let seeds = Seeds::resolve(addresses, settings.timeout).await?;
        let pool = settings.link.open_pool(credentials)?;
        // Any seed may be down, so fail over quickly.
        let fast_failover = Settings { dial_max: SEED_DIAL_DELAY.min(settings.dial_max), ..settings.clone() };
        let mut dispatcher = Dispatcher::new(pool, fast_failover);
        let deadline = deadline_after(settings.timeout);
        let candidates = seeds.initial.iter().copied().map(Candidate::unnamed).collect();
        let map = fetch_map(&dispatcher, 0, Options::default(), candidates, deadline).await?;
        dispatcher.settings = settings;
        let FetchedMap { map, has_local_quorums, from } =
            map.ok_or_else(|| ClientError::UnexpectedResponse {
                address: seeds.initial.first().copied().unwrap_or(SocketAddr::from(([0, 0, 0, 0], 0))),
                reason: "the node did not return the cluster map".to_owned(),
            })?;
        let connections =
            seeds.initial.iter().filter_map(|&seed| dispatcher.pool.standing(seed, Plane::Client));
        let seed_rtt = connections.map(|connection| connection.path().base_rtt).min();
        dispatcher.distances.set_seed(seed_rtt.unwrap_or_default());
        let preferred = zone_from_environment().map_err(failed)?;
        let site = if !has_local_quorums {
            dispatcher.distances.find_nearest(dispatcher.pool.endpoint(), &map).await;
            None
        } else if preferred.as_ref().is_some_and(|zone| site::has_zone(&map, zone)) {
            preferred.clone()
        } else {
            site::of_seeds(&dispatcher, &map, &seeds.initial, from).await
        };
        let newest_version = AtomicU64::new(map.version);
        let routing = RwLock::new(Routing::new(map, site));
        let (is_checking_map, refreshing) = Default::default();
        let client = Self {
            inner: Arc::new(Inner {
                dispatcher,
                seeds,
                routing,
                is_checking_map,
                newest_version,
                refreshing,
            }),
        };
        if let Some(zone) = preferred
            && !client.prefer_zone(&zone)
        {
            let used =
                client.site().map_or_else(|| "the nearest zone".to_owned(), |site| format!("zone {site}"));
            tracing::warn!(%zone, "no member is in the preferred zone; using {used}");
        }
        Ok(client)
    }

    /// Sends each request to a replica in this zone first, if the key has one. It applies to all clones of this client.
    ///
    /// Without it, the client finds the nearest zone by itself once zones are 5 ms of round-trip time apart. So set it to save
    /// traffic between zones that are closer than that.
    ///
    /// Returns whether any member is in the zone. If none is, the preference has no effect until one joins.
    ///
    /// With local quorums, the zone becomes the client's [site](Self::site) if it has a member now. Call this before the
    /// first request, because the new site may lack earlier writes.
    pub fn prefer_zone(&self, zone: &Name) -> bool {
        self.dispatcher().distances.prefer(zone.clone());
        let mut routing = self.inner.routing.write().unwrap_or_else(PoisonError::into_inner);
        let exists = site::has_zone(&routing.map, zone);
        if exists && routing.site.as_ref().is_some_and(|site| site != zone) {
            *routing = Routing::new(Arc::clone(&routing.map), Some(zone.clone()));
        }
        exists
    }

    /// The zone that serves all of this client's reads, writes and listings. `None` without local quorums.
    ///
    /// It is the [preferred zone](Self::prefer_zone), or else that of the first seed address that responds. The client
    /// stays there even if the site is down, and chooses another only once the site has been removed from the cluster.
    pub fn site(&self) -> Option<Name> {
        self.inner.routing().site.clone()
    }

    pub(crate) fn whole_map(&self) -> Arc<ClusterMap> {
        Arc::clone(&self.inner.routing().map)
    }

    pub(crate) async fn refresh_map(&self, options: Options) -> Result<(), ClientError> {
        self.inner.refresh(None, options).await
    }

    /// The map for routing requests, which has only the nodes of this client's site.
    pub(crate) fn local_map(&self) -> Arc<ClusterMap> {
        Arc::clone(&self.inner.routing().local)
    }

    /// Closes all connections, waiting at most `limit` to notify the nodes.
    pub async fn close(&self, limit: Duration) {
        self.inner.dispatcher.pool.endpoint().shutdown("done", limit).await;
    }

    /// Reads all siblings of a key. A missing key has no siblings, but still has a context.
    ///
    /// A counter is one sibling with its decimal value. A set or a map is an error: use [`Self::set_at`] or [`Self::map_at`].
    pub async fn get(&self, bucket: &Name, key: &Key, options: &GetOptions) -> Result<Got, ClientError> {
        let deadline = self.deadline(options.timeout);
        let (map, get) = self.build_get(bucket, key, options).await?;
        self.send_get(&map, get, Options::default(), deadline).await
    }

    pub(crate) async fn send_get(
        &self,
        map: &ClusterMap,
        get: Get,
        options: Options,
        deadline: Instant,
    ) -> Result<Got, ClientError> {
        let token = Token::of(get.bucket, &get.key);
        match self.ask(map, token, Call { options, ..call(Verb::Get(get))? }, deadline).await? {
            Completed { answer: Answer::Got(got), .. } => Ok(got),
            other => Err(unexpected_response(&other)),
        }
    }

    /// Writes a value, replacing the versions that [`PutOptions::context`] covers.
    ///
    /// Last-writer-wins and linearizable buckets keep no siblings. There, a put without a context replaces the value. One with
    /// a context needs a majority of the key's replicas, and fails if the context is stale: see [`ClientError::is_conflict`].
    ///
    /// After an error, [`ClientError::outcome`] says whether the write may have been applied.
    pub async fn put(
        &self,
        bucket: &Name,
        key: &Key,
        value: Value,
        options: &PutOptions,
    ) -> Result<Written, ClientError> {
        self.write(bucket, key, Some(value), options, WriteMode::Protect).await
    }

    /// Deletes the versions that [`DeleteOptions::context`] covers, or else all that the key has now.
    ///
    /// Without a context, a bucket that keeps siblings is read first, and a concurrent write survives.
    pub async fn delete(
        &self,
        bucket: &Name,
        key: &Key,
        options: &DeleteOptions,
    ) -> Result<Written, ClientError> {
        let DeleteOptions { context, w, strict, durability, timeout } = options.clone();
        let options = PutOptions { context, w, strict, durability, timeout, time_to_live: None };
        if options.context.is_none() && self.has_sibling_policy(bucket).await? {
            let deadline = self.deadline(timeout);
            let got = self.get_any(bucket, key, &GetOptions { r: None, strict, timeout }).await?;
            let timeout = Some(deadline - Instant::now());
            let seen = PutOptions { context: Some(got.context), timeout, ..options };
            match self.write(bucket, key, None, &seen, WriteMode::Overwrite).await {
                // The bucket is linearizable, and so needs no context.
                Err(error) if error.is_conflict() => {}
                result => return result,
            }
        }
        self.write(bucket, key, None, &options, WriteMode::Protect).await
    }

    /// Also true of a linearizable bucket, which the cluster map does not tell apart.
    pub(crate) async fn has_sibling_policy(&self, bucket: &Name) -> Result<bool, ClientError> {
        let (id, map) = self.bucket(bucket).await?;
        Ok(keeps_siblings(&map, id, Stamping::Coordinator))
    }

    pub(crate) async fn write(
        &self,
        bucket: &Name,
        key: &Key,
        value: Option<Value>,
        options: &PutOptions,
        mode: WriteMode,
    ) -> Result<Written, ClientError> {
        let deadline = self.deadline(options.timeout);
        let (map, mut put) = self.build_put(bucket, key, value, options).await?;
        put.protects_unseen &= mode == WriteMode::Protect;
        let token = Token::of(put.bucket, key);
        let mut call = call(Verb::Put(put))?;
        call.options.stamping = self.stamping(mode);
        self.send_put(&map, token, Call { writes_at: Some(token), ..call }, deadline).await
    }

    pub(crate) fn stamping(&self, mode: WriteMode) -> Stamping {
        match mode {
            WriteMode::Backdate(origin) => Stamping::Backdated(origin),
            _ => Stamping::At(self.inner.dispatcher.clock.correct(now_us())),
        }
    }

    /// Runs a put, with the second rounds or the pin that it needs.
    pub(crate) async fn send_put(
        &self,
        map: &ClusterMap,
        token: Token,
        mut call: Call,
        deadline: Instant,
    ) -> Result<Written, ClientError> {
        let _slot = self.slot(deadline).await?;
        call.began.get_or_insert_with(Instant::now);
        call.options.repeats_rounds = true;
        let mut completed = self.ask_admitted(map, token, call.clone(), deadline).await?;
        call.writes_at = None;
        loop {
            match (&completed.answer, &call.verb) {
                (Answer::Outranked(rank), _) => call.options.stamping = Stamping::Above(*rank),
                (Answer::Written(_), Verb::Put(put))
                    if completed.lacks_pin && keeps_siblings(map, put.bucket, call.options.stamping) =>
                {
                    call.options.is_resent = true;
                }
                _ => break,
            }
            completed =
                self.ask_admitted(map, token, call.clone(), deadline).await.map_err(outcome_unknown)?;
        }
        match completed {
            Completed { answer: Answer::Written(written), .. } => Ok(written),
            other => Err(unexpected_response(&other)),
        }
    }

    /// Resolves a bucket name. Refreshes the map on a miss, because the bucket may be new.
    pub(crate) async fn bucket(&self, name: &Name) -> Result<(BucketId, Arc<ClusterMap>), ClientError> {
        let map = self.local_map();
        if let Some((id, _)) = map.bucket_named(name) {
            return Ok((id, map));
        }
        // A node with stale metadata must not make an existing bucket look absent.
        self.confirmed_map().await?;
        let map = self.local_map();
        if let Some((id, _)) = map.bucket_named(name) {
            return Ok((id, map));
        }
        let known: Vec<Name> = map.buckets.values().map(|bucket| bucket.name.clone()).collect();
        Err(ClientError::UnknownBucket { name: name.clone(), near: near(name.as_str(), &known), known })
    }

    pub(crate) async fn ask(
        &self,
        map: &ClusterMap,
        token: Token,
        call: Call,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        let _slot = self.slot(deadline).await?;
        self.ask_admitted(map, token, call, deadline).await
    }

    async fn ask_admitted(
        &self,
        map: &ClusterMap,
        token: Token,
        call: Call,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        let dispatcher = &self.inner.dispatcher;
        let partition = map.partitions.of(token);
        let rounds_max = dispatcher.settings.rounds_max;
        let mut candidates = route::owners_and_others(map, partition);
        let owners = candidates.get_mut(..map.owners(partition).len()).unwrap_or_default();
        if let Some(latencies) = dispatcher.latencies(&call.verb) {
            latencies.sort(owners, Instant::now());
        }
        self.run(Call { rounds_max, ..call }, self.nearest_first(map, partition, candidates), deadline).await
    }

    /// The nodes that could coordinate a request for a partition, the best first.
    pub(crate) fn candidates(&self, map: &ClusterMap, partition: PartitionId) -> Vec<Candidate> {
        self.nearest_first(map, partition, route::owners_and_others(map, partition))
    }

    /// On a LAN, owners stay ahead of other nodes. Across sites, an extra hop within the zone costs less than a distant owner.
    fn nearest_first(
        &self,
        map: &ClusterMap,
        partition: PartitionId,
        mut nodes: Vec<Candidate>,
    ) -> Vec<Candidate> {
        let count = if self.farthest_rtt().is_zero() { map.owners(partition).len() } else { nodes.len() };
        self.ranks(map).sort(nodes.get_mut(..count).unwrap_or_default());
        nodes
    }

    pub(crate) fn ranks<'a>(&self, map: &'a ClusterMap) -> Ranks<'a> {
        self.inner.ranks(map)
    }

    /// How long a request may queue under overload. Half of the time is left for the request itself.
    fn queue_timeout(&self, deadline: Instant) -> Duration {
        let half = (deadline - Instant::now()) / 2;
        if self.dispatcher().settings.rounds_max > 1 { half } else { half.min(NO_RETRY_QUEUE_TIMEOUT) }
    }

    /// Waits until the throttle admits another request.
    pub(crate) async fn slot(&self, deadline: Instant) -> Result<Slot<'_>, ClientError> {
        let slot = self.dispatcher().throttle.slot(self.queue_timeout(deadline)).await;
        slot.map_err(|node| failed(Failure::Busy { node, cause: None }))
    }

    /// Asks these nodes, each at most once, until one succeeds.
    pub(crate) async fn ask_any(
        &self,
        nodes: Vec<Candidate>,
        verb: Verb,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        self.run(call(verb)?, nodes, deadline).await
    }

    pub(crate) fn dispatcher(&self) -> &Dispatcher {
        &self.inner.dispatcher
    }

    pub(crate) async fn run(
        &self,
        call: Call,
        candidates: Vec<Candidate>,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        let call = Call { map_version: self.inner.version(), ..call };
        let completed = self.inner.dispatcher.run(&call, candidates, deadline).await;
        let completed = completed.inspect_err(|error| self.check_map(error))?;
        self.refresh_if_stale(&completed);
        Ok(completed)
    }

    /// Refreshes the map in the background after a failure, since nodes that have left or moved send no response that would.
    fn check_map(&self, error: &ClientError) {
        let may_have_moved = error.failure().is_none() && self.inner.seeds.has_names();
        if (may_have_moved || self.inner.routing().site.is_some())
            && !self.inner.is_checking_map.swap(true, Relaxed)
        {
            let inner = Arc::clone(&self.inner);
            tokio::spawn(async move {
                if let Err(error) = inner.refresh(None, Options::default()).await {
                    tracing::debug!(%error, "cannot refresh the cluster map");
                }
                tokio::time::sleep(MAP_CHECK_PAUSE).await;
                inner.is_checking_map.store(false, Relaxed);
            });
        }
    }

    /// Refreshes the map in the background if a response shows that it is outdated.
    fn refresh_if_stale(&self, completed: &Completed) {
        let before = self.inner.newest_version.fetch_max(completed.state_version, Relaxed);
        if completed.state_version > before {
            let inner = Arc::clone(&self.inner);
            let from = completed.from.clone();
            tokio::spawn(async move {
                if let Err(error) = inner.refresh(Some(from), Options::default()).await {
                    tracing::debug!(%error, "cannot refresh the cluster map");
                    // Let the next response trigger another refresh.
                    inner.newest_version.store(inner.version(), Relaxed);
                }
            });
        }
    }
}

impl Inner {
    fn ranks<'a>(&self, map: &'a ClusterMap) -> Ranks<'a> {
        self.dispatcher.distances.ranks(self.dispatcher.pool.endpoint(), map)
    }

    fn version(&self) -> u64 {
        self.routing().map.version
    }

    fn routing(&self) -> RwLockReadGuard<'_, Routing> {
        self.routing.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches a newer map, if there is one. Tries `first`, seeds that have moved, the site, other sites, then all seeds.
    async fn refresh(&self, first: Option<Candidate>, options: Options) -> Result<(), ClientError> {
        let _only_one = self.refreshing.lock().await;
        let map = Arc::clone(&self.routing().map);
        let local = Arc::clone(&self.routing().local);
        let addresses = self.seeds.current();
        let seeds = addresses.iter().copied().map(Candidate::unnamed);
        let moved = seeds.clone().filter(|seed| {
            !self.seeds.initial.contains(&seed.address)
                && map.members.values().all(|member| member.address != seed.address)
        });
        let mut members = route::members(&local);
        self.ranks(&local).sort(&mut members);
        let mut candidates: Vec<Candidate> = first.into_iter().chain(moved).chain(members).collect();
        for other in route::members(&map).into_iter().chain(seeds) {
            if candidates.iter().all(|candidate| candidate.address != other.address) {
                candidates.push(other);
            }
        }
        let deadline = deadline_after(self.dispatcher.settings.timeout);
        if let Some(newer) = fetch_map(&self.dispatcher, map.version, options, candidates, deadline).await? {
            let FetchedMap { map, has_local_quorums, .. } = newer;
            let preferred = self.dispatcher.distances.preferred();
            let mut routing = self.routing.write().unwrap_or_else(PoisonError::into_inner);
            if map.version > routing.map.version {
                self.newest_version.fetch_max(map.version, Relaxed);
                let site = has_local_quorums.then(|| routing.site_in(&map, preferred.as_ref(), &addresses));
                *routing = Routing::new(map, site.flatten());
            }
        }
        Ok(())
    }
}

struct FetchedMap {
    map: Arc<ClusterMap>,
    has_local_quorums: bool,
    from: SocketAddr,
}

async fn fetch_map(
    dispatcher: &Dispatcher,
    known_version: u64,
    options: Options,
    candidates: Vec<Candidate>,
    deadline: Instant,
) -> Result<Option<FetchedMap>, ClientError> {
    let call = Call { options, ..call(Verb::Map { known_version })? };
    match dispatcher.run(&call, candidates, deadline).await? {
        Completed { answer: Answer::Map(map), has_local_quorums, from, .. } => {
            Ok(map.map(|map| FetchedMap { map, has_local_quorums, from: from.address }))
        }
        other => Err(unexpected_response(&other)),
    }
}

/// Creates a single-round call with a fresh request id and timestamp.
pub(crate) fn call(verb: Verb) -> Result<Call, ClientError> {
    Ok(Call::new(request_id()?, now_ms(), verb))
}

pub(crate) fn request_id() -> Result<RequestId, ClientError> {
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(ClientError::NoRandomness)?;
    Ok(RequestId::short(u128::from_be_bytes(id)))
}

/// Whether a duplicate of a put would be a sibling, so that it needs a pin if it is resent (rule P3).
pub(crate) fn keeps_siblings(map: &ClusterMap, bucket: BucketId, stamping: Stamping) -> bool {
    match stamping {
        Stamping::Backdated(origin) => origin.policy == ConflictPolicy::Siblings,
        _ => map.buckets.get(&bucket).is_none_or(|bucket| bucket.conflict_policy == ConflictPolicy::Siblings),
    }
}

/// Reports a failed write as having an unknown outcome, because an earlier attempt may have been applied.
pub(crate) fn outcome_unknown(error: ClientError) -> ClientError {
    ClientError::OutcomeUnknown { attempts: error.into_attempts() }
}

/// Whether the request was certainly not applied, and another node might succeed.
pub(crate) fn can_fail_over(error: &ClientError) -> bool {
    match error {
        ClientError::NoNodeReachable { .. } => true,
        ClientError::Failed { failure, .. } => {
            failure.is_worth_retrying() && failure.outcome() == Outcome::Unchanged
        }
        _ => false,
    }
}

pub(crate) fn in_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The error for a response that does not match its request.
pub(crate) fn unexpected_response(completed: &Completed) -> ClientError {
    let reason = "the response does not match the request".to_owned();
    ClientError::UnexpectedResponse { address: completed.from.address, reason }
}
