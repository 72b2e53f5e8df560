//! Runs S3 requests for callers that block: repeats them during an outage, and ends them on a signal.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::Instant;

use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::failed_request;
use super::failure::{failed, is_outage, is_timeout};
use crate::app::interrupt::Interrupt;
use crate::prelude::*;

/// A lock does not survive a much longer outage.
const OUTAGE_MAX: Duration = Duration::from_mins(2);
const PAUSE: Duration = Duration::from_secs(1);
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Requests {
    /// Its own, because callers block the program's runtime. Taken on drop.
    runtime: Option<Runtime>,
    server: Arc<Server>,
    /// Why all requests fail from now on.
    stopped: watch::Sender<Option<Problem>>,
}

#[derive(Default)]
struct Server {
    url: String,
    has_answered: AtomicBool,
    /// A request has waited for the current outage in vain, so the next ones do not.
    is_down: AtomicBool,
}

impl Requests {
    pub(super) fn new(url: &str) -> io::Result<Self> {
        let requests = Self {
            runtime: Some(
                tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?,
            ),
            server: Arc::new(Server { url: url.to_owned(), ..Server::default() }),
            stopped: watch::Sender::default(),
        };
        let error = format!("interrupted while waiting for {url}; completed backups are intact");
        requests.stop_after(async {
            let interrupt = Interrupt::default();
            interrupt.wait_for_exit().await;
            Problem::new(interrupt.exit(), "storage", error).with_hint("run the same command to continue")
        });
        Ok(requests)
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(runtime) = &self.runtime {
            runtime.spawn(task);
        }
    }

    /// Once `event` happens, running and later requests fail with its problem.
    pub(super) fn stop_after(&self, event: impl Future<Output = Problem> + Send + 'static) {
        let stopped = self.stopped.clone();
        self.spawn(async move { _ = stopped.send_replace(Some(event.await)) });
    }

    fn wait<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> io::Result<T> {
        let (sender, receiver) = mpsc::channel();
        self.spawn(async move { _ = sender.send(task.await) });
        receiver.recv().map_err(|error| self.problem(&io::Error::other(error)).into_io())
    }

    /// `attempt` must be idempotent. Every error but [`io::ErrorKind::NotFound`] wraps a [`Problem`].
    pub(super) fn run<T: Send + 'static, F>(&self, attempt: impl Fn() -> F + Send + 'static) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        let server = Arc::clone(&self.server);
        let mut stopped = self.stopped.subscribe();
        let result = self.wait(async move {
            let stop = async { stopped.wait_for(Option::is_some).await.ok()?.clone() };
            tokio::select! {
                biased;
                Some(problem) = stop => Err(problem.into_io()),
                result = server.repeat(attempt) => result,
            }
        })?;
        result.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => error,
            _ => self.problem(&error).into_io(),
        })
    }

    pub(super) fn problem(&self, error: &io::Error) -> Problem {
        failed_request(error)
            .unwrap_or_else(|| failed(&self.server.url, error, self.server.has_answered.load(Relaxed)))
    }

    /// Runs a task even after a signal, but then only briefly.
    pub(super) fn clean_up(&self, task: impl Future<Output = ()> + Send + 'static) {
        let limit = if self.stopped.borrow().is_some() { PAUSE } else { CLEANUP_TIMEOUT };
        _ = self.wait(async move { tokio::time::timeout(limit, task).await });
    }
}

impl Server {
    async fn repeat<T, F: Future<Output = io::Result<T>>>(&self, attempt: impl Fn() -> F) -> io::Result<T> {
        let began = Instant::now();
        let mut failing_since = None;
        loop {
            let error = match attempt().await {
                Ok(value) => {
                    self.has_answered.store(true, Relaxed);
                    self.is_down.store(false, Relaxed);
                    return Ok(value);
                }
                Err(error) if is_outage(&error, self.has_answered.load(Relaxed)) => error,
                Err(error) => return Err(error),
            };
            let since = failing_since.get_or_insert(if is_timeout(&error) { began } else { Instant::now() });
            if since.elapsed() > OUTAGE_MAX || self.is_down.load(Relaxed) {
                self.is_down.store(true, Relaxed);
                return Err(error);
            }
            tokio::time::sleep(PAUSE.max(since.elapsed() / 16)).await;
        }
    }
}

impl Drop for Requests {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
