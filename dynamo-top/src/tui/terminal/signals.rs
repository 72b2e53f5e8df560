//! Delivers termination and job-control signals as events.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// `SIGTSTP` and `SIGCONT` have no name in tokio.
#[cfg(target_os = "linux")]
const STOP_AND_CONTINUE: (i32, i32) = (20, 18);

#[cfg(not(target_os = "linux"))]
const STOP_AND_CONTINUE: (i32, i32) = (18, 19);

/// The action that a signal requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignalEvent {
    /// SIGTERM, SIGINT, SIGHUP, SIGQUIT: restore the terminal and exit.
    Terminate,
    /// SIGTSTP: restore the terminal and suspend.
    Suspend,
    /// SIGCONT: set the terminal up again.
    Continue,
}

pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Signal,
    quit: Signal,
    stop: Signal,
    resume: Signal,
}

impl Signals {
    /// Installs handlers, replacing the signals' default actions.
    pub fn listen() -> io::Result<Self> {
        let (stop, resume) = STOP_AND_CONTINUE;
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: signal(SignalKind::hangup())?,
            quit: signal(SignalKind::quit())?,
            stop: signal(SignalKind::from_raw(stop))?,
            resume: signal(SignalKind::from_raw(resume))?,
        })
    }

    /// Waits for the next signal. Cancel safe.
    pub async fn next(&mut self) -> SignalEvent {
        tokio::select! {
            _ = self.terminate.recv() => SignalEvent::Terminate,
            _ = self.interrupt.recv() => SignalEvent::Terminate,
            _ = self.hangup.recv() => SignalEvent::Terminate,
            _ = self.quit.recv() => SignalEvent::Terminate,
            _ = self.stop.recv() => SignalEvent::Suspend,
            _ = self.resume.recv() => SignalEvent::Continue,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_signal_becomes_an_event() {
        let mut signals = Signals::listen().unwrap();
        let this = rustix::process::getpid();
        rustix::process::kill_process(this, rustix::process::Signal::TSTP).unwrap();
        assert_eq!(signals.next().await, SignalEvent::Suspend);
        rustix::process::kill_process(this, rustix::process::Signal::CONT).unwrap();
        assert_eq!(signals.next().await, SignalEvent::Continue);
        rustix::process::kill_process(this, rustix::process::Signal::QUIT).unwrap();
        assert_eq!(signals.next().await, SignalEvent::Terminate);
    }
}
