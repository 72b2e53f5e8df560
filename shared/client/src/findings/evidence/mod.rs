//! Builds [`Facts`] from timestamped node responses, without I/O. `dynamo-ctl` supplies one round of
//! responses, and `dynamo-top` a stream or a recording.

mod reconcile;
mod reports;
mod source;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;

use shared::id::{Name, NodeId};
use shared::map::ClusterMap;
use shared::wire::cluster::{ClusterView, NodeView, PartitionView, Phase, RingView, Status};
use shared::wire::control::Report;
use shared::wire::look::Seen;
use shared::wire::plan::Change;
use shared::wire::replication::ReplicationReport;
use shared::wire::vitals::CertificateSummary;

pub use self::reconcile::NOTICED_MS;
use self::reconcile::Reports;
use self::reports::Latest;
pub use self::reports::QUERIES;
use self::source::Source;
use super::clock_skew::{self, Offset};
use super::details::Details;
use super::facts::{Background, CertificateFacts, Facts, NodeFacts};
use super::viewpoint::Viewpoint;
use super::{Criteria, Diagnosis, Finding, Thresholds, absence, causes, frozen, unordered, zones};
use crate::health::Presence;
use crate::zones::{Observation, Topology};

/// The window for rates and latencies, in seconds.
pub const PRESENT_SECONDS: u32 = 5;

/// The time that a joining node may take to learn of its admission.
const JOIN_GRACE_MS: u64 = 5_000;

/// The responses collected from a cluster's nodes.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    map: Option<ClusterMap>,
    cluster: Option<ClusterView>,
    ring: Option<RingView>,
    sources: BTreeMap<SocketAddr, Source>,
    latest: Latest,
}

impl Evidence {
    /// Records a response that arrived at `at_ms`.
    pub fn hear(&mut self, at_ms: u64, from: SocketAddr, seen: &Seen) {
        match seen {
            Seen::Map(map) if self.map.as_ref().is_none_or(|known| known.version <= map.version) => {
                self.map = Some(ClusterMap::clone(map));
            }
            Seen::Cluster(view)
                if self.cluster.as_ref().is_none_or(|known| known.version <= view.version) =>
            {
                self.cluster = Some(ClusterView::clone(view));
            }
            Seen::Ring(ring)
                if self.ring.as_ref().is_none_or(|known| known.ring_version <= ring.ring_version) =>
            {
                self.ring = Some(RingView::clone(ring));
            }
            seen => self.sources.entry(from).or_default().hear(at_ms, seen),
        }
    }

    /// Like [`Self::hear`], for a request that was sent at `sent_ms`. The round trip bounds the node's clock offset.
    pub fn hear_timed(&mut self, sent_ms: u64, at_ms: u64, from: SocketAddr, seen: &Seen) {
        self.hear(at_ms, from, seen);
        if let Seen::Status(status) = seen
            && let Some(vitals) = &status.vitals
        {
            self.sources.entry(from).or_default().clock_offset =
                Offset::measured(sent_ms, vitals.wall_ms, at_ms);
        }
    }

    /// Records the response to one of [`QUERIES`]. Other reports are ignored.
    pub fn hear_report(&mut self, at_ms: u64, from: SocketAddr, report: &Report) {
        self.latest.insert(at_ms, from, report);
    }

    /// Like [`Self::diagnose`], for a caller that already has the [`Self::facts`].
    pub fn diagnose_facts(&self, facts: &Facts, criteria: &Criteria) -> Vec<Diagnosis> {
        let details = self.details(facts, criteria);
        causes::ordered(zones::merge(facts, &details, self.check_facts(facts, &details)))
    }

    /// The zones, and the links between them.
    pub fn topology(&self, facts: &Facts) -> Topology {
        let isolated = self.isolated(facts);
        let members = self.zoned(facts).map(|(node, zone)| {
            let mut member = Observation::new(node.node, &node.name, zone);
            member.is_up = facts.presence(node.node) != Presence::Down && !isolated.contains(&node.node);
            member.links = self.latest.links(facts, node);
            member.state = node.told.as_ref().ok().and_then(|report| report.recent.sum.state.as_ref());
            member
        });
        Topology::of(&members.collect::<Vec<_>>())
    }

    /// The members that respond, but are in zones that are cut off from the largest part of the cluster.
    pub fn isolated(&self, facts: &Facts) -> BTreeSet<NodeId> {
        zones::isolated(facts, self.zoned(facts).map(|(node, zone)| (node, zone.as_str())))
    }

    /// The replication factor and its changes; `None` if no member has reported them.
    pub fn replication(&self, facts: &Facts) -> Option<&ReplicationReport> {
        self.latest.replication(facts)
    }

