//! Queries every node's conflict index, and tracks which nodes did not respond.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_ops::{ConflictStream, KnownConflict, Observer, poll};
use dynamo_types::wire::conflict::ConflictsAsked;
use futures_util::{StreamExt, stream};

use crate::app::Origin;
use crate::cluster::buckets::known;
use crate::prelude::*;
use crate::schema::conflict::ConflictForm;
use crate::text::KeyEncoding;

/// The per-node timeout without --timeout. It is short because a dead node stalls the merged stream.
const PAGE_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum node names in one message.
const NAMES_SHOWN_MAX: usize = 5;

/// How many buckets are checked for conflicts at a time.
const PROBE_CONCURRENCY: usize = 32;

/// Queries the conflict indexes of all members.
pub(crate) struct Surveyor {
    pub(crate) map: ClusterMap,
    observer: Observer,
    /// The members, in the order that a conflict's `known` indexes refer to.
    pub(crate) nodes: Vec<NodeId>,
    addresses: Vec<SocketAddr>,
    /// Peer liveness, if any node reported it.
    view: Option<ClusterView>,
    page_timeout: Duration,
}

impl Surveyor {
    /// Discovers the members.
    pub(crate) async fn new(app: &mut App) -> Result<Self, Stop> {
        let page_timeout =
            if app.origin("timeout") == Origin::Default { PAGE_TIMEOUT } else { app.timeout() };
        let observer = app.key_observer().await?;
        let (map, view) = tokio::join!(observer.find_map(), observer.newest_cluster(observer.addresses()));
        let map = map?;
        let (nodes, addresses) = members(&map);
        let view = view.ok().map(|(view, _)| view);
        Ok(Self { map, observer: observer.with_timeout(page_timeout), nodes, addresses, view, page_timeout })
    }

    /// Refreshes the member list from any known member or profile address.
    pub(crate) async fn refresh(&mut self) -> Result<(), Problem> {
        let mut known = self.addresses.clone();
        known.extend(self.observer.addresses().iter().filter(|seed| !self.addresses.contains(seed)));
        let (map, view) =
            tokio::join!(self.observer.map_of_any(&known), self.observer.newest_cluster(&known));
        self.view = view.ok().map(|(view, _)| view);
        let map = map?;
        if map.version >= self.map.version {
            (self.nodes, self.addresses) = members(&map);
            self.map = map;
        }
        Ok(())
    }

    /// Resolves a bucket name to its id.
    pub(crate) fn bucket(&self, name: &Name) -> Result<BucketId, Problem> {
        Ok(known(&self.map, name)?.0)
    }

    /// The buckets in which this key has siblings.
    async fn buckets_with(&self, key: &[u8]) -> Vec<Name> {
        let mut survey = self.survey(&ConflictsAsked { prefix: key.to_vec(), ..ConflictsAsked::all() });
        let mut names = Vec::new();
        while let Some(found) = survey.next().await {
            if found.key.as_bytes() == key {
                names.extend(self.map.buckets.get(&found.bucket).map(|bucket| bucket.name.clone()));
            }
        }
        names.sort_unstable();
        names
    }

    /// Starts a query of all members, with a shorter timeout for those that their peers consider down.
    pub(crate) fn survey(&self, query: &ConflictsAsked) -> Survey<'_> {
        let liveness = |node: NodeId| self.view.as_ref().and_then(|view| poll::liveness(view, node));
        let timeout = |node: &NodeId| poll::probe_timeout(liveness(*node), self.page_timeout);
        let each: Vec<(SocketAddr, Duration)> =
            self.addresses.iter().copied().zip(self.nodes.iter().map(timeout)).collect();
        Survey { surveyor: self, stream: self.observer.conflicts_of_each(&each, query) }
    }
}

/// Whether any node reports a key with siblings in this bucket. Fails if a node that might have one does not respond.
pub(crate) async fn any_in(app: &mut App, bucket: BucketId) -> Result<bool, Stop> {
    let query = ConflictsAsked { bucket: Some(bucket), ..ConflictsAsked::all() };
    let surveyor = Surveyor::new(app).await?;
    let mut survey = surveyor.survey(&query);
    if survey.next().await.is_some() {
        return Ok(true);
    }
    let Some(UnreachableNode { name, why }) = survey.end().silent.pop() else { return Ok(false) };
    let problem = Problem::refused(format!("cannot check {name} for siblings; nothing was changed"));
    Err(problem.because(why).with_hint("retry when all nodes are up, or raise --timeout").into())
}

/// The buckets, other than that of the query, in which it finds a conflict.
pub(crate) async fn other_buckets(surveyor: &Surveyor, query: &ConflictsAsked) -> Vec<Name> {
    let others = surveyor.map.buckets.iter().filter(|(id, _)| Some(**id) != query.bucket);
    let probes = others.map(|(id, bucket)| async move {
        let query = ConflictsAsked { bucket: Some(*id), ..query.clone() };
        surveyor.survey(&query).next().await.map(|_| bucket.name.clone())
    });
    stream::iter(probes).buffered(PROBE_CONCURRENCY).filter_map(std::future::ready).collect().await
}

