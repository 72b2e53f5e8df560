//! `dynamo-node dev --join`: runs an extra node next to a development cluster.
//!
//! It does not join the node to the ring, but prints the `dynamo-ctl` commands that do.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;

use dynamo_client::{Profile, Profiles};
use dynamo_types::id::Name;
use dynamo_types::wire::cluster::Status;

use super::args::DevArgs;
use super::children::{Children, NodeExit};
use super::error::DevError;
use super::layout::{self, Layout, NodeDir, parse_name};
use super::manifest::{self, Manifest};
use super::node_file::{self, NodeOptions};
use super::report::{self, Added};
use super::zones::control::{self, Request};
use super::{StopSignals, bootstrap, certificates, current_executable, profile};
use crate::config::Seed;
use crate::daemon::pid_file::{self, ClaimFailure, PidFile};

/// An extra node, ready to start.
pub(super) struct Joining {
    layout: Layout,
    node: NodeDir,
    address: SocketAddr,
    profile: Profile,
    program: PathBuf,
    /// Whether the cluster lists the node as a member. A wiped node does not know this at startup.
    is_known_member: bool,
    /// Prevents another `dev --join` from running the same node.
    _supervisor_lock: PidFile,
}

/// Whether a `dev --join` runs this node.
pub(super) fn is_supervised(node: &NodeDir) -> bool {
    pid_file::holder(&node.supervisor_lock()).ok().flatten().is_some()
}

impl Joining {
    /// Runs until a stop signal arrives or the node exits.
    pub(super) async fn run(args: &DevArgs) -> Result<(), DevError> {
        // Install the handlers first: the default signal action would orphan the node.
        let mut signals = StopSignals::listen()?;
        let joining = tokio::select! {
            prepared = Self::prepare(args) => prepared?,
            () = signals.recv() => return Ok(()),
        };
        let mut children = Children::start(&joining.program, vec![joining.node.clone()])?;
        let result = tokio::select! {
            result = joining.supervise(&mut children) => result,
            () = signals.recv() => {
                report::stopping_one(&joining.node);
                Ok(())
            }
        };
        children.stop().await;
        result
    }

    /// Validates the arguments and creates the node's files, without starting it.
    async fn prepare(args: &DevArgs) -> Result<Self, DevError> {
        let program = current_executable()?;
        let layout = Layout::of(args)?;
        let directory = || layout.directory.clone();
        let manifest =
            Manifest::read(&layout)?.ok_or_else(|| DevError::NoCluster { directory: directory() })?;
        let mut running = layout.nodes()?;
        running.retain(|node| node.running_pid().is_some());
        if running.is_empty() {
            return Err(DevError::NotRunning { directory: directory() });
        }
        let profile = Profiles::load(None)?.get(&layout.profile)?;
        let addresses: Vec<_> = running.iter().filter_map(NodeDir::address).collect();
        let statuses = bootstrap::statuses(&profile, &addresses).await;
        let (node, supervisor_lock) =
            NodeSelector { layout: &layout, manifest: &manifest, statuses: &statuses }.select(args)?;
        certificates::create_missing_for_node(&layout, &node)?;
        let address = ensure_config(&layout, &manifest, &node, args)?;
        if let Some(address) = node.listen().filter(|listen| !manifest::is_free(*listen)) {
            return Err(DevError::NodePortTaken { address, node: node.name() });
        }
        if manifest.zones.is_some() {
            control::call(&layout, &Request::Attach(node.number)).await?;
        }
        let status = statuses.get(&parse_name(&node.name())?);
        let is_known_member = matches!(status, Some(Status::Joining | Status::Active | Status::Leaving));
        Ok(Self {
            layout,
            node,
            address,
            profile,
            program,
            is_known_member,
            _supervisor_lock: supervisor_lock,
        })
    }

    /// Reports when the node is up, then waits for it to exit, which is an error.
    async fn supervise(&self, children: &mut Children) -> Result<(), DevError> {
        let is_current = profile::is_current(&self.layout)?;
        let is_member = tokio::select! {
            is_member = self.wait_until_up() => is_member?,
            ended = children.next_exit() => {
                report::tail(&self.node.log());
                return Err(self.ended(ended));
            }
        };
        report::added(&Added {
            layout: &self.layout,
            node: &self.node,
            address: self.address,
            is_member,
            is_current,
            program: &self.program,
        });
        Err(self.ended(children.next_exit().await))
    }

