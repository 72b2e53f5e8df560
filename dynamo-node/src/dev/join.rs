//! `dynamo-node dev --join`: runs an extra node next to a development cluster.
//!
//! It does not join the node to the ring, but prints the `dynamo-ctl` commands that do.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;

use dynamo_client::{Profile, Profiles};
use shared::id::Name;
use shared::wire::cluster::Status;

use super::args::DevArgs;
use super::children::{self, Children, Ended};
use super::error::DevError;
use super::layout::{self, Layout, NodeDir};
use super::manifest::{self, Manifest};
use super::node_file::{self, NodeOptions};
use super::report::{self, Added};
use super::zones::control::{self, Request};
use super::{StopSignals, bootstrap, certificates, own_program, profile};
use crate::config::Seed;
use crate::pid_file::{self, PidFile, Unclaimed};

/// An extra node, ready to start.
pub(super) struct Joining {
    layout: Layout,
    node: NodeDir,
    address: SocketAddr,
    profile: Profile,
    program: PathBuf,
    /// Whether the cluster lists the node as a member. A wiped node does not know this at startup.
    is_counted: bool,
    /// Prevents another `dev --join` from running the same node.
    _keeper: PidFile,
}

/// Whether a `dev --join` runs this node.
pub(super) fn is_kept(node: &NodeDir) -> bool {
    pid_file::holder(&node.keeper()).ok().flatten().is_some()
}

impl Joining {
    /// Runs until a stop signal arrives or the node exits.
    pub(super) async fn run(args: &DevArgs) -> Result<(), DevError> {
        // Install the handlers first: the default signal action would orphan the node.
        let mut told = StopSignals::listen()?;
        let joining = tokio::select! {
            prepared = Self::prepare(args) => prepared?,
            () = told.stop_wanted() => return Ok(()),
        };
        let mut children = Children::start(&joining.program, vec![joining.node.clone()])?;
        let ran = tokio::select! {
            ran = joining.stay(&mut children) => ran,
            () = told.stop_wanted() => {
                report::stopping_one(&joining.node);
                Ok(())
            }
        };
        children.stop().await;
        ran
    }

    /// Validates the arguments and creates the node's files, without starting it.
    async fn prepare(args: &DevArgs) -> Result<Self, DevError> {
        let program = own_program()?;
        let layout = Layout::of(args)?;
        let directory = || layout.directory.clone();
        let manifest =
            Manifest::read(&layout)?.ok_or_else(|| DevError::NoCluster { directory: directory() })?;
        if !layout.nodes()?.iter().any(runs) {
            return Err(DevError::NotRunning { directory: directory() });
        }
        let profile = Profiles::load(None)?.get(&layout.profile)?;
        let statuses = bootstrap::statuses(&profile, &manifest.addresses()).await;
        let (node, keeper) =
            Choice { layout: &layout, manifest: &manifest, statuses: &statuses }.make(args)?;
        certificates::make_missing_of(&layout, &node)?;
        let address = settle_file(&layout, &manifest, &node, args)?;
        if let Some(address) = node.listen().filter(|listen| !manifest::is_free(*listen)) {
            return Err(DevError::NodePortTaken { address, node: node.name() });
        }
        if manifest.zones.is_some() {
            control::ask(&layout, &Request::Attach(node.number)).await?;
        }
        let status = statuses.get(&name_of(&node)?);
        let is_counted = matches!(status, Some(Status::Joining | Status::Active | Status::Leaving));
        Ok(Self { layout, node, address, profile, program, is_counted, _keeper: keeper })
    }

