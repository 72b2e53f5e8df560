//! Nodes that size themselves like production nodes, on an emulated machine.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use dynamo_testkit::machine::Machine;
use tempfile::TempDir;

use crate::BoxError;
use crate::cost::Cost;
use crate::options::Locations;
use crate::report::print_error;
use crate::system::dev::{DevCluster, JOB_TIMEOUT};

/// Methods without a node's number concern the first node.
pub(crate) struct Rig {
    pub(crate) cluster: DevCluster,
    pub(super) redis: SocketAddr,
    /// Environment variables for later starts. The last value of a name counts.
    pub(crate) settings: Vec<(&'static str, u64)>,
    _directory: TempDir,
}

pub(super) const CACHE_BYTES: &str = "DYNAMO_NODE_STORE_CACHE_BYTES";

impl Rig {
    /// Creates a cluster and leaves it stopped.
    pub(super) async fn new(locations: &Locations, nodes: usize, partitions: u32) -> Result<Self, BoxError> {
        Self::of_build(&locations.programs()?, locations, nodes, partitions).await
    }

    /// Like [`Self::new`], with the programs in this directory.
    pub(crate) async fn of_build(
        programs: &Path,
        locations: &Locations,
        nodes: usize,
        partitions: u32,
    ) -> Result<Self, BoxError> {
        let directory = locations.scratch()?;
        let arguments = ["--nodes", &nodes.to_string(), "--partitions", &partitions.to_string()];
        let mut cluster = DevCluster::start(programs, directory.path(), &arguments).await?;
        cluster.stop();
        // This file keeps the nodes small.
        fs::remove_file(cluster.path(1, "../dev.toml"))?;
        let [_, redis] = cluster.gateways(1)?;
        Ok(Self { cluster, redis, settings: vec![(CACHE_BYTES, 128 << 20)], _directory: directory })
    }

    /// Shortens the grace period of tombstones, to more than 5 s.
    pub(super) fn reap_after(&mut self, ms: u64) {
        self.settings.extend([
            ("DYNAMO_NODE_CORE_REQUEST_TIMEOUT_MAX_MS", 5000),
            ("DYNAMO_NODE_CORE_REAP_AFTER_MS", ms),
        ]);
    }

    /// Starts or restarts a node. About a second later, it flushes what it has replayed.
    pub(crate) async fn start(&mut self, node: usize, machine: Machine) -> Result<(), BoxError> {
        self.cluster.stop_node(node);
        let mut environment = machine.environment(&self.cluster.home)?;
        environment.extend(self.settings.iter().map(|(name, value)| (*name, value.to_string())));
        self.cluster.start_node_with(node, environment).await?;
        // The node reports that it is ready before it opens this port.
        let [_, redis] = self.cluster.gateways(node)?;
        let open = async {
            while tokio::net::TcpStream::connect(redis).await.is_err() {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        tokio::time::timeout(Duration::from_mins(1), open)
            .await
            .map_err(|_| "the Redis port stays closed".into())
    }

    /// Starts all nodes, the first on this machine, and waits until the cluster is healthy.
    pub(super) async fn start_all(&mut self, first: Machine) -> Result<(), BoxError> {
        for node in 1..=self.cluster.profile.addresses.len() {
            self.start(node, if node == 1 { first } else { Machine::default() }).await?;
        }
        self.await_health().await
    }

    pub(crate) async fn await_health(&self) -> Result<(), BoxError> {
        self.cluster.await_status(Duration::from_millis(200), r#".health == "healthy""#).await
    }

    pub(super) fn cost(&self) -> Result<Cost, BoxError> {
        Ok(Cost::of(&[self.cluster.pid(1)?]))
    }

    /// Waits until background work no longer uses the disk.
    pub(super) async fn settle(&self) -> Result<(), BoxError> {
        for _ in 0..JOB_TIMEOUT.as_secs() / 2 {
            let before = self.cost()?;
            tokio::time::sleep(Duration::from_secs(2)).await;
            let used = self.cost()?.since(before);
            if used.read_bytes + used.written_bytes < 256 * 1024 {
                return Ok(());
            }
        }
        print_error("the node is still busy, so the next figures include background work");
        Ok(())
    }

    /// The files below a directory of the node, with the disk space of each.
    pub(super) fn files(&self, directory: &str) -> Vec<(PathBuf, u64)> {
        files(&self.cluster.path(1, directory))
    }

    pub(super) fn table_bytes(&self) -> u64 {
        self.files("data/db/keyspaces").iter().map(|(_, bytes)| bytes).sum()
    }
}

/// Skips what compaction deletes meanwhile.
fn files(path: &Path) -> Vec<(PathBuf, u64)> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| files(&entry.path())).collect(),
        Err(_) => path.metadata().iter().map(|about| (path.to_owned(), about.blocks() * 512)).collect(),
    }
}