/// Says where a key that `bucket` lacks has siblings. It also tries the key as `BUCKET/KEY`.
pub(crate) async fn not_found_hint(app: &mut App, bucket: &Name, key: &Key) -> Option<String> {
    let surveyor = Surveyor::new(app).await.ok()?;
    let mut names = surveyor.buckets_with(key.as_bytes()).await;
    names.retain(|name| name != bucket);
    if let Some(name) = names.first() {
        return Some(format!(
            "it has siblings in {}; use --bucket {name}",
            join_truncated(&names, NAMES_SHOWN_MAX)
        ));
    }
    let (name, rest) = str::from_utf8(key.as_bytes()).ok()?.split_once('/')?;
    let is_there = surveyor.buckets_with(rest.as_bytes()).await.iter().any(|other| other.as_str() == name);
    is_there.then(|| {
        let rest = preview(rest.as_bytes(), 80);
        format!("`{rest}` has siblings in {name}; give that key, and --bucket {name}")
    })
}

fn members(map: &ClusterMap) -> (Vec<NodeId>, Vec<SocketAddr>) {
    map.members.iter().map(|(node, member)| (*node, member.address)).unzip()
}

/// The merged stream of the members' conflicts.
pub(crate) struct Survey<'a> {
    surveyor: &'a Surveyor,
    stream: ConflictStream,
}

impl Survey<'_> {
    /// The next key with siblings, in token order.
    pub(crate) async fn next(&mut self) -> Option<KnownConflict> {
        self.stream.next().await
    }

    /// The next conflict as an output row.
    pub(crate) async fn next_row(&mut self, encoding: KeyEncoding, now_ms: u64) -> Option<ConflictForm> {
        let next = self.stream.next().await?;
        Some(ConflictForm::new(&next, &self.surveyor.map, &self.surveyor.nodes, encoding, now_ms))
    }

    /// Ends the survey, and reports which nodes responded in full.
    pub(crate) fn end(self) -> Coverage {
        let partitions = self.surveyor.map.partitions.count();
        let nodes = self.surveyor.nodes.len();
        let mut coverage = Coverage { partitions, nodes, ..Coverage::default() };
        let mut silent = BTreeSet::new();
        for (node, response) in self.surveyor.nodes.iter().zip(self.stream.end()) {
            let name = self.surveyor.map.name_of(*node);
            match response.uncompared {
                Ok(0) => {}
                Ok(_) => coverage.uncompared.push(name),
                Err(error) => {
                    silent.insert(*node);
                    let problem = Problem::from(error);
                    coverage.silent.push(UnreachableNode { name, why: problem.why().to_owned() });
                }
            }
        }
        let has_no_response = |owners: &&Vec<NodeId>| owners.iter().all(|owner| silent.contains(owner));
        let missing = self.surveyor.map.replicas.iter().filter(has_no_response).count();
        coverage.missing = u32::try_from(missing).unwrap_or(u32::MAX);
        coverage.unreachable_nodes = silent;
        coverage
    }
}

/// A node whose response was missing or incomplete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnreachableNode {
    pub(crate) name: String,
    why: String,
}

/// How much of the cluster a survey covered.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    partitions: u32,
    /// The number of nodes queried.
    nodes: usize,
    /// Partitions for which no owner responded in full.
    pub(crate) missing: u32,
    pub(crate) silent: Vec<UnreachableNode>,
    pub(crate) unreachable_nodes: BTreeSet<NodeId>,
    /// Nodes that may miss conflicts, because anti-entropy has not completed since they started.
    uncompared: Vec<String>,
}

impl Coverage {
    /// The names of the nodes that did not respond in full.
    pub(crate) fn unreachable_names(&self) -> Vec<String> {
        self.silent.iter().map(|silent| silent.name.clone()).collect()
    }

    /// Whether no node responded in full.
    pub(crate) fn is_all_unreachable(&self) -> bool {
        self.nodes == self.silent.len()
    }

    /// Warns about conflicts that may be missing. Fails if whole partitions are missing.
    pub(crate) fn report(&self, output: &mut Output) -> Result<Exit, Stop> {
        if let Some(problem) = self.problem() {
            return Err(problem.into());
        }
        for UnreachableNode { name, why } in &self.silent {
            output.note(&format!("cannot query {name} ({why}); conflicts that exist only there are missing"));
        }
        if !self.uncompared.is_empty() {
            output.note(&format!(
                "anti-entropy repair has not completed on {} since startup: conflicts may be missing",
                join_truncated(&self.uncompared, NAMES_SHOWN_MAX)
            ));
        }
        Ok(Exit::Ok)
    }

    fn problem(&self) -> Option<Problem> {
        if self.missing == 0 {
            return None;
        }
        let names = join_truncated(&self.unreachable_names(), NAMES_SHOWN_MAX);
        let partitions = count(u64::from(self.partitions), "partition");
        let error = format!("{} of {partitions} missing: no replica responded ({names})", self.missing);
        let why: Vec<_> = self.silent.iter().map(|node| format!("{}: {}", node.name, node.why)).collect();
        let problem =
            Problem::new(Exit::Partly, "partitions-missing", error).because(join_truncated(&why, 3));
        Some(problem.with_hint("run `dynamo-ctl status` to see which nodes are down"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_uncovered_partitions_are_an_error() {
        let silent = vec![UnreachableNode { name: "node-2".into(), why: "no answer".into() }];
        let mut coverage = Coverage { partitions: 8, silent, ..Coverage::default() };
        assert_eq!(coverage.problem(), None);
        coverage.missing = 3;
        let problem = coverage.problem().unwrap();
        assert_eq!(problem.exit.code(), 3);
        assert_eq!(problem.error, "3 of 8 partitions missing: no replica responded (node-2)");
        assert_eq!(problem.cause.unwrap(), "node-2: no answer");
    }
}
