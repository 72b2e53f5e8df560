//! Authentication and authorisation. Every request is checked, so revocation applies to open connections.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use dynamo_core::metadata::ClusterState;
use dynamo_transport::Identity;
use dynamo_types::error::{ErrorCode, Failure};
use dynamo_types::id::Name;
use dynamo_types::wire::Plane;
use dynamo_types::wire::access::{Grant, SecretHash};
use dynamo_types::wire::observed::clients::Credential;

use super::arrival::Input;
use super::backend::{Backend, now_ms};
use crate::audit;
use crate::context::pauses::Epoch;
use crate::observe::clients::{Meter, RequestKind};

/// The client on a gateway connection.
#[derive(Debug, Clone)]
pub(super) struct Caller {
    pub(super) from: SocketAddr,
    pub(super) auth: Auth,
    /// Set on authentication, which exempts the connection from the limits for unauthenticated ones.
    pub(super) is_authenticated: Arc<AtomicBool>,
    pub(super) meter: Arc<Meter>,
    pub(super) input: Arc<Input>,
    /// Tasks that write for the connection must run in it.
    pub(super) epoch: Epoch,
}

#[derive(Debug, thiserror::Error)]
#[error("token {token} is over its limit of {rate} requests per second on this node; nothing was changed: retry in {} ms", wait.as_millis() + 1)]
pub(super) struct RateLimited {
    token: Name,
    rate: NonZeroU32,
    pub(super) wait: Duration,
}

/// The credentials that a client presented.
#[derive(Debug, Clone)]
pub(super) enum Auth {
    Anonymous,
    Token(SecretHash),
    /// Already verified by TLS.
    Certificate {
        identity: Arc<Identity>,
        is_reader: bool,
    },
}

/// The kind of access that a request needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    Write,
}

impl From<Access> for RequestKind {
    fn from(access: Access) -> Self {
        match access {
            Access::Read => Self::Read,
            Access::Write => Self::Write,
        }
    }
}

impl Caller {
    /// Returns a copy that presents `secret` as its token.
    pub(super) fn with_token(&self, secret: &[u8]) -> Self {
        Self { auth: Auth::Token(SecretHash::of(secret)), ..self.clone() }
    }

    /// Whether the credentials are valid. Also attributes the connection's subsequent requests to them.
    pub(super) fn is_admitted(&self, backend: &Backend) -> bool {
        let is_admitted = match (&self.auth, backend.metadata()) {
            (Auth::Anonymous, _) => {
                self.meter.identify(Credential::Anonymous);
                backend.config.anonymous
            }
            (_, Err(_)) => false,
            (Auth::Token(_), Ok(metadata)) => {
                self.grant(&metadata.state).inspect(|grant| self.meter.identify_token(&grant.name)).is_some()
            }
            (Auth::Certificate { identity, .. }, Ok(metadata)) => {
                self.meter.identify_certificate(&identity.name);
                identity.cluster == metadata.state.cluster
                    && identity.role.may_use(Plane::Client)
                    && now_ms() / 1000 <= identity.not_after
                    && !metadata.state.revoked.contains_key(&identity.serial)
            }
        };
        self.is_authenticated.fetch_or(is_admitted, Relaxed);
        is_admitted
    }

    /// Confirms that the metadata is current if it may be too stale to check the credentials: a token may
    /// have just been issued, or revoked while the node was down.
    pub(super) async fn verify(&self, backend: &Backend) -> Result<(), Failure> {
        let may_be_stale = match self.auth {
            Auth::Anonymous => false,
            Auth::Token(_) => backend.is_starting() || !self.is_admitted(backend),
            Auth::Certificate { .. } => backend.is_starting(),
        };
        if may_be_stale { Box::pin(backend.confirm_metadata()).await } else { Ok(()) }
    }

    /// Authenticates the caller, recording a failure in the audit log. A node without metadata returns a
    /// retryable error instead.
    pub(super) fn admit(&self, backend: &Backend) -> Result<(), Failure> {
        if self.is_admitted(backend) {
            return Ok(());
        }
        if !matches!(self.auth, Auth::Anonymous) {
            backend.metadata()?;
        }
        let mut reason = "a valid token or client certificate is required".to_owned();
        if let Auth::Token(hash) = &self.auth {
            let name = backend.clients().tokens.former_name(hash);
            if let Some(name) = &name {
                reason = format!("token {name} was revoked; {reason}");
            }
            self.meter.identify(name.map_or(Credential::Anonymous, Credential::RevokedToken));
        }
        Err(self.refuse(backend, reason))
    }

