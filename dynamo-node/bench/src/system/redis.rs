//! A Redis primary with two replicas, each of which syncs every write; a put waits until one replica has it, too. Gets ask the primary.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use bytes::Bytes;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::servers::{self, LOOK_EVERY, Servers, UNTIL_READY};
use crate::Problem;

pub(super) struct Connections {
    primary: SocketAddr,
}

/// One worker's connection: Redis answers what comes on one in order, and a `WAIT` holds up whatever is behind it.
pub(crate) struct Hand(BufReader<TcpStream>);

pub(super) async fn start(folder: &Path) -> Result<(Servers, super::Connections), Problem> {
    let [primary, one, two] = servers::free_tcp()?;
    let mut children = Vec::new();
    for address in [primary, one, two] {
        let mut command = Command::new("redis-server");
        command.args(["--bind", "127.0.0.1", "--port", &address.port().to_string()]);
        command.args(["--appendonly", "yes", "--appendfsync", "always", "--save", ""]);
        command.args(["--repl-diskless-sync-delay", "0", "--maxclients", "5000"]);
        if address != primary {
            command.args(["--replicaof", "127.0.0.1", &primary.port().to_string()]);
        }
        children.push(servers::spawn(&mut command, &folder.join(format!("redis-{}", address.port())))?);
    }
    let servers = Servers::new(children);
    let connections = Connections { primary };
    let replicated = async {
        loop {
            if let Ok(mut hand) = connections.hand().await
                && hand.ask(&[b"SET", b"ready", b"yes"]).await.is_ok()
                && matches!(hand.ask(&[b"WAIT", b"2", b"100"]).await, Ok(Reply::Number(2)))
            {
                return;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    let waited = tokio::time::timeout(UNTIL_READY, replicated).await;
    waited.map_err(|_| "Redis' replicas do not follow their primary")?;
    Ok((servers, super::Connections::Redis(connections)))
}

impl Connections {
    pub(super) async fn hand(&self) -> Result<Hand, Problem> {
        let stream = TcpStream::connect(self.primary).await?;
        stream.set_nodelay(true)?;
        Ok(Hand(BufReader::new(stream)))
    }
}

/// What Redis may answer to what is asked here.
#[derive(Debug, PartialEq, Eq)]
enum Reply {
    Done,
    Number(i64),
    /// How many bytes a value has; `None`: there is none.
    Value(Option<usize>),
}

impl Hand {
    pub(super) async fn put(&mut self, key: &str, value: &Bytes) -> Result<(), Problem> {
        let set = command(&[b"SET", key.as_bytes(), value]);
        let wait = command(&[b"WAIT", b"1", b"10000"]);
        self.0.get_mut().write_all(&[set, wait].concat()).await?;
        match (self.reply().await?, self.reply().await?) {
            (Reply::Done, Reply::Number(1..)) => Ok(()),
            other => Err(format!("Redis has not replicated a put: {other:?}").into()),
        }
    }

    pub(super) async fn get(&mut self, key: &str) -> Result<usize, Problem> {
        match self.ask(&[b"GET", key.as_bytes()]).await? {
            Reply::Value(bytes) => Ok(bytes.unwrap_or_default()),
            other => Err(format!("Redis answers a get with {other:?}").into()),
        }
    }

    async fn ask(&mut self, words: &[&[u8]]) -> Result<Reply, Problem> {
        self.0.get_mut().write_all(&command(words)).await?;
        self.reply().await
    }

    async fn reply(&mut self) -> Result<Reply, Problem> {
        let mut line = String::new();
        self.0.read_line(&mut line).await?;
        let reply = reply(line.trim_end())?;
        if let Reply::Value(Some(bytes)) = reply {
            // The value, and the end of its line.
            self.0.read_exact(&mut vec![0; bytes + 2]).await?;
        }
        Ok(reply)
    }
}

/// A command as RESP has it: an array of strings, each behind its length.
fn command(words: &[&[u8]]) -> Vec<u8> {
    let mut command = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        command.extend(format!("${}\r\n", word.len()).into_bytes());
        command.extend_from_slice(word);
        command.extend_from_slice(b"\r\n");
    }
    command
}

/// The first line of a reply.
fn reply(line: &str) -> Result<Reply, Problem> {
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
    fn commands_and_replies_are_those_of_resp() {
        assert_eq!(command(&[b"GET", b"k:1"]), b"*2\r\n$3\r\nGET\r\n$3\r\nk:1\r\n");
        assert_eq!(reply("+OK").unwrap(), Reply::Done);
        assert_eq!(reply(":2").unwrap(), Reply::Number(2));
        assert_eq!(reply("$1024").unwrap(), Reply::Value(Some(1024)));
        assert_eq!(reply("$-1").unwrap(), Reply::Value(None));
        assert!(reply("-ERR no").unwrap_err().to_string().contains("-ERR no"));
        assert!(reply("").is_err());
    }
}
