//! Fits the memory settings to the cgroup limit of a container or a systemd unit.

use super::Config;
use super::error::Document;

const MIB: u64 = 1 << 20;

/// The memory that the defaults are sized for.
const DEFAULT_MEMORY_BUDGET: u64 = 1280 * MIB;

impl Config {
    /// Scales down the settings that the file leaves at their defaults, to no less than an eighth.
    pub(super) fn fit_memory(&mut self, limit: u64, document: &Document<'_>) {
        self.memory_limit = Some(limit);
        for (key, bytes) in [
            (["store", "cache_bytes"], &mut self.store.cache_bytes),
            (["store", "memtable_bytes"], &mut self.store.memtable_bytes),
            (["gateway", "memory_bytes_max"], &mut self.gateway.memory_bytes_max),
        ] {
            if document.line_of(&key).is_none() && document.variable(&key).is_none() {
                *bytes = *bytes * limit.clamp(DEFAULT_MEMORY_BUDGET / 8, DEFAULT_MEMORY_BUDGET)
                    / DEFAULT_MEMORY_BUDGET;
            }
        }
    }

    /// A warning for the operator if the memory limit is tight.
    pub(crate) fn memory_warning(&self) -> Option<String> {
        let limit = self.memory_limit? / MIB;
        let gateway = self.gateway.addresses().next().map_or(0, |_| self.gateway.memory_bytes_max);
        let buffers = self.store.cache_bytes / MIB + 6 * (self.store.memtable_bytes / MIB) + gateway / MIB;
        let advice = if buffers > limit * 3 / 4 {
            "the node may be killed under load: raise the limit, or lower cache_bytes, memtable_bytes or memory_bytes_max"
        } else if limit < DEFAULT_MEMORY_BUDGET / MIB {
            "their defaults are reduced to fit"
        } else {
            return None;
        };
        Some(format!(
            "the cgroup memory limit is {limit} MiB, and caches and buffers take up to {buffers} MiB; {advice}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn defaults_shrink_and_explicit_settings_stay() {
        let fitted = |store: &str, limit| {
            let text =
                format!("data_dir = 'd'\ntls = {{ ca = 'a', cert = 'b', key = 'c' }}\n[store]\n{store}");
            let mut config = Config::parse(&text, Path::new("node.toml")).unwrap();
            config.fit_memory(limit, &Document::new(&text, Path::new("node.toml")));
            let is_at_risk = config.memory_warning().map(|warning| warning.contains("killed"));
            (config.store.cache_bytes / MIB, config.store.memtable_bytes / MIB, is_at_risk)
        };
        assert_eq!(fitted("", u64::MAX), (128, 64, None));
        assert_eq!(fitted("", 640 * MIB), (64, 32, Some(false)));
        assert_eq!(fitted("cache_bytes = '1GiB'", 640 * MIB), (1024, 32, Some(true)));
    }
}
