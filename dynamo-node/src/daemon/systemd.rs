//! Readiness, status and watchdog notifications for systemd. Without `NOTIFY_SOCKET` nothing is sent.

use std::ffi::OsStr;
use std::io;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::time::Duration;

use sd_notify::NotifyState;
use tokio::time::{Instant, sleep};

use crate::observe::lifecycle::Lifecycle;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A node that needs other nodes before it can serve counts as started after this long. They may be started after it.
const READY_TIMEOUT: Duration = Duration::from_secs(20);

/// Returns whether the message was sent.
pub(crate) fn notify(states: &[NotifyState<'_>]) -> bool {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return false };
    send(&socket, states).inspect_err(|error| tracing::debug!(%error, "cannot notify systemd")).is_ok()
}

/// Replaces `sd_notify::notify`, which treats an abstract socket name (`@name`) as a path.
fn send(socket: &OsStr, states: &[NotifyState<'_>]) -> io::Result<()> {
    let address = match socket.as_encoded_bytes() {
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(socket)?,
    };
    let message: String = states.iter().map(|state| state.to_string() + "\n").collect();
    let socket = UnixDatagram::unbound()?;
    // A socket that nobody reads must not stop the node.
    socket.set_nonblocking(true)?;
    socket.send_to_addr(message.as_bytes(), &address).map(drop)
}

/// Reports readiness and the status line, and feeds the watchdog for as long as the core runs.
pub(crate) async fn report(lifecycle: Arc<Lifecycle>) -> ! {
    if std::env::var_os("NOTIFY_SOCKET").is_none() {
        std::future::pending::<!>().await;
    }
    let is_member = lifecycle.is_member();
    let feed_every = sd_notify::watchdog_enabled().map(|limit| limit / 4);
    let began = Instant::now();
    let mut fed = Instant::now();
    let mut is_ready = false;
    let mut last_status = String::new();
    loop {
        sleep(POLL_INTERVAL).await;
        let unready = lifecycle.unready();
        let status = unready.as_ref().map_or_else(|| "serving".to_owned(), |why| format!("not ready: {why}"));
        if status != last_status {
            notify(&[NotifyState::Status(&status)]);
            last_status = status;
        }
        if !is_ready && (unready.is_none() || !is_member || began.elapsed() >= READY_TIMEOUT) {
            is_ready = notify(&[NotifyState::Ready]);
        }
        if lifecycle.stalled().is_none() && feed_every.is_some_and(|every| fed.elapsed() >= every) {
            fed = Instant::now();
            notify(&[NotifyState::Watchdog]);
        }
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn a_full_socket_does_not_block() {
        let name = format!("dynamo-test-{}", getrandom::u64().unwrap());
        let _unread = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        let mut results =
            std::iter::repeat_with(|| send(format!("@{name}").as_ref(), &[NotifyState::Watchdog]));
        assert_eq!(results.find_map(Result::err).unwrap().kind(), io::ErrorKind::WouldBlock);
    }

    #[test]
    fn an_abstract_socket_is_notified() {
        let name = format!("dynamo-test-{}", getrandom::u64().unwrap());
        let systemd = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        send(format!("@{name}").as_ref(), &[NotifyState::Ready, NotifyState::Status("serving")]).unwrap();
        let mut message = [0; 64];
        let length = systemd.recv(&mut message).unwrap();
        assert_eq!(&message[..length], b"READY=1\nSTATUS=serving\n");
    }
}
