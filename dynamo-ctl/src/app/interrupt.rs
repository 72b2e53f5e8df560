//! Ctrl-C and SIGTERM. The first signal exits at once unless the command handles it; the second always exits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use futures_util::future::OptionFuture;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::exit::Exit;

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
        let mut int = signal(SignalKind::interrupt()).ok();
        let mut term = signal(SignalKind::terminate()).ok();
        self.next_signal(&mut int, &mut term).await;
        if self.is_handled.load(Relaxed) {
            self.signalled.send_replace(true);
            self.next_signal(&mut int, &mut term).await;
        }
    }

    async fn next_signal(&self, int: &mut Option<Signal>, term: &mut Option<Signal>) {
        tokio::select! {
            () = next(int) => {}
            () = next(term) => self.is_term.store(true, Relaxed),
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
