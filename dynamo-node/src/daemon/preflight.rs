//! The checks behind `dynamo-node check`, `dynamo-ctl doctor` and `node restart`. They change nothing, and
//! work while the node is running.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::time::UNIX_EPOCH;

use dynamo_transport::{Credentials, LinkError};
use dynamo_types::id::NodeId;
use dynamo_types::wire::node::{ConfigurationReport, Setting};
use dynamo_types::wire::observed::checkup::StartCheck;
use rustix::fs::{Access, access};
use rustix::io::Errno;

use crate::audit;
use crate::config::Config;
use crate::daemon::fatal::FatalError;
use crate::daemon::host::{data_disk, resources};
use crate::daemon::pid_file::{ClaimError, ClaimFailure};
use crate::daemon::reload;
use crate::daemon::{StartError, advertised, credentials, fallback};
use crate::gateway::GatewayTls;
use crate::store::{self, OpenError};

/// The credentials and address that the node would start with.
pub(crate) struct Checked {
    pub(crate) credentials: Credentials,
    pub(crate) gateway: GatewayTls,
    pub(crate) advertised: SocketAddr,
}

/// Fails with the same error as startup would, and if the advertised name does not resolve.
pub(crate) fn check(config: &Config) -> Result<Checked, FatalError> {
    let (credentials, node) = credentials(&config.tls)?;
    check_with(config, credentials, node)
}

/// Checks the current files of this process, which was started with `running` and last read `loaded`. `recorded`
/// is its address in the cluster metadata.
pub(crate) fn check_restart(
    running: &Config,
    loaded: &ConfigurationReport,
    recorded: Option<SocketAddr>,
) -> StartCheck {
    let config = if reload::is_rereadable(running) { reload::reread(running) } else { Ok(running.clone()) };
    let edited = config.as_ref().map_or_default(|config| edited(config, loaded));
    let own = running.gateway.addresses().chain(running.http.listen).chain([running.listen]);
    let own: Vec<u16> = own.map(|address| address.port()).collect();
    let checked = config.and_then(|config| {
        let (credentials, node) = credentials(&config.tls)?;
        check_holding(&config, credentials, node, recorded, |address| own.contains(&address.port()))
    });
    let (error, hint) = checked.err().map(|error| (error.cause, error.hint)).unzip();
    StartCheck {
        error,
        hint,
        edited,
        modified_ms: running.file.as_deref().and_then(modified_ms),
        host: resources::problems(running),
    }
}

/// The settings of `file` that the node has not read yet.
fn edited(file: &Config, loaded: &ConfigurationReport) -> Vec<String> {
    let mut values = file.values();
    let mut edited = Vec::new();
    for Setting { name, value, pending, .. } in &loaded.settings {
        // The command line or the environment may override the log level.
        if values.remove(name).unwrap_or_default() != *pending.as_ref().unwrap_or(value)
            && name != "log.level"
        {
            edited.push(name.clone());
        }
    }
    edited.extend(values.into_keys());
    edited
}

