//! Asks the addresses of a cluster file what is running there.

use std::net::SocketAddr;

use dynamo_client::internal::AttemptError;
use dynamo_client::{ClientError, Settings};
use dynamo_ops::Observer;
use dynamo_transport::{Authority, By, Clock, Credentials, Distrust, Identity, LinkError, Subject, Window};
use dynamo_types::id::ClusterId;
use dynamo_types::wire::cluster::Revoked;
use futures_util::future::join_all;

use crate::app::{CLOSE_TIMEOUT, peer_cache};
use crate::members::lookup;
use crate::prelude::*;

/// What the cluster has told. It is empty if no member responded, which does not mean that there is none.
#[derive(Default)]
pub(super) struct Running {
    pub(super) nodes: Vec<NodeView>,
    pub(super) revoked: Vec<Revoked>,
    pub(super) installed: Vec<Installed>,
    /// Whether most members have no newer metadata, so that `nodes` lacks no member.
    pub(super) is_confirmed: bool,
    /// If no member responded, the nodes whose certificates were not trusted.
    pub(super) distrusted: Vec<(SocketAddr, Distrust)>,
}

/// The certificate that a running member presents.
pub(super) struct Installed {
    pub(super) identity: Identity,
    pub(super) names: Vec<String>,
}

impl Running {
    pub(super) async fn ask(addresses: &[String], credentials: &Credentials, timeout: Duration) -> Self {
        let addresses = peer_cache(credentials.identity().cluster).behind(addresses);
        let settings = Settings { timeout, ..Settings::default() };
        let Ok(observer) = Observer::connect_with(&addresses, credentials, &settings).await else {
            return Self::default();
        };
        let running = match observer.newest_cluster(observer.addresses()).await {
            Ok((view, _)) => Self::of(&observer, view).await,
            Err(error) => Self { distrusted: distrusted(error), ..Self::default() },
        };
        observer.close(CLOSE_TIMEOUT).await;
        running
    }

    /// Without a CA, every node that responds is distrusted. A temporary certificate is enough to start a handshake.
    pub(super) async fn ask_without_ca(addresses: &[String], timeout: Duration) -> Result<Self, Problem> {
        let clock = Clock::system();
        let window = Window::days_from(clock.now(), 1);
        let ca = Authority::create(ClusterId(0), window)?;
        let own = ca.issue(&Subject::Operator("prepare".parse().expect("a valid name")), window)?;
        let credentials =
            Credentials::from_pem(ca.certificate_pem(), &own.certificate_pem, &own.key_pem, &clock)
                .map_err(|error| Problem::new(Exit::Other, "certificate", error.to_string()))?;
        Ok(Self::ask(addresses, &credentials, timeout).await)
    }

    async fn of(observer: &Observer, view: ClusterView) -> Self {
        let ask = async |node: &NodeView| {
            let identity = observer.identity(node.address).await?;
            let names = observer.certificate_names(node.address).await?;
            let whoami =
                observer.whoami_of_all(&[node.address]).await.pop().and_then(|(_, answer)| answer.ok());
            Some((Installed { identity, names }, whoami.and_then(|whoami| whoami.state_version)))
        };
        let answers = join_all(lookup::serving(&view.nodes).map(ask)).await;
        let members = answers.len();
        let (installed, versions): (Vec<_>, Vec<_>) = answers.into_iter().flatten().unzip();
        let agreeing = versions.into_iter().flatten().filter(|version| *version <= view.version).count();
        let is_confirmed = 2 * agreeing > members;
        Self { nodes: view.nodes, revoked: view.revoked, installed, is_confirmed, distrusted: Vec::new() }
    }
}

fn distrusted(error: ClientError) -> Vec<(SocketAddr, Distrust)> {
    let (ClientError::NotAuthorised { attempts }
    | ClientError::NoNodeReachable { attempts }
    | ClientError::NoAnswer { attempts }
    | ClientError::Failed { attempts, .. }) = error
    else {
        return Vec::new();
    };
    let rejected = attempts.into_vec().into_iter().filter_map(|attempt| match attempt.cause {
        AttemptError::Link(LinkError::NotAuthorised { addr, by: By::Us, cause, .. }) => Some((addr, cause)),
        _ => None,
    });
    rejected.collect()
}
