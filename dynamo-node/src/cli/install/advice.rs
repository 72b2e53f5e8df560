//! What to do when a bundle fails the node's checks. A data directory may be the last copy, so no hint discards one.

use dynamo_transport::Identity;
use dynamo_types::id::NodeId;

use crate::config::Config;
use crate::daemon::advertised;
use crate::daemon::fatal::{Exit, FatalError};
use crate::store::{self, OpenError};

const UNUSABLE_NAME: &str = "if /etc/hosts on the node maps its name to a loopback address, as Debian does with 127.0.1.1, put the \
    address where others reach it on that line, and install again; otherwise check DNS, or use an IP address in the cluster file";

const UNUSABLE_ADDRESS: &str = "check that the bundle is for this machine, and that its ports are free; otherwise correct the \
    cluster file, and run `dynamo-ctl cluster prepare` on the CA host again";

/// Replaces the advice of a failed start. `offered` and `node` are from the bundle, and `installed` is the node's certificate.
pub(super) fn for_bundle(
    fatal: FatalError,
    config: &Config,
    offered: &Identity,
    node: NodeId,
    installed: Option<&Identity>,
) -> FatalError {
    if fatal.exit == Exit::Address {
        let resolves = advertised(config.advertise.as_ref(), config.listen).is_ok();
        return FatalError {
            hint: if resolves { UNUSABLE_ADDRESS } else { UNUSABLE_NAME }.to_owned(),
            ..fatal
        };
    }
    let (Exit::DataDirectory, Err(OpenError::Foreign { dir, what, found, expected })) =
        (fatal.exit, store::check(&config.data_dir, offered.cluster, node))
    else {
        return fatal;
    };
    let dir = dir.display();
    let name = &offered.name;
    let owner =
        installed.filter(|own| own.node.is_some_and(|id| id.to_string() == found)).map(|own| &own.name);
    let reuse = format!(
        "Only if `dynamo-ctl node list --all` on the CA host shows that the old node has left, stop it, rename {dir}, and install again"
    );
    let hint = match owner {
        _ if what == "cluster" => "the bundle is from another CA, or this is the wrong machine. Run `dynamo-ctl cluster prepare` on \
            the machine that has this cluster's CA; if that CA is lost, rotate it as in dynamo-authority(7)"
            .to_owned(),
        Some(owner) if owner != name => format!("this machine is {owner}, so install that node's bundle. {reuse}"),
        _ => format!(
            "if this machine is {name}, run `echo {name} {found} >> authority/node-ids` on the CA host, then prepare and install \
             again. {reuse}"
        ),
    };
    FatalError {
        cause: format!("{dir} belongs to {what} {found}, but the bundle is for {what} {expected}"),
        hint: format!("keep the data directory: {hint}"),
        ..fatal
    }
}
