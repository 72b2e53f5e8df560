//! The other members' addresses, for a node that cannot start and so cannot read them from its store.
//!
//! The file is beside the certificate, because the data disk may be what is missing.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use dynamo_core::metadata::ClusterMetadata;
use dynamo_types::id::NodeId;
use tokio::sync::watch;

use super::blocking;
use crate::config::Tls;

fn path(tls: &Tls) -> PathBuf {
    tls.cert.with_extension("peers")
}

/// Empty if the node has never been a member, or could not write the file.
pub(super) fn read(tls: &Tls) -> Vec<SocketAddr> {
    let text = dynamo_files::read_text(&path(tls)).unwrap_or_default();
    text.lines().filter_map(|line| line.parse().ok()).collect()
}

/// Rewrites the file whenever the addresses change, until the node stops.
pub(crate) async fn maintain(
    tls: Tls,
    me: NodeId,
    mut metadata: watch::Receiver<Option<Arc<ClusterMetadata>>>,
) {
    let mut recorded = Vec::new();
    loop {
        let addresses = others(metadata.borrow_and_update().as_deref(), me);
        if addresses != recorded {
            recorded.clone_from(&addresses);
            let tls = tls.clone();
            _ = blocking(move || write(&tls, &addresses)).await;
        }
        if metadata.changed().await.is_err() {
            return;
        }
    }
}

fn others(metadata: Option<&ClusterMetadata>, me: NodeId) -> Vec<SocketAddr> {
    let members = metadata.into_iter().flat_map(|metadata| &metadata.state.members);
    members.filter(|(node, _)| **node != me).map(|(_, member)| member.address).collect()
}

fn write(tls: &Tls, addresses: &[SocketAddr]) {
    if read(tls) == addresses {
        return;
    }
    let path = path(tls);
    let text: String = addresses.iter().map(|address| address.to_string() + "\n").collect();
    if let Err(error) = dynamo_files::write(&path, &text, 0o644) {
        tracing::info!(path = %path.display(), %error, "cannot record the peers' addresses; only seeds will learn why a start fails");
    }
}
