//! Refuses to prepare with a CA that is not the cluster's own.

use dynamo_client::Profile;
use dynamo_transport::Authority;
use dynamo_transport::authority::{AuthorityInfo, describe};
use dynamo_types::id::ClusterId;

use super::bundle;
use super::running::Running;
use crate::cluster_file::ClusterFile;
use crate::prelude::*;

fn cluster_of(ca: &str) -> Option<ClusterId> {
    describe(ca).ok().map(|(cluster, _)| cluster)
}

/// Checks that the profile and the files in `base` belong to `ca`, which is `None` if it is yet to be created.
pub(super) fn local_files(
    file: &ClusterFile,
    base: &Path,
    profile: Option<&Profile>,
    ca: Option<&str>,
) -> Result<(), Problem> {
    let name = &file.name;
    let cluster = ca.map(describe).transpose()?.map(|(cluster, _)| cluster);
    let is_ours = |pem: &str| cluster.is_some() && cluster_of(pem) == cluster;
    let has_our_ca = |profile: &Profile| {
        (cluster.is_some() && !profile.ca.exists())
            || dynamo_transport::read_pem(&profile.ca).is_ok_and(|pem| is_ours(&pem))
    };
    if !profile.is_none_or(has_our_ca) {
        let error = format!("profile {name} exists, and belongs to another CA; nothing was changed");
        return Err(Problem::new(Exit::Conflict, "profile-exists", error).with_hint(format!(
            "pass that CA's directory with --dir; for a new cluster, change `name`, or run `dynamo-ctl profile remove {name}`"
        )));
    }
    let admin_file = base.join("admin/ca.pem");
    let admin = dynamo_transport::read_pem(&admin_file).ok();
    let bundles =
        file.nodes.keys().filter_map(|name| Some((bundle::path(base, name), bundle::read(base, name)?.ca)));
    let mut all = admin.clone().map(|pem| (base.join("admin"), pem)).into_iter().chain(bundles);
    if let Some((path, _)) = all.find(|(_, pem)| !is_ours(pem)) {
        let error = format!("{} belongs to another cluster; nothing was changed", path.display());
        return Err(Problem::new(Exit::Refused, "exists", error).with_hint(
            "pass that cluster's CA directory with --dir; for a new cluster, keep its file in a directory of its own",
        ));
    }
    if admin.zip(ca).is_some_and(|(admin, ca)| has_successor(&admin, ca)) {
        return Err(Problem::refused("the CA has a successor; nothing was changed")
            .because(format!("{} has a newer CA, which would no longer be trusted", admin_file.display()))
            .with_hint("pass the new CA's directory with --dir; see dynamo-authority(7)"));
    }
    Ok(())
}

/// Whether `trusted` has a CA that was created after all those in `ca`.
fn has_successor(trusted: &str, ca: &str) -> bool {
    let both = Authority::newest_in(trusted).ok().zip(AuthorityInfo::all_in(ca).ok());
    both.is_some_and(|((newest, _), own)| own.iter().all(|own| own.not_before < newest.not_before))
}

/// A new CA is a new cluster, which cannot have the addresses of a running one.
pub(super) fn no_node_responds(running: &Running, dir: &Path) -> Result<(), Problem> {
    let Some((address, _)) = running.distrusted.first() else { return Ok(()) };
    let error = format!("a cluster is already running at {address}; nothing was changed");
    Err(Problem::new(Exit::Refused, "other-cluster", error)
        .because(format!("{} has no CA, and the nodes would not trust a new one", dir.display()))
        .with_hint(
            "run this on the machine that has the cluster's CA, or pass its directory with --dir; if the CA is lost, rotate it as in \
             dynamo-authority(7); a new cluster needs addresses that are not in use",
        ))
}
