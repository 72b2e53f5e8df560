//! Tries one gateway port, with a request that needs no credentials and touches no data.

use std::io;

use dynamo_ops::findings::checkup::{CertificateFault, ProbeStep};
use dynamo_types::wire::observed::clients::Port;
use futures_util::future::select_ok;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout_at};

use super::tls::{self, Expected, Trust};
use crate::prelude::*;

const REPLY_BYTES_MAX: u64 = 1024;

/// A request fills two Ethernet packets, so that it fails on a path that drops those. The Redis port accepts 4 KiB
/// before AUTH.
const PADDING_BYTES: usize = 3_600;

/// The step that failed, with its error.
type Failed = (ProbeStep, String);

pub(super) struct Target {
    pub(super) port: Port,
    pub(super) host: String,
    pub(super) number: u16,
    /// Whether it is a loopback address of another machine. Here, that would be some other program.
    pub(super) is_private: bool,
    pub(super) expected: Expected,
}

impl Target {
    pub(super) fn address(&self) -> String {
        let Self { host, number, .. } = self;
        if host.contains(':') { format!("[{host}]:{number}") } else { format!("{host}:{number}") }
    }
}

pub(super) async fn probe(
    target: &Target,
    trust: &Trust,
    connect: Duration,
    reply: Duration,
) -> Result<(), Failed> {
    if target.is_private {
        return Err((ProbeStep::Connection, "the node listens only on its loopback interface".to_owned()));
    }
    let address = target.address();
    let deadline = Instant::now() + connect;
    let found = step(ProbeStep::Name, deadline, lookup_host(&address)).await?;
    let attempts: Vec<_> = found.map(|address| Box::pin(TcpStream::connect(address))).collect();
    if attempts.is_empty() {
        return Err((ProbeStep::Name, "the name has no address".to_owned()));
    }
    let (stream, _) = step(ProbeStep::Connection, deadline, select_ok(attempts)).await?;
    let deadline = Instant::now() + reply;
    let mut stream = step(ProbeStep::Tls, deadline, tls::connect(&target.host, stream)).await?;
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
    target.expected.check_identity(&chain).map_err(|error| (ProbeStep::Tls, error))?;
    let padding = "x".repeat(PADDING_BYTES);
    let request = match target.port {
        Port::Http => {
            format!(
                "GET /health/live HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\nx-padding: {padding}\r\n\r\n"
            )
        }
        // PING would count as a request without a token.
        _ => format!("*2\r\n$4\r\nQUIT\r\n${PADDING_BYTES}\r\n{padding}\r\n"),
    };
    let mut reply = Vec::new();
    let exchange = async {
        stream.write_all(request.as_bytes()).await?;
        stream.flush().await?;
        (&mut stream).take(REPLY_BYTES_MAX).read_to_end(&mut reply).await
    };
    let ended = step(ProbeStep::Reply, deadline, exchange).await;
    // After a reply, it does not matter how the connection ends.
    if reply.is_empty() {
        ended?;
    }
    check_reply(target.port, &reply).map_err(|error| (ProbeStep::Reply, error))?;
    trust
        .verify(&target.expected, &target.host, &chain)
        .map_err(|error| describe(&error, &target.host, &chain))
}

/// An unknown issuer may be a private CA. But a lone certificate that says where to download its issuer is from an intermediate.
fn describe(error: &rustls::Error, host: &str, chain: &[rustls::pki_types::CertificateDer<'_>]) -> Failed {
    /// The object identifier `id-ad-caIssuers`, in DER.
    const CA_ISSUERS: [u8; 10] = [6, 8, 0x2b, 6, 1, 5, 5, 7, 0x30, 2];
    if let Some(hosts) = tls::listed_hosts(error) {
        let hosts = if hosts.is_empty() { "no host".to_owned() } else { hosts.join(", ") };
        let text = format!("the certificate is not valid for name {host}: it lists {hosts}");
        return (ProbeStep::Certificate(CertificateFault::Name), text);
    }
    let is_unknown_issuer =
        matches!(error, rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer));
    let (fault, text) = match chain {
        [leaf] if is_unknown_issuer && leaf.windows(CA_ISSUERS.len()).any(|bytes| bytes == CA_ISSUERS) => {
            let text = "it sends no intermediate certificate, and this host does not know the issuer";
            (CertificateFault::Other, text.to_owned())
        }
        _ if is_unknown_issuer => (CertificateFault::UnknownIssuer, error.to_string()),
        _ => (CertificateFault::Other, error.to_string()),
    };
    (ProbeStep::Certificate(fault), text)
}

