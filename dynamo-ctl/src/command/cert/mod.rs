//! The subcommands of `dynamo-ctl cert`.

pub(super) mod init;
mod inspect;
pub(super) mod issue;
mod renew;
mod renew_nodes;
mod report;
mod retire;
pub(crate) mod revoke;

use crate::subcommand::{Entry, group, subcommand};

pub(super) const GROUP: Entry = group(
    "cert",
    "Manage the cluster's CA and certificates",
    &[
        subcommand::<init::CertInit>("init"),
        subcommand::<issue::CertIssue>("issue"),
        subcommand::<renew::CertRenew>("renew"),
        subcommand::<retire::CertRetire>("retire"),
        subcommand::<inspect::CertInspect>("inspect"),
        subcommand::<revoke::CertRevoke>("revoke"),
        subcommand::<revoke::CertListRevoked>("list-revoked"),
    ],
);
