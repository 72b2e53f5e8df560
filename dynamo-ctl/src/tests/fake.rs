//! A fake cluster for tests: nodes on loopback that give the answers which a test prepares. Commands run against them as
//! they do from a shell.

use std::collections::{BTreeMap, VecDeque};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use dynamo_client::{Pair, Profile, Profiles};
use dynamo_setup::ProfileEditor;
use dynamo_transport::{
    Authority, Clock, Connection, Credentials, Endpoint, Incoming, Settings, Subject, Window,
};
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, ClusterId, NodeId, PlanId};
use dynamo_types::level::Durability;
use dynamo_types::map::{ClusterMap, Member};
use dynamo_types::token::Partitions;
use dynamo_types::wire::admin::{AdminResult, Done};
use dynamo_types::wire::cluster::{ClusterView, RingView};
use dynamo_types::wire::control::{Command, Query, QueryResult, Report};
use dynamo_types::wire::envelope::{decode_command, decode_query};
use dynamo_types::wire::operation::{OperationState, Transfer};
use dynamo_types::wire::plan::{Author, Change, Plan, Proposal, Staged};
use dynamo_types::wire::replication::{ReplicationReport, StagedReplicas};
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};
use dynamo_types::wire::settings::{BucketConfig, ClusterConfig};
use dynamo_types::wire::{Plane, decode, encode};
use tempfile::TempDir;

use crate::app::App;
use crate::cli::{self, Invocation};
use crate::exit::Exit;
use crate::output::tests::captured;
use crate::problem::Stop;
use crate::schema::{change, sample};

/// The state of the fake cluster. Admin requests take effect immediately.
pub(crate) struct Fake {
    pub(crate) view: ClusterView,
    pub(crate) ring: RingView,
    pub(crate) plan: Plan,
    pub(crate) replication: ReplicationReport,
    pub(crate) transfers: Vec<Transfer>,
    pub(crate) buckets: BTreeMap<BucketId, BucketConfig>,
    /// Overrides the response to a status request, given the node's index. `None` selects the default
    /// response.
    pub(crate) queries: Queries,
    /// Handles client requests.
    pub(crate) requests: Requests,
    /// The admin requests received, in order.
    pub(crate) commands: Vec<Command>,
    /// The index of the node that received each admin request.
    pub(crate) command_targets: Vec<usize>,
    /// If set, admin requests fail with this error.
    pub(crate) refusal: Option<Failure>,
    /// State changes to apply, one before each request for the cluster view.
    pub(crate) steps: VecDeque<Step>,
}

pub(crate) type Queries = Box<dyn FnMut(usize, &Query) -> Option<QueryResult> + Send>;

pub(crate) type Requests = Box<dyn FnMut(&Verb) -> Result<Answer, Failure> + Send>;

pub(crate) type Step = Box<dyn FnOnce(&mut Fake) + Send>;

pub(crate) struct FakeCluster {
    home: TempDir,
    pub(crate) fake: Arc<Mutex<Fake>>,
    endpoints: Vec<Endpoint>,
}

/// The exit status and output of a command.
#[derive(Debug)]
pub(crate) struct RunResult {
    pub(crate) code: u8,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl RunResult {
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }
}

