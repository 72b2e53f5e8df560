//! Certificate verifiers that stop trusting a CA when it expires.
//!
//! The chain verifier does not check a trust anchor's own validity period. Each CA therefore has its own
//! verifier, used only while the CA is valid at the time of the handshake.

use std::fmt::Debug;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};

use crate::pki::tls::provider;

/// A CA that is trusted until `not_after`, in Unix seconds.
#[derive(Debug)]
struct Anchor<V: ?Sized> {
    not_after: u64,
    verifier: Arc<V>,
}

/// One verifier per CA.
#[derive(Debug)]
struct Verifiers<V: ?Sized> {
    /// A verifier over all CAs, for checks that do not depend on the issuer.
    all: Arc<V>,
    each: Vec<Anchor<V>>,
}

/// The client and server verifiers for the trusted CAs. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Trust {
    client_verifier: Arc<Verifiers<dyn ClientCertVerifier>>,
    server_verifier: Arc<Verifiers<WebPkiServerVerifier>>,
}

impl Trust {
    /// Builds verifiers from CA certificates and their expiry times.
    pub(crate) fn new(authorities: Vec<(CertificateDer<'static>, u64)>) -> Result<Self, String> {
        let mut all = RootCertStore::empty();
        let mut each = Vec::new();
        for (certificate, not_after) in authorities {
            let mut alone = RootCertStore::empty();
            alone.add(certificate.clone()).map_err(|error| error.to_string())?;
            all.add(certificate).map_err(|error| error.to_string())?;
            each.push((not_after, Arc::new(alone)));
        }
        let all = Arc::new(all);
        let client_verifier = Verifiers::new(&all, &each, |roots| {
            WebPkiClientVerifier::builder_with_provider(roots, provider()).build()
        });
        let server_verifier = Verifiers::new(&all, &each, |roots| {
            WebPkiServerVerifier::builder_with_provider(roots, provider()).build()
        });
        let unusable = |error: VerifierBuilderError| error.to_string();
        Ok(Self {
            client_verifier: Arc::new(client_verifier.map_err(unusable)?),
            server_verifier: Arc::new(server_verifier.map_err(unusable)?),
        })
    }

    /// Verifies client certificates.
    pub(crate) fn client_verifier(&self) -> Arc<dyn ClientCertVerifier> {
        Arc::clone(&self.client_verifier) as Arc<dyn ClientCertVerifier>
    }

    /// Verifies server certificates.
    pub(crate) fn server_verifier(&self) -> Arc<dyn ServerCertVerifier> {
        Arc::clone(&self.server_verifier) as Arc<dyn ServerCertVerifier>
    }
}

impl<V: ?Sized> Verifiers<V> {
    fn new(
        all: &Arc<RootCertStore>,
        each: &[(u64, Arc<RootCertStore>)],
        build: impl Fn(Arc<RootCertStore>) -> Result<Arc<V>, VerifierBuilderError>,
    ) -> Result<Self, VerifierBuilderError> {
        let anchor = |(not_after, roots): &(u64, Arc<RootCertStore>)| {
            build(Arc::clone(roots)).map(|verifier| Anchor { not_after: *not_after, verifier })
        };
        Ok(Self { all: build(Arc::clone(all))?, each: each.iter().map(anchor).collect::<Result<_, _>>()? })
    }

    /// Succeeds if any unexpired CA accepts the certificate. Otherwise prefers a specific error to
    /// `UnknownIssuer`.
    fn verify<T>(&self, now: UnixTime, verify: impl Fn(&V) -> Result<T, Error>) -> Result<T, Error> {
        let mut refusal = CertificateError::UnknownIssuer.into();
        for Anchor { not_after, verifier } in &self.each {
            match verify(verifier) {
                Ok(verified) if now.as_secs() <= *not_after => return Ok(verified),
                Ok(_) => refusal = CertificateError::Expired.into(),
                Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {}
                Err(error) => refusal = error,
            }
        }
        Err(refusal)
    }
}

/// Delegates handshake signature checks, which do not depend on the CA.
macro_rules! delegate_signature_checks {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            end_entity: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.all.verify_tls12_signature(message, end_entity, signed)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            end_entity: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            self.all.verify_tls13_signature(message, end_entity, signed)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.all.supported_verify_schemes()
        }
    };
}

impl ClientCertVerifier for Verifiers<dyn ClientCertVerifier> {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.all.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify(now, |verifier| verifier.verify_client_cert(end_entity, intermediates, now))
    }

    delegate_signature_checks!();
}

/// Verifies a client certificate only if one is presented.
#[derive(Debug)]
pub(crate) struct OptionalClientAuth {
    pub(crate) all: Arc<dyn ClientCertVerifier>,
}

impl ClientCertVerifier for OptionalClientAuth {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.all.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.all.verify_client_cert(end_entity, intermediates, now)
    }

    delegate_signature_checks!();
}

impl ServerCertVerifier for Verifiers<WebPkiServerVerifier> {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify(now, |verifier| verifier.verify_server_cert(end_entity, intermediates, name, ocsp, now))
    }

    delegate_signature_checks!();
}
