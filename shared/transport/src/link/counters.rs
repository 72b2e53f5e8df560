//! Endpoint metrics: rejected handshakes by cause, malformed frames and connections.

use std::sync::{Mutex, MutexGuard, PoisonError};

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
    NoIdentity,
    OtherCluster,
    Role,
    Revoked,
    TooMany,
    Other,
}

/// An endpoint's counters. They change only when a connection opens, closes or is rejected.
#[derive(Debug, Default)]
pub(crate) struct SharedCounters(Mutex<Counters>);

impl SharedCounters {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Counters> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn refused(&self, refusal: Refusal) {
        let mut counters = self.lock();
        match refusal {
            Refusal::Distrust(Distrust::NoCertificate) => counters.refused_no_certificate += 1,
            Refusal::Distrust(Distrust::OtherAuthority) => counters.refused_other_authority += 1,
            Refusal::Distrust(Distrust::OutOfDate) => counters.refused_out_of_date += 1,
            Refusal::NoIdentity => counters.refused_nobody += 1,
            Refusal::OtherCluster => counters.refused_other_cluster += 1,
            Refusal::Role => counters.refused_role += 1,
            Refusal::Revoked => counters.refused_revoked += 1,
            Refusal::TooMany => counters.refused_too_many += 1,
            Refusal::Distrust(_) | Refusal::Other => counters.refused_other += 1,
        }
    }

    pub(crate) fn opened(&self, accepted: bool) {
        let mut counters = self.lock();
        counters.connections_open += 1;
        counters.accepted += u64::from(accepted);
        counters.dialled += u64::from(!accepted);
    }
}
