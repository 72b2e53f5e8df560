//! Authentication and authorisation, and the errors that each side sees.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use crate::fixture;

use std::time::Duration;

use crate::fixture::{
    DAY_S, authority, credentials, dial_raw, echo, eventually, forged, long, loopback, node, node_with, now,
    subject, tool,
};
use dynamo_transport::{
    Authority, By, Clock, Credentials, Distrust, Endpoint, LinkError, Role, Settings, Window,
};
use dynamo_types::id::ClusterId;
use dynamo_types::wire::{Plane, Protocol};
use quinn::ConnectionError;

const PLANES: [Plane; 4] = Plane::ALL;

#[tokio::test]
async fn each_role_is_limited_to_its_planes() {
    let authority = authority(1);
    let node = node(&authority);
    echo(&node);
    let mut refused = 0;
    for (role, allowed) in [
        (Role::Node, [true, false, true, false]),
        (Role::Admin, [false, true, true, true]),
        (Role::Operator, [false, false, true, false]),
        (Role::Client, [false, true, true, false]),
    ] {
        let caller = tool(&authority, role);
        for (plane, allowed) in PLANES.into_iter().zip(allowed) {
            match caller.dial(node.local_addr(), plane).await {
                Ok(connection) => {
                    assert!(allowed, "{role} {plane:?}");
                    fixture::assert_echoes(&connection).await;
                    assert_eq!((connection.plane(), connection.identity().role), (plane, Role::Node));
                }
                Err(LinkError::Refused { reason, .. }) => {
                    assert!(!allowed, "{role} {plane:?}");
                    assert!(
                        reason.starts_with(&format!("the certificate's role is {role}: only")),
                        "{reason}"
                    );
                    refused += 1;
                }
                Err(other) => panic!("{role} {plane:?}: {other}"),
            }
        }
    }
    assert_eq!(refused, 8);
    eventually(|| (node.counters().refused_role, node.counters().accepted), (8, 8)).await;
}

/// The node forgets a refused connection within about 100 ms, and the client sends another packet after that.
#[tokio::test]
async fn a_stalled_client_learns_why_it_was_refused() {
    let authority = authority(1);
    let node = node(&authority);
    let addr = node.local_addr();
    let stall = || std::thread::sleep(Duration::from_millis(300));
    let dial = async move {
        let tool = tool(&authority, Role::Operator);
        let mut dial = std::pin::pin!(tool.dial(addr, Plane::Admin));
        let mut polls = 0;
        std::future::poll_fn(|cx| {
            polls += 1;
            // The handshake has just ended. Stall before the next packet is sent, and before the replies are read.
            let stalls = polls == 2;
            stalls.then(stall);
            let dialled = dial.as_mut().poll(cx);
            stalls.then(|| tokio::spawn(async move { stall() }));
            dialled
        })
        .await
    };
    let run = || tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(dial);
    let error = tokio::task::spawn_blocking(run).await.unwrap().unwrap_err();
    assert!(matches!(error, LinkError::Refused { .. }), "{error}");
}

#[tokio::test]
async fn both_sides_learn_the_peer_identity() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Admin);
    let (dialled, accepted) = tokio::join!(tool.dial(node.local_addr(), Plane::Admin), node.accept());
    let dialled = dialled.unwrap();
    let accepted = accepted.unwrap();
    assert_eq!(&accepted.identity, tool.identity());
    assert_eq!(accepted.identity.to_string(), "admin alice");
    assert_eq!(accepted.plane, Plane::Admin);
    assert_eq!(accepted.remote_addr.port(), tool.local_addr().port());
    assert!(accepted.remote_addr.is_ipv4());
    assert_eq!(dialled.identity(), node.identity());
}

/// The TLS alert that closed a raw connection, during or after its handshake.
async fn alert(dialled: Result<(quinn::Endpoint, quinn::Connection), ConnectionError>) -> u64 {
    let error = match dialled {
        Ok((_endpoint, connection)) => connection.closed().await,
        Err(error) => error,
    };
    match error {
        ConnectionError::ConnectionClosed(close) => u64::from(close.error_code) - 0x100,
        other => panic!("{other}"),
    }
}

#[tokio::test]
async fn rejects_client_without_certificate() {
    let authority = authority(1);
    let node = node(&authority);
    let dialled = dial_raw(&authority, None, &Plane::Status.alpn(Protocol::NEWEST), node.local_addr()).await;
    assert_eq!(alert(dialled).await, 116, "certificate_required");
    eventually(|| node.counters().refused_no_certificate, 1).await;
}