    async fn wait_until_up(&self) -> Result<bool, DevError> {
        bootstrap::wait_until_listening(std::slice::from_ref(&self.node)).await?;
        Ok(bootstrap::is_member(&self.profile, self.address).await? || self.is_known_member)
    }

    fn ended(&self, NodeExit { how, .. }: NodeExit) -> DevError {
        DevError::ExtraNodeExited { node: self.node.name(), how, log: self.node.log() }
    }
}

/// Selects the node that `--join` runs.
struct NodeSelector<'a> {
    layout: &'a Layout,
    manifest: &'a Manifest,
    /// The membership status of each node that the cluster knows.
    statuses: &'a BTreeMap<Name, Status>,
}

impl NodeSelector<'_> {
    /// Selects the named node, or else a stopped extra node, or else a new one. Creates its directory if
    /// needed.
    fn select(&self, args: &DevArgs) -> Result<(NodeDir, PidFile), DevError> {
        if let Some(Some(name)) = &args.join {
            return self.named(name);
        }
        if !args.new {
            let added = self.layout.nodes()?.into_iter().filter(|node| node.number > self.manifest.nodes());
            for node in added.filter(|node| !self.has_left(node)) {
                if let Some(supervisor_lock) = try_claim(&node)? {
                    return Ok((node, supervisor_lock));
                }
            }
        }
        self.create_next()
    }

    fn named(&self, name: &Name) -> Result<(NodeDir, PidFile), DevError> {
        let initial_nodes = self.manifest.nodes();
        let number =
            layout::node_number(name.as_str()).filter(|number| *number > initial_nodes).ok_or_else(|| {
                DevError::Usage(format!(
                    "cannot add `{name}`: node-1 to node-{initial_nodes} are the initial nodes, and extra nodes \
                 start at node-{}",
                    initial_nodes + 1
                ))
            })?;
        let node = self.layout.node(number);
        if self.has_left(&node) {
            return Err(DevError::HasLeft { node: node.name() });
        }
        layout::create_dir(&node.path)?;
        match try_claim(&node)? {
            Some(supervisor_lock) => Ok((node, supervisor_lock)),
            None => Err(DevError::NodeRunning { node: node.name(), pid: node.running_pid() }),
        }
    }

    /// Creates a node with the first name that has never been used.
    fn create_next(&self) -> Result<(NodeDir, PidFile), DevError> {
        for number in self.manifest.nodes() + 1.. {
            let node = self.layout.node(number);
            if node.path.exists() || self.statuses.contains_key(&parse_name(&node.name())?) {
                continue;
            }
            layout::create_dir(&node.path)?;
            // A concurrent `dev --join` may have claimed it first.
            if let Some(supervisor_lock) = try_claim(&node)? {
                return Ok((node, supervisor_lock));
            }
        }
        Err(DevError::Usage("no unused node name is left".to_owned()))
    }

    fn has_left(&self, node: &NodeDir) -> bool {
        parse_name(&node.name()).is_ok_and(|name| self.statuses.get(&name) == Some(&Status::Left))
    }
}

/// Locks a node for this process. Returns `None` if it is already locked or running.
fn try_claim(node: &NodeDir) -> Result<Option<PidFile>, DevError> {
    match PidFile::claim(&node.supervisor_lock()) {
        Ok(supervisor_lock) if node.running_pid().is_none() => Ok(Some(supervisor_lock)),
        Ok(_) => Ok(None),
        Err(error) => match error.why {
            ClaimFailure::Held { .. } | ClaimFailure::HeldByUnknown => Ok(None),
            ClaimFailure::File(source) => Err(DevError::file("lock", &error.path)(source)),
        },
    }
}

