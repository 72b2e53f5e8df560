//! Each kind of command that changes the metadata, with the cluster that it needs.

use dynamo_core::metadata::ClusterState;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::access::{Grant, SecretHash};
use dynamo_types::wire::admin::{BucketExpects, Commit, RevokedCertificate};
use dynamo_types::wire::balance::{Assignment, Reassignment};
use dynamo_types::wire::cluster::Program;
use dynamo_types::wire::control::{Command, Query, Report};
use dynamo_types::wire::operation::OperationState;
use dynamo_types::wire::options::TokenOptions;
use dynamo_types::wire::plan::Change;
use dynamo_types::wire::protocol::Protocol;
use dynamo_types::wire::replication::PlanQuery;
use dynamo_types::wire::settings::{BucketConfigPatch, Declarations};

use crate::fixture::Fixture;
use crate::ring::{join, name};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    CreateBucket,
    ChangeBucket,
    DeleteBucket,
    IssueToken,
    SetToken,
    RevokeToken,
    RevokeCertificate,
    SetCluster,
    Declare,
    FinishUpgrade,
    Limit,
    Pause,
    Stage,
    Clear,
    Cancel,
    Join,
    /// The leaver is the last node.
    Leave,
    /// The leaver is node 1, which proposes every step.
    LeaveOfProposer,
    Move,
    Remove,
    /// A majority is down, and stays down.
    Override,
    /// A majority is down, and comes back soon after the fault.
    MistakenOverride,
}

/// A cluster in which node 1 is about to get a command.
pub(super) struct Case {
    pub(super) fixture: Fixture,
    pub(super) command: Command,
    /// All nodes that are running.
    pub(super) running: Vec<u64>,
    /// The members that are down.
    pub(super) down: Vec<u64>,
}

impl Kind {
    pub(super) fn prepare(self, nodes: u64) -> Case {
        let release = match self {
            Self::FinishUpgrade => Program { speaks: Protocol::numbered(6), ..Program::this() },
            _ => Program::this(),
        };
        // With N=2, one of three nodes can leave.
        let mut fixture = Fixture::small(release, nodes, Quorum::new(2, 1, 2).unwrap());
        let down: Vec<u64> = match self {
            Self::Remove => vec![nodes],
            Self::Override | Self::MistakenOverride => (nodes / 2 + 1..=nodes).collect(),
            _ => Vec::new(),
        };
        let mut running: Vec<u64> = (1..=nodes).filter(|node| !down.contains(node)).collect();
        if matches!(self, Self::Join | Self::Cancel | Self::Override | Self::MistakenOverride) {
            fixture.add_node(nodes + 1);
            running.push(nodes + 1);
        }
        if !down.is_empty() {
            down.iter().for_each(|&node| fixture.stop(node));
            fixture.run_for(6_000);
        }
        let command = self.command(&mut fixture, nodes, &down);
        Case { fixture, command, running, down }
    }

