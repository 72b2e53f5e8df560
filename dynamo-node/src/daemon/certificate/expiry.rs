//! Logs the expiry state of the node and gateway certificates.

use std::time::Duration;

use dynamo_transport::{Clock, Identity};
use dynamo_types::wire::node::ValidityPeriod;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::diagnostics::warnings::HAS_FINDING;
use crate::gateway::GatewayTls;

/// A certificate with less time left triggers a warning. A short-lived one does so later.
const EXPIRY_WARNING_MS: u64 = 14 * 86_400_000;

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// How close a certificate is to expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Validity {
    Valid,
    ExpiresSoon,
    Expired,
}

impl Validity {
    fn of(period: ValidityPeriod, now: u64) -> Self {
        match period.until_ms.checked_sub(now.saturating_mul(1000)) {
            None => Self::Expired,
            Some(left_ms) if left_ms < period.warning_ms(EXPIRY_WARNING_MS) => Self::ExpiresSoon,
            Some(_) => Self::Valid,
        }
    }
}

/// The holder of a certificate whose expiry is monitored.
pub(crate) trait Expiring: Clone {
    fn period(&self) -> ValidityPeriod;
    fn log(&self, validity: Validity, now: u64);
}

impl Expiring for GatewayTls {
    fn period(&self) -> ValidityPeriod {
        let (since, until) =
            self.certificate.as_ref().map_or((0, u64::MAX), |own| (own.not_before(), own.not_after()));
        ValidityPeriod::from_seconds(since, until)
    }

    fn log(&self, validity: Validity, _now: u64) {
        let Some(certificate) = &self.certificate else { return };
        match validity {
            Validity::Valid => {
                tracing::info!(%certificate, "the gateway certificate is valid");
            }
            Validity::ExpiresSoon => {
                tracing::warn!(name: HAS_FINDING, %certificate, "the gateway certificate expires soon");
            }
            Validity::Expired => {
                tracing::error!(name: HAS_FINDING, %certificate, "the gateway certificate has expired; replace its files");
            }
        }
    }
}

impl Expiring for Identity {
    fn period(&self) -> ValidityPeriod {
        ValidityPeriod::from_seconds(self.not_before, self.not_after)
    }

    fn log(&self, validity: Validity, now: u64) {
        let days = self.not_after.saturating_sub(now) / 86_400;
        let serial = &self.serial;
        match validity {
            Validity::Valid => {
                tracing::info!(days, serial, "the node certificate is valid");
            }
            Validity::ExpiresSoon => {
                tracing::warn!(name: HAS_FINDING, days, serial, "the node certificate expires soon");
            }
            Validity::Expired => tracing::error!(
                name: HAS_FINDING,
                serial,
                "the node certificate has expired, so peers and clients reject this node; run \
                 `dynamo-ctl doctor` on the CA host for the commands that replace it"
            ),
        }
    }
}

/// Logs the state of each new certificate, and every change of state. Ends when the sender is dropped.
pub(crate) async fn watch(mut certificates: watch::Receiver<impl Expiring>, clock: Clock) {
    let mut logged = None;
    loop {
        let certificate = certificates.borrow_and_update().clone();
        let now = clock.now();
        let validity = Validity::of(certificate.period(), now);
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
    use dynamo_types::id::{ClusterId, NodeId};

    use super::*;

    #[test]
    fn validity_changes_as_expiry_approaches() {
        let begin = Clock::system().now();
        let day_s = 86_400;
        let window = Window::days_from(begin, 30);
        let subject = Subject::Node { node: NodeId(1), name: "node-1".parse().unwrap() };
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let identity = authority.issue(&subject, window).unwrap().identity;
        for (days, validity) in [
            (0, Validity::Valid),
            (17, Validity::Valid),
            (24, Validity::ExpiresSoon),
            (30, Validity::ExpiresSoon),
            (31, Validity::Expired),
        ] {
            assert_eq!(Validity::of(identity.period(), begin + days * day_s), validity, "{days}");
        }
    }
}