    /// The members that have not been declared lost, with their zones.
    fn zoned<'a>(&'a self, facts: &'a Facts) -> impl Iterator<Item = (&'a NodeFacts, &'a Name)> {
        let views = self.cluster.iter().flat_map(|view| &view.nodes);
        let zones: BTreeMap<NodeId, &Name> = views.map(|view| (view.node, &view.zone)).collect();
        let members = facts.nodes.iter().filter(|node| node.status != Status::Lost);
        members.filter_map(move |node| Some((node, *zones.get(&node.node)?)))
    }

    fn details<'a>(&'a self, facts: &'a Facts, criteria: &'a Criteria) -> Details<'a> {
        let (topology, isolated) = (self.topology(facts), self.isolated(facts));
        Details { topology, isolated, ..self.latest.details(facts, criteria) }
    }

    fn check_facts(&self, facts: &Facts, details: &Details<'_>) -> Vec<Diagnosis> {
        let offset = |node: &NodeFacts| self.sources.get(&node.background.address?)?.clock_offset;
        let offsets: Vec<_> = facts.told().filter_map(|(node, _)| Some((node, offset(node)?))).collect();
        let mut findings = unordered(facts, details);
        clock_skew::run_checks(facts, &offsets, &mut findings);
        findings
    }

    /// Records a failed request to an address, with the reason.
    pub fn miss(&mut self, at_ms: u64, from: SocketAddr, why: &str) {
        self.sources.entry(from).or_default().fail(at_ms, why);
    }

    /// Records the certificate of a node that does not report its own. An empty summary means that it was
    /// rejected as expired or not yet valid.
    pub fn see_certificate(&mut self, from: SocketAddr, certificate: CertificateSummary) {
        self.sources.entry(from).or_default().certificate = Some(certificate);
    }

    /// The findings at `now_ms`: the most severe cause first, each followed by its symptoms, and resolved
    /// ones last. `None` until a response or failure is recorded for every member.
    pub fn diagnose(
        &self,
        now_ms: u64,
        criteria: &Criteria,
        viewpoint: &Viewpoint,
    ) -> Option<Vec<Diagnosis>> {
        if self.cluster.is_none() {
            return self.all_down(now_ms, viewpoint);
        }
        Some(self.diagnose_facts(&self.facts(now_ms, &criteria.into(), viewpoint)?, criteria))
    }

    /// Like [`Self::diagnose`], but only the findings that have a [`Code`](super::Code). A lost zone has none,
    /// so each of its nodes is reported.
    pub fn judge(&self, now_ms: u64, thresholds: &Thresholds, viewpoint: &Viewpoint) -> Option<Vec<Finding>> {
        if self.cluster.is_none() {
            return self.all_down(now_ms, viewpoint).map(frozen);
        }
        let facts = self.facts(now_ms, thresholds, viewpoint)?;
        Some(frozen(self.check_facts(&facts, &self.details(&facts, &thresholds.into()))))
    }

    fn all_down(&self, now_ms: u64, viewpoint: &Viewpoint) -> Option<Vec<Diagnosis>> {
        let silent = self.sources.values().map(|source| Some(source.silence.as_ref()?.why.clone()));
        let silent = silent.collect::<Option<Vec<String>>>().filter(|silent| !silent.is_empty())?;
        Some(vec![
            absence::all_down(viewpoint, now_ms, &viewpoint.last_seen)
                .with_evidence(super::abbreviate(&silent)),
        ])
    }

    /// The facts at `now_ms`. `None` until a response or failure is recorded for every member.
    pub fn facts(&self, now_ms: u64, thresholds: &Thresholds, viewpoint: &Viewpoint) -> Option<Facts> {
        let (map, view) = (self.map.as_ref()?, self.cluster.as_ref()?);
        let with_status = |status| view.nodes.iter().filter(move |node| node.status == status);
        let mut members: Vec<&NodeView> =
            view.nodes.iter().filter(|node| !matches!(node.status, Status::Waiting | Status::Left)).collect();
        members.sort_by_key(|node| &node.name);
        let operation = view.operations.iter().find(|operation| !operation.state.is_over());

        let mut reports = self.reports(&members)?;
        let state_version =
            reports.values().filter_map(|(_, report)| report.state_version).fold(view.version, u64::max);
        if operation.is_some_and(|operation| now_ms.abs_diff(operation.started_ms) < JOIN_GRACE_MS) {
            for joiner in with_status(Status::Joining) {
                reports
                    .entry(joiner.node)
                    .and_modify(|(_, report)| report.state_version = Some(state_version));
            }
        }
        reconcile::links(&mut reports);
        reconcile::versions(&mut reports, state_version, operation.is_some());
        let nodes = self.nodes(&members, reports);

        let of_nodes = nodes.iter().filter_map(|node| self.certificate(view, viewpoint, node));
        let mut certificates: Vec<_> = viewpoint.certificates.iter().cloned().chain(of_nodes).collect();
        for certificate in &mut certificates {
            // A certificate expires no later than its CA.
            let issuer = viewpoint
                .authorities
                .iter()
                .find(|authority| certificate.authority.as_ref() == Some(&authority.name));
            certificate.until_ms =
                certificate.until_ms.min(Some(issuer.map_or(u64::MAX, |issuer| issuer.until_ms)));
        }
        let at_rest =
            |owners: &Vec<_>| PartitionView { owners: owners.clone(), next: None, phase: Phase::Old };
        Some(Facts {
            now_ms,
            thresholds: thresholds.clone(),
            siblings_max: map.siblings_max,
            quorum: map.quorum,
            strict: map.strict,
            state_version,
            ring: self
                .ring
                .as_ref()
                .map_or_else(|| map.replicas.iter().map(at_rest).collect(), |ring| ring.partitions.clone()),
            buckets: map.buckets.values().cloned().collect(),
            bucket_ids: map.buckets.keys().copied().collect(),
            nodes,
            waiting: with_status(Status::Waiting).filter_map(|node| unstaged(view, node)).collect(),
            former: with_status(Status::Left).map(|node| node.name.clone()).collect(),
            staged: view.staged.iter().map(|staged| staged.change.clone()).collect(),
            operation: operation.cloned(),
            operation_ended_ms: view.operations.iter().filter_map(|operation| operation.ended_ms).max(),
            is_paused: view.limits.is_paused,
            certificates,
            authorities: viewpoint.authorities.clone(),
            protocol: view.protocol,
            viewpoint: viewpoint.clone(),
        })
    }

    fn reports(&self, members: &[&NodeView]) -> Option<Reports> {
        let mut reports = Reports::new();
        for member in members.iter().filter(|member| member.status != Status::Lost) {
            let source = self.sources.get(&member.address)?;
            if source.silence.is_none() && source.responder? == member.node {
                let others = members.iter().map(|other| other.node).filter(|other| *other != member.node);
                reports.insert(member.node, source.report(others)?);
            }
        }
        Some(reports)
    }

    fn nodes(&self, members: &[&NodeView], mut reports: Reports) -> Vec<NodeFacts> {
        let empty = Source::default();
        let describe = |member: &&NodeView| {
            let source = self.sources.get(&member.address).unwrap_or(&empty);
            let is_itself = source.responder.is_none_or(|node| node == member.node);
            let background = if reports.contains_key(&member.node) {
                Background { machine: source.machine.clone(), ..Background::default() }
            } else {
                reconcile::absence(
                    member.node,
                    if is_itself { source } else { &empty },
                    source.silence.as_ref(),
                    &reports,
                )
            };
            let why = source
                .silence
                .as_ref()
                .map_or("a different node responds at its address", |silence| &silence.why);
            NodeFacts {
                node: member.node,
                name: member.name.clone(),
                status: member.status,
                replicas: member.replicas,
                ideal_millireplicas: member.ideal_millireplicas,
                told: Err(why.to_owned()),
                background: Background { address: Some(member.address), ..background },
            }
        };
        let mut nodes: Vec<NodeFacts> = members.iter().map(describe).collect();
        for node in &mut nodes {
            if let Some((_, report)) = reports.remove(&node.node) {
                node.told = Ok(Box::new(report));
            }
        }
        nodes
    }

    /// The certificate that a node last presented, or else the local copy of the one issued to it.
    fn certificate(
        &self,
        view: &ClusterView,
        viewpoint: &Viewpoint,
        node: &NodeFacts,
    ) -> Option<CertificateFacts> {
        let (machine, issued) = (node.background.machine.as_ref(), viewpoint.issued.get(&node.node));
        let shown =
            node.background.address.and_then(|address| self.sources.get(&address)?.certificate.as_ref());
        let known =
            machine.map(|machine| &machine.certificate).or(shown).or(issued.map(|(_, issued)| issued))?;
        let here = machine
            .filter(|machine| machine.host == viewpoint.host)
            .map(|machine| PathBuf::from(&machine.certificate_file));
        Some(CertificateFacts {
            whose: node.name.to_string(),
            node: Some(node.name.clone()),
            file: issued.map(|(file, _)| file.clone()).or(here).unwrap_or_default(),
            until_ms: Some(known.until_ms).filter(|until_ms| *until_ms > 0),
            authority: Some(known.issuer.clone()).filter(|issuer| !issuer.is_empty()),
            revoked: view.revoked.iter().find(|revoked| revoked.serial == known.serial).cloned(),
        })
    }
}

/// The argument of `node join` for a pending node: its name, or its id if the name is ambiguous. `None` if
/// the join is already staged.
fn unstaged(view: &ClusterView, node: &NodeView) -> Option<Name> {
    let id: Name = node.node.to_string().parse().ok()?;
    let is_staged = view.staged.iter().any(|staged| {
        matches!(&staged.change, Change::Join { node: named, .. } | Change::Replace { by: named, .. } if [&node.name, &id].contains(&named))
    });
    let same_name =
        view.nodes.iter().filter(|other| other.status == Status::Waiting && other.name == node.name);
    (!is_staged).then(|| if same_name.count() > 1 { id } else { node.name.clone() })
}
