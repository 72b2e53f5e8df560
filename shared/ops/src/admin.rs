//! Cluster administration. Changes are never retried: a lost response is reported as an unknown outcome.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::internal::{Channel, ChannelError};
use dynamo_client::{ClientError, Profile, Settings};
use dynamo_transport::Credentials;
use dynamo_types::error::Failure;
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::{Done, Init};
use dynamo_types::wire::control::Command;
use dynamo_types::wire::replication::PlanQuery;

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
        self.channel.addresses()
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

    use dynamo_types::error::Outcome;
    use dynamo_types::level::Durability;
    use dynamo_types::quorum::Quorum;
    use dynamo_types::token::Partitions;

    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn change_fails_over_only_if_not_applied() {
        let fixture = Fixture::of(3);
        let asked: Arc<Mutex<Vec<usize>>> = Arc::default();
        let received = Arc::clone(&asked);
        fixture.on_command(move |number, _| {
            received.lock().unwrap().push(number);
            Some(match number {
                0 => Err(Failure::Stopping { node: "n1".into() }),
                1 => Err(Failure::Conflict { reason: "somebody else was first".into() }),
                _ => Ok(Done::Set { version: 2 }),
            })
        });
        let admin = fixture.administrator().await;
        let pause = Command::Pause { pause: true };
        let error = admin.command(admin.addresses(), &pause).await.unwrap_err();
        assert_eq!(error.to_string(), "somebody else was first");
        assert_eq!(*asked.lock().unwrap(), [0, 1]);
        let done = admin.command(&admin.addresses()[2..], &pause).await.unwrap();
        assert_eq!(done, Done::Set { version: 2 });
    }

    #[tokio::test]
    async fn a_change_whose_answer_is_lost_has_an_unknown_outcome() {
        let fixture = Fixture::of(1);
        let admin = fixture.administrator().await;
        let address = admin.addresses()[0];
        let init = Init {
            name: "test".parse().unwrap(),
            quorum: Quorum::new(1, 1, 1).unwrap(),
            partitions: Partitions::new(8).unwrap(),
            strict: false,
            durability: Durability::Synced,
            value_bytes_max: 1024,
            buckets: Vec::new(),
            members: Vec::new(),
        };
        fixture.on_command(|_, _| Some(Err(Failure::Conflict { reason: "n1 belongs to a cluster".into() })));
        let error = admin.init(address, init.clone()).await.unwrap_err();
        assert_eq!((error.code(), error.outcome()), ("conflict", Outcome::Unchanged));
        fixture.on_command(|_, _| Some(Ok(Done::Initialised { version: 1 })));
        assert_eq!(admin.init(address, init.clone()).await.unwrap(), 1);
        fixture.on_command(|_, _| None);
        let error = admin.with_timeout(Duration::from_millis(500)).init(address, init).await.unwrap_err();
        assert_eq!(error.outcome(), Outcome::Unknown);
    }
}
