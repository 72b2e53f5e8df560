//! A cluster of real processes, with client, admin and observer connections.

use std::path::Path;
use std::{fs, thread};

use dynamo_client::{Client, Profile, Profiles};
use dynamo_ops::{Administrator, Observer};
use dynamo_testkit::wait::TIMEOUT;
use dynamo_testkit::{Cluster, Lab, Output, await_until, is_alive};
use dynamo_transport::{Credentials, Endpoint, Settings};
use dynamo_types::id::{Name, NodeId};
use dynamo_types::wire::Plane;
use dynamo_types::wire::cluster::{ClusterView, RingView};
use dynamo_types::wire::control::Query;
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::operation::Transfer;
use dynamo_types::wire::status::Liveness;
use rustix::process::{Pid, Signal, kill_process};
use tokio::runtime::Runtime;

use crate::dataset::Dataset;
use crate::node_client::NodeClient;

/// The nodes, as the testkit numbers them.
pub(crate) const NODES: [usize; 3] = [1, 2, 3];

pub(crate) struct Fixture {
    pub(crate) cluster: Cluster,
    pub(crate) runtime: Runtime,
    pub(crate) client: Client,
    pub(crate) bucket: Name,
    pub(crate) administrator: Administrator,
    pub(crate) observer: Observer,
    profile: Profile,
    pub(crate) credentials: Credentials,
    lab: Lab,
}

impl Fixture {
    /// Starts three nodes.
    pub(crate) fn new() -> Self {
        Self::of(&[])
    }

    /// Starts a cluster with these arguments to `dynamo-node dev`.
    pub(crate) fn of(arguments: &[&str]) -> Self {
        let fixture = Self::with_any_quorum(arguments);
        let quorum = fixture.client.map().quorum;
        assert_eq!((quorum.n(), quorum.r(), quorum.w()), (3, 2, 2), "what the promises are about");
        fixture
    }

    /// Like [`Self::of`], but allows an initial replication factor other than 3.
    pub(crate) fn with_any_quorum(arguments: &[&str]) -> Self {
        let lab = Lab::on_disk();
        let cluster = lab.dev(arguments);
        let profiles = Profiles::load(Some(&lab.config_home().join("dynamo/config.toml"))).unwrap();
        let profile = profiles.get(&cluster.profile().parse().unwrap()).unwrap();
        let runtime = Runtime::new().unwrap();
        let (client, observer, administrator) = runtime.block_on(async {
            let observer = Observer::connect(&profile).await.unwrap();
            (
                Client::connect(&profile).await.unwrap(),
                observer,
                Administrator::connect(&profile).await.unwrap(),
            )
        });
        Self {
            cluster,
            runtime,
            client,
            bucket: "default".parse().unwrap(),
            administrator,
            observer,
            credentials: profile.credentials(Plane::Client).unwrap(),
            profile,
            lab,
        }
    }

    /// Starts a cluster with `lines` appended to each node's configuration. The nodes cycle through one, two
    /// and three threads and shards.
    pub(crate) fn with_config(arguments: &[&str], lines: &str) -> Self {
        let mut fixture = Self::of(arguments);
        let nodes = 1..=fixture.cluster.addresses().len();
        for n in nodes.clone() {
            fixture.cluster.kill9(n);
            let file = fixture.cluster.node(n).join("node.toml");
            let plain = fs::read_to_string(&file).unwrap();
            fs::write(&file, format!("threads = {}\n{plain}\n{lines}", (n - 1) % 3 + 1)).unwrap();
        }
        for n in nodes {
            fixture.cluster.restart(n);
        }
        fixture.await_healthy();
        fixture
    }

    /// A new client that knows only the profile's addresses.
    pub(crate) fn new_client(&self) -> Client {
        self.runtime.block_on(Client::connect(&self.profile)).unwrap()
    }

    pub(crate) fn new_clients(&self, count: usize) -> Vec<Client> {
        (0..count).map(|_| self.new_client()).collect()
    }

    /// The working directory of `dynamo-ctl`.
    pub(crate) fn home(&self) -> &Path {
        self.lab.path()
    }

    /// Runs `dynamo-ctl` as the cluster's administrator.
    pub(crate) fn ctl(&self, arguments: &[&str]) -> Output {
        self.lab.ctl(arguments)
    }

    /// The newest cluster view among the reachable nodes.
    pub(crate) fn view(&self) -> Option<ClusterView> {
        let newest = self.observer.newest_cluster(self.cluster.addresses());
        self.runtime.block_on(newest).ok().map(|(view, _)| view)
    }

    /// One node's cluster view, or `None` if it does not respond.
    pub(crate) fn view_of(&self, n: usize) -> Option<ClusterView> {
        let asked = self.observer.newest_cluster(&self.cluster.addresses()[n - 1..n]);
        self.runtime.block_on(asked).ok().map(|(view, _)| view)
    }

    /// The ring, according to any node.
    pub(crate) fn ring(&self) -> RingView {
        self.runtime.block_on(self.observer.ring_of_any(self.cluster.addresses())).unwrap()
    }

    /// A node's current transfers. Empty if it does not respond.
    pub(crate) fn transfers_at(&self, n: usize) -> Vec<Transfer> {
        let address = self.cluster.addresses()[n - 1];
        let answers = self.runtime.block_on(self.observer.transfers_of_all(&[address]));
        answers.into_iter().filter_map(|(_, answer)| answer.ok()).flatten().collect()
    }

