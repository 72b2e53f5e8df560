//! Keeps the node from running input that waited through a long pause of its own, such as SIGSTOP or a frozen VM.
//! Its clients have moved on by then, so it would undo their later writes.
//!
//! A pause ends an [`Epoch`], and all client connections and their work belong to one. Idle connections end too,
//! since their input may still be in the network. Any thread may run first after a pause, so every check reads the
//! clocks itself.
//!
//! A shorter pause is a *stall*. It only makes the input that waited through it older.

use std::future::{pending, poll_fn};
use std::ops::Range;
use std::pin::pin;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Poll, Waker};
use std::time::Duration;
use std::{io, thread};

use dynamo_core::time::LONG_PAUSE_MS;
use dynamo_types::wire::rpc::LATE_MS;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::clocks::Clocks;
use crate::diagnostics::warnings::HAS_FINDING;

const HEARTBEAT_MS: u64 = 100;

tokio::task_local! {
    static EPOCH: Epoch;
}

/// The monotonic and the wall clock, in milliseconds. Only the latter counts a suspend.
type Reading = [u64; 2];

/// Counts the process's pauses.
#[derive(Debug)]
pub(crate) struct Pauses {
    clocks: Clocks,
    /// When some thread was last seen running.
    heartbeat: [AtomicU64; 2],
    count: AtomicU64,
    /// The monotonic time up to which new input may have waited through the last stall.
    stall_matters_until_ms: AtomicU64,
    /// The last stall. Its lock also covers updates of the heartbeat.
    stall: Mutex<Option<Range<Instant>>>,
    resumed: Notify,
}

impl Pauses {
    pub(crate) fn new() -> Arc<Self> {
        let clocks = Clocks::new();
        Arc::new(Self {
            clocks,
            heartbeat: read(clocks).map(AtomicU64::new),
            count: AtomicU64::new(0),
            stall_matters_until_ms: AtomicU64::new(0),
            stall: Mutex::default(),
            resumed: Notify::new(),
        })
    }

    /// Starts the heartbeat. It has its own thread, so that a busy runtime does not look paused.
    pub(crate) fn start(self: &Arc<Self>) -> io::Result<()> {
        let pauses = Arc::downgrade(self);
        let beat = move || {
            while let Some(pauses) = pauses.upgrade() {
                pauses.count();
                thread::sleep(Duration::from_millis(HEARTBEAT_MS));
            }
        };
        thread::Builder::new().name("heartbeat".to_owned()).spawn(beat).map(drop)
    }

    pub(crate) fn epoch(self: &Arc<Self>) -> Epoch {
        Epoch { pauses: Arc::clone(self), number: self.count() }
    }