    fn command(self, fixture: &mut Fixture, nodes: u64, down: &[u64]) -> Command {
        let mut first = |command| fixture.admin(1, command).unwrap();
        let weight = Change::Weight { node: name(2), weight: 2 };
        match self {
            Self::CreateBucket => configure_carts(BucketConfigPatch::default()),
            Self::ChangeBucket => {
                first(configure_carts(BucketConfigPatch::default()));
                configure_carts(patch!(time_to_live_ms: Some(Some(60_000))))
            }
            Self::DeleteBucket => {
                first(configure_carts(BucketConfigPatch::default()));
                Command::DeleteBucket { bucket: fixture.bucket_named("carts").unwrap() }
            }
            Self::IssueToken => issue_token("shop"),
            Self::SetToken => {
                first(issue_token("shop"));
                let options = changed!(TokenOptions::default(); requests_per_second: 5.try_into().ok());
                Command::SetToken { name: text("shop"), options }
            }
            Self::RevokeToken => {
                first(issue_token("shop"));
                Command::RevokeToken(text("shop"))
            }
            Self::RevokeCertificate => Command::Revoke {
                certificates: vec![RevokedCertificate { serial: "0abc".into(), holder: None }],
            },
            Self::SetCluster => {
                let before = fixture.metadata(1).unwrap().state.config();
                Command::SetCluster { after: changed!(before; siblings_max: 7), before, version: None }
            }
            Self::Declare => Command::Declare(Declarations {
                settings: ["r".to_owned()].into(),
                ..Declarations::default()
            }),
            Self::FinishUpgrade => {
                fixture.program = Program::this();
                (1..=nodes).for_each(|node| fixture.stop(node));
                (1..=nodes).for_each(|node| fixture.start(node));
                (1..=nodes).for_each(|node| fixture.connect(node));
                fixture.run_for(500);
                Command::FinishUpgrade(Protocol::NEWEST)
            }
            Self::Limit => Command::Limit { bytes_per_second: Some(7), partitions_at_once: None },
            Self::Pause => Command::Pause { pause: true },
            Self::Stage => Command::stage(vec![weight], None),
            Self::Clear => {
                first(Command::stage(vec![weight], None));
                Command::Clear { numbers: Vec::new() }
            }
            Self::Cancel => {
                first(Command::Pause { pause: true });
                let operation = fixture.change(1, &[join(nodes + 1)]);
                fixture.run_for(1_000);
                Command::Cancel { operation }
            }
            Self::Join => commit(fixture, Command::stage(vec![join(nodes + 1)], None)),
            Self::Leave => commit(fixture, Command::stage(vec![Change::Leave { node: name(nodes) }], None)),
            Self::LeaveOfProposer => {
                commit(fixture, Command::stage(vec![Change::Leave { node: name(1) }], None))
            }
            Self::Move => {
                let state = &fixture.metadata(1).unwrap().state;
                let owners = state.ring.owners(PartitionId(0));
                let other = (1..=nodes).find(|&node| !owners.contains(&NodeId(node))).unwrap();
                let owners = vec![name(owners[0].0), name(other)];
                let lists = vec![Assignment { partition: PartitionId(0), owners, bytes: None }];
                let moved = Reassignment { lists, load: Vec::new() };
                commit(fixture, Command::Stage(PlanQuery::reassigning(moved)))
            }
            Self::Remove => commit(fixture, Command::stage(vec![Change::Remove { node: name(nodes) }], None)),
            Self::Override | Self::MistakenOverride => {
                let mut changes = vec![Change::Replace { node: name(down[0]), by: name(nodes + 1) }];
                changes.extend(down[1..].iter().map(|&node| Change::Remove { node: name(node) }));
                overriding(fixture, 1, changes)
            }
        }
    }

    /// Whether a metadata version shows the command's effect.
    pub(super) fn is_applied(self, state: &ClusterState) -> bool {
        let carts = state.buckets.values().find(|bucket| bucket.name.as_str() == "carts");
        let has_token = state.access_tokens.values().any(|token| token.grant.name.as_str() == "shop");
        match self {
            Self::CreateBucket => carts.is_some(),
            Self::ChangeBucket => carts.unwrap().time_to_live_ms.is_some(),
            Self::DeleteBucket => carts.is_none(),
            Self::IssueToken => has_token,
            Self::SetToken => !state.token_options.is_empty(),
            Self::RevokeToken => !has_token,
            Self::RevokeCertificate => !state.revoked.is_empty(),
            Self::SetCluster => state.siblings_max == 7,
            Self::Declare => !state.declarations.settings.is_empty(),
            Self::FinishUpgrade => state.protocol == Protocol::NEWEST,
            Self::Limit => state.limits.bytes_per_second == 7,
            Self::Pause => state.limits.is_paused,
            Self::Stage => !state.staged.is_empty(),
            Self::Clear => state.staged.is_empty(),
            Self::Cancel => match &state.transition {
                Some(transition) => transition.is_cancelled,
                None => state.operations[0].state == OperationState::Cancelled,
            },
            Self::Join
            | Self::Leave
            | Self::LeaveOfProposer
            | Self::Move
            | Self::Remove
            | Self::Override
            | Self::MistakenOverride => state.transition.is_some() || !state.operations.is_empty(),
        }
    }
}

fn text(name: &str) -> Name {
    name.parse().unwrap()
}

pub(super) fn configure_carts(patch: BucketConfigPatch) -> Command {
    Command::ConfigureBucket { name: text("carts"), expects: BucketExpects::Either, patch: Box::new(patch) }
}

pub(super) fn issue_token(name: &str) -> Command {
    let grant = Grant { name: text(name), buckets: Vec::new(), is_read_only: false };
    Command::IssueToken((SecretHash::of(name.as_bytes()), grant, TokenOptions::default()))
}

/// Stages changes, and returns the command that commits them.
fn commit(fixture: &mut Fixture, stage: Command) -> Command {
    fixture.admin(1, stage).unwrap();
    Command::Commit(Commit { plan: fixture.plan(1).id, insist: true, without_majority: None })
}

/// The command that commits these changes without a majority.
pub(super) fn overriding(fixture: &mut Fixture, node: u64, changes: Vec<Change>) -> Command {
    let plan = fixture.query(node, Query::Plan(PlanQuery::new(changes.clone(), None)));
    let Ok(Report::Plan(plan)) = plan else { panic!("no plan: {plan:?}") };
    Command::Commit(Commit { plan: plan.id, insist: true, without_majority: Some(changes) })
}
