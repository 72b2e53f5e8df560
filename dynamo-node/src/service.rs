//! Tells systemd how the node is. Without `NOTIFY_SOCKET` nothing is sent.

use std::convert::Infallible;
use std::time::Duration;

use sd_notify::NotifyState;
use tokio::time::{Instant, sleep};

use crate::telemetry::{ArchiveInput, Asker};

const BETWEEN_LOOKS: Duration = Duration::from_millis(250);

/// A node that needs other nodes before it can serve counts as started after this long. They may be started after it.
const READY_WITHIN: Duration = Duration::from_secs(20);

pub(crate) fn tell(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::debug!(%error, "the service manager was not told");
    }
}

/// Reports readiness and the status line, and feeds the watchdog for as long as the core runs.
pub(crate) async fn report(asker: Asker, is_member: bool) -> Infallible {
    if std::env::var_os("NOTIFY_SOCKET").is_none() {
        return std::future::pending().await;
    }
    let feed_every = sd_notify::watchdog_enabled().map(|limit| limit / 4);
    let (began, mut fed, mut is_ready, mut said) = (Instant::now(), Instant::now(), false, String::new());
    loop {
        sleep(BETWEEN_LOOKS).await;
        let Some(health) = asker.ask(ArchiveInput::Healthy).await else { continue };
        let status =
            health.unready.as_ref().map_or_else(|| "serving".to_owned(), |why| format!("not ready: {why}"));
        if status != said {
            tell(&[NotifyState::Status(&status)]);
            said = status;
        }
        if !is_ready && (health.unready.is_none() || !is_member || began.elapsed() >= READY_WITHIN) {
            is_ready = true;
            tell(&[NotifyState::Ready]);
        }
        if health.dead.is_none() && feed_every.is_some_and(|every| fed.elapsed() >= every) {
            fed = Instant::now();
            tell(&[NotifyState::Watchdog]);
        }
    }
}
