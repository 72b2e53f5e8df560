//! The methods that take or return the superseded [`Look`], [`Seen`], [`Admin`] and [`NodeStatus`].

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_types::wire::admin::{Admin, Done};
use dynamo_types::wire::control::Query;
use dynamo_types::wire::look::{Look, NodeStatus, Seen};
use dynamo_types::wire::node::NodeReport;
use dynamo_types::wire::protocol::encode_for;
use futures_util::future::join_all;

use crate::admin::Administrator;
use crate::error::ClientError;
use crate::status::{Answers, Observer};

/// The name of [`Observer`] in release 0.1.
#[deprecated(note = "renamed to `Observer`")]
pub type Looker = Observer;

/// Superseded by [`Observer::query`].
impl Observer {
    /// Sends a status request to one node.
    pub async fn ask(&self, address: SocketAddr, look: Look) -> Result<Seen, ClientError> {
        let seen =
            async { self.channel.connect(address).await?.send(|protocol| encode_for(protocol, &look)).await };
        seen.await.map_err(|failed| failed.into_error(false))
    }

    /// Sends a status request to these nodes in parallel.
    pub async fn ask_all(&self, addresses: &[SocketAddr], look: &Look) -> Answers<Seen> {
        let targets: Vec<_> = addresses.iter().map(|&address| (address, self.channel.timeout)).collect();
        self.ask_each(&targets, look).await
    }

    /// Queries nodes concurrently, each with its own timeout. Returns the responses in input order.
    pub async fn ask_each(&self, targets: &[(SocketAddr, Duration)], look: &Look) -> Answers<Seen> {
        let ask = |&(address, within)| async move {
            (address, self.clone().with_timeout(within).ask(address, look.clone()).await)
        };
        join_all(targets.iter().map(ask)).await
    }

    /// Like [`Self::ask_each`], but converts each response with `read`. If that returns `None`, the result is
    /// [`ClientError::UnexpectedResponse`].
    pub async fn each_of<T>(
        &self,
        targets: &[(SocketAddr, Duration)],
        look: &Look,
        read: impl Fn(Seen) -> Option<T>,
    ) -> Answers<T> {
        let unexpected_response = |address| {
            let reason = "the response does not match the request".to_owned();
            ClientError::UnexpectedResponse { address, reason }
        };
        let answers = self.ask_each(targets, look).await.into_iter();
        answers
            .map(|(address, answer)| {
                (address, answer.and_then(|seen| read(seen).ok_or_else(|| unexpected_response(address))))
            })
            .collect()
    }

    /// A node's view of itself and of its peers.
    pub async fn status(&self, address: SocketAddr) -> Result<NodeStatus, ClientError> {
        self.fetch::<NodeReport>(address, &Query::Status).await.map(Into::into)
    }

    /// The status of these nodes, queried in parallel.
    pub async fn status_of_all(&self, addresses: &[SocketAddr]) -> Answers<NodeStatus> {
        statuses(self.fetch_all(addresses, &Query::Status).await)
    }

    /// The same with a timeout for each node. Stops waiting for a node once another reports it down.
    pub async fn status_of_each(&self, targets: &[(SocketAddr, Duration)]) -> Answers<NodeStatus> {
        statuses(self.report_of_each(targets).await)
    }
}

fn statuses(reports: Answers<NodeReport>) -> Answers<NodeStatus> {
    reports.into_iter().map(|(address, report)| (address, report.map(Into::into))).collect()
}

/// Superseded by [`Administrator::command`].
impl Administrator {
    /// Sends a change to one node.
    pub async fn ask(&self, address: SocketAddr, change: &Admin) -> Result<Done, ClientError> {
        self.ask_first_of(&[address], change).await
    }

    /// Sends a change to the first of these nodes that accepts it.
    pub async fn ask_first_of(&self, addresses: &[SocketAddr], change: &Admin) -> Result<Done, ClientError> {
        self.command(addresses, &change.clone().into()).await
    }
}
