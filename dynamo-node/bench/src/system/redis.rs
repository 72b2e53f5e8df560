//! A Redis primary and two replicas, which all sync every write. A put waits for one replica, and gets go to
//! the primary.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use bytes::Bytes;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::process::Process;
use super::servers::{self, POLL_INTERVAL, STARTUP_TIMEOUT, Servers};
use crate::BoxError;
use crate::workload::Change;

pub(super) struct Connections {
    /// Workers take these in turn.
    pub(super) addresses: Vec<SocketAddr>,
    /// Whether a put needs `WAIT` to reach a replica before it counts.
    pub(super) needs_wait: bool,
}

/// Each worker has its own connection, because a `WAIT` blocks the commands behind it.
pub(crate) struct WorkerSession {
    stream: BufReader<TcpStream>,
    needs_wait: bool,
}

pub(super) async fn start(directory: &Path) -> Result<(Servers, super::Connections), BoxError> {
    let [primary, one, two] = servers::free_tcp()?;
    let mut children = Vec::new();
    for address in [primary, one, two] {
        let mut command = server(address);
        command.args(["--appendonly", "yes", "--appendfsync", "always", "--save", ""]);
        command.args(["--maxclients", "5000"]);
        if address != primary {
            command.args(["--replicaof", "127.0.0.1", &primary.port().to_string()]);
        }
        children.push(servers::spawn(&mut command, &directory.join(format!("redis-{}", address.port())))?);
    }
    let servers = Servers::new(children);
    let connections = Connections { addresses: vec![primary], needs_wait: true };
    let replicated = async {
        loop {
            if let Ok(mut session) = connections.session(0).await
                && session.ask(&[b"SET", b"ready", b"yes"]).await.is_ok()
                && matches!(session.ask(&[b"WAIT", b"2", b"100"]).await, Ok(Reply::Number(2)))
            {
                return;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let waited = tokio::time::timeout(STARTUP_TIMEOUT, replicated).await;
    waited.map_err(|_| "Redis' replicas do not follow their primary")?;
    Ok((servers, super::Connections::Redis(connections)))
}

impl Connections {
    pub(super) async fn session(&self, worker: usize) -> Result<WorkerSession, BoxError> {
        let address = *self.addresses.iter().cycle().nth(worker).ok_or("there is no Redis port")?;
        Ok(WorkerSession { needs_wait: self.needs_wait, ..WorkerSession::connect(address).await? })
    }
}

/// Starts one server with Redis' default persistence, and connects to it.
pub(crate) async fn start_standalone(
    directory: &Path,
) -> Result<(Process, SocketAddr, WorkerSession), BoxError> {
    let [address] = servers::free_tcp()?;
    let mut process = servers::spawn(&mut server(address), directory)?;
    process.await_log("Ready to accept connections", STARTUP_TIMEOUT).await?;
    Ok((process, address, WorkerSession::connect(address).await?))
}

fn server(address: SocketAddr) -> Command {
    let mut command = Command::new("redis-server");
    command.args(["--bind", "127.0.0.1", "--port", &address.port().to_string()]);
    command.args(["--repl-diskless-sync-delay", "0"]);
    command
}

/// The reply types that the benchmark's commands can get.
#[derive(Debug, PartialEq, Eq)]
enum Reply {
    Done,
    Number(i64),
    /// The length of a bulk string, or `None` for nil.
    Value(Option<usize>),
}

impl WorkerSession {
    pub(crate) async fn connect(address: SocketAddr) -> Result<Self, BoxError> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self { stream: BufReader::new(stream), needs_wait: false })
    }

    /// Sends the words of a line as a command. Returns the strings and numbers of the reply, with arrays flattened.
    pub(crate) async fn call(&mut self, line: &str) -> Result<Vec<String>, BoxError> {
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        self.stream.get_mut().write_all(&command(&words)).await?;
        let mut all = Vec::new();
        let mut pending = 1_usize;
        while pending > 0 {
            let mut line = String::new();
            if self.stream.read_line(&mut line).await? == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed").into());
            }
            pending -= 1;
            if let Some(length) = line.strip_prefix('*') {
                pending += length.trim_end().parse::<usize>()?;
                continue;
            }
            match reply(line.trim_end())? {
                Reply::Number(number) => all.push(number.to_string()),
                Reply::Value(Some(bytes)) => {
                    let mut value = vec![0; bytes + 2];
                    self.stream.read_exact(&mut value).await?;
                    value.truncate(bytes);
                    all.push(String::from_utf8(value)?);
                }
                Reply::Done | Reply::Value(None) => {}
            }
        }
        Ok(all)
    }

    pub(crate) async fn put(&mut self, key: &str, value: &Bytes) -> Result<(), BoxError> {
        self.write(&[b"SET", key.as_bytes(), value]).await
    }

    pub(super) async fn put_all(&mut self, pairs: &[(String, Bytes)]) -> Result<(), BoxError> {
        let sets = pairs.iter().map(|(key, value)| command(&[b"SET", key.as_bytes(), value]));
        // A replica that falls far behind is disconnected.
        let wait = self.needs_wait.then(|| command(&[b"WAIT", b"2", b"10000"]));
        self.pipeline(&sets.chain(wait).collect::<Vec<_>>()).await
    }

    pub(super) async fn update(&mut self, key: &str, change: &Change) -> Result<(), BoxError> {
        let (name, members) = match change {
            Change::Increment => ("INCR", [].as_slice()),
            Change::Add(members) => ("SADD", members.as_slice()),
            Change::Remove(member) => ("SREM", std::slice::from_ref(member)),
        };
        let words = [name.as_bytes(), key.as_bytes()].into_iter().chain(members.iter().map(String::as_bytes));
        self.write(&words.collect::<Vec<_>>()).await
    }

    async fn write(&mut self, words: &[&[u8]]) -> Result<(), BoxError> {
        if !self.needs_wait {
            return self.ask(words).await.map(drop);
        }
        let wait = command(&[b"WAIT", b"1", b"10000"]);
        self.stream.get_mut().write_all(&[command(words), wait].concat()).await?;
        match (self.reply().await?, self.reply().await?) {
            (Reply::Done | Reply::Number(_), Reply::Number(1..)) => Ok(()),
            other => Err(format!("Redis has not replicated a write: {other:?}").into()),
        }
    }

    pub(crate) async fn get(&mut self, key: &str) -> Result<usize, BoxError> {
        match self.ask(&[b"GET", key.as_bytes()]).await? {
            Reply::Value(bytes) => Ok(bytes.unwrap_or_default()),
            other => Err(format!("Redis answers a get with {other:?}").into()),
        }
    }

    /// Sends encoded commands at once, and reads all their replies. A nil reply is an error.
    pub(crate) async fn pipeline(&mut self, commands: &[Vec<u8>]) -> Result<(), BoxError> {
        self.stream.get_mut().write_all(&commands.concat()).await?;
        let mut result = Ok(());
        for _ in commands {
            result = result.and(match self.reply().await {
                Ok(Reply::Value(None)) => Err("a key is missing".into()),
                other => other.map(drop),
            });
        }
        result
    }

    async fn ask(&mut self, words: &[&[u8]]) -> Result<Reply, BoxError> {
        self.stream.get_mut().write_all(&command(words)).await?;
        self.reply().await
    }

    async fn reply(&mut self) -> Result<Reply, BoxError> {
        let mut line = String::new();
        if self.stream.read_line(&mut line).await? == 0 {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed").into());
        }
        let reply = reply(line.trim_end())?;
        if let Reply::Value(Some(bytes)) = reply {
            // Skip the value and its CRLF.
            self.stream.read_exact(&mut vec![0; bytes + 2]).await?;
        }
        Ok(reply)
    }
}

