//! The subcommands of `dynamo-ctl cert`.

pub(super) mod authority;
pub(crate) mod expiry;
pub(super) mod init;
mod inspect;
pub(super) mod issue;
pub(super) mod node_ids;
pub(super) mod passphrase;
mod renew;
mod renew_nodes;
mod report;
mod retire;
pub(crate) mod revoke;
mod sealed;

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