fn modified_ms(file: &Path) -> Option<u64> {
    let modified = file.metadata().ok().filter(fs::Metadata::is_file)?.modified().ok()?;
    modified.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

/// Like [`check`], with credentials that are not on disk yet.
pub(crate) fn check_with(
    config: &Config,
    credentials: Credentials,
    node: NodeId,
) -> Result<Checked, FatalError> {
    let is_running = store::holder(&config.data_dir).is_some();
    check_holding(config, credentials, node, None, |_| is_running)
}

/// `is_own` tells whether the running node holds an address, which is then free after a restart.
fn check_holding(
    config: &Config,
    credentials: Credentials,
    node: NodeId,
    recorded: Option<SocketAddr>,
    is_own: impl Fn(SocketAddr) -> bool,
) -> Result<Checked, FatalError> {
    let gateway = GatewayTls::read(&config.gateway, &credentials).map_err(StartError::GatewayCertificate)?;
    let name = config.advertise.as_ref();
    let advertised = advertised(name, config.listen)
        .or_else(|error| name.and_then(|name| fallback(name, config.listen, recorded)).ok_or(error))?;
    let is_free = |address, bound: io::Result<()>| match bound {
        Err(error) if is_own(address) && error.kind() == ErrorKind::AddrInUse => Ok(()),
        bound => bound,
    };
    let addr = config.listen;
    is_free(addr, UdpSocket::bind(addr).map(drop)).map_err(|error| {
        StartError::Address(match error.kind() {
            ErrorKind::AddrInUse => LinkError::AddressInUse { addr },
            _ => LinkError::CannotBind { addr, reason: error.to_string() },
        })
    })?;
    if let Some(address) = config.http.listen {
        let bound = |address: SocketAddr| TcpListener::bind(address).map(drop);
        is_free(address, bound(address)).map_err(|source| StartError::Http { address, source })?;
    }
    let mut taken = Vec::from_iter(config.http.listen);
    for address in
        config.gateway.addresses().filter(|address| !config.gateway.optional && address.port() != 0)
    {
        if taken.contains(&address) {
            let source = io::Error::other("another port of this node has the same address");
            return Err(StartError::Gateway { address, source }.into());
        }
        taken.push(address);
        is_free(address, TcpListener::bind(address).map(drop))
            .map_err(|source| StartError::Gateway { address, source })?;
    }
    data_disk::check(config)?;
    let dir = &config.data_dir;
    check_writable(dir).map_err(|source| StartError::Store(OpenError::Io { path: dir.clone(), source }))?;
    check_files(dir)?;
    store::check(dir, credentials.identity().cluster, node).map_err(StartError::Store)?;
    if let Some(file) = &config.pid_file {
        let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        access(dir, Access::WRITE_OK | Access::EXEC_OK)
            .map_err(|error| ClaimError { path: file.clone(), why: ClaimFailure::File(error.into()) })?;
    }
    Ok(Checked { credentials, gateway, advertised })
}

/// A running node keeps its files open, and so does not notice when they change owner or mode.
fn check_files(dir: &Path) -> Result<(), FatalError> {
    let writable = Access::READ_OK | Access::WRITE_OK;
    let mut pending = vec![(dir.join("LOCK"), writable), (audit::active_file(dir), writable)];
    pending.extend(["FORMAT", "BOOT", "WITNESS", "db"].map(|name| (dir.join(name), Access::READ_OK)));
    while let Some((path, mut needed)) = pending.pop() {
        if path.is_dir()
            || path.ends_with("db/lock")
            || path.extension().is_some_and(|extension| extension == "jnl")
        {
            needed = writable;
        }
        // Compactions delete files at any time, and startup creates or recovers those that are missing.
        if let Some(error) = access(&path, needed).err().filter(|error| *error != Errno::NOENT) {
            let error = StartError::Store(OpenError::Io { path, source: error.into() });
            let hint = format!("check the owner and mode of the other files in {} too", dir.display());
            return Err(FatalError { hint, ..error.into() });
        }
        let entries = fs::read_dir(&path).into_iter().flatten().flatten();
        let own = entries.filter(|entry| entry.file_name() != "lost+found" && !entry.path().is_symlink());
        pending.extend(own.map(|entry| (entry.path(), Access::READ_OK)));
    }
    Ok(())
}

/// Checks that a directory is writable, or can be created.
fn check_writable(dir: &Path) -> io::Result<()> {
    match fs::metadata(dir) {
        Ok(found) if !found.is_dir() => Err(ErrorKind::NotADirectory.into()),
        // Root passes the check below even in /proc.
        Ok(_)
            if cfg!(target_os = "linux")
                && ["/proc", "/sys"].iter().any(|kernel| dir.starts_with(kernel)) =>
        {
            Err(ErrorKind::ReadOnlyFilesystem.into())
        }
        Ok(_) => Ok(access(dir, Access::WRITE_OK | Access::EXEC_OK)?),
        Err(error) if error.kind() == ErrorKind::NotFound => match dir.parent() {
            Some(parent) if parent.as_os_str().is_empty() => check_writable(Path::new(".")),
            Some(parent) => check_writable(parent),
            None => Err(error),
        },
        Err(error) => Err(error),
    }
}
