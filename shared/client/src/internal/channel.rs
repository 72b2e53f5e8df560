//! Sends one status or administration request to a specific node.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use dynamo_transport::{Connection, Credentials, Pool};
use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::control::{Command, FromReport, Query};
use dynamo_types::wire::envelope::{encode_command, encode_query};
use dynamo_types::wire::protocol::{TooOld, decode_from};
use dynamo_types::wire::{Plane, Protocol};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::error::{Attempt, AttemptError, Attempts, ClientError};
use crate::profile::Profile;
use crate::request::attempt::{is_known_unapplied, too_old};
use crate::request::call::{deadline_after, final_error};
use crate::seeds::Seeds;
use crate::settings::Settings;

/// A connection pool for one plane.
#[derive(Debug, Clone)]
pub struct Channel {
    plane: Plane,
    pool: Pool,
    seeds: Arc<Seeds>,
    /// The timeout of each request.
    pub timeout: Duration,
}

/// A failed request to one node.
#[derive(Debug)]
pub struct ChannelError {
    attempt: Attempt,
    /// Whether the request may have been applied.
    maybe_applied: bool,
    reached: bool,
}

impl ChannelError {
    fn new(address: SocketAddr, cause: AttemptError, maybe_applied: bool) -> Self {
        Self { attempt: Attempt { node: address.to_string(), cause }, maybe_applied, reached: true }
    }

    pub fn mismatched_response(address: SocketAddr) -> Self {
        Self::new(
            address,
            AttemptError::UnexpectedResponse("the response does not match the request".to_owned()),
            false,
        )
    }

    /// The error that the node returned, if any.
    pub fn failure(&self) -> Option<&Failure> {
        match &self.attempt.cause {
            AttemptError::Failure(failure) => Some(failure),
            _ => None,
        }
    }

    pub fn may_be_applied(&self) -> bool {
        self.maybe_applied
    }

    /// `is_write` says whether the request modifies state, in which case its outcome may be unknown.
    pub fn into_error(self, is_write: bool) -> ClientError {
        let attempts = Attempts(vec![self.attempt]);
        if is_write && self.maybe_applied {
            return ClientError::OutcomeUnknown { attempts };
        }
        final_error(attempts, self.reached)
    }

    /// Combines the failures of attempts that changed nothing.
    pub fn all_into_error(all: Vec<Self>) -> ClientError {
        let reached = all.iter().any(|failed| failed.reached);
        final_error(Attempts(all.into_iter().map(|failed| failed.attempt).collect()), reached)
    }
}

impl Channel {
    pub async fn to_profile(plane: Plane, profile: &Profile) -> Result<Self, ClientError> {
        let credentials = profile.credentials(plane)?;
        Self::open(plane, &profile.addresses, &credentials, &Settings::default()).await
    }

    pub async fn open(
        plane: Plane,
        addresses: &[String],
        credentials: &Credentials,
        settings: &Settings,
    ) -> Result<Self, ClientError> {
        let seeds = Seeds::resolve(addresses, settings.timeout).await?;
        let pool = settings.link.open_pool(credentials)?;
        Ok(Self { plane, pool, seeds, timeout: settings.timeout })
    }

    /// The seed addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.seeds.initial
    }

    /// Like [`Self::addresses`], but repeated calls follow changes in DNS.
    pub fn current_addresses(&self) -> Vec<SocketAddr> {
        self.seeds.current()
    }

    /// Closes all connections, waiting at most `limit` to notify the nodes.
    pub async fn close(&self, limit: Duration) {
        self.pool.endpoint().shutdown("done", limit).await;
    }

    /// The connection to a node, for inspecting its certificate.
    pub async fn connection(&self, address: SocketAddr) -> Option<Connection> {
        self.pool.connection(address, self.plane, deadline_after(self.timeout)).await.ok()
    }

    pub async fn query<T: FromReport>(&self, address: SocketAddr, query: &Query) -> Result<T, ChannelError> {
        let call = self.connect(address).await?;
        let report = call.send(|protocol| encode_query(protocol, query)).await?;
        T::from_report(report).ok_or_else(|| ChannelError::mismatched_response(address))
    }

    pub async fn command(&self, address: SocketAddr, command: &Command) -> Result<Done, ChannelError> {
        self.connect(address).await?.send(|protocol| encode_command(protocol, command)).await
    }

    async fn connect(&self, address: SocketAddr) -> Result<Call, ChannelError> {
        let deadline = deadline_after(self.timeout);
        match self.pool.connection(address, self.plane, deadline).await {
            Ok(connection) => Ok(Call { address, connection, deadline }),
            Err(error) => Err(ChannelError {
                reached: false,
                ..ChannelError::new(address, AttemptError::Link(error), false)
            }),
        }
    }
}

/// A connection, and the deadline of the request that it was opened for.
struct Call {
    address: SocketAddr,
    connection: Connection,
    deadline: Instant,
}

impl Call {
    /// Fails on a connection error or if the node rejects the request.
    async fn send<A: DeserializeOwned>(
        &self,
        encode: impl FnOnce(Protocol) -> Result<Bytes, TooOld>,
    ) -> Result<A, ChannelError> {
        let failed = |cause, maybe_applied| ChannelError::new(self.address, cause, maybe_applied);
        let protocol = self.connection.protocol();
        let request = encode(protocol).map_err(|error| failed(too_old(error), false))?;
        let response = self.connection.ask(request, self.deadline).await.map_err(|error| {
            let maybe_applied = !is_known_unapplied(&error);
            failed(AttemptError::Link(error), maybe_applied)
        })?;
        let result: Result<A, Failure> = decode_from(protocol, "answer", &response)
            .map_err(|error| failed(AttemptError::UnexpectedResponse(error.to_string()), true))?;
        result.map_err(|failure| failed(AttemptError::Failure(failure), false))
    }
}
