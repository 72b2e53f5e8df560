//! `dynamo-node dev`: a cluster on one machine, for development and tests.
//!
//! Each node is an ordinary `dynamo-node run` process with its own configuration and certificate.
//!
//! | module | purpose |
//! |---|---|
//! | `args` | command-line arguments |
//! | `layout` | the directory layout |
//! | `manifest` | settings saved between starts |
//! | `certificates` | the CA and certificates |
//! | `node_file` | each node's configuration |
//! | `children` | the node processes |
//! | `join` | extra nodes |
//! | `zones` | latency, bandwidth, loss and cuts between zones |
//! | `bootstrap` | creates the cluster and waits until it is ready |
//! | `profile` | the profile for the tools |
//! | `report`, `error` | output and errors |

mod args;
mod bootstrap;
mod certificates;
mod children;
mod error;
mod join;
mod layout;
mod manifest;
mod node_file;
mod profile;
mod report;
mod zones;

use std::env;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use dynamo_client::Profiles;
use tokio::signal::unix::{Signal, SignalKind, signal};

pub use args::{DevArgs, ZoneCommand};
use children::Children;
use error::DevError;
use join::Joining;
use layout::{Layout, NodeDir};
use manifest::Manifest;
use node_file::NodeOptions;
use report::Ready;
use zones::Network;

use crate::daemon::fatal::FatalError;
use crate::daemon::pid_file::{self, ClaimError, ClaimFailure, PidFile};

/// Runs a cluster or an extra node until a stop signal, or runs a subcommand against a running cluster.
pub fn run(args: &DevArgs) -> Result<(), FatalError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|source| DevError::System { verb: "start threads", source })?;
    if let Some(command) = &args.command {
        let done = runtime.block_on(zones::command::run(args, command));
        return done.map_err(|error| error.into_fatal("cannot control the zones of the development cluster"));
    }
    if args.join.is_some() {
        let added = runtime.block_on(Joining::run(args));
        return added.map_err(|error| error.into_fatal("cannot run the extra node"));
    }
    Ok(runtime.block_on(Dev::run(args))?)
}

/// A development cluster whose directory this process has locked.
struct Dev {
    layout: Layout,
    manifest: Manifest,
    program: PathBuf,
    /// The flags that select this cluster.
    selection: String,
    /// The initial nodes, and the extra nodes that no `dev --join` is running.
    nodes: Vec<NodeDir>,
    /// Excludes other `dev` processes from the directory.
    _lock: PidFile,
}

impl Dev {
    async fn run(args: &DevArgs) -> Result<(), DevError> {
        // Install the handlers first: the default signal action would orphan the nodes.
        let mut signals = StopSignals::listen()?;
        let dev = Self::prepare(args)?;
        let (network, mut children) = dev.start().await?;
        let served = dev.serve(network.as_deref(), &mut children, &mut signals).await;
        report::stopping();
        children.stop().await;
        served
    }

    /// Validates the arguments and creates the cluster's files, without starting any node.
    fn prepare(args: &DevArgs) -> Result<Self, DevError> {
        let program = current_executable()?;
        let layout = Layout::of(args)?;
        profile::check(&layout)?;
        let lock = claim(&layout, args.clean)?;
        let manifest = if args.clean {
            // Invalid arguments must not cost the old cluster its data.
            let manifest = Manifest::from_args(&layout, args)?;
            layout.clean()?;
            manifest
        } else {
            Manifest::load_or_new(&layout, args)?
        };
        manifest.write(&layout)?;
        certificates::create_missing(&layout, manifest.nodes())?;
        for (number, address) in (1..).zip(manifest.addresses()) {
            let zone = manifest.zone_of(number);
            let is_relayed = manifest.zones.is_some();
            let options = NodeOptions { seeds: Vec::new(), zone, is_relayed };
            node_file::write_missing(&layout, &layout.node(number), address, options)?;
        }
        let mut nodes = layout.nodes()?;
        nodes.retain(|node| {
            node.number <= manifest.nodes() || (node.config().exists() && !join::is_supervised(node))
        });
        let selection = report::selection(args, &layout);
        Ok(Self { layout, manifest, program, selection, nodes, _lock: lock })
    }

