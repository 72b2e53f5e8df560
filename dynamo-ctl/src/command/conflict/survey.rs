//! Queries every node's conflict index, and tracks which nodes did not respond.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use dynamo_client::{ConflictStream, KnownConflict, Observer, census};
use shared::id::BucketId;
use shared::wire::cluster::ClusterView;
use shared::wire::conflict::{CONFLICTS_PAGE_MAX, ConflictNote, ConflictsAsked};

use crate::app::Origin;
use crate::command::place::unknown_bucket;
use crate::form::conflict::ConflictForm;
use crate::prelude::*;
use crate::text::KeyEncoding;
use crate::units::duration;

/// The per-node timeout without --timeout. It is short because a dead node stalls the merged stream.
const PAGE_MAX: Duration = Duration::from_secs(3);

/// Maximum node names in one message.
const NAMES_TOLD_MAX: usize = 5;

/// The fewest siblings that make a conflict.
const SIBLINGS_MIN: u32 = 2;

/// Conflict filters.
#[derive(Debug, Clone, Args)]
pub(super) struct Conditions {
    /// Only keys with this prefix.
    #[arg(long, value_name = "PREFIX", default_value = "", hide_default_value = true)]
    pub(super) prefix: OsString,
    /// Only keys that have had siblings for at least this long.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(super) older_than: Option<Duration>,
    /// Only keys that have had siblings for less than this.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(super) newer_than: Option<Duration>,
    /// Only keys with at least this many siblings, including tombstones.
    #[arg(long, value_name = "COUNT", default_value_t = SIBLINGS_MIN, value_parser = clap::value_parser!(u32).range(2..))]
    pub(super) siblings_min: u32,
    /// Encoding of keys in arguments and output.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    pub(super) key_encoding: KeyEncoding,
}

impl Conditions {
    /// Builds the query to send to the nodes.
    pub(super) fn asked(&self, bucket: Option<BucketId>, now_ms: u64) -> Result<ConflictsAsked, Problem> {
        let wrong = |wrong| Problem::usage("invalid prefix").because(wrong);
        let prefix = self.key_encoding.decode(&self.prefix).map_err(wrong)?;
        let ago = |duration: Duration| now_ms.saturating_sub(in_ms(duration));
        Ok(ConflictsAsked {
            bucket,
            prefix: prefix.to_vec(),
            siblings_min: self.siblings_min,
            since_ms: self.newer_than.map(ago),
            until_ms: self.older_than.map(ago),
            after: None,
            limit: CONFLICTS_PAGE_MAX,
        })
    }
}

impl Conditions {
    /// Drops the filters on age and sibling count, which change over a conflict's lifetime.
    pub(super) fn at_any_time(&self) -> Self {
        Self { older_than: None, newer_than: None, siblings_min: SIBLINGS_MIN, ..self.clone() }
    }

    /// Whether a conflict currently matches the filters on age and sibling count.
    pub(super) fn fit(&self, note: &ConflictNote, now_ms: u64) -> bool {
        let age_ms = now_ms.saturating_sub(note.since_ms);
        note.siblings >= self.siblings_min
            && self.older_than.is_none_or(|least| age_ms >= in_ms(least))
            && self.newer_than.is_none_or(|most| age_ms <= in_ms(most))
    }
}

/// Queries the conflict indexes of all members.
pub(super) struct Surveyor {
    pub(super) map: ClusterMap,
    observer: Observer,
    nodes: Vec<NodeId>,
    addresses: Vec<SocketAddr>,
    /// Peer liveness, if any node reported it.
    view: Option<ClusterView>,
    page_max: Duration,
}

impl Surveyor {
    /// Discovers the members.
    pub(super) async fn new(app: &mut App) -> Result<Self, Stop> {
        let page_max = if app.origin("timeout") == Origin::Default { PAGE_MAX } else { app.timeout() };
        let observer = app.observer().await?;
        let (map, view) = tokio::join!(observer.find_map(), observer.newest_cluster(observer.addresses()));
        let map = map?;
        let (nodes, addresses) = members(&map);
        let view = view.ok().map(|(view, _)| view);
        Ok(Self { map, observer: observer.with_timeout(page_max), nodes, addresses, view, page_max })
    }

    /// Refreshes the member list from any known member or profile address.
    pub(super) async fn refresh(&mut self) -> Result<(), Problem> {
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
    pub(super) fn bucket(&self, name: &Name) -> Result<BucketId, Problem> {
        let known = self.map.bucket_named(name).map(|(id, _)| id);
        known.ok_or_else(|| unknown_bucket(&self.map, name))
    }

    /// Starts a query of all members, with a shorter timeout for those that their peers consider down.
    pub(super) fn survey(&self, asked: &ConflictsAsked) -> Survey<'_> {
        let liveness = |node: NodeId| self.view.as_ref().and_then(|view| census::liveness(view, node));
        let patience = |node: &NodeId| census::patience(liveness(*node), self.page_max);
        let each: Vec<(SocketAddr, Duration)> =
            self.addresses.iter().copied().zip(self.nodes.iter().map(patience)).collect();
        Survey { of: self, stream: self.observer.conflicts_of_each(&each, asked) }
    }

    /// The members, in query order.
    pub(super) fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }
}

/// Whether any node reports a key with siblings in this bucket.
pub(crate) async fn any_in(app: &mut App, bucket: BucketId) -> Result<bool, Stop> {
    let asked = ConflictsAsked {
        bucket: Some(bucket),
        prefix: Vec::new(),
        siblings_min: SIBLINGS_MIN,
        since_ms: None,
        until_ms: None,
        after: None,
        limit: CONFLICTS_PAGE_MAX,
    };
    Ok(Surveyor::new(app).await?.survey(&asked).next().await.is_some())
}

