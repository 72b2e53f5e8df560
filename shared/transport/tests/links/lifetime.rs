//! Connection lifetime: certificate reloads, expiry, maximum age, restarts and pool reconnection.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use crate::fixture;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use crate::fixture::{
    assert_echoes, authority, credentials, deadline, echo, eventually, long, loopback, node, node_with, now,
    subject, tool,
};
use bytes::Bytes;
use dynamo_transport::{Authority, Clock, Credentials, Endpoint, LinkError, Pool, Role, Settings};
use dynamo_types::wire::Plane;
use tokio::task::JoinSet;
use tokio::time::Instant;

#[tokio::test]
async fn an_address_in_use_is_named() {
    let authority = authority(1);
    let node = node(&authority);
    let error = Endpoint::bind(node.local_addr(), &credentials(&authority, Role::Node), Settings::default())
        .unwrap_err();
    assert_eq!(error, LinkError::AddressInUse { addr: node.local_addr() });
    assert_eq!(error.to_string(), format!("{} is already in use by another process", node.local_addr()));
}

#[tokio::test]
async fn a_node_reaches_its_clone_but_not_itself() {
    let credentials = credentials(&authority(1), Role::Node);
    let bind = || Endpoint::bind(loopback(), &credentials, Settings::default()).unwrap();
    let node = bind();
    let clone = bind();
    node.dial(clone.local_addr(), Plane::Peer).await.unwrap();
    let error = node.dial(node.local_addr(), Plane::Peer).await.unwrap_err();
    assert!(matches!(error, LinkError::Unreachable { .. }), "{error}");
    assert_eq!(node.counters().refused_too_many + node.counters().refused_other, 0);
}

#[tokio::test]
async fn reload_affects_only_new_connections() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    echo(&node);
    let before = tool.dial(node.local_addr(), Plane::Client).await.unwrap();
    let new_node = credentials(&authority, Role::Node);
    let new_tool = credentials(&authority, Role::Client);
    node.reload(&new_node).unwrap();
    tool.reload(&new_tool).unwrap();
    let after = tool.dial(node.local_addr(), Plane::Client).await.unwrap();
    assert_eq!(&after.identity().serial, &new_node.identity().serial);
    assert_ne!(before.identity().serial, after.identity().serial);
    assert_echoes(&before).await;
    assert_echoes(&after).await;
}

/// At each step of the rotation, updated endpoints interoperate with those one step behind.
#[tokio::test]
async fn ca_rotation_preserves_connectivity() {
    let old = authority(1);
    let new = Authority::succeed(old.certificate_pem(), long(), &Clock::system()).unwrap();
    let alone = new.certificate_pem().split_inclusive("-----END CERTIFICATE-----").next().unwrap();
    let with = |pem: &str, by: &Authority, role| {
        let issued = by.issue(&subject(role), long()).unwrap();
        Credentials::from_pem(pem, &issued.certificate_pem, &issued.key_pem, &Clock::system()).unwrap()
    };
    let node = node(&old);
    let tool = tool(&old, Role::Client);
    echo(&node);
    for (trusted, by) in [(new.certificate_pem(), &old), (new.certificate_pem(), &new), (alone, &new)] {
        node.reload(&with(trusted, by, Role::Node)).unwrap();
        assert_echoes(&tool.dial(node.local_addr(), Plane::Client).await.unwrap()).await;
        tool.reload(&with(trusted, by, Role::Client)).unwrap();
        assert_echoes(&tool.dial(node.local_addr(), Plane::Client).await.unwrap()).await;
    }
    let late = self::tool(&old, Role::Client).dial(node.local_addr(), Plane::Client).await;
    assert!(matches!(late, Err(LinkError::NotAuthorised { .. })), "the old one is believed no more");
}

#[tokio::test]
async fn reload_rejects_a_different_identity() {
    let ours = authority(1);
    let theirs = authority(2);
    let node = node(&ours);
    let tool = tool(&ours, Role::Client);
    echo(&node);
    for foreign in [credentials(&theirs, Role::Node), credentials(&ours, Role::Client)] {
        let error = node.reload(&foreign).unwrap_err();
        assert!(matches!(error, LinkError::NotForThisEndpoint { .. }), "{error}");
    }
    assert_echoes(&tool.dial(node.local_addr(), Plane::Client).await.unwrap()).await;
}

