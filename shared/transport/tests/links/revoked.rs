//! Revoking a certificate rejects its new connections and closes its open ones.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use crate::fixture;

use std::collections::BTreeSet;

use crate::fixture::{authority, echo, eventually, node, tool};
use dynamo_transport::{LinkError, Role};
use dynamo_types::wire::Plane;

#[tokio::test]
async fn revocation_rejects_and_disconnects_the_peer() {
    let authority = authority(1);
    let node = node(&authority);
    echo(&node);
    let revoked = tool(&authority, Role::Admin);
    let other = tool(&authority, Role::Admin);
    let open = revoked.dial(node.local_addr(), Plane::Status).await.unwrap();
    let kept = other.dial(node.local_addr(), Plane::Status).await.unwrap();
    fixture::assert_echoes(&open).await;

    let serial = revoked.serial();
    assert_ne!(serial, other.serial());
    node.revoke(BTreeSet::from([serial.clone()]));
    eventually(|| open.is_open(), false).await;
    let error = open.try_tell(bytes::Bytes::new()).unwrap_err();
    let LinkError::Refused { reason, .. } = &error else { panic!("{error}") };
    assert!(reason.starts_with(&format!("the certificate {serial} of admin ")), "{reason}");
    assert!(reason.ends_with("was revoked"), "{reason}");
    for plane in [Plane::Status, Plane::Admin, Plane::Client] {
        match revoked.dial(node.local_addr(), plane).await {
            Err(LinkError::Refused { reason, .. }) => assert!(reason.contains("was revoked"), "{reason}"),
            other => panic!("{plane:?}: {other:?}"),
        }
    }
    fixture::assert_echoes(&kept).await;
    eventually(|| node.counters().refused_revoked, 4).await;

    // Clients also reject a node whose certificate is revoked.
    other.revoke(BTreeSet::from([node.serial()]));
    eventually(|| kept.is_open(), false).await;
    let wrong = other.dial(node.local_addr(), Plane::Status).await.unwrap_err();
    assert!(
        matches!(&wrong, LinkError::WrongPeer { reason, .. } if reason.contains("was revoked")),
        "{wrong}"
    );
}
