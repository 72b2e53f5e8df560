//! Rehearsal: what would keep a node of this configuration from starting, found out without changing anything, beside a running node too.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::Path;

use dynamo_transport::{Credentials, LinkError};
use rustix::fs::{Access, access};

use crate::config::Config;
use crate::daemon::{StartError, advertised, credentials};
use crate::gateway::GatewayTls;
use crate::pid_file::{ClaimError, Unclaimed};
use crate::store::{self, OpenError};
use crate::trouble::Trouble;

/// What a node would start with.
pub(crate) struct Checked {
    pub(crate) credentials: Credentials,
    pub(crate) gateway: GatewayTls,
    pub(crate) advertised: SocketAddr,
}

/// Says with which credentials it would start, or why it would not, in the words of a start.
pub(crate) fn check(config: &Config) -> Result<Checked, Trouble> {
    let (credentials, node) = credentials(&config.tls)?;
    let gateway = GatewayTls::read(&config.gateway, &credentials).map_err(StartError::GatewayCertificate)?;
    let advertised = advertised(config.advertise.as_ref(), config.listen)?;
    // Its own addresses are taken by the node that runs with them.
    let runs = store::holder(&config.data_dir).is_some();
    let is_free = |bound: io::Result<()>| match bound {
        Err(error) if runs && error.kind() == ErrorKind::AddrInUse => Ok(()),
        bound => bound,
    };
    let addr = config.listen;
    is_free(UdpSocket::bind(addr).map(drop)).map_err(|error| {
        StartError::Address(match error.kind() {
            ErrorKind::AddrInUse => LinkError::AddressInUse { addr },
            _ => LinkError::CannotBind { addr, reason: error.to_string() },
        })
    })?;
    if let Some(address) = config.http.listen {
        let bound = |address: SocketAddr| TcpListener::bind(address).map(drop);
        is_free(bound(address)).map_err(|source| StartError::Http { address, source })?;
    }
    for address in config.gateway.addresses().filter(|_| !config.gateway.optional) {
        is_free(TcpListener::bind(address).map(drop))
            .map_err(|source| StartError::Gateway { address, source })?;
    }
    let dir = &config.data_dir;
    may_write_below(dir).map_err(|source| StartError::Store(OpenError::Io { path: dir.clone(), source }))?;
    store::check(dir, credentials.identity().cluster, node).map_err(StartError::Store)?;
    if let Some(file) = &config.pid_file {
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        access(folder, Access::WRITE_OK | Access::EXEC_OK)
            .map_err(|error| ClaimError { path: file.clone(), why: Unclaimed::File(error.into()) })?;
    }
    Ok(Checked { credentials, gateway, advertised })
}

/// Whether a folder can be written to, or made where it is not there yet.
fn may_write_below(folder: &Path) -> io::Result<()> {
    match fs::metadata(folder) {
        Ok(found) if !found.is_dir() => Err(ErrorKind::NotADirectory.into()),
        Ok(_) => Ok(access(folder, Access::WRITE_OK | Access::EXEC_OK)?),
        Err(error) if error.kind() == ErrorKind::NotFound => match folder.parent() {
            Some(parent) if parent.as_os_str().is_empty() => may_write_below(Path::new(".")),
            Some(parent) => may_write_below(parent),
            None => Err(error),
        },
        Err(error) => Err(error),
    }
}
