//! Issues the certificates that are missing or due for renewal.

use dynamo_transport::{Authority, Clock, Credentials, Issued, Subject};

use crate::authority::expiry;
use crate::authority::passphrase::PassphraseArgs;
use crate::authority::{authority, window};
use crate::prelude::*;

const CERTIFICATE_DAYS: u32 = 365;

/// Loads the CA's key only when it is needed, so that a run without changes asks for no passphrase.
pub(super) struct Issuer<'a> {
    pub(super) dir: &'a Path,
    pub(super) passphrase: &'a PassphraseArgs,
    pub(super) authority: Option<Authority>,
}

impl Issuer<'_> {
    pub(super) async fn issue(
        &mut self,
        output: &mut Output,
        subject: &Subject,
        names: &[String],
    ) -> Result<Issued, Problem> {
        let loaded = match self.authority.take() {
            Some(loaded) => loaded,
            None => authority(output, self.dir, self.passphrase).await?,
        };
        let loaded = self.authority.insert(loaded);
        Ok(loaded.issue_for(subject, window(output, loaded, CERTIFICATE_DAYS, &Clock::system())?, names)?)
    }
}

/// Whether a certificate works, and is not due for renewal.
pub(super) fn is_fresh(ca: &str, certificate: &str, key: &str) -> bool {
    let clock = Clock::system();
    Credentials::from_pem(ca, certificate, key, &clock)
        .is_ok_and(|own| expiry::warning("", own.identity(), &clock).is_none())
}