    async fn start(&self) -> Result<(Option<Arc<Network>>, Children), DevError> {
        let mut addresses = self.addresses();
        addresses.extend(self.nodes.iter().filter_map(NodeDir::listen));
        let taken = if children::stop_orphans(&self.nodes).await {
            children::await_free(&addresses).await
        } else {
            addresses.into_iter().find(|address| !manifest::is_free(*address))
        };
        if let Some(address) = taken {
            return Err(DevError::PortTaken { address });
        }
        let network =
            self.manifest.zones.map(|_| Network::start(&self.layout, self.manifest.link())).transpose()?;
        Ok((network, Children::start(&self.program, self.nodes.clone())?))
    }

    /// Bootstraps the cluster, then reports node exits until a stop signal arrives.
    async fn serve(
        &self,
        network: Option<&Network>,
        children: &mut Children,
        signals: &mut StopSignals,
    ) -> Result<(), DevError> {
        let addresses = self.addresses();
        let is_current = profile::write(&self.layout, &addresses)?;
        let profile = Profiles::load(None)?.get(&self.layout.profile)?;
        tokio::select! {
            ready = bootstrap::bootstrap(&self.manifest, &self.nodes, &profile) => ready?,
            exit = children.next_exit() => {
                let log = self.layout.node(exit.number).log();
                report::tail(&log);
                return Err(DevError::NodeExited { number: exit.number, how: exit.how, log });
            }
            () = signals.recv() => return Ok(()),
        }
        report::ready(&Ready {
            layout: &self.layout,
            addresses: &addresses,
            is_current,
            program: &self.program,
            pids: &children.pids(),
            selection: &self.selection,
            zones: network.map(Network::state),
        });
        loop {
            tokio::select! {
                ended = children.next_exit() => {
                    report::ended(&ended, &self.layout.node(ended.number), &self.program);
                }
                () = signals.recv() => return Ok(()),
            }
        }
    }

    /// The advertised addresses of the nodes, initial nodes first.
    fn addresses(&self) -> Vec<SocketAddr> {
        let added = self.nodes.iter().filter(|node| node.number > self.manifest.nodes());
        self.manifest.addresses().into_iter().chain(added.filter_map(NodeDir::address)).collect()
    }
}

fn current_executable() -> Result<PathBuf, DevError> {
    env::current_exe().map_err(|source| DevError::System { verb: "locate this executable", source })
}

/// Locks the directory, creating it if needed.
fn claim(layout: &Layout, is_cleaned_next: bool) -> Result<PidFile, DevError> {
    if !is_cleaned_next {
        layout.prepare()?;
    } else if !layout.directory.exists() {
        layout::create_dir(&layout.directory)?;
    }
    let path = layout.lock();
    PidFile::claim(&path).map_err(|ClaimError { why, .. }| match why {
        ClaimFailure::Held { pid } => running(layout, Some(pid)),
        ClaimFailure::HeldByUnknown => running(layout, pid_file::holder(&path).ok().flatten()),
        ClaimFailure::File(source) => DevError::file("lock", Path::new(&path))(source),
    })
}

fn running(layout: &Layout, pid: Option<pid_file::Pid>) -> DevError {
    DevError::Running {
        pid: pid.unwrap_or_default(),
        directory: layout.directory.clone(),
        profile: layout.profile.to_string(),
    }
}

/// Handlers for SIGINT, SIGTERM and SIGHUP.
struct StopSignals {
    signals: [Signal; 3],
}

impl StopSignals {
    fn listen() -> Result<Self, DevError> {
        let listen = |kind| {
            signal(kind).map_err(|source| DevError::System { verb: "install signal handlers", source })
        };
        let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
        let [interrupt, terminate, hangup] = kinds.map(listen);
        Ok(Self { signals: [interrupt?, terminate?, hangup?] })
    }

    /// Waits for a stop signal. Cancel-safe.
    async fn recv(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.signals;
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    }
}
