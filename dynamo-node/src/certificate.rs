//! Certificate: until when the node's own is valid, in its log; once it has expired nobody speaks to the node any more. The
//! gateway's certificate is watched in the same way.

use std::time::Duration;

use dynamo_transport::{Clock, Identity, ServerCertificate};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::gateway::GatewayTls;

/// From so few days of validity on, a certificate is warned about.
const DAYS_LOW: u64 = 14;

/// How often the clock is looked at.
const BETWEEN_LOOKS: Duration = Duration::from_secs(10);

/// How a certificate stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Valid,
    ExpiresSoon,
    Expired,
}

impl Standing {
    fn of(not_after: u64, now: u64) -> Self {
        match not_after.checked_sub(now) {
            None => Self::Expired,
            Some(left_s) if left_s / 86_400 < DAYS_LOW => Self::ExpiresSoon,
            Some(_) => Self::Valid,
        }
    }
}

/// Something with a certificate that expires.
pub(crate) trait Expiring: Clone {
    fn not_after(&self) -> u64;
    fn log(&self, standing: Standing, now: u64);
}

impl Expiring for GatewayTls {
    fn not_after(&self) -> u64 {
        self.certificate.as_ref().map_or(u64::MAX, ServerCertificate::not_after)
    }

    fn log(&self, standing: Standing, _now: u64) {
        let Some(certificate) = &self.certificate else { return };
        match standing {
            Standing::Valid => tracing::info!(%certificate, "the gateway certificate is valid"),
            Standing::ExpiresSoon => tracing::warn!(%certificate, "the gateway certificate expires soon"),
            Standing::Expired => {
                tracing::error!(%certificate, "the gateway certificate has expired; replace it and send SIGHUP");
            }
        }
    }
}

impl Expiring for Identity {
    fn not_after(&self) -> u64 {
        self.not_after
    }

    fn log(&self, standing: Standing, now: u64) {
        let (days, serial) = (self.not_after.saturating_sub(now) / 86_400, &self.serial);
        match standing {
            Standing::Valid => tracing::info!(days, serial, "the certificate is valid"),
            Standing::ExpiresSoon => tracing::warn!(days, serial, "the certificate expires soon"),
            Standing::Expired => tracing::error!(
                serial,
                "the certificate has expired: nobody speaks to this node until it has another; `dynamo-ctl cert renew` renews it"
            ),
        }
    }
}

/// Says how it stands with every certificate that the node shows, and again whenever that becomes another. Ends with the sender.
pub(crate) async fn watch(mut shown: watch::Receiver<impl Expiring>, clock: Clock) {
    let mut said = None;
    loop {
        let (certificate, now) = (shown.borrow_and_update().clone(), clock.now());
        let standing = Standing::of(certificate.not_after(), now);
        if said != Some(standing) {
            certificate.log(standing, now);
            said = Some(standing);
        }
        match timeout(BETWEEN_LOOKS, shown.changed()).await {
            Ok(Ok(())) => said = None,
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
    fn a_certificate_that_ends_while_the_node_runs_becomes_another_thing_to_say() {
        let (begin, day_s) = (Clock::system().now(), 86_400);
        let window = Window::days_from(begin, 30);
        let subject = Subject::Node { node: NodeId(1), name: "node-1".parse().unwrap() };
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let identity = authority.issue(&subject, window).unwrap().identity;
        for (days, standing) in [
            (0, Standing::Valid),
            (17, Standing::ExpiresSoon),
            (30, Standing::ExpiresSoon),
            (31, Standing::Expired),
        ] {
            assert_eq!(Standing::of(identity.not_after, begin + days * day_s), standing, "{days}");
        }
    }
}