impl FakeCluster {
    /// Starts a cluster of three members and a pending node, in which two members respond. It has no staged
    /// changes or blockers.
    pub(crate) fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        let cluster = ClusterId(7);
        let authority = Authority::create(cluster, window()).unwrap();
        let endpoints: Vec<Endpoint> = (1..=2).map(|number| node(&authority, number)).collect();
        let mut view = sample::view();
        view.staged.clear();
        view.operations.clear();
        for (node, endpoint) in view.nodes.iter_mut().zip(&endpoints) {
            node.address = endpoint.local_addr();
        }
        // A closed port, so that requests to the down node fail fast.
        view.nodes[2].address = ([127, 0, 0, 1], 9).into();
        let mut plan = sample::plan();
        plan.blockers.clear();
        let fake = Fake {
            view,
            ring: sample::ring(),
            plan,
            replication: sample::replication(),
            transfers: Vec::new(),
            buckets: BTreeMap::from([(BucketId(1), BucketConfig::new("default".parse().unwrap()))]),
            queries: Box::new(|_, _| None),
            requests: Box::new(|verb| {
                Err(Failure::Refused { reason: format!("not in this fixture: {verb:?}") })
            }),
            commands: Vec::new(),
            command_targets: Vec::new(),
            refusal: None,
            steps: VecDeque::new(),
        };
        let fake = Arc::new(Mutex::new(fake));
        for (number, endpoint) in endpoints.iter().enumerate() {
            tokio::spawn(serve(endpoint.clone(), number, Arc::clone(&fake)));
        }
        let fixture = Self { home, fake, endpoints };
        fixture.write_profile(&authority);
        fixture
    }

    fn write_profile(&self, authority: &Authority) {
        let admin = authority.issue(&Subject::Admin("alice".parse().unwrap()), window()).unwrap();
        let file = |name: &str, text: &str| {
            let path = self.path(name);
            let mut options = std::fs::OpenOptions::new();
            let mut file = options.write(true).create_new(true).mode(0o600).open(&path).unwrap();
            file.write_all(text.as_bytes()).unwrap();
            path
        };
        let pair =
            Pair { cert: file("admin.pem", &admin.certificate_pem), key: file("admin.key", &admin.key_pem) };
        let profile = Profile {
            addresses: self.endpoints.iter().map(|endpoint| endpoint.local_addr().to_string()).collect(),
            ca: file("ca.pem", authority.certificate_pem()),
            admin: Some(pair),
            protected: false,
            operator: None,
            client: None,
        };
        let profiles = Profiles::load(Some(&self.path("config.toml"))).unwrap();
        let mut editor = ProfileEditor::new(&profiles).unwrap();
        editor.set(&"fixture".parse().unwrap(), &profile);
        editor.save().unwrap();
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Stops the node with this index.
    pub(crate) async fn kill(&self, node: usize) {
        self.endpoints[node].shutdown("gone", std::time::Duration::ZERO).await;
    }

    /// Runs a command line, given without the program name. `{}` expands to the fixture's directory.
    pub(crate) async fn run(&self, line: &str) -> RunResult {
        let line = line.replace("{}", &self.home.path().display().to_string());
        let config = self.path("config.toml");
        let head = ["dynamo-ctl", "--profile", "fixture", "--config", path_text(&config)];
        let matches = cli::command().try_get_matches_from(head.into_iter().chain(line.split(' '))).unwrap();
        let invocation = Invocation::new(&matches).unwrap();
        let (mut output, out, err) = captured(invocation.global.output, false);
        if let Err(problem) = crate::shape(&mut output, &invocation, &matches) {
            output.problem(&problem);
            return RunResult { code: problem.exit.code(), out: out.text(), err: err.text() };
        }
        let mut app = App::new(cli::command, invocation.global.clone(), &matches, output);
        let exit = match invocation.run(&mut app).await {
            Ok(exit) => exit,
            Err(Stop::ClosedPipe) => Exit::Ok,
            Err(Stop::Problem(problem)) => {
                app.output.problem(&problem);
                problem.exit
            }
        };
        app.close().await;
        RunResult { code: exit.code(), out: out.text(), err: err.text() }
    }

    pub(crate) fn with<T>(&self, what: impl FnOnce(&mut Fake) -> T) -> T {
        what(&mut self.fake.lock().unwrap())
    }
}

fn path_text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn window() -> Window {
    Window::days_from(Clock::system().now(), 1)
}

fn node(authority: &Authority, number: u64) -> Endpoint {
    let subject = Subject::Node { node: NodeId(number), name: sample::name(number) };
    let issued = authority.issue(&subject, window()).unwrap();
    let ca = authority.certificate_pem();
    let clock = Clock::system();
    let own = Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem, &clock).unwrap();
    Endpoint::bind(([127, 0, 0, 1], 0).into(), &own, Settings::default()).unwrap()
}

async fn serve(endpoint: Endpoint, number: usize, fake: Arc<Mutex<Fake>>) {
    while let Some(accepted) = endpoint.accept().await {
        tokio::spawn(serve_connection(accepted.connection, number, Arc::clone(&fake)));
    }
}

async fn serve_connection(connection: Connection, number: usize, fake: Arc<Mutex<Fake>>) {
    while let Some(incoming) = connection.next_incoming().await {
        let Incoming::Ask { payload, responder } = incoming else { continue };
        let mut fake = fake.lock().unwrap();
        responder.answer(match connection.plane() {
            Plane::Status => {
                encode(&fake.query(number, decode_query(connection.protocol(), &payload).unwrap()))
            }
            Plane::Client => encode(&fake.request(&decode("request", &payload).unwrap())),
            _ => encode(&fake.command(number, decode_command(connection.protocol(), &payload).unwrap())),
        });
    }
}

impl Fake {
    fn request(&mut self, request: &Request) -> Response {
        let result = match &request.verb {
            Verb::Map { .. } => Ok(Answer::Map(Some(Arc::new(self.map())))),
            verb => (self.requests)(verb),
        };
        Response::new(self.view.version, result)
    }

    fn query(&mut self, number: usize, query: Query) -> QueryResult {
        if let Some(answer) = (self.queries)(number, &query) {
            return answer;
        }
        Ok(match query {
            Query::Cluster => {
                if let Some(step) = self.steps.pop_front() {
                    step(self);
                }
                Report::Cluster(Box::new(self.view.clone()))
            }
            Query::Ring => Report::Ring(Box::new(self.ring.clone())),
            Query::Map => Report::Map(Box::new(self.map())),
            Query::Plan(query) => Report::Plan(Box::new(self.plan_of(query.changes))),
            Query::Buckets => Report::Buckets(self.buckets.clone()),
            Query::Settings => Report::Settings(self.settings()),
            Query::Replication => Report::Replication(self.replication.clone()),
            Query::Node => Report::Node(Box::default()),
            Query::Propose { .. } => {
                let of = |title: &str| Proposal {
                    title: title.to_owned(),
                    why: format!("{title} because"),
                    plan: self.plan.clone(),
                };
                Report::Proposals(vec![of("even"), of("quick")])
            }
            // The first node reports all transfers.
            Query::Transfers if number == 0 => Report::Transfers(self.transfers.clone()),
            Query::Transfers => Report::Transfers(Vec::new()),
            other => return Err(Failure::Refused { reason: format!("not in this fixture: {other:?}") }),
        })
    }