#[tokio::test]
async fn closes_when_peer_certificate_expires() {
    let authority = authority(1);
    let time = Arc::new(AtomicU64::new(now()));
    let clock = Clock::new({
        let time = Arc::clone(&time);
        move || time.load(SeqCst)
    });
    let settings = Settings { clock, expiry_check: Duration::from_millis(10), ..Settings::default() };
    let node = node_with(&authority, settings);
    let tool = tool(&authority, Role::Client);
    echo(&node);
    let connection = tool.dial(node.local_addr(), Plane::Client).await.unwrap();
    assert_echoes(&connection).await;
    time.store(now() + 1000 * fixture::DAY_S, SeqCst);
    let message = connection.closed().await.to_string();
    assert!(message.ends_with("the certificate of client carl has expired"), "{message}");
    eventually(|| node.counters().expired, 1).await;
}

#[tokio::test]
async fn pool_replaces_connection_at_max_age() {
    let authority = authority(1);
    let node = node(&authority);
    echo(&node);
    let settings = Settings { age_max: Duration::from_millis(300), ..Settings::default() };
    let pool = Pool::new(Endpoint::dialer(&credentials(&authority, Role::Client), settings).unwrap());
    let first = pool.connection(node.local_addr(), Plane::Client, deadline()).await.unwrap();
    let message = first.closed().await.to_string();
    assert!(message.ends_with("maximum connection age reached"), "{message}");
    assert!(first.is_ageing());
    pool.connection(node.local_addr(), Plane::Client, deadline()).await.unwrap();
    assert!(node.counters().accepted >= 2);
}

#[tokio::test]
async fn concurrent_callers_share_one_dial() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    echo(&node);
    let pool = Pool::new(tool);
    let mut callers = JoinSet::new();
    for _ in 0..50 {
        let pool = pool.clone();
        let addr = node.local_addr();
        callers
            .spawn(async move { pool.ask(addr, Plane::Client, Bytes::from_static(b"x"), deadline()).await });
    }
    while let Some(answer) = callers.join_next().await {
        assert_eq!(answer.unwrap(), Ok(Bytes::from_static(b"x")));
    }
    assert_eq!(node.counters().accepted, 1);
    assert_eq!(pool.endpoint().counters().connections_open, 1);
    pool.ask(node.local_addr(), Plane::Status, Bytes::new(), deadline()).await.unwrap();
    assert_eq!(node.counters().accepted, 2);
}

/// Binds an address that is about to become free.
async fn bind_again(authority: &Authority, addr: SocketAddr) -> Endpoint {
    let give_up_at = deadline();
    loop {
        match Endpoint::bind(addr, &credentials(authority, Role::Node), Settings::default()) {
            Err(LinkError::AddressInUse { .. }) if Instant::now() < give_up_at => {
                tokio::task::yield_now().await;
            }
            bound => return bound.unwrap(),
        }
    }
}

#[tokio::test]
async fn pool_reconnects_after_peer_restart() {
    let authority = authority(1);
    let first =
        Endpoint::bind(loopback(), &credentials(&authority, Role::Node), Settings::default()).unwrap();
    let addr = first.local_addr();
    echo(&first);
    let pool = Pool::new(tool(&authority, Role::Client));
    let before = pool.connection(addr, Plane::Client, deadline()).await.unwrap();
    first.shutdown("restart", Duration::from_secs(5)).await;
    drop(first);
    let message = before.closed().await.to_string();
    assert!(message.ends_with("closed by the peer: restart"), "{message}");
    let second = bind_again(&authority, addr).await;
    echo(&second);
    assert_eq!(
        pool.ask(addr, Plane::Client, Bytes::from_static(b"x"), deadline()).await,
        Ok(Bytes::from_static(b"x"))
    );
    assert_eq!(second.counters().accepted, 1);
}

