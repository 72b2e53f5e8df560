//! Builds a [`ClusterSnapshot`] from the latest reports.

use std::path::PathBuf;

use dynamo_types::id::Name;
use dynamo_types::wire::cluster::{ClusterView, NodeView, PartitionView, Phase, Status};
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::replication::ReplicationReport;

use super::reconcile::{self, Reports};
use super::{Collector, Source};
use crate::findings::facts::{Background, CertificateFacts};
use crate::findings::{ClusterSnapshot, Criteria, Diagnosis, Member, Viewpoint, absence};
use crate::format::abbreviate;

/// The time that a joining node may take to learn of its admission.
const JOIN_GRACE_MS: u64 = 5_000;

/// How long the reports that are polled less often than the status stay valid.
const VALID_MS: u64 = 60_000;

impl Collector {
    /// The findings at `now_ms`. `None` until a response or failure is recorded for every member.
    pub fn diagnose(
        &self,
        now_ms: u64,
        criteria: &Criteria,
        viewpoint: &Viewpoint,
    ) -> Option<Vec<Diagnosis>> {
        if self.cluster.is_some() {
            return Some(self.snapshot(now_ms, criteria, viewpoint)?.diagnose());
        }
        let errors: Vec<&str> = self.sources.values().map(Source::error).collect::<Option<_>>()?;
        let all_down = absence::all_down(viewpoint, now_ms, &viewpoint.last_seen);
        (!errors.is_empty()).then(|| vec![all_down.with_evidence(abbreviate(&errors))])
    }

    /// The state at `now_ms`. `None` until a response or failure is recorded for every member.
    pub fn snapshot(
        &self,
        now_ms: u64,
        criteria: &Criteria,
        viewpoint: &Viewpoint,
    ) -> Option<ClusterSnapshot> {
        let map = self.map.as_ref()?;
        let view = self.cluster.as_ref()?;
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
        let mut snapshot = ClusterSnapshot {
            now_ms,
            criteria: criteria.clone(),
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
            waiting_service: with_status(Status::Waiting)
                .filter(|node| self.source(node.address).error().is_none())
                .filter_map(|node| Some((node.name.clone(), self.source(node.address).last_service()?)))
                .collect(),
            former: with_status(Status::Left).map(|node| node.name.clone()).collect(),
            staged: view.staged.iter().map(|staged| staged.change.clone()).collect(),
            operation: operation.cloned(),
            operation_ended_ms: view.operations.iter().filter_map(|operation| operation.ended_ms).max(),
            stalled_on: view.stalled_on.clone(),
            recovery: view.recovery.clone(),
            accepted_risks: view.accepted_risks.clone(),
            is_paused: view.limits.is_paused,
            certificates,
            authorities: viewpoint.authorities.clone(),
            protocol: view.protocol,
            viewpoint: viewpoint.clone(),
            usage: Vec::new(),
            cluster_objective_ms: None,
            replication: None,
        };
        self.add_details(&mut snapshot);
        Some(snapshot)
    }

    /// Adds the zones, and the reports that need no reconciling.
    pub(crate) fn add_details(&self, snapshot: &mut ClusterSnapshot) {
        let now_ms = snapshot.now_ms;
        snapshot
            .usage
            .extend(valid(now_ms, self.usage.as_ref()).iter().flat_map(|(_, usage)| usage.buckets.clone()));
        snapshot.cluster_objective_ms = self.objective_ms;
        snapshot.replication = self.replication(snapshot).cloned();
        for node in &mut snapshot.nodes {
            let mut views = self.cluster.iter().flat_map(|view| &view.nodes);
            node.zone = views.find(|view| view.node == node.node).map(|view| view.zone.clone());
            let (Ok(observed), Some(address)) = (&mut node.observed, node.background.address) else {
                continue;
            };
            let source = self.source(address);
            observed.clients = valid(now_ms, source.clients.as_ref()).map(|(_, clients)| clients.clone());
            observed.evidence = valid(now_ms, source.evidence.as_ref()).map(|(_, evidence)| evidence.clone());
            observed.clock_offset = source.clock_offset;
        }
    }

    /// The latest report of a member with the newest metadata.
    pub(crate) fn replication(&self, snapshot: &ClusterSnapshot) -> Option<&ReplicationReport> {
        let reports = snapshot.responding().filter_map(|(node, observed)| {
            let source = self.source(node.background.address?);
            let (at_ms, report) = valid(snapshot.now_ms, source.replication.as_ref())?;
            Some(((observed.state_version, *at_ms), report))
        });
        reports.max_by_key(|(age, _)| *age).map(|(_, report)| report)
    }

    fn reports(&self, members: &[&NodeView]) -> Option<Reports> {
        let mut reports = Reports::new();
        for member in members.iter().filter(|member| member.status != Status::Lost) {
            let source = self.sources.get(&member.address)?;
            if source.silence.is_none() && source.responder? == member.node {
                let others = members.iter().map(|other| other.node).filter(|other| *other != member.node);
                reports.insert(member.node, source.observed(others)?);
            }
        }
        Some(reports)
    }

    fn nodes(&self, members: &[&NodeView], mut reports: Reports) -> Vec<Member> {
        let empty = Source::default();
        let describe = |member: &&NodeView| {
            let source = self.source(member.address);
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
            Member {
                node: member.node,
                name: member.name.clone(),
                status: member.status,
                replicas: member.replicas,
                ideal_millireplicas: member.ideal_millireplicas,
                zone: None,
                observed: Err(source
                    .error()
                    .unwrap_or("a different node responds at its address")
                    .to_owned()),
                background: Background { address: Some(member.address), ..background },
            }
        };
        let mut nodes: Vec<Member> = members.iter().map(describe).collect();
        for node in &mut nodes {
            if let Some((_, report)) = reports.remove(&node.node) {
                node.observed = Ok(Box::new(report));
            }
        }
        nodes
    }

    /// The certificate that a node last presented, or else the local copy of the one issued to it.
    fn certificate(
        &self,
        view: &ClusterView,
        viewpoint: &Viewpoint,
        node: &Member,
    ) -> Option<CertificateFacts> {
        let machine = node.background.machine.as_ref();
        let issued = viewpoint.issued.get(&node.node);
        let shown = node.background.address.and_then(|address| self.source(address).certificate.as_ref());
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
            validity: None,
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

fn valid<T>(now_ms: u64, entry: Option<&(u64, T)>) -> Option<&(u64, T)> {
    entry.filter(|(at_ms, _)| now_ms.saturating_sub(*at_ms) < VALID_MS)
}
