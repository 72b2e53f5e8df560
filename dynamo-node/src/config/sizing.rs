//! Fits the defaults to the machine, or to the limits of a container or a systemd unit.

use std::path::Path;

use super::Config;
use crate::observe::process::{cgroup_limit, machine_memory};
use crate::store::{StoreConfig, files};

/// The file that marks the directory of a development cluster.
pub(crate) const DEV_MARKER: &str = "dev.toml";

const MIB: u64 = 1 << 20;

/// The memory that the unfitted defaults are sized for.
const DEFAULT_MEMORY_BUDGET: u64 = 1280 * MIB;

/// What a node may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Resources {
    processors: usize,
    memory_bytes: u64,
    cgroup_bytes: Option<u64>,
}

impl Default for Resources {
    fn default() -> Self {
        Self {
            processors: StoreConfig::default().processors,
            memory_bytes: DEFAULT_MEMORY_BUDGET,
            cgroup_bytes: None,
        }
    }
}

impl Resources {
    /// For the node with this configuration file. The nodes of a development cluster share the machine, so they stay small.
    pub(super) fn detect(file: &Path) -> Self {
        let small = Self { cgroup_bytes: cgroup_limit(Path::new("/")), ..Self::default() };
        if file.with_file_name("..").join(DEV_MARKER).exists() {
            return small;
        }
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self { processors, memory_bytes: machine_memory().unwrap_or(small.memory_bytes), ..small }
    }
}

impl Config {
    /// Scales the settings that the operator has not set. Buffers shrink to no less than an eighth.
    pub(super) fn fit(&mut self, resources: Resources, is_set: impl Fn(&[&str]) -> bool) {
        self.resources = resources;
        self.store.processors = resources.processors;
        if !is_set(&["store", "lanes"]) {
            self.store.lanes = (resources.processors / 4).clamp(2, 8);
        }
        let memory = resources.memory_bytes.min(resources.cgroup_bytes.unwrap_or(u64::MAX));
        // The rest is left to the page cache, which holds tables compressed.
        let spare = memory.saturating_sub(DEFAULT_MEMORY_BUDGET) / 5 / (64 * MIB) * (64 * MIB);
        for (key, bytes, extra) in [
            (["store", "cache_bytes"], &mut self.store.cache_bytes, spare),
            (
                ["store", "memtable_bytes"],
                &mut self.store.memtable_bytes,
                (spare / 12).min(192 * MIB) / (64 * MIB) * (64 * MIB),
            ),
            (["gateway", "memory_bytes_max"], &mut self.gateway.memory_bytes_max, 0),
        ] {
            if !is_set(&key) {
                let budget = memory.clamp(DEFAULT_MEMORY_BUDGET / 8, DEFAULT_MEMORY_BUDGET);
                *bytes = *bytes * budget / DEFAULT_MEMORY_BUDGET + extra;
            }
        }
    }

    /// The sizes that depend on the machine, as indented lines.
    pub(crate) fn sizing(&self) -> String {
        let store = &self.store;
        format!(
            "  threads: {} for the protocol, {} for store shards, {} for compaction, up to {} for disk reads\n  \
             memory: {} MiB for caches, {} MiB for memtables\n  open tables: up to {}\n",
            self.threads(),
            store.lanes.clamp(1, 8),
            store.compaction_threads(),
            store.reader_threads() + store.scan_threads(),
            store.cache_bytes / MIB,
            store.memtable_bytes / MIB,
            files::cached_max(),
        )
    }

    /// A warning for the operator if the settings do not fit the memory limit.
    pub(crate) fn memory_warning(&self) -> Option<String> {
        self.memory_warning_under(self.resources.cgroup_bytes?)
    }

    /// Like [`Self::memory_warning`], for a running node, whose limit may have changed.
    pub(crate) fn current_memory_warning(&self) -> Option<String> {
        self.memory_warning_under(cgroup_limit(Path::new("/"))?)
    }

    fn memory_warning_under(&self, limit_bytes: u64) -> Option<String> {
        let limit = limit_bytes / MIB;
        let gateway = self.gateway.addresses().next().map_or(0, |_| self.gateway.memory_bytes_max);
        let buffers = self.store.cache_bytes / MIB + 6 * (self.store.memtable_bytes / MIB) + gateway / MIB;
        if buffers <= limit * 3 / 4 {
            return None;
        }
        Some(format!(
            "the cgroup memory limit is {limit} MiB, and caches and buffers take up to {buffers} MiB; the node may be \
             killed under load: raise the limit, or lower cache_bytes, memtable_bytes or memory_bytes_max"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fitted(store: &str, processors: usize, memory_mib: u64, cgroup_mib: Option<u64>) -> Config {
        let text = format!("data_dir = 'd'\ntls = {{ ca = 'a', cert = 'b', key = 'c' }}\n[store]\n{store}");
        let mut config = Config::parse(&text, Path::new("node.toml")).unwrap();
        let cgroup_bytes = cgroup_mib.map(|limit| limit * MIB);
        config.fit(Resources { processors, memory_bytes: memory_mib * MIB, cgroup_bytes }, |key| {
            store.contains(key[1])
        });
        config
    }

    #[test]
    fn defaults_follow_the_machine_and_explicit_settings_stay() {
        let sizes = |config: Config| {
            let is_at_risk = config.memory_warning().is_some();
            (
                config.store.lanes,
                config.store.cache_bytes / MIB,
                config.store.memtable_bytes / MIB,
                is_at_risk,
            )
        };
        assert_eq!(sizes(fitted("", 32, 65_536, None)), (8, 12_928, 256, false));
        assert_eq!(sizes(fitted("", 1, 1_024, None)), (2, 102, 51, false));
        assert_eq!(sizes(fitted("", 2, 65_536, Some(640))), (2, 64, 32, false));
        assert_eq!(
            sizes(fitted("lanes = 3\ncache_bytes = '1GiB'", 32, 65_536, Some(640))),
            (3, 1024, 32, true)
        );
    }

    #[test]
    fn defaults_raise_no_warning_in_a_small_container() {
        for limit_mib in [160, 512, 1_024, 1_279] {
            assert_eq!(fitted("", 2, 65_536, Some(limit_mib)).memory_warning(), None);
        }
        assert!(fitted("", 2, 65_536, Some(64)).memory_warning().is_some());
    }

    #[test]
    fn a_fitted_value_counts_as_the_default() {
        let config = fitted("", 32, 65_536, None);
        let settings = config.settings(&config);
        assert!(settings.iter().all(|setting| setting.is_default || setting.is_per_node), "{settings:?}");
    }
}
