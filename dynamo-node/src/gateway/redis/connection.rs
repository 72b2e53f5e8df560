//! Runs one connection: reads commands, starts them as the pipeline allows, writes the replies, and enforces timeouts and limits.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use dynamo_types::error::ErrorCode;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::{Instant, interval, sleep};

use super::accounting::{Running, throttle};
use super::codec::{self, BYTES_MAX, Error, Outcome};
use super::decoder::{Decoded, Decoder, Request};
use super::reads::ReadRun;
use super::session::Session;
use super::task::Task;
use super::{failover, order, sentinel};
use crate::gateway::access::Caller;
use crate::gateway::backend::Backend;
use crate::gateway::memory::{
    Buffer, CHECK_INTERVAL, EVICTED, Exhausted, Pipeline, Pool, Priority, RETRY_INTERVAL, SMALL_BYTES,
};
use crate::observe::lifecycle::Standing;

/// How long a client has to finish sending a command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// A client that reads nothing for this long while its input buffer is full is assumed to be blocked on
/// sending.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

struct Connection<'a> {
    backend: &'a Backend,
    pool: &'a Arc<Pool>,
    session: Session,
    input: Buffer,
    decoder: Decoder,
    running: Pipeline<Outcome, Task>,
    reads: ReadRun,
    output: Buffer,
    /// When the client last started a command or read a reply.
    active: Instant,
    /// When `output` last became non-empty.
    unread_since: Instant,
    /// When the decoder started waiting for memory.
    starved_since: Option<Instant>,
}

pub(in crate::gateway) async fn serve(
    stream: impl AsyncRead + AsyncWrite,
    backend: Arc<Backend>,
    caller: Caller,
) -> io::Result<()> {
    backend.await_clock().await;
    let pool = &backend.memory.buffers;
    let mut connection = Connection {
        backend: &backend,
        pool,
        session: Session::new(Arc::clone(&backend), caller),
        input: Buffer::new(pool),
        decoder: Decoder::new(pool),
        running: Pipeline::new(codec::size),
        reads: ReadRun::default(),
        output: Buffer::new(pool),
        active: Instant::now(),
        unread_since: Instant::now(),
        starved_since: None,
    };
    let ended = connection.run(stream).await;
    connection.finish().await;
    ended
}