#[tokio::test]
async fn reports_rejections_with_peer_details() {
    let authority = authority(1);
    let node = node(&authority);
    let olga = tool(&authority, Role::Operator);
    olga.dial(node.local_addr(), Plane::Admin).await.unwrap_err();
    let report = node.next_turned_away().await.unwrap();
    assert_eq!((report.identity.as_ref(), report.plane), (Some(olga.identity()), Some(Plane::Admin)));
    assert_eq!(report.remote_addr.port(), olga.local_addr().port());
    assert_eq!(
        report.reason,
        "the certificate's role is operator: only admin certificates may change the cluster"
    );
    let _ = dial_raw(&authority, None, &Plane::Admin.alpn(Protocol::NEWEST), node.local_addr()).await;
    let report = node.next_turned_away().await.unwrap();
    assert_eq!((report.identity, report.plane), (None, None));
    assert!(report.reason.contains("peer sent no certificates"), "{}", report.reason);
    node.shutdown("done", Duration::from_secs(5)).await;
    assert_eq!(node.next_turned_away().await, None);
    assert!(node.accept().await.is_none());
}

/// A node that shuts down while dialling must not appear as rejected in its peers' audit logs.
#[tokio::test]
async fn disconnect_is_not_a_rejection() {
    let authority = authority(1);
    let node = node(&authority);
    let issued = authority.issue(&subject(Role::Admin), long()).unwrap();
    let dialled =
        dial_raw(&authority, Some(&issued), &Plane::Status.alpn(Protocol::NEWEST), node.local_addr()).await;
    let (endpoint, connection) = dialled.unwrap();
    connection.close(0_u8.into(), b"");
    endpoint.wait_idle().await;
    let _ = dial_raw(&authority, None, &Plane::Status.alpn(Protocol::NEWEST), node.local_addr()).await;
    let report = node.next_turned_away().await.unwrap();
    assert!(report.reason.contains("peer sent no certificates"), "{}", report.reason);
}

#[tokio::test]
async fn rejects_unknown_protocol() {
    let authority = authority(1);
    let node = node(&authority);
    let issued = authority.issue(&subject(Role::Admin), long()).unwrap();
    let dialled = dial_raw(&authority, Some(&issued), b"dynamo-look/999", node.local_addr()).await;
    assert_eq!(alert(dialled).await, 120, "no_application_protocol");
}

#[tokio::test]
async fn a_program_of_a_retired_protocol_is_told_to_upgrade() {
    let authority = authority(1);
    let node = node(&authority);
    let issued = authority.issue(&subject(Role::Admin), long()).unwrap();
    let (_endpoint, connection) =
        dial_raw(&authority, Some(&issued), b"dynamo-look/6", node.local_addr()).await.unwrap();
    let closed = connection.closed().await.to_string();
    assert!(closed.contains("speaks protocol 6") && closed.contains("upgrade it to release 0.7"), "{closed}");
    assert!(node.next_turned_away().await.unwrap().identity.is_some(), "the log names the program");
}

#[tokio::test]
async fn a_node_of_a_retired_protocol_is_not_reported_as_a_certificate_problem() {
    let authority = authority(1);
    let old =
        fixture::raw_server(&authority.issue(&subject(Role::Node), long()).unwrap(), Protocol::numbered(6));
    let addr = old.local_addr().unwrap();
    let error = tool(&authority, Role::Admin).dial(addr, Plane::Status).await.unwrap_err();
    assert_eq!(error, LinkError::Incompatible { addr });
    assert!(error.to_string().contains("upgrade that node to 0.7"), "{error}");
}

