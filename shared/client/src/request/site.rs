//! Keeps a client of a cluster with local quorums in one site, because another may lack its writes (rule P20).

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use dynamo_types::id::Name;
use dynamo_types::map::ClusterMap;
use dynamo_types::wire::Plane;
use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;

use super::call::{Dispatcher, deadline_after};

/// How long a seed may take to connect before a later one decides the site.
const SEED_TIMEOUT: Duration = Duration::from_secs(1);

/// The cluster map, and the part of it that requests use.
#[derive(Debug)]
pub(crate) struct Routing {
    pub(crate) map: Arc<ClusterMap>,
    /// The map without the nodes of other sites.
    pub(crate) local: Arc<ClusterMap>,
    /// `None` without local quorums.
    pub(crate) site: Option<Name>,
}

impl Routing {
    pub(crate) fn new(map: Arc<ClusterMap>, site: Option<Name>) -> Self {
        let mut local = Arc::clone(&map);
        if let Some(site) = &site {
            let ClusterMap { members, replicas, .. } = Arc::make_mut(&mut local);
            members.retain(|_, member| member.zone == *site);
            for owners in replicas {
                owners.retain(|owner| members.contains_key(owner));
            }
        }
        Self { map, local, site }
    }

    /// The site to use in a newer map: the zone that has served this client so far, while it exists.
    pub(crate) fn site_in(
        &self,
        newer: &ClusterMap,
        preferred: Option<&Name>,
        seeds: &[SocketAddr],
    ) -> Option<Name> {
        let current = zones(&self.local).find(|zone| has_zone(newer, zone));
        let of_seeds = seeds.iter().filter_map(|&seed| zone_at(newer, seed));
        current.cloned().or_else(|| first_complete(newer, preferred.into_iter().chain(of_seeds)))
    }
}

/// The zone of the first seed that responds. The `fastest` seed does not decide, since it varies from run to run.
pub(crate) async fn of_seeds(
    dispatcher: &Dispatcher,
    map: &ClusterMap,
    seeds: &[SocketAddr],
    fastest: SocketAddr,
) -> Option<Name> {
    let zone = zone_at(map, fastest).filter(|zone| is_complete(map, zone));
    let mut earlier = seeds.iter().take_while(|&&seed| seed != fastest);
    if zone.is_some() && earlier.all(|&seed| zone_at(map, seed) == zone) {
        return zone.cloned();
    }
    let deadline = deadline_after(SEED_TIMEOUT.min(dispatcher.settings.timeout));
    let mut dials: FuturesOrdered<_> =
        seeds.iter().map(|&seed| dispatcher.pool.connection(seed, Plane::Client, deadline)).collect();
    while let Some(dialled) = dials.next().await {
        // A seed need not be the address that its node advertises.
        if let Ok(connection) = dialled
            && let Some(member) =
                map.members.values().find(|member| member.name == connection.identity().name)
            && is_complete(map, &member.zone)
        {
            return Some(member.zone.clone());
        }
    }
    first_complete(map, std::iter::empty())
}

pub(crate) fn has_zone(map: &ClusterMap, zone: &Name) -> bool {
    zones(map).any(|other| other == zone)
}

fn zones(map: &ClusterMap) -> impl Iterator<Item = &Name> {
    map.members.values().map(|member| &member.zone)
}

fn zone_at(map: &ClusterMap, address: SocketAddr) -> Option<&Name> {
    map.members.values().find(|member| member.address == address).map(|member| &member.zone)
}

fn first_complete<'a>(map: &'a ClusterMap, wanted: impl Iterator<Item = &'a Name>) -> Option<Name> {
    wanted.chain(zones(map)).find(|zone| is_complete(map, zone)).or_else(|| zones(map).next()).cloned()
}

/// A site that lacks a partition is being added or removed, and refuses requests.
fn is_complete(map: &ClusterMap, zone: &Name) -> bool {
    let is_in_zone = |owner| map.members.get(owner).is_some_and(|member| member.zone == *zone);
    map.replicas.iter().all(|owners| owners.iter().any(is_in_zone))
}
