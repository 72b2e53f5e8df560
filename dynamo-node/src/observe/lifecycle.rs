//! Liveness, readiness and the shutdown signal. The runtime and the daemon write them; health checks, systemd and the gateway read them.

use std::collections::BTreeSet;
use std::mem::replace;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use dynamo_core::interface::effect::{Departure, Service};
use dynamo_core::metadata::{ClusterState, Member, Status};
use dynamo_types::id::NodeId;
use dynamo_types::wire::node::NodeReport;
use tokio::sync::watch;

/// A node whose runtime has not taken a turn for this long is considered hung.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);

/// Why a node should not get traffic.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unready {
    #[error("stalled for {0} s")]
    Stalled(u64),
    #[error("stopping")]
    Stopping,
    #[error("waiting to join a cluster")]
    Waiting,
    #[error("no longer a cluster member")]
    Left,
    #[error("declared lost by nodes whose cluster metadata has diverged")]
    Suspended,
    #[error("checking with its peers that it is still a member")]
    CheckingMembership,
    #[error("waiting for `dynamo-ctl upgrade finish`, or for a majority of the members to run this release")]
    AwaitingUpgrade,
    #[error("its data files are missing, so its cluster metadata is outdated")]
    Outdated,
    #[error("its site is being added or removed")]
    SiteIncomplete,
    #[error("draining")]
    Draining,
    #[error("about to leave the cluster")]
    Departing,
    #[error("cannot reach a quorum for {without} of {total} partitions")]
    NoQuorum { without: usize, total: usize },
    #[error("starting")]
    Starting,
    #[error("refusing writes: {0}")]
    RefusesWrites(String),
    #[error("catching up: {compared} of {owned} partitions done")]
    CatchingUp { compared: u32, owned: u32 },
    #[error("catching up with other sites: {0} hints left for this node")]
    BehindSites(u64),
    #[error("checking whether access tokens were revoked while it was down")]
    RefusesTokens,
}

/// What decides whether a node keeps its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Standing {
    pub(crate) reach: Reach,
    /// The node [wants relief](Lifecycle::wants_relief), and has found a ready peer.
    pub(crate) is_relieved: bool,
    /// The node is about to leave, and load balancers have had the time to notice.
    pub(crate) sheds_connections: bool,
}

/// The members that a node reaches, including itself. With local quorums, only its own site counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    Majority,
    Only(usize),
    /// It has not joined, or has left, or its whole site is doing so.
    NotMember,
}

/// The node's health and shutdown state.
#[derive(Debug)]
pub(crate) struct Lifecycle {
    state: Mutex<State>,
    closing: watch::Sender<bool>,
    is_outdated: OnceLock<Arc<AtomicBool>>,
    standing: watch::Sender<Standing>,
    has_sentinel_clients: AtomicBool,
    refuses_tokens: AtomicBool,
}

#[derive(Debug)]
struct State {
    heartbeat: Instant,
    is_stopping: bool,
    is_draining: bool,
    is_leaving: bool,
    departure: Departure,
    /// Peers that the failure detector reports as down. A mere suspicion would make readiness flap.
    down: BTreeSet<NodeId>,
    /// How many of them are in this node's site.
    down_in_site: usize,
    /// A membership or quorum problem, if any.
    cluster: Option<Unready>,
    /// A problem with the local replica, if any.
    replica: Option<Unready>,
}

impl Lifecycle {
    pub(crate) fn new() -> Self {
        let state = State {
            heartbeat: Instant::now(),
            is_stopping: false,
            is_draining: false,
            is_leaving: false,
            departure: Departure::Staying,
            down: BTreeSet::new(),
            down_in_site: 0,
            cluster: Some(Unready::Waiting),
            replica: Some(Unready::Starting),
        };
        Self {
            state: Mutex::new(state),
            closing: watch::Sender::new(false),
            is_outdated: OnceLock::new(),
            standing: watch::Sender::new(Standing {
                reach: Reach::NotMember,
                is_relieved: false,
                sheds_connections: false,
            }),
            has_sentinel_clients: AtomicBool::new(false),
            refuses_tokens: AtomicBool::new(false),
        }
    }

    /// Why the liveness check fails.
    pub(crate) fn stalled(&self) -> Option<Unready> {
        let silence = self.state().heartbeat.elapsed();
        (silence > STALL_TIMEOUT).then_some(Unready::Stalled(silence.as_secs()))
    }