fn members(map: &ClusterMap) -> (Vec<NodeId>, Vec<SocketAddr>) {
    map.members.iter().map(|(node, member)| (*node, member.address)).unzip()
}

/// The merged stream of the members' conflicts.
pub(super) struct Survey<'a> {
    of: &'a Surveyor,
    stream: ConflictStream,
}

impl Survey<'_> {
    /// The next key with siblings, in token order.
    pub(super) async fn next(&mut self) -> Option<KnownConflict> {
        self.stream.next().await
    }

    /// The next conflict as an output row.
    pub(super) async fn next_form(&mut self, encoding: KeyEncoding, now_ms: u64) -> Option<ConflictForm> {
        let next = self.stream.next().await?;
        Some(ConflictForm::new(&next, &self.of.map, &self.of.nodes, encoding, now_ms))
    }

    /// Ends the survey, and reports which nodes responded in full.
    pub(super) fn end(self) -> Coverage {
        let (partitions, nodes) = (self.of.map.partitions.count(), self.of.nodes.len());
        let mut coverage = Coverage { partitions, nodes, ..Coverage::default() };
        let mut silent = BTreeSet::new();
        for (node, told) in self.of.nodes.iter().zip(self.stream.end()) {
            let name = self.of.map.name_of(*node);
            match told.uncompared {
                Ok(0) => {}
                Ok(_) => coverage.uncompared.push(name),
                Err(error) => {
                    silent.insert(*node);
                    let problem = Problem::from(error);
                    coverage.silent.push(Silent { name, why: problem.why().to_owned() });
                }
            }
        }
        let nobody_told = |owners: &&Vec<NodeId>| owners.iter().all(|owner| silent.contains(owner));
        let missing = self.of.map.replicas.iter().filter(nobody_told).count();
        coverage.missing = u32::try_from(missing).unwrap_or(u32::MAX);
        coverage.silent_nodes = silent;
        coverage
    }
}

/// A node whose response was missing or incomplete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Silent {
    pub(super) name: String,
    why: String,
}

/// How much of the cluster a survey covered.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    partitions: u32,
    /// The number of nodes queried.
    nodes: usize,
    /// Partitions for which no owner responded in full.
    pub(super) missing: u32,
    pub(super) silent: Vec<Silent>,
    pub(super) silent_nodes: BTreeSet<NodeId>,
    /// Nodes that may miss conflicts, because anti-entropy has not completed since they started.
    uncompared: Vec<String>,
}

impl Coverage {
    /// The names of the nodes that did not respond in full.
    pub(super) fn silent_names(&self) -> Vec<String> {
        self.silent.iter().map(|silent| silent.name.clone()).collect()
    }

    /// Whether no node responded in full.
    pub(super) fn is_nobody_there(&self) -> bool {
        self.nodes == self.silent.len()
    }

    /// Warns about conflicts that may be missing. Fails if whole partitions are missing.
    pub(super) fn tell(&self, output: &mut Output) -> Result<Exit, Stop> {
        if let Some(problem) = self.problem() {
            return Err(problem.into());
        }
        for Silent { name, why } in &self.silent {
            output.note(&format!("cannot query {name} ({why}); conflicts that exist only there are missing"));
        }
        if !self.uncompared.is_empty() {
            output.note(&format!(
                "anti-entropy repair has not completed on {} since startup: conflicts may be missing",
                few(&self.uncompared, NAMES_TOLD_MAX)
            ));
        }
        Ok(Exit::Ok)
    }

    fn problem(&self) -> Option<Problem> {
        if self.missing == 0 {
            return None;
        }
        let names: Vec<&str> = self.silent.iter().map(|silent| silent.name.as_str()).collect();
        let error = format!(
            "{} of {} missing: no replica responded ({})",
            self.missing,
            count(u64::from(self.partitions), "partition"),
            few(&names, NAMES_TOLD_MAX)
        );
        let problem = Problem::new(Exit::Partly, "partitions-missing", error);
        let why: Vec<String> =
            self.silent.iter().map(|Silent { name, why }| format!("{name}: {why}")).collect();
        Some(problem.because(few(&why, 3)).try_this("run `dynamo-ctl status` to see which nodes are down"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_become_moments() {
        let conditions = Conditions {
            prefix: "cart:".into(),
            older_than: Some(Duration::from_secs(10)),
            newer_than: None,
            siblings_min: 3,
            key_encoding: KeyEncoding::Utf8,
        };
        let asked = conditions.asked(None, 60_000).unwrap();
        assert_eq!((asked.until_ms, asked.since_ms, asked.siblings_min), (Some(50_000), None, 3));
        assert_eq!(asked.prefix, b"cart:");
        let long = Conditions { newer_than: Some(Duration::MAX), ..conditions.clone() };
        assert_eq!(long.asked(None, 60_000).unwrap().since_ms, Some(0));
        let wrong = Conditions { key_encoding: KeyEncoding::Hex, ..conditions };
        assert_eq!(wrong.asked(None, 0).unwrap_err().exit.code(), 2);
    }

    #[test]
    fn whoever_is_silent_is_named_and_only_a_part_that_nobody_told_is_a_problem() {
        let silent = vec![Silent { name: "node-2".into(), why: "no answer".into() }];
        let mut coverage = Coverage { partitions: 8, silent, ..Coverage::default() };
        assert_eq!(coverage.problem(), None);
        coverage.missing = 3;
        let problem = coverage.problem().unwrap();
        assert_eq!(problem.exit.code(), 3);
        assert_eq!(problem.error, "3 of 8 partitions missing: no replica responded (node-2)");
        assert_eq!(problem.cause.unwrap(), "node-2: no answer");
    }
}
