//! The checks behind `dynamo-node check` and `dynamo-ctl node restart`. They change nothing, and work while the node is running.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::Path;

use dynamo_transport::{Credentials, LinkError};
use rustix::fs::{Access, access};
use shared::id::NodeId;

use crate::config::Config;
use crate::daemon::{StartError, advertised, credentials};
use crate::fatal::FatalError;
use crate::gateway::GatewayTls;
use crate::pid_file::{ClaimError, ClaimFailure};
use crate::reload;
use crate::store::{self, OpenError};

/// The credentials and address that the node would start with.
pub(crate) struct Checked {
    pub(crate) credentials: Credentials,
    pub(crate) gateway: GatewayTls,
    pub(crate) advertised: SocketAddr,
}

/// Fails with the same error as startup would.
pub(crate) fn check(config: &Config) -> Result<Checked, FatalError> {
    let (credentials, node) = credentials(&config.tls)?;
    check_with(config, credentials, node)
}

/// Checks the current files of this process, which was started with `running`.
pub(crate) fn check_restart(running: &Config) -> Result<(), String> {
    let config = if reload::is_rereadable(running) { reload::reread(running)? } else { running.clone() };
    let own = running.gateway.addresses().chain(running.http.listen).chain([running.listen]);
    let own: Vec<u16> = own.map(|address| address.port()).collect();
    let (credentials, node) = credentials(&config.tls).map_err(|error| error.to_string())?;
    let checked = check_holding(&config, credentials, node, |address| own.contains(&address.port()));
    checked.map(drop).map_err(|error| error.cause)
}

/// Like [`check`], with credentials that are not on disk yet.
pub(crate) fn check_with(
    config: &Config,
    credentials: Credentials,
    node: NodeId,
) -> Result<Checked, FatalError> {
    let is_running = store::holder(&config.data_dir).is_some();
    check_holding(config, credentials, node, |_| is_running)
}

/// `is_own` tells whether the running node holds an address, which is then free after a restart.
fn check_holding(
    config: &Config,
    credentials: Credentials,
    node: NodeId,
    is_own: impl Fn(SocketAddr) -> bool,
) -> Result<Checked, FatalError> {
    let gateway = GatewayTls::read(&config.gateway, &credentials).map_err(StartError::GatewayCertificate)?;
    let advertised = advertised(config.advertise.as_ref(), config.listen)?;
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
    for address in config.gateway.addresses().filter(|_| !config.gateway.optional) {
        is_free(address, TcpListener::bind(address).map(drop))
            .map_err(|source| StartError::Gateway { address, source })?;
    }
    let dir = &config.data_dir;
    check_writable(dir).map_err(|source| StartError::Store(OpenError::Io { path: dir.clone(), source }))?;
    store::check(dir, credentials.identity().cluster, node).map_err(StartError::Store)?;
    if let Some(file) = &config.pid_file {
        let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        access(dir, Access::WRITE_OK | Access::EXEC_OK)
            .map_err(|error| ClaimError { path: file.clone(), why: ClaimFailure::File(error.into()) })?;
    }
    Ok(Checked { credentials, gateway, advertised })
}

/// Checks that a directory is writable, or can be created.
fn check_writable(dir: &Path) -> io::Result<()> {
    match fs::metadata(dir) {
        Ok(found) if !found.is_dir() => Err(ErrorKind::NotADirectory.into()),
        Ok(_) => Ok(access(dir, Access::WRITE_OK | Access::EXEC_OK)?),
        Err(error) if error.kind() == ErrorKind::NotFound => match dir.parent() {
            Some(parent) if parent.as_os_str().is_empty() => check_writable(Path::new(".")),
            Some(parent) => check_writable(parent),
            None => Err(error),
        },
        Err(error) => Err(error),
    }
}
