//! The control socket of a development cluster with zones: one JSON request and one JSON reply per connection.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use dynamo_types::id::Name;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

use crate::cli::dev::error::DevError;
use crate::cli::dev::layout::Layout;

const SOCKET: &str = "control";
const MESSAGE_BYTES_MAX: u64 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Serialize, Deserialize)]
pub(in crate::cli::dev) enum Request {
    Show,
    Cut(Name),
    /// One zone, or all.
    Heal(Option<Name>),
    PlaceClients(Name),
    /// Puts the node with this number behind the relay, as its configuration file says.
    Attach(usize),
}

/// The state after a request, or why it was refused.
pub(super) type Reply = Result<State, String>;

/// The output of `dev zones --json`.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::cli::dev) struct State {
    pub(in crate::cli::dev) latency_ms: u64,
    /// Zero is unlimited.
    #[serde(default)]
    pub(in crate::cli::dev) bits_per_second: u64,
    #[serde(default)]
    pub(in crate::cli::dev) loss_ppm: u32,
    pub(in crate::cli::dev) zones: Vec<ZoneState>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(in crate::cli::dev) struct ZoneState {
    pub(in crate::cli::dev) name: String,
    pub(in crate::cli::dev) nodes: Vec<String>,
    pub(super) cut: bool,
    pub(in crate::cli::dev) clients: bool,
    pub(super) sent_bytes: u64,
    pub(super) received_bytes: u64,
}

/// Sends a request to the running `dev`.
pub(in crate::cli::dev) async fn call(layout: &Layout, request: &Request) -> Result<State, DevError> {
    let exchange = async {
        let mut stream = UnixStream::connect(&SocketPath::open(layout)?.path).await?;
        send(&mut stream, request).await?;
        receive::<Reply>(&mut stream).await
    };
    match exchange.await {
        Ok(reply) => reply.map_err(DevError::Usage),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused) => {
            Err(DevError::NotRunning { directory: layout.directory.clone() })
        }
        Err(error) => Err(DevError::file("use", &layout.directory.join(SOCKET))(error)),
    }
}

/// Binds the socket in place of an earlier run's. The caller holds the directory's lock.
pub(super) fn listen(layout: &Layout) -> Result<UnixListener, DevError> {
    let bind = || {
        let socket = SocketPath::open(layout)?;
        let _ = fs::remove_file(&socket.path);
        let listener = UnixListener::bind(&socket.path)?;
        fs::set_permissions(&socket.path, Permissions::from_mode(0o600))?;
        Ok(listener)
    };
    bind().map_err(DevError::file("create", &layout.directory.join(SOCKET)))
}

pub(super) async fn send(stream: &mut UnixStream, message: &impl Serialize) -> io::Result<()> {
    stream.write_all(&serde_json::to_vec(message)?).await?;
    stream.shutdown().await
}

pub(super) async fn receive<T: DeserializeOwned>(stream: &mut UnixStream) -> io::Result<T> {
    let mut message = Vec::new();
    timeout(TIMEOUT, stream.take(MESSAGE_BYTES_MAX).read_to_end(&mut message)).await??;
    Ok(serde_json::from_slice(&message)?)
}

/// The socket's path through the open directory, because a socket address holds at most 107 bytes.
struct SocketPath {
    path: PathBuf,
    _directory: File,
}

impl SocketPath {
    fn open(layout: &Layout) -> io::Result<Self> {
        let directory = File::open(&layout.directory)?;
        let short = PathBuf::from(format!("/proc/self/fd/{}", directory.as_raw_fd()));
        let path = if short.exists() { &short } else { &layout.directory }.join(SOCKET);
        Ok(Self { path, _directory: directory })
    }
}