    /// Why the readiness check fails.
    pub(crate) fn unready(&self) -> Option<Unready> {
        let tokens = self.refuses_tokens.load(Relaxed).then_some(Unready::RefusesTokens);
        self.out_of_service().or_else(|| self.state().replica.clone()).or(tokens)
    }

    pub(crate) fn set_refuses_tokens(&self, refuses: bool) {
        self.refuses_tokens.store(refuses, Relaxed);
    }

    /// Like [`Self::unready`], but ignores the local replica: while that is behind or full, requests are served from the others.
    pub(crate) fn out_of_service(&self) -> Option<Unready> {
        self.stalled().or_else(|| self.outdated()).or_else(|| {
            let state = self.state();
            let stopping = state.is_stopping.then_some(Unready::Stopping);
            let departing = (state.departure != Departure::Staying).then_some(Unready::Departing);
            let draining = state.is_draining.then_some(Unready::Draining);
            stopping.or_else(|| state.cluster.clone()).or(departing).or(draining)
        })
    }

    pub(crate) fn watch_outdated(&self, flag: Arc<AtomicBool>) {
        _ = self.is_outdated.set(flag);
    }

    /// Set if the node cannot follow the cluster metadata until it restarts. Takes no lock.
    pub(crate) fn outdated(&self) -> Option<Unready> {
        self.is_outdated.get()?.load(Relaxed).then_some(Unready::Outdated)
    }

    pub(crate) fn is_member(&self) -> bool {
        !matches!(self.state().cluster, Some(Unready::Waiting | Unready::Left))
    }

    /// Resolves when gateway connections should finish their requests and close.
    pub(crate) fn closing(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut closing = self.closing.subscribe();
        // An error means that the node is gone, which closes connections too.
        async move { drop(closing.wait_for(|is_closing| *is_closing).await) }
    }

    /// Like [`Self::closing`], but also resolves when the node next sheds its connections. A client that comes back may stay.
    pub(crate) async fn closing_or_shedding(&self) {
        let mut standing = self.standing.subscribe();
        let shedding = async {
            // The sender outlives both waits.
            _ = standing.wait_for(|standing| !standing.sheds_connections).await;
            _ = standing.wait_for(|standing| standing.sheds_connections).await;
        };
        tokio::select! {
            () = self.closing() => {}
            () = shedding => {}
        }
    }

    pub(crate) fn standing(&self) -> Standing {
        *self.standing.borrow()
    }

    pub(crate) fn watch_standing(&self) -> watch::Receiver<Standing> {
        self.standing.subscribe()
    }

    /// Whether its clients would be better off on a ready node.
    pub(crate) fn wants_relief(&self) -> bool {
        self.out_of_service().is_some() || self.standing().reach != Reach::Majority || self.state().is_leaving
    }

    /// The number of peers that are down, if that costs the node its majority or most of its quorums.
    pub(crate) fn cut_off_from(&self) -> Option<usize> {
        let is_minority = matches!(self.standing().reach, Reach::Only(_));
        let state = self.state();
        (is_minority || matches!(state.cluster, Some(Unready::NoQuorum { .. }))).then_some(state.down_in_site)
    }

    pub(crate) fn set_relieved(&self, is_relieved: bool) {
        self.standing
            .send_if_modified(|standing| replace(&mut standing.is_relieved, is_relieved) != is_relieved);
    }

    /// Records that Sentinel discovery may have sent clients here.
    pub(crate) fn expect_sentinel_clients(&self) {
        self.has_sentinel_clients.store(true, Relaxed);
    }

    pub(crate) fn has_sentinel_clients(&self) -> bool {
        self.has_sentinel_clients.load(Relaxed)
    }

    /// Fails readiness from now on. Requests are still served.
    pub(crate) fn begin_stop(&self) {
        self.state().is_stopping = true;
    }

    pub(crate) fn close_connections(&self) {
        self.closing.send_replace(true);
    }

    pub(crate) fn heartbeat(&self) {
        self.state().heartbeat = Instant::now();
    }

    pub(crate) fn set_draining(&self, is_draining: bool) {
        self.state().is_draining = is_draining;
    }

    pub(crate) fn set_departure(&self, stage: Departure) {
        self.state().departure = stage;
        let sheds = stage >= Departure::Closing;
        self.standing.send_if_modified(|standing| replace(&mut standing.sheds_connections, sheds) != sheds);
    }

    /// Returns whether this is a change, in which case [`Self::set_cluster`] has to follow.
    pub(crate) fn set_peer_down(&self, peer: NodeId, is_down: bool) -> bool {
        let down = &mut self.state().down;
        if is_down { down.insert(peer) } else { down.remove(&peer) }
    }

