//! Endpoint metrics: rejected handshakes by cause, malformed frames and connections.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::error::Distrust;

/// A snapshot of an endpoint's counters since it was bound.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// Connections that are open now, accepted and dialled.
    pub connections_open: u64,
    /// Connections accepted.
    pub accepted: u64,
    /// Connections dialled successfully.
    pub dialled: u64,
    /// Connections rejected for presenting no certificate.
    pub refused_no_certificate: u64,
    /// Connections rejected for a certificate from an untrusted CA.
    pub refused_other_authority: u64,
    /// Connections rejected for a certificate that has expired or is not valid yet.
    pub refused_out_of_date: u64,
    /// Connections rejected for a trusted certificate without a valid identity.
    pub refused_nobody: u64,
    /// Connections rejected for a certificate of another cluster under the same CA.
    pub refused_other_cluster: u64,
    /// Connections rejected because the role may not use the plane.
    pub refused_role: u64,
    /// Connections rejected or closed because the certificate was revoked.
    pub refused_revoked: u64,
    /// Connections rejected by a connection or handshake limit.
    pub refused_too_many: u64,
    /// Handshakes that the peer aborted, that timed out, or that failed for another reason.
    pub refused_other: u64,
    /// Invalid frames received. Each one closes its connection.
    pub malformed_frames: u64,
    /// Connections closed because the peer's certificate expired.
    pub expired: u64,
}

/// The cause of a rejected connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    Distrust(Distrust),
    Nobody,
    OtherCluster,
    Role,
    Revoked,
    TooMany,
    Other,
}

/// The live values behind [`Counters`].
#[derive(Debug, Default)]
pub(crate) struct AtomicCounters {
    connections_open: AtomicU64,
    accepted: AtomicU64,
    dialled: AtomicU64,
    no_certificate: AtomicU64,
    other_authority: AtomicU64,
    out_of_date: AtomicU64,
    nobody: AtomicU64,
    other_cluster: AtomicU64,
    role: AtomicU64,
    revoked: AtomicU64,
    too_many: AtomicU64,
    other: AtomicU64,
    malformed_frames: AtomicU64,
    expired: AtomicU64,
}

impl AtomicCounters {
    pub(crate) fn refused(&self, refusal: Refusal) {
        let tally = match refusal {
            Refusal::Distrust(Distrust::NoCertificate) => &self.no_certificate,
            Refusal::Distrust(Distrust::OtherAuthority) => &self.other_authority,
            Refusal::Distrust(Distrust::OutOfDate) => &self.out_of_date,
            Refusal::Nobody => &self.nobody,
            Refusal::OtherCluster => &self.other_cluster,
            Refusal::Role => &self.role,
            Refusal::Revoked => &self.revoked,
            Refusal::TooMany => &self.too_many,
            Refusal::Distrust(_) | Refusal::Other => &self.other,
        };
        tally.fetch_add(1, Relaxed);
    }

    pub(crate) fn opened(&self, accepted: bool) {
        self.connections_open.fetch_add(1, Relaxed);
        if accepted { &self.accepted } else { &self.dialled }.fetch_add(1, Relaxed);
    }

    pub(crate) fn closed(&self) {
        self.connections_open.fetch_sub(1, Relaxed);
    }

    pub(crate) fn malformed_frame(&self) {
        self.malformed_frames.fetch_add(1, Relaxed);
    }

    pub(crate) fn expired(&self) {
        self.expired.fetch_add(1, Relaxed);
    }

    pub(crate) fn snapshot(&self) -> Counters {
        let read = |tally: &AtomicU64| tally.load(Relaxed);
        Counters {
            connections_open: read(&self.connections_open),
            accepted: read(&self.accepted),
            dialled: read(&self.dialled),
            refused_no_certificate: read(&self.no_certificate),
            refused_other_authority: read(&self.other_authority),
            refused_out_of_date: read(&self.out_of_date),
            refused_nobody: read(&self.nobody),
            refused_other_cluster: read(&self.other_cluster),
            refused_role: read(&self.role),
            refused_revoked: read(&self.revoked),
            refused_too_many: read(&self.too_many),
            refused_other: read(&self.other),
            malformed_frames: read(&self.malformed_frames),
            expired: read(&self.expired),
        }
    }
}
