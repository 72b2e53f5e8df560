//! The Redis protocol, RESP2 and RESP3.
//!
//! This file runs a connection: commands of a pipeline are under way together, unless they touch the same key, and are answered in
//! their order. `codec` reads and writes, `table` lists the commands, `session` and `server` answer those about the connection and
//! the server, and `strings`, `expiry` and `keyspace` those about a `database`.

mod codec;
mod database;
mod expiry;
mod keyspace;
mod server;
mod session;
mod strings;
mod table;

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::future::{BoxFuture, ready};
use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt, StreamExt};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, interval};

use self::codec::{Decoder, Outcome};
use self::session::Session;
use self::table::{Command, Run};
use super::access::{Access, Caller};
use super::backend::Backend;

/// Commands of one connection that are under way at once.
const AT_ONCE: usize = 64;

/// Replies are written when nothing is under way, or when they have so many bytes.
const WRITE_BYTES: usize = 16 * 1024;

/// Replies wait for a client that reads only after it has sent its whole pipeline, up to so many bytes.
const UNREAD_BYTES_MAX: usize = 64 << 20;

/// A command that was begun has to be whole within this time.
const COMMAND_MAX: Duration = Duration::from_secs(30);

/// What a command under way touches.
struct Claim {
    /// `None`: more than one key, or the connection itself.
    key: Option<Bytes>,
    access: Access,
}

impl Claim {
    fn of(command: &Command, arguments: &[Bytes]) -> Self {
        let is_one = command.last_key == 1 || (command.last_key < 0 && arguments.len() == command.step);
        Self { key: arguments.first().filter(|_| is_one).cloned(), access: command.access }
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        self.key.is_none()
            || other.key.is_none()
            || (self.key == other.key && [self.access, other.access].contains(&Access::Write))
    }
}

struct Connection {
    session: Session,
    decoder: Decoder,
    input: BytesMut,
    output: BytesMut,
    /// A command that was read, and waits for its turn.
    next: Option<Vec<Bytes>>,
    running: FuturesOrdered<BoxFuture<'static, Outcome>>,
    claims: VecDeque<Claim>,
}

pub(super) async fn serve(
    stream: impl AsyncRead + AsyncWrite,
    backend: Arc<Backend>,
    caller: Caller,
) -> io::Result<()> {
    let idle = Duration::from_millis(backend.config.idle_ms);
    let (mut reader, mut writer) = tokio::io::split(stream);
    let mut this = Connection {
        session: Session::new(backend, caller),
        decoder: Decoder::default(),
        input: BytesMut::new(),
        output: BytesMut::new(),
        next: None,
        running: FuturesOrdered::new(),
        claims: VecDeque::new(),
    };
    let (mut is_flushed, mut is_at_end) = (true, false);
    let (mut checks, mut active) = (interval(Duration::from_secs(1)), Instant::now());
    loop {
        this.start_what_can();
        let is_quiet = this.running.is_empty();
        let wants_input = !is_at_end && !this.session.is_closing && this.next.is_none();
        let wants_write =
            this.output.len() >= WRITE_BYTES || (is_quiet && (!this.output.is_empty() || !is_flushed));
        if is_quiet && !wants_input && !wants_write {
            return writer.shutdown().await;
        }
        let is_half_read = !this.input.is_empty() || this.decoder.is_begun();
        this.input.reserve(4096);
        tokio::select! {
            biased;
            Some(outcome) = this.running.next(), if !is_quiet => {
                this.claims.pop_front();
                codec::encode(&mut this.output, outcome, this.session.is_resp3)?;
            }
            written = write_some(&mut writer, &this.output), if wants_write => {
                let written = written?;
                this.output.advance(written);
                (is_flushed, active) = (written == 0, Instant::now());
            }
            read = reader.read_buf(&mut this.input), if wants_input => {
                is_at_end = read? == 0;
                if !is_half_read {
                    active = Instant::now();
                }
            }
            _ = checks.tick() => {
                if is_quiet && active.elapsed() > if is_half_read { COMMAND_MAX.min(idle) } else { idle } {
                    return Err(io::ErrorKind::TimedOut.into());
                }
                if is_quiet && !is_half_read && this.output.is_empty() {
                    // Gives back what a large command has taken.
                    (this.input, this.output) = (BytesMut::new(), BytesMut::new());
                }
            }
        }
    }
}

/// Writes some bytes, or flushes what TLS has kept back if there are none.
async fn write_some(writer: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<usize> {
    if bytes.is_empty() {
        return writer.flush().await.map(|()| 0);
    }
    Some(writer.write(bytes).await?)
        .filter(|written| *written > 0)
        .ok_or_else(|| io::ErrorKind::WriteZero.into())
}

impl Connection {
    fn start_what_can(&mut self) {
        while !self.session.is_closing {
            let is_known = self.session.is_known();
            let mut words = match self
                .next
                .take()
                .map_or_else(|| self.decoder.next(&mut self.input, is_known), |words| Ok(Some(words)))
            {
                Ok(Some(words)) => words,
                Ok(None) => return,
                Err(error) => {
                    self.session.is_closing = true;
                    return self.running.push_back(ready(Err(error)).boxed());
                }
            };
            let Some((name, arguments)) = words.split_first() else { continue };
            let command = table::find(name, arguments.len());
            let claim = command
                .as_ref()
                .map_or(Claim { key: None, access: Access::Read }, |command| Claim::of(command, arguments));
            let is_full = self.running.len() >= AT_ONCE
                || self.output.len() >= if is_known { UNREAD_BYTES_MAX } else { WRITE_BYTES };
            if is_full || self.claims.iter().any(|earlier| earlier.conflicts_with(&claim)) {
                self.next = Some(words);
                return;
            }
            let name = words.remove(0);
            let reply = match self.session.allows(&name, !self.input.is_empty()).and(command) {
                Ok(Command { run: Run::Session(run), .. }) => ready(run(&mut self.session, &words)).boxed(),
                Ok(Command { run: Run::Database(run), access, .. }) => {
                    match self.session.database.may(*access) {
                        Ok(()) => run(Arc::clone(&self.session.database), words),
                        Err(error) => ready(Err(error)).boxed(),
                    }
                }
                Err(error) => ready(Err(error)).boxed(),
            };
            self.running.push_back(reply);
            self.claims.push_back(claim);
        }
    }
}