/// Encodes a command as a RESP array of bulk strings.
pub(crate) fn command(words: &[&[u8]]) -> Vec<u8> {
    let mut command = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        command.extend(format!("${}\r\n", word.len()).into_bytes());
        command.extend_from_slice(word);
        command.extend_from_slice(b"\r\n");
    }
    command
}

/// Parses the first line of a reply.
fn reply(line: &str) -> Result<Reply, BoxError> {
    match line.split_at_checked(1) {
        Some(("+", _)) => Ok(Reply::Done),
        Some((":", number)) => Ok(Reply::Number(number.parse()?)),
        Some(("$", bytes)) => Ok(Reply::Value(usize::try_from(bytes.parse::<i64>()?).ok())),
        _ => Err(format!("Redis says `{line}`").into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_commands_and_parses_replies() {
        assert_eq!(command(&[b"GET", b"k:1"]), b"*2\r\n$3\r\nGET\r\n$3\r\nk:1\r\n");
        assert_eq!(reply("+OK").unwrap(), Reply::Done);
        assert_eq!(reply(":2").unwrap(), Reply::Number(2));
        assert_eq!(reply("$1024").unwrap(), Reply::Value(Some(1024)));
        assert_eq!(reply("$-1").unwrap(), Reply::Value(None));
        assert!(reply("-ERR no").unwrap_err().to_string().contains("-ERR no"));
        assert!(reply("").is_err());
    }
}