#[tokio::test]
async fn a_certificate_of_another_authority_is_refused_by_either_end() {
    let ours = authority(1);
    let theirs = authority(1);
    let node = node(&ours);
    let stranger = tool(&theirs, Role::Admin).dial(node.local_addr(), Plane::Status).await.unwrap_err();
    assert!(
        matches!(stranger, LinkError::NotAuthorised { by: By::Us, cause: Distrust::OtherAuthority, .. }),
        "{stranger}"
    );
    // This client trusts both CAs, so only the node rejects the handshake.
    let issued = theirs.issue(&subject(Role::Admin), long()).unwrap();
    let both = [ours.certificate_pem(), theirs.certificate_pem()].concat();
    let trusting =
        Credentials::from_pem(&both, &issued.certificate_pem, &issued.key_pem, &Clock::system()).unwrap();
    let trusting = Endpoint::dialer(&trusting, Settings::default()).unwrap();
    let refused = trusting.dial(node.local_addr(), Plane::Status).await.unwrap_err();
    assert!(
        matches!(refused, LinkError::NotAuthorised { by: By::Them, cause: Distrust::OtherAuthority, .. }),
        "{refused}"
    );
    let message = refused.to_string();
    assert!(message.contains("it is not signed by the cluster's CA"), "{message}");
    // The client that aborted its own handshake counts as `refused_other`.
    let seen = || (node.counters().refused_other_authority, node.counters().refused_other);
    eventually(seen, (1, 1)).await;
}

/// The error from dialling a node whose clock is set to `node_clock`.
async fn dialled_at(node_clock: u64, window: Window) -> LinkError {
    let authority = authority(1);
    let settings = Settings { clock: Clock::new(move || node_clock), ..Settings::default() };
    let node = node_with(&authority, settings);
    let issued = authority.issue(&subject(Role::Client), window).unwrap();
    let caller = Endpoint::dialer(&fixture::with(&authority, &issued), Settings::default()).unwrap();
    let error = caller.dial(node.local_addr(), Plane::Client).await.unwrap_err();
    eventually(|| node.counters().refused_out_of_date, 1).await;
    error
}

#[tokio::test]
async fn an_expired_certificate_is_refused() {
    let error = dialled_at(now() + 10 * DAY_S, Window::days_from(now(), 1)).await;
    assert!(
        matches!(error, LinkError::NotAuthorised { by: By::Them, cause: Distrust::OutOfDate, .. }),
        "{error}"
    );
    let message = error.to_string();
    assert!(message.contains("it has expired or is not valid yet"), "{message}");
    assert!(message.contains("certificate expired on ") && message.ends_with(" UTC)"), "{message}");
}

#[tokio::test]
async fn a_certificate_that_is_not_valid_yet_is_refused() {
    let error = dialled_at(now() - 10 * DAY_S, Window::days_from(now(), 1)).await;
    assert!(error.to_string().contains("certificate not valid yet"), "{error}");
}

#[tokio::test]
async fn an_expired_node_is_refused_by_the_dialer() {
    let authority = authority(1);
    let node = node(&authority);
    let settings = Settings { clock: Clock::new(|| now() + 1000 * DAY_S), ..Settings::default() };
    let caller = Endpoint::dialer(&credentials(&authority, Role::Client), settings).unwrap();
    let error = caller.dial(node.local_addr(), Plane::Client).await.unwrap_err();
    assert!(
        matches!(error, LinkError::NotAuthorised { by: By::Us, cause: Distrust::OutOfDate, .. }),
        "{error}"
    );
}

/// Other tools can issue certificates that outlive their CA. They are trusted only until the CA expires.
#[tokio::test]
async fn both_sides_reject_certificates_of_an_expired_ca() {
    let authority = Authority::create(ClusterId(1), Window::days_from(now(), 10)).unwrap();
    let here = "dynamo://00000000000000000000000000000001";
    let lasting =
        |who: &str| fixture::with(&authority, &forged(&authority, &[format!("{here}/{who}").as_str()]));
    let at = |days: u64| Settings { clock: Clock::new(move || now() + days * DAY_S), ..Settings::default() };
    let dialled = async |node: u64, caller: u64| {
        let node = Endpoint::bind(loopback(), &lasting("node/0000000000000001/a"), at(node)).unwrap();
        let caller = Endpoint::dialer(&lasting("client/a"), at(caller)).unwrap();
        caller.dial(node.local_addr(), Plane::Client).await.map(|_| ())
    };
    assert_eq!(dialled(9, 9).await, Ok(()));
    for (node, caller, refuses) in [(11, 9, By::Them), (9, 11, By::Us)] {
        let refused = dialled(node, caller).await.unwrap_err();
        let LinkError::NotAuthorised { by, cause, .. } = &refused else { panic!("{refused}") };
        assert_eq!((*by, *cause), (refuses, Distrust::OutOfDate));
        assert!(refused.to_string().contains("or its CA has expired"), "{refused}");
    }
}