/// Without a stateless reset, a node that restarts within a second appears down to existing connections for
/// the whole 10 s idle timeout.
#[test]
fn restarted_node_resets_stale_connections() {
    let authority = authority(1);
    let same = credentials(&authority, Role::Node);
    // With a second worker, one could still send a close frame while the other drops the endpoint.
    let runtime =
        || tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let first_runtime = runtime();
    let second_runtime = runtime();
    let users = runtime();
    // With this idle timeout, only a reset can close the connection in time.
    let long_idle = Settings { idle_timeout: Duration::from_hours(1), ..Settings::default() };
    let bind = |addr| Endpoint::bind(addr, &same, long_idle.clone());

    let addr = first_runtime.block_on(async {
        let node = bind(loopback()).unwrap();
        echo(&node);
        node.local_addr()
    });
    let connection = users.block_on(async {
        let tool = Endpoint::dialer(&credentials(&authority, Role::Client), long_idle.clone()).unwrap();
        let connection = tool.dial(addr, Plane::Client).await.unwrap();
        assert_echoes(&connection).await;
        connection
    });
    // Simulate a crash: all tasks stop without sending a close frame.
    first_runtime.shutdown_timeout(Duration::from_secs(30));

    let give_up_at = deadline();
    let _node = second_runtime.block_on(async {
        loop {
            match bind(addr) {
                Err(LinkError::AddressInUse { .. }) if Instant::now() < give_up_at => {
                    tokio::task::yield_now().await;
                }
                bound => return bound.unwrap(),
            }
        }
    });
    let lost = users.block_on(connection.ask(Bytes::from_static(b"are you there?"), deadline())).unwrap_err();
    assert!(lost.to_string().ends_with("the peer restarted"), "{lost}");
}

/// A pool with a short handshake timeout and a fixed back-off.
fn pool_with_back_off(authority: &Authority, pause: Duration) -> Pool {
    let settings = Settings {
        handshake_timeout: Duration::from_millis(500),
        back_off_min: pause,
        back_off_max: pause,
        ..Settings::default()
    };
    Pool::new(Endpoint::dialer(&credentials(authority, Role::Client), settings).unwrap())
}

#[tokio::test]
async fn fails_fast_if_back_off_exceeds_deadline() {
    let pool = pool_with_back_off(&authority(1), Duration::from_hours(1));
    let unresponsive = std::net::UdpSocket::bind(loopback()).unwrap();
    let addr = unresponsive.local_addr().unwrap();
    let error = pool.connection(addr, Plane::Client, deadline()).await.unwrap_err();
    assert!(matches!(error, LinkError::Unreachable { .. }), "{error}");
    // The back-off is at least 30 minutes, well past these deadlines.
    assert_eq!(pool.connection(addr, Plane::Client, deadline()).await.unwrap_err(), error);
    assert_eq!(pool.ask(addr, Plane::Client, Bytes::new(), deadline()).await, Err(error));
}

#[tokio::test]
async fn reconnects_after_back_off() {
    let authority = authority(1);
    let pool = pool_with_back_off(&authority, Duration::from_millis(5));
    let unresponsive = std::net::UdpSocket::bind(loopback()).unwrap();
    let addr = unresponsive.local_addr().unwrap();
    pool.connection(addr, Plane::Client, deadline()).await.unwrap_err();
    drop(unresponsive);
    let node = bind_again(&authority, addr).await;
    echo(&node);
    let give_up_at = deadline();
    let connection = loop {
        match pool.connection(addr, Plane::Client, deadline()).await {
            Ok(connection) => break connection,
            Err(error) => assert!(Instant::now() < give_up_at, "{error}"),
        }
    };
    assert_echoes(&connection).await;
}

#[tokio::test]
async fn forget_closes_pooled_connections() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let pool = Pool::new(tool);
    let (pooled, accepted) =
        tokio::join!(pool.connection(node.local_addr(), Plane::Client, deadline()), node.accept());
    drop(pooled.unwrap());
    pool.forget(node.local_addr());
    let message = accepted.unwrap().connection.closed().await.to_string();
    assert!(message.ends_with("no longer needed"), "{message}");
}

#[tokio::test]
async fn counts_open_connections() {
    let authority = authority(1);
    let node = node(&authority);
    let tool = tool(&authority, Role::Client);
    let (dialled, accepted) = fixture::pair(&node, &tool).await;
    assert_eq!(node.counters().connections_open, 1);
    assert_eq!((tool.counters().connections_open, tool.counters().dialled), (1, 1));
    dialled.close("done");
    accepted.closed().await;
    eventually(|| (node.counters().connections_open, tool.counters().connections_open), (0, 0)).await;
}