    /// Charges `requests` against the token's rate limit, if it has one.
    pub(super) fn charge(&self, backend: &Backend, requests: u32) -> Result<(), RateLimited> {
        if matches!(self.auth, Auth::Token(_))
            && let Ok(metadata) = backend.metadata()
            && let Some(Grant { name, .. }) = self.grant(&metadata.state)
            && let Some(rate) =
                metadata.state.token_options.get(name).and_then(|options| options.requests_per_second)
            && let Err(wait) = backend.clients().tokens.take(name, rate, requests, Instant::now())
        {
            return Err(RateLimited { token: name.clone(), rate, wait });
        }
        Ok(())
    }

    /// Charges for work that an admitted request turned out to need. Only later requests are refused.
    pub(super) fn add_cost(&self, backend: &Backend, requests: usize) {
        if matches!(self.auth, Auth::Token(_))
            && let Ok(metadata) = backend.metadata()
            && let Some(Grant { name, .. }) = self.grant(&metadata.state)
        {
            backend.clients().tokens.add_cost(name, requests.try_into().unwrap_or(u32::MAX), Instant::now());
        }
    }

    /// Waits until the rate limit allows one more request.
    pub(super) async fn pace(&self, backend: &Backend) {
        while let Err(RateLimited { wait, .. }) = self.charge(backend, 1) {
            // The limit may be raised meanwhile.
            tokio::time::sleep(wait.min(Duration::from_secs(1))).await;
        }
    }

    /// Whether the caller has access to every bucket.
    pub(super) fn can_access_all(&self, state: &ClusterState) -> bool {
        self.grant(state).map_or(!matches!(self.auth, Auth::Token(_)), |grant| grant.buckets.is_empty())
    }

    /// Checks that the caller is authenticated and has `access` to `bucket`.
    pub(super) fn authorise(&self, backend: &Backend, access: Access, bucket: &Name) -> Result<(), Failure> {
        let metadata = backend.metadata();
        self.admit(backend)?;
        let state = &metadata?.state;
        if let (Auth::Certificate { identity, is_reader: true }, Access::Write) = (&self.auth, access) {
            return Err(self.refuse(backend, format!("certificate {} is read-only", identity.name)));
        }
        match self.grant(state) {
            Some(Grant { name, .. }) if !self.can_access(state, bucket) => {
                Err(self.refuse(backend, format!("token {name} has no access to bucket {bucket}")))
            }
            Some(Grant { name, is_read_only: true, .. }) if access == Access::Write => {
                Err(self.refuse(backend, format!("token {name} is read-only")))
            }
            None if matches!(self.auth, Auth::Token(_)) => {
                Err(self.refuse(backend, "the token has not reached this node yet".to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// Refuses a token that was issued without FLUSHDB and FLUSHALL.
    pub(super) fn authorise_flush(&self, backend: &Backend) -> Result<(), Failure> {
        let state = &backend.metadata()?.state;
        let is_denied = |name| state.token_options.get(name).is_some_and(|options| options.denies_flush);
        match self.grant(state) {
            Some(Grant { name, .. }) if is_denied(name) => Err(self.refuse(
                backend,
                format!(
                    "token {name} may not run FLUSHDB or FLUSHALL; nothing was deleted: use another token"
                ),
            )),
            _ => Ok(()),
        }
    }

    /// The caller's identity for the audit log.
    pub(super) fn for_audit(&self, backend: &Backend) -> audit::Caller {
        match &self.auth {
            Auth::Anonymous => audit::Caller::new(None, self.from),
            Auth::Certificate { identity, .. } => audit::Caller::new(Some(identity), self.from),
            Auth::Token(hash) => {
                let name = backend
                    .metadata()
                    .ok()
                    .and_then(|metadata| Some(self.grant(&metadata.state)?.name.clone()));
                let name = name.or_else(|| backend.clients().tokens.former_name(hash));
                audit::Caller {
                    known: name.map(|name| (format!("token {name}"), String::new())),
                    from: self.from,
                }
            }
        }
    }

    /// Whether the caller's token, if any, covers `bucket`.
    pub(super) fn can_access(&self, state: &ClusterState, bucket: &Name) -> bool {
        self.grant(state).is_none_or(|grant| grant.buckets.is_empty() || grant.buckets.contains(bucket))
    }

    fn grant<'a>(&self, state: &'a ClusterState) -> Option<&'a Grant> {
        let Auth::Token(hash) = &self.auth else { return None };
        state.access_tokens.get(hash).map(|token| &token.grant)
    }

    fn refuse(&self, backend: &Backend, reason: String) -> Failure {
        backend.record_refusal(self.from, ErrorCode::NotAuthorised.as_str(), &reason);
        Failure::NotAuthorised { reason }
    }
}
