//! Sends one status or administration request to a specific node.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::{Credentials, Endpoint, Identity, Pool};
use serde::Serialize;
use serde::de::DeserializeOwned;
use shared::error::Failure;
use shared::wire::Plane;
use shared::wire::protocol::{decode_from, encode_for};

use crate::address::resolve_within;
use crate::error::{Attempt, Attempts, ClientError, Trouble};
use crate::profile::Profile;
use crate::request::attempt::{is_known_unapplied, too_old};
use crate::request::call::{deadline_after, final_error};
use crate::settings::Settings;

/// A connection pool for one plane.
#[derive(Debug, Clone)]
pub(crate) struct Channel {
    plane: Plane,
    pool: Pool,
    pub(crate) seeds: Vec<SocketAddr>,
    pub(crate) timeout: Duration,
}

/// A failed request to one node.
pub(crate) struct ChannelError {
    attempt: Attempt,
    /// Whether the request may have been applied.
    maybe_applied: bool,
    reached: bool,
}

impl ChannelError {
    /// An unexpected response to a read-only request.
    pub(crate) fn unexpected_response(attempt: Attempt) -> Self {
        Self { attempt, maybe_applied: false, reached: true }
    }

    /// The error that the node returned, if any.
    pub(crate) fn failure(&self) -> Option<&Failure> {
        match &self.attempt.trouble {
            Trouble::Failure(failure) => Some(failure),
            _ => None,
        }
    }

    pub(crate) fn may_be_applied(&self) -> bool {
        self.maybe_applied
    }

    /// `is_write` says whether the request modifies state, in which case its outcome may be unknown.
    pub(crate) fn into_error(self, is_write: bool) -> ClientError {
        let attempts = Attempts(vec![self.attempt]);
        if is_write && self.maybe_applied {
            return ClientError::OutcomeUnknown { attempts };
        }
        final_error(attempts, self.reached)
    }

    /// Combines the failures of attempts that changed nothing.
    pub(crate) fn all_into_error(all: Vec<Self>) -> ClientError {
        let reached = all.iter().any(|failed| failed.reached);
        final_error(Attempts(all.into_iter().map(|failed| failed.attempt).collect()), reached)
    }
}

impl Channel {
    pub(crate) async fn to_profile(plane: Plane, profile: &Profile) -> Result<Self, ClientError> {
        let credentials = profile.credentials(plane)?;
        Self::open(plane, &profile.addresses, &credentials, &Settings::default()).await
    }

    pub(crate) async fn open(
        plane: Plane,
        addresses: &[String],
        credentials: &Credentials,
        settings: &Settings,
    ) -> Result<Self, ClientError> {
        let seeds = resolve_within(addresses, settings.timeout).await?;
        let endpoint = Endpoint::dialer(credentials, settings.link.clone()).map_err(ClientError::Endpoint)?;
        Ok(Self { plane, pool: Pool::new(endpoint), seeds, timeout: settings.timeout })
    }

    /// Closes all connections, waiting at most `limit` to notify the nodes.
    pub(crate) async fn close(&self, limit: Duration) {
        self.pool.endpoint().shutdown("done", limit).await;
    }

    /// The subject and validity of the certificate that a node presents.
    pub(crate) async fn identity(&self, address: SocketAddr) -> Option<Identity> {
        let deadline = deadline_after(self.timeout);
        let connection = self.pool.connection(address, self.plane, deadline).await.ok()?;
        Some(connection.identity().clone())
    }

    /// Sends a request to one node. Fails on a connection error or if the node rejects the request.
    pub(crate) async fn ask<Q: Serialize, A: DeserializeOwned>(
        &self,
        address: SocketAddr,
        request: &Q,
        timeout: Duration,
    ) -> Result<A, ChannelError> {
        let deadline = deadline_after(timeout);
        let failed = |trouble, maybe_applied, reached| ChannelError {
            attempt: Attempt { node: address.to_string(), trouble },
            maybe_applied,
            reached,
        };
        let connection = self
            .pool
            .connection(address, self.plane, deadline)
            .await
            .map_err(|error| failed(Trouble::Link(error), false, false))?;
        let protocol = connection.protocol();
        let request = encode_for(protocol, request).map_err(|error| failed(too_old(error), false, true))?;
        let answer = connection.ask(request, deadline).await.map_err(|error| {
            let maybe_applied = !is_known_unapplied(&error);
            failed(Trouble::Link(error), maybe_applied, true)
        })?;
        let answer: Result<A, Failure> = decode_from(protocol, "answer", &answer)
            .map_err(|error| failed(Trouble::Strange(error.to_string()), true, true))?;
        answer.map_err(|failure| failed(Trouble::Failure(failure), false, true))
    }
}
