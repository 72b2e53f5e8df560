//! Ctrl-C and SIGTERM. The first signal exits at once unless the command handles it; the second always exits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::exit::Exit;

/// Ctrl-C, as the program and a command that has something to bring home share it. Cheap to clone.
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
    /// From now on the command ends by itself after the first Ctrl-C, for which it waits with [`Self::told`].
    pub fn handle(&self) {
        self.is_handled.store(true, Relaxed);
    }

    /// Waits for the first Ctrl-C.
    pub async fn told(&self) {
        // The sender is here, so that this cannot fail.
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

    /// How a program ends that was interrupted: as whoever interrupted it expects.
    pub fn exit(&self) -> Exit {
        if self.is_term.load(Relaxed) { Exit::Terminated } else { Exit::Interrupted }
    }

    /// As if somebody had pressed it.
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
        // Where it cannot be heard, nobody waits for it.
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