    /// Sends SIGTERM to a node and waits for it to exit.
    pub(crate) fn stop(&self, n: usize) {
        let pid = self.cluster.pid(n);
        kill_process(Pid::from_raw(pid).unwrap(), Signal::TERM).unwrap();
        assert!(await_until(TIMEOUT, || !is_alive(pid)), "node-{n} does not stop");
    }

    /// Connects to this node only.
    pub(crate) fn node_client(&self, n: usize) -> NodeClient {
        let address = self.cluster.addresses()[n - 1];
        let bucket = self.client.map().bucket_named(&self.bucket).unwrap().0;
        self.runtime.block_on(async {
            let endpoint = Endpoint::dialer(&self.credentials, Settings::default()).unwrap();
            let connection = endpoint.dial(address, Plane::Client).await.unwrap();
            NodeClient::new(endpoint, connection, bucket)
        })
    }

    /// A node's status, or `None` if it does not respond.
    pub(crate) fn status(&self, n: usize) -> Option<NodeReport> {
        self.runtime
            .block_on(self.observer.fetch::<NodeReport>(self.cluster.addresses()[n - 1], &Query::Status))
            .ok()
    }

    /// Polls a node's status until it matches.
    pub(crate) fn await_status(&self, n: usize, what: &str, wanted: impl Fn(&NodeReport) -> bool) {
        let mut last = None;
        let succeeded = await_until(TIMEOUT, || {
            last = self.status(n);
            last.as_ref().is_some_and(&wanted)
        });
        assert!(succeeded, "not in time: {what}; node-{n} is {last:#?}");
    }

    /// Waits until a node has caught up in all its partitions.
    pub(crate) fn await_caught_up(&self, n: usize) {
        self.await_status(n, "every partition is compared", is_caught_up);
    }

    /// Waits until the other nodes see this one as up.
    pub(crate) fn await_up(&self, n: usize) {
        self.await_seen(n, |seen| seen == Liveness::Up);
    }

    /// Waits until the other nodes see this one as `at_least` or worse.
    pub(crate) fn await_unreachable(&self, n: usize, at_least: Liveness) {
        self.await_seen(n, |seen| seen >= at_least);
    }

    fn await_seen(&self, n: usize, wanted: impl Fn(Liveness) -> bool) {
        let others: Vec<usize> = NODES.into_iter().filter(|&other| other != n).collect();
        self.await_seen_by(&others, n, wanted);
    }

    /// Waits until the liveness of node `n` matches on each of `others`.
    pub(crate) fn await_seen_by(&self, others: &[usize], n: usize, wanted: impl Fn(Liveness) -> bool) {
        let node = self.id_of(n);
        for other in others {
            self.await_status(*other, &format!("how it sees node-{n} changes"), |status| {
                status.peers.iter().any(|peer| peer.node == node && wanted(peer.liveness))
            });
        }
    }

    /// Looks up a node's id by its address in the cluster map.
    pub(crate) fn id_of(&self, n: usize) -> NodeId {
        let map = self.client.map();
        let address = self.cluster.addresses()[n - 1];
        let member = map.members.iter().find(|(_, member)| member.address == address);
        *member.unwrap().0
    }

    /// Waits until each of these nodes has caught up, has no hints and stores `records` records.
    pub(crate) fn await_settled(&self, nodes: &[usize], records: usize) {
        for &n in nodes {
            self.await_status(n, &format!("{records} records, all compared, no hints"), |status| {
                let store = &status.store;
                is_caught_up(status) && store.hints == 0 && store.records == records as u64
            });
        }
    }

    /// Writes `count` keys through the client. Panics on any failure.
    pub(crate) fn write(&self, prefix: &str, count: usize) -> Dataset {
        let dataset = Dataset::of(prefix, count);
        self.runtime.block_on(dataset.write(&self.client, &self.bucket));
        dataset
    }

    /// Like [`Self::write`], with values of a few kilobytes.
    pub(crate) fn write_long(&self, prefix: &str, count: usize) -> Dataset {
        let dataset = Dataset::of_long(prefix, count);
        self.runtime.block_on(dataset.write(&self.client, &self.bucket));
        dataset
    }

    /// Asserts that the client reads every expected value within its default timeout.
    pub(crate) fn read_back(&self, dataset: &Dataset) {
        self.runtime.block_on(dataset.read_back(&self.client, &self.bucket));
    }

    /// Asserts that one node returns every expected value.
    pub(crate) fn read_back_at(&self, n: usize, dataset: &Dataset, r: u8, strict: bool) {
        let node_client = self.node_client(n);
        self.runtime.block_on(dataset.read_back_at(&node_client, r, strict));
    }
}

impl Drop for Fixture {
    /// Prints the nodes' logs after a failure, before their directory is deleted.
    #[expect(clippy::print_stderr, reason = "the test has failed, and somebody looks")]
    fn drop(&mut self) {
        if thread::panicking() {
            for n in 1..=self.cluster.addresses().len() {
                eprintln!("node-{n} has logged:\n{}", self.cluster.log(n));
            }
            eprintln!("dev has said:\n{}", self.cluster.stderr_text());
        }
    }
}

pub(crate) fn is_caught_up(status: &NodeReport) -> bool {
    status.partitions_owned > 0 && status.partitions_compared == status.partitions_owned
}