    /// A stall that ended so recently that the process may still be reading the input that waited through it.
    pub(crate) fn recent_stall(&self) -> Option<Range<Instant>> {
        self.count();
        if self.heartbeat[0].load(SeqCst) >= self.stall_matters_until_ms.load(SeqCst) {
            return None;
        }
        self.stall.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn count(&self) -> u64 {
        self.count_with(|| read(self.clocks))
    }

    fn count_with(&self, read: impl Fn() -> Reading) -> u64 {
        if self.silence_ms(read()) >= HEARTBEAT_MS {
            let mut stall = self.stall.lock().unwrap_or_else(PoisonError::into_inner);
            let now = read();
            let paused_ms = self.silence_ms(now);
            if (LATE_MS..LONG_PAUSE_MS).contains(&paused_ms) {
                let end = Instant::now();
                *stall = end.checked_sub(Duration::from_millis(paused_ms)).map(|start| start..end);
                self.stall_matters_until_ms.store(now[0] + LATE_MS, SeqCst);
            }
            // The heartbeat changes last, so a thread that skips the lock sees the new count.
            if paused_ms >= LONG_PAUSE_MS {
                self.count.fetch_add(1, SeqCst);
                self.resumed.notify_waiters();
                let effect = "closing client connections without running their waiting requests";
                if now[0].saturating_sub(self.heartbeat[0].load(SeqCst)) >= LONG_PAUSE_MS {
                    tracing::warn!(name: HAS_FINDING, paused_ms, "this node was paused; {effect}");
                } else {
                    // Peers notice no clock step, so `doctor` has only this line.
                    tracing::warn!(
                        paused_ms,
                        "this node's clock jumped forward, or its host was suspended; {effect}"
                    );
                }
            }
            self.heartbeat.iter().zip(now).for_each(|(last, now)| last.store(now, SeqCst));
        }
        self.count.load(SeqCst)
    }

    fn silence_ms(&self, now: Reading) -> u64 {
        self.heartbeat
            .iter()
            .zip(now)
            .map(|(last, now)| now.saturating_sub(last.load(SeqCst)))
            .fold(0, u64::max)
    }
}

fn read(clocks: Clocks) -> Reading {
    let now = clocks.now();
    [now.monotonic.0 / 1_000, now.wall.0]
}

/// The time between two pauses.
#[derive(Debug, Clone)]
pub(crate) struct Epoch {
    pauses: Arc<Pauses>,
    pub(crate) number: u64,
}

impl Epoch {
    fn has_ended(&self) -> bool {
        self.pauses.count() != self.number
    }

    pub(crate) async fn ended(&self) {
        let mut resumed = pin!(self.pauses.resumed.notified());
        let mut registered = Waker::noop().clone();
        poll_fn(|cx| {
            // Polling takes a lock that all connections share, so it is not repeated for the same task.
            if !registered.will_wake(cx.waker()) {
                registered.clone_from(cx.waker());
                _ = resumed.as_mut().poll(cx);
            }
            if self.has_ended() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Runs `work`, or drops it and returns `None` as soon as the epoch has ended.
    pub(crate) fn run<F: Future>(self, work: F) -> impl Future<Output = Option<F::Output>> {
        let work = EPOCH.scope(self.clone(), Box::pin(work));
        async move {
            tokio::select! {
                biased;
                () = self.ended() => None,
                output = work => Some(output),
            }
        }
    }
}

/// Inside [`Epoch::run`], never returns if the epoch has ended. It catches a pause that began while the task was running.
pub(crate) async fn checkpoint() {
    if EPOCH.try_with(Epoch::has_ended).unwrap_or(false) {
        pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_long_gap_of_either_clock_is_a_pause() {
        let pauses = Pauses::new();
        let mut now = pauses.heartbeat.each_ref().map(|last| last.load(SeqCst));
        for (what, monotonic, wall, count) in [
            ("a short pause", 1_200, 1_200, 0),
            ("another", 1_200, 1_200, 0),
            ("SIGSTOP", 2_000, 2_000, 1),
            ("the next thread to resume", 0, 0, 1),
            ("the clock is set back", 100, -60_000, 1),
            ("a suspend", 0, 2_000, 2),
            ("SIGSTOP while the clock is set back", 2_000, 0, 3),
        ] {
            now = [now[0] + monotonic, now[1].saturating_add_signed(wall)];
            assert_eq!(pauses.count_with(|| now), count, "{what}");
        }
    }

    #[tokio::test]
    async fn a_running_task_notices_a_pause_before_the_heartbeat_and_ends_idle_ones() {
        let pauses = Pauses::new();
        let idle = tokio::spawn(pauses.epoch().run(pending::<()>()));
        tokio::task::yield_now().await;
        let interrupted = pauses.epoch().run(async {
            pauses.heartbeat[1].fetch_sub(2 * LONG_PAUSE_MS, SeqCst);
            checkpoint().await;
        });
        assert_eq!((interrupted.await, idle.await.unwrap()), (None, None));
        assert_eq!(pauses.epoch().run(checkpoint()).await, Some(()));
    }
}
