//! The commands that give a certificate's holder a new one. They run on the CA host, which does not have the nodes' files.

use std::path::Path;

use dynamo_types::shell::quoted;

use super::deployment::Deployment;
use super::{CertificateFacts, ClusterSnapshot, Member, Step};
use crate::format::date;

/// How a certificate is replaced.
pub(super) struct Renewal {
    pub(super) method: Method,
    /// The arguments of the `dynamo-ctl` command that issues it.
    pub(super) command: String,
    /// The steps that then take it to its node.
    pub(super) delivery: Vec<Step>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    /// All nodes at once, over the admin connection.
    Online,
    /// With the node's bundle, which also starts a stopped node.
    Bundle,
    /// As a certificate file and a key file.
    Files,
}

impl Renewal {
    /// Uses the CA that was found on this host.
    pub(super) fn of(snapshot: &ClusterSnapshot, certificate: &CertificateFacts) -> Self {
        Self::with_ca(snapshot, certificate, snapshot.viewpoint.authority_dir.as_deref())
    }

    pub(super) fn with_ca(
        snapshot: &ClusterSnapshot,
        certificate: &CertificateFacts,
        dir: Option<&Path>,
    ) -> Self {
        let mut viewpoint = snapshot.viewpoint.clone();
        viewpoint.authority_dir = dir.map(Path::to_owned);
        let dir = viewpoint.authority_word();
        let renew_file = format!("cert renew {} --dir {dir}", quoted(&certificate.file.to_string_lossy()));
        let Some(node) = owner(snapshot, certificate) else {
            return Self { method: Method::Files, command: renew_file, delivery: Vec::new() };
        };
        let is_accepted = !certificate.is_expired(snapshot.now_ms) && certificate.revoked.is_none();
        if is_accepted {
            let command = format!("cert renew --nodes --dir {dir}");
            return Self { method: Method::Online, command, delivery: Vec::new() };
        }
        if let Some(deployment) = Deployment::find(&viewpoint)
            && let Some(install) = deployment.install(&node.name)
        {
            return Self {
                method: Method::Bundle,
                command: deployment.prepare(&viewpoint),
                delivery: vec![install],
            };
        }
        let (command, made) = if is_with_ca(snapshot, node, &certificate.file) {
            (renew_file, certificate.file.clone())
        } else {
            (
                reissue(snapshot, node, &dir),
                format!("{}/{}.pem", output_dir(snapshot, node), node.name).into(),
            )
        };
        Self { method: Method::Files, command, delivery: copies(snapshot, node, &made) }
    }

    pub(super) fn steps(self) -> Vec<Step> {
        [Step::Ctl(self.command)].into_iter().chain(self.delivery).collect()
    }
}

pub(super) fn owner<'a>(snapshot: &'a ClusterSnapshot, certificate: &CertificateFacts) -> Option<&'a Member> {
    snapshot.nodes.iter().find(|node| certificate.node.as_ref() == Some(&node.name))
}

/// Whether a certificate file is on the CA host. Equal host names do not prove that, so the node's own file counts only in a dev
/// cluster, whose directory also holds the CA.
fn is_with_ca(snapshot: &ClusterSnapshot, node: &Member, file: &Path) -> bool {
    if node.background.machine.as_ref().is_none_or(|machine| file != Path::new(&machine.certificate_file)) {
        return !file.as_os_str().is_empty();
    }
    let cluster_dir = snapshot.viewpoint.authority_dir.as_deref().and_then(Path::parent);
    cluster_dir.is_some_and(|dir| file.ancestors().nth(2) == Some(dir))
}

/// The steps that copy a new certificate and its key to the node.
fn copies(snapshot: &ClusterSnapshot, node: &Member, made: &Path) -> Vec<Step> {
    let Some(machine) = &node.background.machine else { return Vec::new() };
    let here = &snapshot.viewpoint.host;
    let copy = |from: &Path, to: &str| {
        let from = from.to_string_lossy();
        let (program, to) = if machine.host == *here {
            ("cp", to.to_owned())
        } else {
            ("scp", format!("{}:{to}", machine.host))
        };
        (from != to).then(|| {
            Step::at(&snapshot.viewpoint, here, &format!("{program} {} {}", quoted(&from), quoted(&to)))
        })
    };
    copy(made, &machine.certificate_file)
        .into_iter()
        .chain(copy(&made.with_extension("key"), &machine.key_file))
        .collect()
}

/// The command that issues a certificate with a member's identity.
pub(super) fn reissue(snapshot: &ClusterSnapshot, member: &Member, dir: &str) -> String {
    let name = &member.name;
    let id = member.node;
    let out = output_dir(snapshot, member);
    format!("cert issue --dir {dir} --role node --name {name} --node-id {id} --out {out}")
}

/// `cert issue` overwrites nothing, so it cannot reuse a directory that has a certificate of this name.
fn output_dir(snapshot: &ClusterSnapshot, Member { name, .. }: &Member) -> String {
    let is_taken = snapshot.viewpoint.issued.values().any(|(file, _)| file.starts_with(name.as_str()));
    if is_taken { format!("{name}-{}", date(snapshot.now_ms)) } else { name.to_string() }
}
