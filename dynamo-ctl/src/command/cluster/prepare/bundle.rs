//! Builds a node's bundle, and keeps its certificate while that is suitable.

use dynamo_setup::NodeBundle;
use dynamo_transport::authority::names_of;
use dynamo_transport::{Identity, Subject, Window};
use dynamo_types::wire::cluster::Status;

use super::issuer::{Issuer, is_fresh};
use super::report::Prepared;
use super::running::{Installed, Running};
use crate::cluster_file::{ClusterFile, NodeEntry, certificate_name};
use crate::prelude::*;

const SEEDS_MAX: usize = 3;

pub(super) fn path(base: &Path, name: &Name) -> PathBuf {
    base.join(format!("bundles/{name}.bundle"))
}

pub(super) fn read(base: &Path, name: &Name) -> Option<NodeBundle> {
    NodeBundle::parse(&dynamo_files::read_text(&path(base, name)).ok()?).ok()
}

/// The node id, if the bundle is for this name.
pub(super) fn id_in(bundle: &NodeBundle, name: &Name) -> Option<NodeId> {
    Identity::from_pem(&bundle.certificate).ok().filter(|own| own.name == *name)?.node
}

/// A bundle, before it is written.
pub(super) struct Bundle {
    pub(super) row: Prepared,
    contents: NodeBundle,
}

impl Bundle {
    pub(super) fn write(&self) -> Result<(), Problem> {
        let path = &self.row.path;
        dynamo_files::write(path, &self.contents.to_text(), 0o600)
            .map_err(|error| Problem::file("write", path, &error))
    }
}

/// The inputs of one node's bundle.
pub(super) struct Bundling<'a> {
    pub(super) file: &'a ClusterFile,
    pub(super) name: &'a Name,
    pub(super) id: NodeId,
    pub(super) node: &'a NodeEntry,
    pub(super) ca: &'a str,
    pub(super) running: &'a Running,
}

impl Bundling<'_> {
    pub(super) async fn plan(
        &self,
        output: &mut Output,
        issuer: &mut Issuer<'_>,
        base: &Path,
    ) -> Result<Bundle, Problem> {
        let old = read(base, self.name);
        let id = self.id;
        let mut names = self.file.gateway_names();
        names.extend(certificate_name(self.node.host()));
        let names = Vec::from_iter(names);
        let is_suitable = |old: &&NodeBundle| {
            let has_names =
                names_of(&old.certificate).is_ok_and(|own| names.iter().all(|name| own.contains(name)));
            id_in(old, self.name) == Some(id)
                && has_names
                && !self.is_revoked(&old.certificate)
                && !self.predates_unsuitable(&old.certificate, &names)
                && is_fresh(self.ca, &old.certificate, &old.key)
        };
        let (certificate, key) = if let Some(old) = old.as_ref().filter(is_suitable) {
            (old.certificate.clone(), old.key.clone())
        } else {
            let issued =
                issuer.issue(output, &Subject::Node { node: id, name: self.name.clone() }, &names).await?;
            (issued.certificate_pem, issued.key_pem)
        };
        let [http_port, redis_port] = self.file.ports(self.node);
        let address = self.node.address.clone();
        let seeds = self.seeds(old.as_ref());
        let contents = NodeBundle {
            address,
            zone: self.node.zone(),
            seeds,
            http_port,
            redis_port,
            databases: self.file.databases().map(<[Name]>::to_vec),
            ca: self.ca.to_owned(),
            certificate,
            key,
        };
        let is_same = old.as_ref() == Some(&contents);
        let row = Prepared::new("bundle", self.name.as_str(), &path(base, self.name), old.is_some(), is_same);
        Ok(Bundle { row, contents })
    }

    /// Also true if a later certificate of the node may have been revoked, which `install` would prefer to this one.
    fn is_revoked(&self, certificate: &str) -> bool {
        let Ok(own) = Identity::from_pem(certificate) else { return false };
        self.running.revoked.iter().any(|revoked| {
            let was_issued_before = own.not_before <= Window::days_from(revoked.at_ms / 1000, 0).not_before;
            revoked.serial == own.serial || (was_issued_before && revoked.holder == Some(own.to_string()))
        })
    }

    /// Whether the node has a later certificate that must be replaced. `install` would keep that one.
    fn predates_unsuitable(&self, certificate: &str, wanted: &[String]) -> bool {
        let Ok(own) = Identity::from_pem(certificate) else { return false };
        self.running.installed.iter().any(|Installed { identity, names }| {
            let is_revoked = self.running.revoked.iter().any(|revoked| revoked.serial == identity.serial);
            let lacks_name = wanted.iter().any(|name| !names.contains(name));
            identity.node == own.node && identity.not_before > own.not_before && (is_revoked || lacks_name)
        })
    }

    /// Keeps seeds that are still in the file, since a change needs a restart. Otherwise members come first.
    fn seeds(&self, old: Option<&NodeBundle>) -> Vec<String> {
        let all = self.file.addresses();
        if let Some(old) = old.filter(|old| old.seeds.iter().all(|seed| all.contains(seed))) {
            return old.seeds.clone();
        }
        let mut nodes = Vec::from_iter(&self.file.nodes);
        nodes.sort_by_key(|(name, _)| {
            !self.running.nodes.iter().any(|node| node.name == **name && node.status == Status::Active)
        });
        nodes.into_iter().take(SEEDS_MAX).map(|(_, node)| node.address.clone()).collect()
    }
}
