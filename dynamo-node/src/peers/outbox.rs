//! Bundles the messages of one turn by peer and priority, and sends them.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use dynamo_core::interface::message::{Body, Envelope, expiry_ms};
use dynamo_transport::{Connection, Urgency};
use dynamo_types::id::NodeId;
use dynamo_types::wire::frame::Traffic;
use dynamo_types::wire::protocol::encode_for;

use super::Peers;
use crate::server::frame::Bundles;

/// The outgoing messages of one turn.
#[derive(Debug, Default)]
pub(crate) struct Outbox(Vec<Entry>);

#[derive(Debug)]
struct Entry {
    to: NodeId,
    /// Whether values go with the control traffic. On an idle LAN that delays nothing, and saves writes.
    shares_lane: bool,
    control: Bundles,
    values: Bundles,
}

impl Entry {
    fn is_empty(&self) -> bool {
        self.control.is_empty() && self.values.is_empty()
    }
}

impl Outbox {
    /// The entry for `to`. Empty ones are reused for any peer, so there are never more than one turn needs.
    fn of(&mut self, to: NodeId, shares_lane: impl FnOnce() -> bool) -> &mut Entry {
        let used = self.0.iter().position(|entry| entry.to == to && !entry.is_empty());
        let index = used.or_else(|| self.0.iter().position(Entry::is_empty)).unwrap_or_else(|| {
            self.0.push(Entry {
                to,
                shares_lane: false,
                control: Bundles::default(),
                values: Bundles::default(),
            });
            self.0.len() - 1
        });
        let entry = self.0.get_mut(index).expect("the entry exists");
        if used.is_none() {
            entry.to = to;
            entry.shares_lane = shares_lane();
        }
        entry
    }
}

impl Peers {
    /// Adds a message to the turn's outbox. It is sent by [`Self::flush`] at the latest.
    pub(crate) fn enqueue(&self, envelope: &Envelope, outbox: &mut Outbox) {
        let to = envelope.to;
        let body = &envelope.body;
        let Some(protocol) = self.connection(to).map(Connection::protocol) else {
            return self.send(envelope);
        };
        let shares_lane =
            || !self.is_far(to) && self.shared_connection(to).is_some_and(Connection::is_lightly_loaded);
        let entry = outbox.of(to, shares_lane);
        let bundles = match (body.traffic(0), body.traffic(usize::MAX)) {
            _ if entry.shares_lane => &mut entry.control,
            (Traffic::Control, Traffic::Control) => &mut entry.control,
            (Traffic::Values, Traffic::Values) if !matches!(body, Body::Forward { .. }) => &mut entry.values,
            // Its priority depends on its size, or it has its own deadline.
            _ => {
                let is_queued = self.shared_connection(to).is_some_and(|link| self.send_on(link, envelope));
                self.dropped.fetch_add((!is_queued).into(), Relaxed);
                return;
            }
        };
        let is_queued = match bundles.add(protocol, envelope) {
            Ok(Some(long)) => {
                let urgency = urgency_of(body, long.len());
                self.shared_connection(to)
                    .is_some_and(|link| self.overflow.send(link, self.charged(body, long), urgency))
            }
            added => added.is_ok(),
        };
        if !is_queued {
            self.dropped.fetch_add(1, Relaxed);
        }
        if bundles.messages.is_full() {
            self.flush(outbox);
        }
    }

    /// Sends the messages in `outbox`.
    pub(crate) fn flush(&self, outbox: &mut Outbox) {
        for Entry { to, control, values, .. } in &mut outbox.0 {
            for (traffic, Bundles { messages, .. }) in
                [(Traffic::Control, control), (Traffic::Values, values)]
            {
                if messages.count() == 0 {
                    continue;
                }
                let urgency =
                    Urgency { traffic, expires_after: Duration::from_millis(expiry_ms(traffic, 0)) };
                if self
                    .shared_connection(*to)
                    .is_none_or(|link| link.try_send_all(messages, urgency).is_err())
                {
                    self.dropped.fetch_add(messages.count(), Relaxed);
                }
                messages.clear();
            }
        }
    }

    /// Sends one message in the peer's protocol version. Returns `false` if it was dropped.
    pub(super) fn send_on(&self, connection: &Connection, envelope: &Envelope) -> bool {
        let payload = match encode_for(connection.protocol(), envelope) {
            Ok(payload) => payload,
            Err(too_old) => {
                tracing::debug!(peer = %envelope.to, %too_old, "message not sent: the peer's protocol is too old");
                return false;
            }
        };
        let urgency = urgency_of(&envelope.body, payload.len());
        // Priorities hold only within one connection.
        let shared =
            if urgency.traffic == Traffic::Control { None } else { self.shared_connection(envelope.to) };
        self.overflow.send(shared.unwrap_or(connection), self.charged(&envelope.body, payload), urgency)
    }

    /// A response that waits for the link holds back further reads, which would only be dropped.
    fn charged(&self, body: &Body, payload: Bytes) -> Bytes {
        if matches!(body, Body::ReadReply { .. } | Body::Forwarded { .. }) {
            self.server.records.charge_reply(payload)
        } else {
            payload
        }
    }
}

fn urgency_of(body: &Body, bytes: usize) -> Urgency {
    Urgency {
        traffic: body.traffic(bytes),
        expires_after: Duration::from_millis(body.expires_after_ms(bytes)),
    }
}