async fn step<T>(
    step: ProbeStep,
    deadline: Instant,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, Failed> {
    let result = timeout_at(deadline, work).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    result.map_err(|error| (step, error.to_string()))
}

fn check_reply(port: Port, reply: &[u8]) -> Result<(), String> {
    let text = String::from_utf8_lossy(reply);
    let first = text.lines().next().ok_or("it closed the connection without a reply")?;
    if first.starts_with(if port == Port::Http { "HTTP/1.1 200" } else { "+OK" }) {
        return Ok(());
    }
    let body = text.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    Err(format!("it replied {first:.100} {body:.100}").trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use dynamo_transport::{Authority, Clock, Credentials, Subject, Window};
    use dynamo_types::id::ClusterId;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use tokio::net::{TcpListener, TcpSocket};
    use tokio_rustls::TlsAcceptor;

    use super::*;

    #[tokio::test]
    async fn the_failing_step_is_named() {
        let failed = async |number| {
            let expected = Expected { node: None, is_verified: true };
            let target =
                Target { port: Port::Redis, host: "127.0.0.1".into(), number, is_private: false, expected };
            probe(&target, &Trust::new(None), Duration::from_mins(1), Duration::from_millis(50))
                .await
                .unwrap_err()
                .0
        };
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        assert_eq!(failed(closed.local_addr().unwrap().port()).await, ProbeStep::Connection);
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        assert_eq!(failed(silent.local_addr().unwrap().port()).await, ProbeStep::Tls);
        let stalled = check_reply(Port::Http, b"HTTP/1.1 503\r\na: b\r\n\r\nstalled\n");
        assert_eq!(stalled.unwrap_err(), "it replied HTTP/1.1 503 stalled");
    }

    #[tokio::test]
    async fn a_port_that_receives_only_small_requests_fails() {
        let window = Window::days_from(Clock::system().now(), 1);
        let authority = Authority::create(ClusterId(1), window).unwrap();
        let issued =
            authority.issue(&Subject::Node { node: NodeId(1), name: "a".parse().unwrap() }, window).unwrap();
        let credentials = Credentials::from_pem(
            authority.certificate_pem(),
            &issued.certificate_pem,
            &issued.key_pem,
            &Clock::system(),
        );
        let acceptor = TlsAcceptor::from(Arc::new(credentials.unwrap().tcp_server()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let number = listener.local_addr().unwrap().port();
        for (port, reply) in [(Port::Http, "HTTP/1.1 200 OK\r\n\r\n"), (Port::Redis, "+OK\r\n")] {
            let serve = async {
                let mut stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
                if stream.read(&mut vec![0; 16_384]).await.unwrap() <= 1_400 {
                    stream.write_all(reply.as_bytes()).await.unwrap();
                }
                stream.shutdown().await.unwrap();
            };
            let expected = Expected { node: None, is_verified: false };
            let target = Target { port, host: "127.0.0.1".into(), number, is_private: false, expected };
            let trust = Trust::new(None);
            let within = Duration::from_mins(1);
            let (probed, ()) = tokio::join!(probe(&target, &trust, within, within), serve);
            assert_eq!(probed.unwrap_err().0, ProbeStep::Reply);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_other_reply_is_a_short_error(reply in prop::collection::vec(any::<u8>(), 0..1024)) {
            prop_assert!(check_reply(Port::Http, &reply).unwrap_err().chars().count() < 220);
            prop_assert!(check_reply(Port::Redis, &[&b"+OK\r\n"[..], &reply].concat()).is_ok());
        }
    }
}
