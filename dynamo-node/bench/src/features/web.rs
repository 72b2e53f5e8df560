//! Requests over HTTP, with or without TLS.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use http::Request;
use http_body_util::BodyExt;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rustls::client::Resumption;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::catalogue::{Feature, Shape};
use super::inputs::Inputs;
use crate::BoxError;

pub(super) struct Client {
    address: SocketAddr,
    tls: Option<TlsConnector>,
}

pub(super) struct Session {
    address: SocketAddr,
    sender: SendRequest<String>,
}

impl Client {
    /// `ca` selects TLS.
    pub(super) fn new(address: SocketAddr, ca: Option<&Path>) -> Result<Self, BoxError> {
        let Some(ca) = ca else { return Ok(Self { address, tls: None }) };
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(ca)?)?;
        let mut config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        // A new process has no session to resume.
        config.resumption = Resumption::disabled();
        Ok(Self { address, tls: Some(Arc::new(config).into()) })
    }
}

impl Session {
    pub(super) async fn connect(client: &Client) -> Result<Self, BoxError> {
        let address = client.address;
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let sender = match &client.tls {
            Some(tls) => start(tls.connect(address.ip().into(), stream).await?).await?,
            None => start(stream).await?,
        };
        Ok(Self { address, sender })
    }

    pub(super) async fn run(&mut self, feature: Feature, inputs: &mut Inputs) -> Result<(), BoxError> {
        let mut parts = feature.request.split('|').map(str::trim);
        let line = inputs.fill(parts.next().unwrap_or_default());
        let (method, path) = line.split_once(' ').ok_or("the request has no path")?;
        let mut request = Request::builder()
            .method(method)
            .uri(format!("/v1/buckets/{}{path}", inputs.bucket()))
            .header("Host", self.address.to_string());
        if let Some((name, value)) = parts.next().and_then(|header| header.split_once(": ")) {
            request = request.header(name, value);
        }
        let body = parts.next().unwrap_or_default();
        let lines: Vec<String> = (0..inputs.copies(feature)).map(|_| inputs.fill(body)).collect();

        self.sender.ready().await?;
        let response = self.sender.send_request(request.body(lines.join("\n"))?).await?;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        // A stream reports its failures in its last line.
        let last_line = body.trim_ascii_end().rsplit(|&byte| byte == b'\n').next().unwrap_or_default();
        let is_complete = || {
            let end: serde_json::Value = serde_json::from_slice(last_line).unwrap_or_default();
            end.get("failed").is_some_and(|failed| failed == 0)
        };
        if !status.is_success() || (matches!(feature.shape, Shape::Batch | Shape::Bucket) && !is_complete()) {
            return Err(format!("{status}: {}", String::from_utf8_lossy(last_line)).into());
        }
        Ok(())
    }
}

async fn start(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> Result<SendRequest<String>, BoxError> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender)
}