    /// Reports when the node is up, then waits for it to exit, which is an error.
    async fn stay(&self, children: &mut Children) -> Result<(), DevError> {
        let is_current = profile::is_current(&self.layout)?;
        let is_member = tokio::select! {
            up = self.up() => up?,
            ended = children.next_end() => {
                let log = self.node.log();
                report::tail(&log, &children::tail(&log));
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
        Err(self.ended(children.next_end().await))
    }

    async fn up(&self) -> Result<bool, DevError> {
        bootstrap::all_listen(std::slice::from_ref(&self.node)).await?;
        Ok(bootstrap::is_member(&self.profile, self.address).await? || self.is_counted)
    }

    fn ended(&self, Ended { how, .. }: Ended) -> DevError {
        DevError::AddedEnded { node: self.node.name(), how, log: self.node.log() }
    }
}

/// Selects the node that `--join` runs.
struct Choice<'a> {
    layout: &'a Layout,
    manifest: &'a Manifest,
    /// The membership status of each node that the cluster knows.
    statuses: &'a BTreeMap<Name, Status>,
}

impl Choice<'_> {
    /// Selects the named node, or else a stopped extra node, or else a new one. Creates its directory if
    /// needed.
    fn make(&self, args: &DevArgs) -> Result<(NodeDir, PidFile), DevError> {
        if let Some(Some(name)) = &args.join {
            return self.named(name);
        }
        if !args.new {
            let added = self.layout.nodes()?.into_iter().filter(|node| node.number > self.manifest.nodes());
            for node in added.filter(|node| !self.has_left(node)) {
                if let Some(keeper) = take(&node)? {
                    return Ok((node, keeper));
                }
            }
        }
        self.another()
    }

    fn named(&self, name: &Name) -> Result<(NodeDir, PidFile), DevError> {
        let made_with = self.manifest.nodes();
        let number =
            layout::node_number(name.as_str()).filter(|number| *number > made_with).ok_or_else(|| {
                DevError::Usage(format!(
                    "cannot add `{name}`: node-1 to node-{made_with} are the initial nodes, and extra nodes \
                 start at node-{}",
                    made_with + 1
                ))
            })?;
        let node = self.layout.node(number);
        if self.has_left(&node) {
            return Err(DevError::HasLeft { node: node.name() });
        }
        layout::create_dir(&node.path)?;
        match take(&node)? {
            Some(keeper) => Ok((node, keeper)),
            None => Err(DevError::RunsAlready {
                node: node.name(),
                pid: pid_file::holder(&node.pid()).ok().flatten(),
            }),
        }
    }

    /// Creates a node with the first name that has never been used.
    fn another(&self) -> Result<(NodeDir, PidFile), DevError> {
        for number in self.manifest.nodes() + 1.. {
            let node = self.layout.node(number);
            if node.path.exists() || self.statuses.contains_key(&name_of(&node)?) {
                continue;
            }
            layout::create_dir(&node.path)?;
            // A concurrent `dev --join` may have claimed it first.
            if let Some(keeper) = take(&node)? {
                return Ok((node, keeper));
            }
        }
        Err(DevError::Usage("no unused node name is left".to_owned()))
    }

    fn has_left(&self, node: &NodeDir) -> bool {
        name_of(node).is_ok_and(|name| self.statuses.get(&name) == Some(&Status::Left))
    }
}

fn name_of(node: &NodeDir) -> Result<Name, DevError> {
    node.name().parse().map_err(|wrong: shared::id::NotAName| DevError::Usage(wrong.to_string()))
}

fn runs(node: &NodeDir) -> bool {
    pid_file::holder(&node.pid()).ok().flatten().is_some()
}

/// Locks a node for this process. Returns `None` if it is already locked or running.
fn take(node: &NodeDir) -> Result<Option<PidFile>, DevError> {
    match PidFile::claim(&node.keeper()) {
        Ok(keeper) => Ok(Some(keeper).filter(|_| !runs(node))),
        Err(error) => match error.why {
            Unclaimed::Held { .. } | Unclaimed::HeldBySomebody => Ok(None),
            Unclaimed::File(source) => Err(DevError::file("lock", &error.path)(source)),
        },
    }
}