/// Writes the node's configuration if it is missing, and returns its advertised address.
fn ensure_config(
    layout: &Layout,
    manifest: &Manifest,
    node: &NodeDir,
    args: &DevArgs,
) -> Result<SocketAddr, DevError> {
    if !node.config().exists() {
        let added = layout.nodes()?.into_iter().filter_map(|node| node.address());
        let known: BTreeSet<u16> = added.chain(manifest.addresses()).map(|address| address.port()).collect();
        let address = SocketAddr::from(([127, 0, 0, 1], manifest.extra_node_port(&known)?));
        let seeds = manifest.addresses().into_iter().map(Seed::from).collect();
        let zone = args.zone.clone().or_else(|| manifest.zone_of(node.number));
        let options = NodeOptions { seeds, zone, is_relayed: manifest.zones.is_some() };
        node_file::write_missing(layout, node, address, options)?;
    }
    let config = node.read_config()?;
    match &args.zone {
        Some(zone) if *zone != config.zone => Err(DevError::Usage(format!(
            "{} was created in zone `{}`, which conflicts with --zone {zone}; see {}",
            node.name(),
            config.zone,
            node.config().display()
        ))),
        _ => Ok(node.address().unwrap_or(config.listen)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fixture(home: &std::path::Path) -> (Layout, Manifest) {
        let args = DevArgs {
            dir: Some(home.join("dev")),
            base_port: Some(0),
            partitions: Some(dynamo_types::token::Partitions::new(16).unwrap()),
            ..DevArgs::default()
        };
        let layout = Layout::of(&args).unwrap();
        layout.prepare().unwrap();
        let manifest = Manifest::load_or_new(&layout, &args).unwrap();
        manifest.write(&layout).unwrap();
        (layout, manifest)
    }

    fn join_args(join: Option<&str>, new: bool) -> DevArgs {
        DevArgs { join: Some(join.map(|name| name.parse().unwrap())), new, ..DevArgs::default() }
    }

    #[test]
    fn join_prefers_a_stopped_node() {
        let home = tempfile::tempdir().unwrap();
        let (layout, manifest) = fixture(home.path());
        let statuses = BTreeMap::new();
        let choose = |join, new| {
            let selector = NodeSelector { layout: &layout, manifest: &manifest, statuses: &statuses };
            selector
                .select(&join_args(join, new))
                .map(|(node, supervisor_lock)| (node.number, supervisor_lock))
        };
        let (four, lock_four) = choose(None, false).unwrap();
        let (five, lock_five) = choose(None, false).unwrap();
        assert_eq!((four, five), (4, 5));
        let refused = choose(Some("node-4"), false).unwrap_err();
        assert!(matches!(refused, DevError::NodeRunning { .. }), "{refused}");
        drop(lock_four);
        assert_eq!(choose(None, true).unwrap().0, 6, "new is new");
        assert_eq!(choose(None, false).unwrap().0, 4);
        assert_eq!(choose(Some("node-9"), false).unwrap().0, 9);
        drop(lock_five);
        for name in ["node-3", "node-0", "four", "node-04"] {
            let refused = choose(Some(name), false).unwrap_err().to_string();
            assert!(refused.contains("node-1 to node-3"), "{refused}");
        }
    }

    #[test]
    fn member_names_are_never_reused() {
        let home = tempfile::tempdir().unwrap();
        let (layout, manifest) = fixture(home.path());
        let known = [("node-4", Status::Left), ("node-5", Status::Active)];
        let statuses = known.map(|(name, status)| (name.parse().unwrap(), status)).into();
        layout::create_dir(&layout.node(4).path).unwrap();
        let selector = NodeSelector { layout: &layout, manifest: &manifest, statuses: &statuses };
        assert_eq!(selector.select(&join_args(None, false)).unwrap().0.number, 6);
        let refused = selector.select(&join_args(Some("node-4"), false)).err().unwrap();
        assert!(matches!(refused, DevError::HasLeft { .. }), "{refused}");
    }

    #[test]
    fn join_cannot_change_a_saved_zone() {
        let home = tempfile::tempdir().unwrap();
        let (layout, manifest) = fixture(home.path());
        let node = layout.node(4);
        layout::create_dir(&node.path).unwrap();
        let in_zone = |zone: &str| DevArgs { zone: Some(zone.parse().unwrap()), ..DevArgs::default() };
        let address = ensure_config(&layout, &manifest, &node, &in_zone("b")).unwrap();
        assert!(!manifest.addresses().contains(&address));
        assert_eq!(ensure_config(&layout, &manifest, &node, &in_zone("b")).unwrap(), address);
        assert_eq!(ensure_config(&layout, &manifest, &node, &DevArgs::default()).unwrap(), address);
        let refused = ensure_config(&layout, &manifest, &node, &in_zone("c")).unwrap_err().to_string();
        assert!(refused.contains("created in zone `b`"), "{refused}");
        let config = node.read_config().unwrap();
        let seeds: Vec<_> = manifest.addresses().into_iter().map(Seed::from).collect();
        assert_eq!(config.seeds, seeds);
    }
}
