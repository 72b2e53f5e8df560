//! The peer cache, which lets a tool find the cluster when none of its profile's addresses responds.
//!
//! Each cluster has one file in the XDG cache directory, which can be deleted at any time. Cached peers are
//! authenticated like any others.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use dynamo_types::id::{ClusterId, Name};
use etcetera::BaseStrategy;
use serde::{Deserialize, Serialize};

/// Maximum number of cached peers to try after the profile's addresses. Only one has to respond.
const FALLBACK_PEERS_MAX: usize = 8;

/// Maximum number of cached peers.
const CACHED_PEERS_MAX: usize = 64;

/// The cached member addresses of one cluster.
#[derive(Debug, Default)]
pub struct PeerCache {
    /// `None` if the user has no cache directory.
    path: Option<PathBuf>,
    known: Vec<SocketAddr>,
}

/// A member as `status`, `health` or `doctor` last saw it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastSeen {
    /// The node name.
    pub name: Name,
    /// The node's address.
    pub address: SocketAddr,
    /// When it last responded, in Unix milliseconds.
    pub at_ms: Option<u64>,
    /// The node's host name.
    pub host: Option<String>,
    /// The shell command that starts the node on that host.
    pub start: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct LastSeenFile {
    members: Vec<LastSeen>,
}

impl PeerCache {
    /// Loads the peer cache of a cluster.
    pub fn of(cluster: ClusterId) -> Self {
        let cache = etcetera::choose_base_strategy().map(|base| base.cache_dir());
        cache.map_or_else(
            |_| Self::default(),
            |cache| Self::read(cache.join("dynamo/members").join(cluster.to_string())),
        )
    }

    fn read(path: PathBuf) -> Self {
        let text = dynamo_files::read_text(&path).unwrap_or_default();
        let known = text.lines().filter_map(|line| line.parse().ok()).take(CACHED_PEERS_MAX).collect();
        Self { path: Some(path), known }
    }

    /// Returns `addresses`, followed by a few cached peers.
    pub fn behind(&self, addresses: &[String]) -> Vec<String> {
        let cached =
            self.known.iter().map(SocketAddr::to_string).filter(|cached| !addresses.contains(cached));
        addresses.iter().cloned().chain(cached.take(FALLBACK_PEERS_MAX)).collect()
    }

    /// Replaces and saves the cached addresses. Does nothing if `members` is empty or unchanged.
    pub fn meet(&mut self, members: impl IntoIterator<Item = SocketAddr>) {
        let mut members: Vec<SocketAddr> = members.into_iter().take(CACHED_PEERS_MAX).collect();
        members.sort_unstable();
        if members.is_empty() || members == self.known {
            return;
        }
        self.known = members;
        let lines: Vec<String> = self.known.iter().map(SocketAddr::to_string).collect();
        if let Some(Err(error)) = self.path.as_deref().map(|path| write(path, &(lines.join("\n") + "\n"))) {
            tracing::debug!(%error, "cannot save the peer cache");
        }
    }

    /// Loads the member details that [`Self::see`] saved.
    pub fn last_seen(&self) -> Vec<LastSeen> {
        let text =
            self.path.as_ref().and_then(|path| dynamo_files::read_text(&path.with_extension("toml")).ok());
        text.and_then(|text| toml::from_str::<LastSeenFile>(&text).ok()).unwrap_or_default().members
    }

    /// Saves member details, to be shown when no node responds.
    pub fn see(&self, members: Vec<LastSeen>) {
        if let (Some(path), Ok(text)) = (&self.path, toml::to_string(&LastSeenFile { members }))
            && let Err(error) = write(&path.with_extension("toml"), &text)
        {
            tracing::debug!(%error, "cannot save when members were last seen");
        }
    }
}

fn write(path: &Path, text: &str) -> io::Result<()> {
    dynamo_files::write_cache(path, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn cached_peers_follow_profile_addresses() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("members/c1");
        let at = |port: u16| SocketAddr::from(([10, 0, 0, 1], port));
        let mut cached = PeerCache::read(path.clone());
        let profile = ["10.0.0.1:1".to_owned()];
        assert_eq!(cached.behind(&profile), profile);
        cached.meet([at(2), at(1)]);
        assert_eq!(PeerCache::read(path.clone()).behind(&profile), ["10.0.0.1:1", "10.0.0.1:2"]);
        cached.meet([]);
        cached.meet((1..=100).map(at));
        fs::write(&path, format!("nonsense\n{}", fs::read_to_string(&path).unwrap())).unwrap();
        let read = PeerCache::read(path);
        assert_eq!(
            (read.known.len(), read.behind(&profile).len()),
            (CACHED_PEERS_MAX, 1 + FALLBACK_PEERS_MAX)
        );
    }
}