impl Connection<'_> {
    async fn run(&mut self, stream: impl AsyncRead + AsyncWrite) -> io::Result<()> {
        let (mut reader, mut writer) = tokio::io::split(stream);
        let mut is_flushed = true;
        let mut is_eof = false;
        let mut checks = interval(CHECK_INTERVAL);
        let lifecycle = self.backend.lifecycle();
        let mut closing = pin!(lifecycle.closing());
        let mut changed = pin!(next_change(lifecycle.watch_standing()));
        loop {
            self.start_commands().await;
            let is_quiet = self.running.is_empty();
            let is_answered = is_quiet && self.output.is_empty() && is_flushed;
            if is_answered && (self.session.is_closing || (is_eof && self.starved_since.is_none())) {
                return Ok(());
            }
            let wants_write = self.output.len() >= SMALL_BYTES || (is_quiet && !is_answered);
            let wants_input = !is_eof && self.wants_input();
            let has_partial_input = self.has_partial_input();
            let expects_large = self.expects_large_input();
            let is_idle = is_answered && !has_partial_input && self.session.is_between_requests();
            tokio::select! {
                biased;
                Some(outcome) = self.running.next(), if !is_quiet => {
                    if self.output.is_empty() {
                        self.unread_since = Instant::now();
                        self.active = self.unread_since;
                    }
                    if let Err(error) = &outcome {
                        self.session.is_closing |= failover::closes_on_error(&self.session.database, error);
                    }
                    codec::encode(&mut self.output, outcome, self.session.is_resp3);
                }
                written = write_some(&mut writer, self.output.front()), if wants_write => {
                    let written = written?;
                    self.output.advance(written);
                    self.session.database.caller.meter.sent(written);
                    is_flushed = written == 0;
                    self.active = Instant::now();
                }
                read = self.input.read_from(&mut reader, expects_large), if wants_input => {
                    let read = read?;
                    self.session.database.caller.meter.received(read);
                    self.reads.end();
                    is_eof = read == 0;
                    if is_answered && !has_partial_input {
                        self.active = Instant::now();
                    }
                }
                () = async { sleep(RETRY_INTERVAL).await }, if self.starved_since.is_some() => {}
                _ = checks.tick() => {
                    self.check_memory()?;
                    self.check_timeouts()?;
                }
                // Clients reconnect after a closed connection, but pass an error reply on to the application.
                () = &mut closing, if is_idle => return Ok(()),
                standing = &mut changed, if is_idle => {
                    self.session.is_closing |= failover::closes_on_change(&self.session.database);
                    changed.set(next_change(standing));
                }
            }
        }
    }

    /// Completes the accepted commands without the client, so that a lost connection does not cut an `EXEC` short.
    async fn finish(&mut self) {
        self.session.is_closing = true;
        self.output.clear();
        self.start_commands().await;
        while self.running.next().await.is_some() {
            self.start_commands().await;
        }
    }

    fn has_partial_input(&self) -> bool {
        !self.input.is_empty() || self.decoder.has_partial_command()
    }

    /// A long run of reads is received in large pieces, since each piece needs a fetch of its own.
    fn expects_large_input(&self) -> bool {
        self.decoder.held() + self.input.len() > SMALL_BYTES
            || (self.reads.is_shared() && self.input.was_filled())
    }

    /// Whether commands have been blocked for `duration` because the client is not reading replies.
    fn is_stalled(&self, duration: Duration) -> bool {
        !self.session.accepted.is_empty() && self.running.is_empty() && self.active.elapsed() >= duration
    }

    fn can_read_ahead(&self) -> bool {
        self.session.is_authenticated()
            && self.input.len() < BYTES_MAX
            && self.pool.has_space(Priority::Normal)
    }

    /// Many clients read no reply until they have sent their whole pipeline. Backpressure would deadlock them.
    fn wants_input(&self) -> bool {
        self.session.is_closing
            || (self.session.accepted.is_empty() && self.starved_since.is_none())
            || (self.is_stalled(CHECK_INTERVAL) && self.can_read_ahead())
    }

    async fn start_commands(&mut self) {
        if self.session.is_closing {
            self.input.clear();
        }
        while let Some(request) = self.session.accepted.pop_front().or_else(|| self.decode()) {
            let Request { command, charge, .. } = &request;
            let has_neighbours = !self.running.is_empty() || !self.input.is_empty();
            let claim = order::claim(&self.session, &request, has_neighbours);
            let unread = self.output.len();
            let may_buffer = unread < SMALL_BYTES || self.session.is_authenticated();
            if !(may_buffer && self.running.admit(&claim, charge, unread, None)) {
                return self.session.accepted.push_front(request);
            }
            if let Ok(command) = command
                && self.session.is_authenticated()
                && failover::closes_on_command(&self.session.database, command.name).await
            {
                self.session.is_closing = true;
                return self.session.accepted.clear();
            }
            let running = Running::new(&self.session, &request);
            let Request { name, command, arguments, charge, .. } = request;
            self.session.verify(&name, &arguments).await;
            let work = self.session.dispatch(&name, command, arguments).sharing(&mut self.reads);
            running.publish(&self.session);
            let receipt = self.session.database.caller.input.receipt();
            self.running.push(claim, charge, receipt, Task { work, running });
        }
    }

    fn decode(&mut self) -> Option<Request> {
        let starved_since = self.starved_since.take();
        while !self.session.is_closing {
            let before = self.input.len();
            match self.decoder.next(&mut self.input, self.session.is_authenticated()) {
                Ok(Decoded::Request(mut request)) => {
                    throttle(&mut self.session, &mut request);
                    sentinel::excuse_subscription(&mut request);
                    self.backend.stats.commands.fetch_add(1, Relaxed);
                    return Some(request);
                }
                Ok(Decoded::NeedsInput) => return None,
                Ok(Decoded::NeedsMemory) => {
                    // Waiting for memory does not count against the client's timeout.
                    self.active = Instant::now();
                    let is_same_wait = self.input.len() == before && self.running.is_empty();
                    let since = if is_same_wait { starved_since.unwrap_or(self.active) } else { self.active };
                    let Err(exhausted) = self.pool.keep_waiting(since) else {
                        self.starved_since = Some(since);
                        return None;
                    };
                    self.decoder.refuse(exhausted.into());
                }
                Err(error) => self.close_with(error),
            }
        }
        self.session.accepted.pop_front()
    }

    /// Answers the accepted commands, then sends the error. Further input is discarded.
    fn close_with(&mut self, error: Error) {
        self.session.is_closing = true;
        self.decoder = Decoder::new(self.pool);
        self.session.accepted.push_back(Request::new(Vec::new(), Some(error), self.pool.charge()));
    }

    fn check_memory(&mut self) -> io::Result<()> {
        if self.session.accepted.is_empty() {
            // Release the capacity left by a large transaction.
            self.session.accepted.shrink_to(1);
        }
        let accepted: usize = self.session.accepted.iter().map(|request| request.charge.bytes()).sum();
        let held = self.output.len() + self.input.len() + accepted;
        if self.output.len() >= SMALL_BYTES && self.pool.evicts(held, self.unread_since) {
            // Disconnect: an error in place of the dropped replies would report executed commands as failed.
            self.backend.stats.evicted.fetch_add(1, Relaxed);
            self.backend.record_refusal(self.session.database.caller.from, ErrorCode::Busy.as_str(), EVICTED);
            return Err(io::Error::other(EVICTED));
        }
        if self.running.is_empty() && self.pool.evicts(self.decoder.held(), self.active) {
            self.decoder.refuse(Exhausted::Busy.into());
        }
        if let Some(transaction) = &mut self.session.transaction {
            transaction.check_memory(self.pool);
        }
        Ok(())
    }

    fn check_timeouts(&mut self) -> io::Result<()> {
        if !self.running.is_empty() {
            return Ok(());
        }
        let idle = Duration::from_millis(self.backend.config.idle_ms);
        let waited = self.active.elapsed();
        let is_open = !self.session.is_closing;
        if is_open && self.is_stalled(STALL_TIMEOUT) && !self.input.is_empty() && !self.can_read_ahead() {
            self.close_with(Error::new(
                "too many replies are unread, so this command and those after it were not executed; send shorter pipelines",
            ));
        } else if is_open && self.decoder.has_partial_command() && waited > COMMAND_TIMEOUT.min(idle) {
            self.close_with(Error::new("timed out waiting for the rest of the command; it was not executed"));
        } else if waited > idle {
            return Err(io::ErrorKind::TimedOut.into());
        }
        Ok(())
    }
}

async fn next_change(mut standing: watch::Receiver<Standing>) -> watch::Receiver<Standing> {
    // The sender outlives the connection.
    _ = standing.changed().await;
    standing
}

/// Writes some of `bytes`, or flushes the TLS buffer if `bytes` is empty.
async fn write_some(writer: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<usize> {
    if bytes.is_empty() {
        return writer.flush().await.map(|()| 0);
    }
    Some(writer.write(bytes).await?)
        .filter(|written| *written > 0)
        .ok_or_else(|| io::ErrorKind::WriteZero.into())
}