    /// Plans the staged changes plus `changes`. Equal changes get equal plan ids.
    fn plan_of(&self, changes: Vec<Change>) -> Plan {
        let staged = self.view.staged.iter().map(|staged| staged.change.clone());
        let changes: Vec<Change> = staged.chain(changes).collect();
        let id = if changes == self.plan.changes { self.plan.id } else { PlanId(0xbeef) };
        Plan { id, changes, base_ring_version: self.view.ring_version, ..self.plan.clone() }
    }

    fn settings(&self) -> ClusterConfig {
        let map = self.map();
        let mut config = ClusterConfig::default();
        config.r = map.quorum.r();
        config.w = map.quorum.w();
        config.durability = map.durability;
        config.value_bytes_max = map.value_bytes_max;
        config.siblings_max = map.siblings_max;
        config
    }

    fn map(&self) -> ClusterMap {
        let members = self.view.nodes.iter().map(|node| {
            (node.node, Member { name: node.name.clone(), address: node.address, zone: node.zone.clone() })
        });
        ClusterMap {
            cluster: self.view.cluster,
            name: self.view.name.clone(),
            version: self.view.version,
            quorum: self.view.quorum,
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 1024,
            siblings_max: 64,
            partitions: Partitions::new(8).unwrap(),
            members: members.collect(),
            replicas: self.ring.partitions.iter().map(|partition| partition.owners.clone()).collect(),
            buckets: self.buckets.iter().map(|(id, bucket)| (*id, bucket.clone().into_parts().0)).collect(),
        }
    }

    fn command(&mut self, number: usize, command: Command) -> AdminResult {
        self.commands.push(command.clone());
        self.command_targets.push(number);
        if let Some(refusal) = self.refusal.clone() {
            return Err(refusal);
        }
        self.view.version += 1;
        let version = self.view.version;
        Ok(match command {
            Command::Stage(dynamo_types::wire::replication::PlanQuery { changes, replicas, .. }) => {
                let author = Author { name: "alice".into(), serial: "5e".into() };
                let first = self.view.version * 10;
                let staged = changes.into_iter().zip(first..).map(|(change, number)| Staged {
                    number,
                    change,
                    author: author.clone(),
                    staged_ms: sample::NOON_MS,
                });
                let staged: Vec<Staged> = staged.collect();
                let mut numbers: Vec<u64> = staged.iter().map(|staged| staged.number).collect();
                if let Some(replicas) = replicas {
                    let number = first + numbers.len() as u64;
                    self.replication.staged =
                        Some(StagedReplicas::new(number, replicas, author, sample::NOON_MS));
                    numbers.push(number);
                }
                self.view.staged.extend(staged);
                Done::Staged { version, numbers }
            }
            Command::Clear { numbers } => {
                let all =
                    change::staged(&self.view, &self.replication).iter().map(|form| form.number).collect();
                let gone = if numbers.is_empty() { all } else { numbers };
                self.view.staged.retain(|staged| !gone.contains(&staged.number));
                self.replication.staged.take_if(|staged| gone.contains(&staged.number));
                Done::Cleared { version, numbers: gone }
            }
            Command::Commit(commit) => {
                if commit.plan != self.plan_of(commit.without_majority.unwrap_or_default()).id {
                    return Err(Failure::Conflict { reason: "another plan was committed first".into() });
                }
                self.view.staged.clear();
                self.replication.staged = None;
                self.view.operations = vec![sample::operation()];
                Done::Committed { version, operation: sample::OPERATION }
            }
            Command::Cancel { .. } => {
                self.view.operations[0].state = OperationState::Cancelling;
                Done::Cancelling { version }
            }
            Command::Limit { .. }
            | Command::Pause { .. }
            | Command::SetCluster { .. }
            | Command::Revoke { .. }
            | Command::FinishUpgrade(_) => Done::Set { version },
            Command::ConfigureBucket { name, .. } => {
                let known = self.buckets.iter().find(|(_, bucket)| bucket.name == name).map(|(id, _)| *id);
                Done::BucketSet { version, id: known.unwrap_or(BucketId(9)), is_new: known.is_none() }
            }
            Command::DeleteBucket { bucket } => {
                self.buckets.remove(&bucket);
                Done::BucketDeleted { version }
            }
            Command::Repair(_)
            | Command::Verify(_)
            | Command::SendHints { .. }
            | Command::DropHints { .. }
            | Command::Drain { .. } => Done::Begun,
            Command::DropQuarantined { keys } => Done::Dropped { records: keys.len() as u64 },
            other => panic!("not in this fixture: {other:?}"),
        })
    }
}
