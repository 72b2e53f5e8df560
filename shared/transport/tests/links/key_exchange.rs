//! Clients that accept only a post-quantum key exchange, or only a classical one.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use std::sync::Arc;

use dynamo_transport::Role;
use dynamo_types::wire::{Plane, Protocol};
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::{ClientConnection, ServerConnection};

use crate::fixture::{authority, client_tls, credentials, dial_with, long, node, subject};

const GROUPS: [&dyn SupportedKxGroup; 2] = [kx_group::X25519MLKEM768, kx_group::X25519];

fn only(group: &'static dyn SupportedKxGroup) -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider { kx_groups: vec![group], ..default_provider() })
}

#[tokio::test]
async fn the_quic_port_accepts_either() {
    let authority = authority(1);
    let node = node(&authority);
    let issued = authority.issue(&subject(Role::Client), long()).unwrap();
    for group in GROUPS {
        let tls = client_tls(only(group), &authority, Some(&issued));
        let dialled = dial_with(tls, &Plane::Client.alpn(Protocol::NEWEST), node.local_addr()).await;
        assert_eq!(dialled.as_ref().err(), None, "{group:?}");
    }
}

#[test]
fn the_gateway_ports_accept_either() {
    let authority = authority(1);
    let config = Arc::new(credentials(&authority, Role::Node).tcp_server());
    for group in GROUPS {
        let tls = Arc::new(client_tls(only(group), &authority, None));
        let mut client = ClientConnection::new(tls, "dynamo".try_into().unwrap()).unwrap();
        let mut server = ServerConnection::new(Arc::clone(&config)).unwrap();
        let mut hello = Vec::new();
        client.write_tls(&mut hello).unwrap();
        server.read_tls(&mut hello.as_slice()).unwrap();
        server.process_new_packets().unwrap();
        assert_eq!(server.negotiated_key_exchange_group().map(SupportedKxGroup::name), Some(group.name()));
    }
}