#[tokio::test]
async fn rejects_trusted_certificates_with_invalid_identities() {
    let authority = authority(1);
    let node = node(&authority);
    let here = "dynamo://00000000000000000000000000000001";
    let admin = format!("{here}/admin/a");
    let twice = format!("{here}/client/a");
    for (uris, message) in [
        (vec![], "has no role"),
        (vec!["https://example.org/"], "does not specify a cluster, role and name"),
        (vec![admin.as_str(), twice.as_str()], "has 2 URIs"),
        (vec!["dynamo://00000000000000000000000000000002/admin/a"], "this is cluster 0000"),
    ] {
        let issued = forged(&authority, &uris);
        let alpn = Plane::Status.alpn(Protocol::NEWEST);
        let (_endpoint, connection) =
            dial_raw(&authority, Some(&issued), &alpn, node.local_addr()).await.unwrap();
        match connection.closed().await {
            ConnectionError::ApplicationClosed(close) => {
                let reason = String::from_utf8(close.reason.to_vec()).unwrap();
                assert!(reason.contains(message), "{reason}");
            }
            other => panic!("{other}"),
        }
    }
    eventually(|| (node.counters().refused_nobody, node.counters().refused_other_cluster), (3, 1)).await;
    assert_eq!(node.counters().accepted, 0);
}

#[tokio::test]
async fn client_verifies_server_role_and_cluster() {
    let authority = authority(1);
    let caller = tool(&authority, Role::Client);
    for (uri, message) in [
        ("dynamo://00000000000000000000000000000001/admin/a", "has the role admin, not node"),
        ("dynamo://00000000000000000000000000000002/node/0000000000000001/n", "it belongs to cluster"),
    ] {
        let impostor = fixture::raw_server(&forged(&authority, &[uri]), Protocol::NEWEST);
        let error = caller.dial(impostor.local_addr().unwrap(), Plane::Client).await.unwrap_err();
        assert!(matches!(&error, LinkError::WrongPeer { reason, .. } if reason.contains(message)), "{error}");
    }
    // A real admin certificate is not valid as a server certificate.
    let impostor =
        fixture::raw_server(&authority.issue(&subject(Role::Admin), long()).unwrap(), Protocol::NEWEST);
    let error = caller.dial(impostor.local_addr().unwrap(), Plane::Client).await.unwrap_err();
    assert!(matches!(error, LinkError::NotAuthorised { by: By::Us, .. }), "{error}");
}

#[tokio::test]
async fn only_nodes_accept() {
    let authority = authority(1);
    let settings = Settings { handshake_timeout: Duration::from_millis(200), ..Settings::default() };
    let admin = tool(&authority, Role::Admin);
    assert!(admin.accept().await.is_none());
    let caller = Endpoint::dialer(&credentials(&authority, Role::Client), settings).unwrap();
    let addr = ([127, 0, 0, 1], admin.local_addr().port()).into();
    let error = caller.dial(addr, Plane::Client).await.unwrap_err();
    assert!(matches!(error, LinkError::Unreachable { .. }), "{error}");
}

#[tokio::test]
async fn enforces_connection_and_handshake_limits() {
    let authority = authority(1);
    let settings = Settings { connections_per_certificate_max: 1, ..Settings::default() };
    let node = node_with(&authority, settings);
    echo(&node);
    let first = tool(&authority, Role::Client);
    let other = tool(&authority, Role::Client);
    let held = first.dial(node.local_addr(), Plane::Client).await.unwrap();
    let error = first.dial(node.local_addr(), Plane::Status).await.unwrap_err();
    assert!(error.to_string().ends_with("is unreachable: too many connections"), "{error}");
    other.dial(node.local_addr(), Plane::Client).await.unwrap();
    fixture::assert_echoes(&held).await;
    eventually(|| node.counters().refused_too_many, 1).await;

    let full = node_with(&authority, Settings { handshakes_max: 0, ..Settings::default() });
    let error = first.dial(full.local_addr(), Plane::Client).await.unwrap_err();
    assert!(error.to_string().ends_with("is unreachable: it is not accepting connections"), "{error}");
}

#[tokio::test]
async fn connects_with_address_validation() {
    let authority = authority(1);
    let node = node_with(&authority, Settings { handshakes_unproven_max: 0, ..Settings::default() });
    echo(&node);
    let caller = tool(&authority, Role::Client);
    fixture::assert_echoes(&caller.dial(node.local_addr(), Plane::Client).await.unwrap()).await;
}