    pub(crate) fn set_cluster(
        &self,
        node: NodeId,
        cluster: Option<&ClusterState>,
        has_left: bool,
        service: Service,
    ) {
        let mut state = self.state();
        state.down.retain(|peer| cluster.is_some_and(|cluster| cluster.members.contains_key(peer)));
        let site = || cluster.into_iter().flat_map(|cluster| site_members(cluster, node));
        let down = site().filter(|(member, _)| state.down.contains(member)).count();
        let reached = site().count() - down;
        state.down_in_site = down;
        state.cluster = match cluster {
            _ if has_left => Some(Unready::Left),
            None => Some(Unready::Waiting),
            Some(_) if service == Service::Suspended => Some(Unready::Suspended),
            Some(_) if service == Service::Checking => Some(Unready::CheckingMembership),
            Some(_) if service == Service::AwaitingUpgrade => Some(Unready::AwaitingUpgrade),
            Some(cluster) if cluster.is_site_incomplete(node) => Some(Unready::SiteIncomplete),
            Some(_) if down == 0 => None,
            Some(cluster) => {
                let needed = |owners: &[NodeId]| {
                    let quorum = cluster.quorum_of(owners);
                    let r = usize::from(quorum.r());
                    let w = usize::from(quorum.w());
                    // Any member can take a sloppy write, so W limits the owners only if too few members are left.
                    let has_fallbacks = !cluster.strict && reached >= w;
                    if has_fallbacks { r } else { r.max(w) }
                };
                let lists = cluster.partitions.iter().map(|partition| cluster.placed(partition).readers());
                missing_quorum(lists.map(|list| cluster.in_site_of(node, list)), &state.down, needed)
            }
        };
        let members = if has_left { None } else { cluster.map(|cluster| &cluster.members) };
        state.is_leaving =
            members.and_then(|members| members.get(&node)).is_some_and(|own| own.status == Status::Leaving);
        let reach = match state.cluster {
            Some(
                Unready::Waiting
                | Unready::Left
                | Unready::Suspended
                | Unready::AwaitingUpgrade
                | Unready::SiteIncomplete,
            ) => Reach::NotMember,
            _ if down < reached => Reach::Majority,
            _ => Reach::Only(reached),
        };
        self.standing.send_if_modified(|standing| replace(&mut standing.reach, reach) != reach);
    }

    pub(crate) fn set_replica(&self, status: &NodeReport) {
        let compared = status.partitions_compared;
        let owned = status.partitions_owned;
        let catching_up = (compared < owned).then_some(Unready::CatchingUp { compared, owned });
        self.state().replica = status
            .store
            .refuses_writes
            .clone()
            .map(Unready::RefusesWrites)
            .or(catching_up)
            .or(status.awaited_hints.map(Unready::BehindSites));
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The members of a node's site, including itself. Without local quorums, that is all members.
pub(crate) fn site_members(cluster: &ClusterState, node: NodeId) -> impl Iterator<Item = (&NodeId, &Member)> {
    let site = cluster.site_of(node);
    cluster.members.iter().filter(move |(_, member)| site.is_none_or(|site| member.zone == *site))
}

/// Fails only if most partitions lack a quorum. A few unavailable partitions are unavailable through every node, and taking all nodes out
/// of the load balancer would turn a partial outage into a total one.
fn missing_quorum<'a>(
    lists: impl Iterator<Item = &'a [NodeId]>,
    down: &BTreeSet<NodeId>,
    needed: impl Fn(&[NodeId]) -> usize,
) -> Option<Unready> {
    let mut without = 0;
    let mut total = 0;
    for owners in lists {
        total += 1;
        without += usize::from(owners.iter().filter(|owner| !down.contains(owner)).count() < needed(owners));
    }
    (without * 2 > total).then_some(Unready::NoQuorum { without, total })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_minority_side_of_a_network_partition_is_unready() {
        let lists = [0, 1, 2, 3, 4].map(|first| [0, 1, 2].map(|step| NodeId((first + step) % 5)));
        let without = |down: &[u64]| {
            missing_quorum(
                lists.iter().map(|list| &list[..]),
                &down.iter().copied().map(NodeId).collect(),
                |_| 2,
            )
        };
        assert_eq!(without(&[0, 1]), None);
        assert_eq!(without(&[2, 3, 4]), Some(Unready::NoQuorum { without: 3, total: 5 }));
    }
}
