//! Finds the cluster file that a profile was prepared from, so that advice can name it and its bundles.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use dynamo_types::id::Name;
use dynamo_types::shell::{printable, quoted};
use serde::Deserialize;

use super::{Step, Viewpoint};

/// A cluster file on this host.
#[derive(Debug, Deserialize)]
pub struct Deployment {
    #[serde(skip)]
    file: PathBuf,
    #[serde(rename = "node")]
    nodes: BTreeMap<Name, Node>,
}

#[derive(Debug, Deserialize)]
struct Node {
    address: String,
}

impl Deployment {
    /// Looks next to the profile's `admin` directory for `cluster.toml`, or else for the only cluster file.
    pub fn find(viewpoint: &Viewpoint) -> Option<Self> {
        let admin = viewpoint.certificates.iter().find(|own| own.file.ends_with("admin/admin.pem"))?;
        let base = admin.file.parent()?.parent()?;
        Self::read(&base.join("cluster.toml")).or_else(|| {
            let paths = fs::read_dir(base).ok()?.flatten().map(|entry| entry.path());
            let candidates =
                paths.filter(|path| path.extension().is_some_and(|extension| extension == "toml"));
            let mut found = candidates.filter_map(|path| Self::read(&path));
            let first = found.next()?;
            let is_ambiguous = found.next().is_some();
            if is_ambiguous { None } else { Some(first) }
        })
    }

    fn read(path: &Path) -> Option<Self> {
        let parsed: Self =
            toml::from_str(&dynamo_files::read_text(path.is_file().then_some(path)?).ok()?).ok()?;
        let relative = env::current_dir().ok().and_then(|here| path.strip_prefix(here).ok());
        Some(Self { file: relative.unwrap_or(path).to_owned(), ..parsed })
    }

    /// The arguments of the `dynamo-ctl` command that brings the bundles up to date.
    pub fn prepare(&self, viewpoint: &Viewpoint) -> String {
        let file = quoted(&self.file.to_string_lossy());
        let default = self.file.with_file_name("authority");
        if viewpoint.authority_dir.as_ref().map_or_else(|| default.exists(), |dir| *dir == default) {
            format!("cluster prepare {file}")
        } else {
            format!("cluster prepare {file} --dir {}", viewpoint.authority_word())
        }
    }

    /// The command that installs a node's bundle from this host. `None` if the file does not list the node.
    pub(super) fn install(&self, name: &Name) -> Option<Step> {
        let host = self.nodes.get(name)?.address.rsplit_once(':')?.0.trim_matches(['[', ']']);
        let bundle = self.file.with_file_name(format!("bundles/{name}.bundle"));
        let line = format!(
            "ssh root@{} dynamo-node install - < {}",
            quoted(host),
            quoted(&bundle.to_string_lossy())
        );
        Some(Step::Shell { host: None, line: printable(&line) })
    }

    /// The commands that install every node's bundle.
    pub fn install_all(&self) -> impl Iterator<Item = Step> {
        self.nodes.keys().filter_map(|name| self.install(name))
    }
}
