//! Ctrl-C and SIGTERM. The first signal exits at once unless the command handles it; the second always exits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::exit::Exit;

/// Signal state shared between the main loop and a command that shuts down gracefully. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Interrupt {
    is_handled: Arc<AtomicBool>,
    /// Whether it was SIGTERM.
    is_term: Arc<AtomicBool>,
    told: watch::Sender<bool>,
}

impl Default for Interrupt {
    fn default() -> Self {
        Self { is_handled: Arc::default(), is_term: Arc::default(), told: watch::Sender::new(false) }
    }
}

impl Interrupt {
    /// Makes the command responsible for exiting after the first signal. It must wait on [`Self::signalled`].
    pub fn handle(&self) {
        self.is_handled.store(true, Relaxed);
    }

    /// Waits for the first Ctrl-C.
    pub async fn told(&self) {
        // Cannot fail, because `self` owns the sender.
        let _ = self.told.subscribe().wait_for(|is_told| *is_told).await;
    }

    /// Waits for the Ctrl-C that ends the program: the first, or the second where a command handles the first.
    pub async fn ends(&self) {
        let (mut int, mut term) =
            (signal(SignalKind::interrupt()).ok(), signal(SignalKind::terminate()).ok());
        self.pressed(&mut int, &mut term).await;
        if self.is_handled.load(Relaxed) {
            self.told.send_replace(true);
            self.pressed(&mut int, &mut term).await;
        }
    }

    async fn pressed(&self, int: &mut Option<Signal>, term: &mut Option<Signal>) {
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
    pub(crate) fn press(&self) {
        self.told.send_replace(true);
    }
}

async fn next(signal: &mut Option<Signal>) {
    let heard = match signal {
        Some(signal) => signal.recv().await,
        None => None,
    };
    if heard.is_none() {
        // The signal handler is unavailable, so never complete.
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn whoever_begins_to_wait_late_is_told_all_the_same() {
        let interrupt = Interrupt::default();
        interrupt.clone().press();
        interrupt.told().await;
        assert_eq!(interrupt.exit(), Exit::Interrupted);
    }
}
