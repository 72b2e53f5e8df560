//! The certificates in use, and the key that awaits the next one.

use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_transport::{Credentials, NewKey, ServerCertificate};
use dynamo_types::wire::node::{NodeReport, RenewalRequest, ValidityPeriod};

#[derive(Debug, Default)]
pub(crate) struct TlsState(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    credentials: Option<Credentials>,
    gateway: Option<ValidityPeriod>,
    /// Kept only in memory: after a restart, the renewal starts over.
    next_key: Option<NewKey>,
}

impl TlsState {
    pub(crate) fn set(&self, credentials: &Credentials, gateway: Option<&ServerCertificate>) {
        let mut state = self.lock();
        state.credentials = Some(credentials.clone());
        state.gateway =
            gateway.map(|gateway| ValidityPeriod::from_seconds(gateway.not_before(), gateway.not_after()));
    }

    pub(crate) fn describe(&self, report: &mut NodeReport) {
        let state = self.lock();
        let identity = state.credentials.as_ref().map(Credentials::identity);
        report.certificate = identity.map(|own| ValidityPeriod::from_seconds(own.not_before, own.not_after));
        report.gateway_certificate = state.gateway;
    }

    /// Generates the next key, unless there already is one.
    pub(crate) fn renewal_request(&self) -> Result<RenewalRequest, String> {
        let mut state = self.lock();
        let credentials = state.credentials.clone().ok_or("the node is still starting")?;
        let key = state.next_key.take().map_or_else(NewKey::generate, Ok)?;
        Ok(RenewalRequest {
            certificate_pem: credentials.certificate_pem(),
            public_key: state.next_key.insert(key).public_key.clone(),
            trusted: credentials.trusted_issuers().to_vec(),
        })
    }

    pub(crate) fn take_next_key(&self) -> Option<NewKey> {
        self.lock().next_key.take()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
