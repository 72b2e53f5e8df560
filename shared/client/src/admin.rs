//! Cluster administration. Changes are never retried: a lost response is reported as an unknown outcome.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_transport::Credentials;
use dynamo_types::error::Failure;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{Done, Init};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::replication::PlanQuery;

use crate::channel::{Channel, ChannelError};
use crate::error::ClientError;
use crate::profile::Profile;
use crate::settings::Settings;

/// A client for cluster administration. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Administrator {
    channel: Channel,
}

impl Administrator {
    /// Uses a profile and the default [`Settings`].
    pub async fn connect(profile: &Profile) -> Result<Self, ClientError> {
        Ok(Self { channel: Channel::to_profile(Plane::Admin, profile).await? })
    }

    /// Uses these seed addresses (`host:port`). Connections are opened on demand.
    pub async fn connect_with(
        addresses: &[String],
        credentials: &Credentials,
        settings: &Settings,
    ) -> Result<Self, ClientError> {
        Ok(Self { channel: Channel::open(Plane::Admin, addresses, credentials, settings).await? })
    }

    /// Sets the timeout of each request.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.channel.timeout = timeout;
        self
    }

    /// Closes all connections, with a time limit for notifying the nodes.
    pub async fn close(&self, limit: Duration) {
        self.channel.close(limit).await;
    }

    /// The seed addresses.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.channel.seeds.initial
    }

    /// Bootstraps a cluster and returns its metadata version. The node at the address must be one of the
    /// members, and all members must have empty stores.
    pub async fn init(&self, address: SocketAddr, init: Init) -> Result<u64, ClientError> {
        self.bootstrap(address, &Command::Init(init)).await
    }

    /// Like [`Self::init`], but N, R and W apply within each zone.
    pub async fn init_local_quorums(&self, address: SocketAddr, init: Init) -> Result<u64, ClientError> {
        self.bootstrap(address, &Command::InitLocalQuorums(init)).await
    }

    async fn bootstrap(&self, address: SocketAddr, command: &Command) -> Result<u64, ClientError> {
        match self.command(&[address], command).await? {
            Done::Initialised { version } => Ok(version),
            _ => Err(ChannelError::mismatched_response(address).into_error(true)),
        }
    }

    /// Stages changes of members and of the replication factor, all or none, and returns [`Done::Staged`]. A
    /// replication factor takes the last of the returned numbers.
    pub async fn stage(&self, addresses: &[SocketAddr], changes: PlanQuery) -> Result<Done, ClientError> {
        self.command(addresses, &Command::Stage(changes)).await
    }

    /// Sends a command to the first of these nodes that accepts it. The next is tried only if the previous one
    /// cannot have changed anything: it was unreachable, uninitialised, overloaded or stopping.
    pub async fn command(&self, addresses: &[SocketAddr], command: &Command) -> Result<Done, ClientError> {
        let mut failures = Vec::new();
        for address in addresses {
            match self.channel.command(*address, command).await {
                Ok(done) => return Ok(done),
                Err(error) if !can_fail_over(&error) => return Err(error.into_error(true)),
                Err(error) => failures.push(error),
            }
        }
        Err(ChannelError::all_into_error(failures))
    }
}

/// Whether the change was certainly not applied, and another node might accept it.
fn can_fail_over(error: &ChannelError) -> bool {
    match error.failure() {
        Some(Failure::Waiting { .. } | Failure::Busy { .. } | Failure::Stopping { .. }) => true,
        Some(_) => false,
        None => !error.may_be_applied(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use dynamo_transport::Subject;

    use super::*;
    use crate::fixture::{Fixture, test_settings};

    #[tokio::test]
    async fn change_fails_over_only_if_not_applied() {
        let fixture = Fixture::of(3);
        let asked: Arc<Mutex<Vec<usize>>> = Arc::default();
        let received = Arc::clone(&asked);
        *fixture.shared.admin.lock().unwrap() = Box::new(move |number, _| {
            received.lock().unwrap().push(number);
            Some(match number {
                0 => Err(Failure::Stopping { node: "n1".into() }),
                1 => Err(Failure::Conflict { reason: "somebody else was first".into() }),
                _ => Ok(Done::Set { version: 2 }),
            })
        });
        let root = fixture.credentials(&Subject::Admin("root".parse().unwrap()));
        let admin = Administrator::connect_with(&fixture.addresses(), &root, &test_settings()).await.unwrap();
        let pause = Command::Pause { pause: true };
        let error = admin.command(admin.addresses(), &pause).await.unwrap_err();
        assert_eq!(error.to_string(), "somebody else was first");
        assert_eq!(*asked.lock().unwrap(), [0, 1]);
        let done = admin.command(&admin.addresses()[2..], &pause).await.unwrap();
        assert_eq!(done, Done::Set { version: 2 });
    }
}
