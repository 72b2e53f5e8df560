//! Ctrl-C and SIGTERM. The first signal exits at once unless the command handles it; the second always exits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use std::{io, process, thread};

use futures_util::future::OptionFuture;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{oneshot, watch};

use crate::exit::Exit;

/// How long a command that is computing or blocked may take to notice that it must exit.
const GRACE: Duration = Duration::from_secs(1);

/// Signal state shared between the main loop and a command that shuts down gracefully. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Interrupt {
    is_handled: Arc<AtomicBool>,
    /// Whether it was SIGTERM.
    is_term: Arc<AtomicBool>,
    signalled: watch::Sender<bool>,
}

impl Interrupt {
    /// Makes the command responsible for exiting after the first signal. It must wait on [`Self::signalled`].
    pub fn handle(&self) {
        self.is_handled.store(true, Relaxed);
    }

    /// Waits for the first Ctrl-C.
    pub async fn signalled(&self) {
        // Cannot fail, because `self` owns the sender.
        let _ = self.signalled.subscribe().wait_for(|is_signalled| *is_signalled).await;
    }

    /// Waits for the Ctrl-C that ends the program: the first, or the second where a command handles the first.
    pub async fn wait_for_exit(&self) {
        self.deciding_signal(&mut Signals::new()).await;
    }

    /// Watches for signals in another thread, so that they also end a command that never yields.
    ///
    /// The result completes when the program must exit. If it is not dropped soon after that, the thread ends the process.
    pub(crate) fn watch(&self) -> io::Result<impl Future<Output = ()> + use<>> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut signals = runtime.block_on(async { Signals::new() });
        let (must_exit, receiver) = oneshot::channel();
        let (mut is_running, running) = oneshot::channel::<()>();
        let interrupt = self.clone();
        thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                interrupt.deciding_signal(&mut signals).await;
                let _ = must_exit.send(());
                tokio::select! {
                    biased;
                    () = is_running.closed() => return,
                    () = interrupt.next_signal(&mut signals) => {}
                    () = tokio::time::sleep(GRACE) => {}
                }
                process::exit(interrupt.exit().code().into());
            });
        })?;
        Ok(async move {
            let _running = running;
            let _ = receiver.await;
        })
    }

    async fn deciding_signal(&self, signals: &mut Signals) {
        self.next_signal(signals).await;
        if self.is_handled.load(Relaxed) {
            self.signalled.send_replace(true);
            self.next_signal(signals).await;
        }
    }

    async fn next_signal(&self, signals: &mut Signals) {
        tokio::select! {
            () = next(&mut signals.int) => {}
            () = next(&mut signals.term) => self.is_term.store(true, Relaxed),
        }
    }

    /// The conventional exit status for the signal that was received.
    pub fn exit(&self) -> Exit {
        if self.is_term.load(Relaxed) { Exit::Terminated } else { Exit::Interrupted }
    }

    /// Simulates Ctrl-C.
    #[cfg(test)]
    pub(crate) fn trigger(&self) {
        self.signalled.send_replace(true);
    }
}

struct Signals {
    int: Option<Signal>,
    term: Option<Signal>,
}

impl Signals {
    fn new() -> Self {
        Self { int: signal(SignalKind::interrupt()).ok(), term: signal(SignalKind::terminate()).ok() }
    }
}

async fn next(signal: &mut Option<Signal>) {
    if OptionFuture::from(signal.as_mut().map(Signal::recv)).await.flatten().is_none() {
        // The signal handler is unavailable, so never complete.
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn late_waiter_sees_an_earlier_signal() {
        let interrupt = Interrupt::default();
        interrupt.clone().trigger();
        interrupt.signalled().await;
        assert_eq!(interrupt.exit(), Exit::Interrupted);
    }
}
