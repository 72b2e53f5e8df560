//! The subcommands of `dynamo-ctl cert`.

pub(super) mod authority;
pub(crate) mod expiry;
mod init;
mod inspect;
mod issue;
mod passphrase;
mod renew;
mod report;
mod retire;
pub(crate) mod revoke;
mod sealed;

use crate::verb::{Entry, group, verb};

pub(super) const GROUP: Entry = group(
    "cert",
    "Manage the cluster's CA and certificates",
    &[
        verb::<init::CertInit>("init"),
        verb::<issue::CertIssue>("issue"),
        verb::<renew::CertRenew>("renew"),
        verb::<retire::CertRetire>("retire"),
        verb::<inspect::CertInspect>("inspect"),
        verb::<revoke::CertRevoke>("revoke"),
        verb::<revoke::CertListRevoked>("list-revoked"),
    ],
);