/// Writes the node's configuration if it is missing, and returns its advertised address.
fn settle_file(
    layout: &Layout,
    manifest: &Manifest,
    node: &NodeDir,
    args: &DevArgs,
) -> Result<SocketAddr, DevError> {
    if !node.config().exists() {
        let added = layout.nodes()?.into_iter().filter_map(|node| node.address());
        let known: BTreeSet<u16> = added.chain(manifest.addresses()).map(|address| address.port()).collect();
        let address = SocketAddr::from(([127, 0, 0, 1], manifest.another_port(&known)?));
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

    fn stage(home: &std::path::Path) -> (Layout, Manifest) {
        let args = DevArgs {
            dir: Some(home.join("dev")),
            base_port: Some(0),
            partitions: Some(shared::token::Partitions::new(16).unwrap()),
            ..DevArgs::default()
        };
        let layout = Layout::of(&args).unwrap();
        layout.prepare().unwrap();
        let manifest = Manifest::load_or_new(&layout, &args).unwrap();
        manifest.write(&layout).unwrap();
        (layout, manifest)
    }

    fn asking(join: Option<&str>, new: bool) -> DevArgs {
        DevArgs { join: Some(join.map(|name| name.parse().unwrap())), new, ..DevArgs::default() }
    }

    #[test]
    fn a_stopped_node_is_taken_up_before_a_new_one_is_made() {
        let home = tempfile::tempdir().unwrap();
        let (layout, manifest) = stage(home.path());
        let statuses = BTreeMap::new();
        let choose = |join, new| {
            let choice = Choice { layout: &layout, manifest: &manifest, statuses: &statuses };
            choice.make(&asking(join, new)).map(|(node, keeper)| (node.number, keeper))
        };
        let (four, runs) = choose(None, false).unwrap();
        let (five, also_runs) = choose(None, false).unwrap();
        assert_eq!((four, five), (4, 5));
        let refused = choose(Some("node-4"), false).unwrap_err();
        assert!(matches!(refused, DevError::RunsAlready { .. }), "{refused}");
        drop(runs);
        assert_eq!(choose(None, true).unwrap().0, 6, "new is new");
        assert_eq!(choose(None, false).unwrap().0, 4);
        assert_eq!(choose(Some("node-9"), false).unwrap().0, 9);
        drop(also_runs);
        for name in ["node-3", "node-0", "four", "node-04"] {
            let refused = choose(Some(name), false).unwrap_err().to_string();
            assert!(refused.contains("node-1 to node-3"), "{refused}");
        }
    }

    #[test]
    fn names_that_the_cluster_knows_are_not_given_again_and_who_has_left_stays_away() {
        let home = tempfile::tempdir().unwrap();
        let (layout, manifest) = stage(home.path());
        let known = [("node-4", Status::Left), ("node-5", Status::Active)];
        let statuses = known.map(|(name, status)| (name.parse().unwrap(), status)).into();
        layout::create_dir(&layout.node(4).path).unwrap();
        let choice = Choice { layout: &layout, manifest: &manifest, statuses: &statuses };
        assert_eq!(choice.make(&asking(None, false)).unwrap().0.number, 6);
        let refused = choice.make(&asking(Some("node-4"), false)).err().unwrap();
        assert!(matches!(refused, DevError::HasLeft { .. }), "{refused}");
    }

    #[test]
    fn a_zone_is_written_once_and_not_changed_in_passing() {
        let home = tempfile::tempdir().unwrap();
        let (layout, manifest) = stage(home.path());
        let node = layout.node(4);
        layout::create_dir(&node.path).unwrap();
        let in_zone = |zone: &str| DevArgs { zone: Some(zone.parse().unwrap()), ..DevArgs::default() };
        let address = settle_file(&layout, &manifest, &node, &in_zone("b")).unwrap();
        assert!(!manifest.addresses().contains(&address));
        assert_eq!(settle_file(&layout, &manifest, &node, &in_zone("b")).unwrap(), address);
        assert_eq!(settle_file(&layout, &manifest, &node, &DevArgs::default()).unwrap(), address);
        let refused = settle_file(&layout, &manifest, &node, &in_zone("c")).unwrap_err().to_string();
        assert!(refused.contains("created in zone `b`"), "{refused}");
        let config = node.read_config().unwrap();
        let seeds: Vec<_> = manifest.addresses().into_iter().map(Seed::from).collect();
        assert_eq!(config.seeds, seeds);
    }
}
