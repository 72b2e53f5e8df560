//! Logs the expiry state of the node and gateway certificates.

use std::time::Duration;

use dynamo_transport::{Clock, Identity, ServerCertificate};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::gateway::GatewayTls;

/// A certificate with fewer days left triggers a warning.
const EXPIRY_WARNING_DAYS: u64 = 14;

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// How close a certificate is to expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Validity {
    Valid,
    ExpiresSoon,
    Expired,
}

impl Validity {
    fn of(not_after: u64, now: u64) -> Self {
        match not_after.checked_sub(now) {
            None => Self::Expired,
            Some(left_s) if left_s / 86_400 < EXPIRY_WARNING_DAYS => Self::ExpiresSoon,
            Some(_) => Self::Valid,
        }
    }
}

/// The holder of a certificate whose expiry is monitored.
pub(crate) trait Expiring: Clone {
    fn not_after(&self) -> u64;
    fn log(&self, validity: Validity, now: u64);
}

impl Expiring for GatewayTls {
    fn not_after(&self) -> u64 {
        self.certificate.as_ref().map_or(u64::MAX, ServerCertificate::not_after)
    }

    fn log(&self, validity: Validity, _now: u64) {
        let Some(certificate) = &self.certificate else { return };
        match validity {
            Validity::Valid => tracing::info!(%certificate, "the gateway certificate is valid"),
            Validity::ExpiresSoon => tracing::warn!(%certificate, "the gateway certificate expires soon"),
            Validity::Expired => {
                tracing::error!(%certificate, "the gateway certificate has expired; replace it and send SIGHUP");
            }
        }
    }
}

impl Expiring for Identity {
    fn not_after(&self) -> u64 {
        self.not_after
    }

    fn log(&self, validity: Validity, now: u64) {
        let (days, serial) = (self.not_after.saturating_sub(now) / 86_400, &self.serial);
        match validity {
            Validity::Valid => tracing::info!(days, serial, "the node certificate is valid"),
            Validity::ExpiresSoon => tracing::warn!(days, serial, "the node certificate expires soon"),
            Validity::Expired => tracing::error!(
                serial,
                "the node certificate has expired, so peers and clients reject this node; run \
                 `dynamo-ctl cert renew`"
            ),
        }
    }
}

/// Logs the state of each new certificate, and every change of state. Ends when the sender is dropped.
pub(crate) async fn watch(mut certificates: watch::Receiver<impl Expiring>, clock: Clock) {
    let mut logged = None;
    loop {
        let (certificate, now) = (certificates.borrow_and_update().clone(), clock.now());
        let validity = Validity::of(certificate.not_after(), now);
        if logged != Some(validity) {
            certificate.log(validity, now);
            logged = Some(validity);
        }
        match timeout(POLL_INTERVAL, certificates.changed()).await {
            Ok(Ok(())) => logged = None,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_transport::{Authority, Subject, Window};
    use shared::id::{ClusterId, NodeId};

    use super::*;

    #[test]
    fn validity_changes_as_expiry_approaches() {
        let (begin, day_s) = (Clock::system().now(), 86_400);
        let window = Window::days_from(begin, 30);
        let subject = Subject::Node { node: NodeId(1), name: "node-1".parse().unwrap() };
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let identity = authority.issue(&subject, window).unwrap().identity;
        for (days, validity) in [
            (0, Validity::Valid),
            (17, Validity::ExpiresSoon),
            (30, Validity::ExpiresSoon),
            (31, Validity::Expired),
        ] {
            assert_eq!(Validity::of(identity.not_after, begin + days * day_s), validity, "{days}");
        }
    }
}
