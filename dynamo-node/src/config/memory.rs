//! Fits the memory settings to the cgroup limit of a container or a systemd unit.

use std::fs;
use std::path::Path;

use super::Config;
use super::error::Document;

const MIB: u64 = 1 << 20;

/// The memory that the defaults are sized for.
const DEFAULTS_NEED: u64 = 1280 * MIB;

/// The lowest limit of this process's cgroup and its ancestors, under cgroup v2 or v1. `root` is `/` except in tests.
pub(crate) fn cgroup_limit(root: &Path) -> Option<u64> {
    let cgroups = fs::read_to_string(root.join("proc/self/cgroup")).ok()?;
    let limits = cgroups.lines().filter_map(|line| {
        let (controllers, group) = line.split_once(':')?.1.split_once(":/")?;
        let (mount, file) = match controllers {
            "" => ("sys/fs/cgroup", "memory.max"),
            "memory" => ("sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let limit =
            |group| fs::read_to_string(root.join(mount).join(group).join(file)).ok()?.trim().parse().ok();
        Path::new(group).ancestors().filter_map(limit).min()
    });
    limits.min()
}

impl Config {
    /// Scales down the settings that the file leaves at their defaults, to no less than an eighth.
    pub(super) fn fit_memory(&mut self, limit: u64, document: &Document<'_>) {
        self.memory_limit = Some(limit);
        for (key, bytes) in [
            (["store", "cache_bytes"], &mut self.store.cache_bytes),
            (["store", "memtable_bytes"], &mut self.store.memtable_bytes),
            (["gateway", "memory_bytes_max"], &mut self.gateway.memory_bytes_max),
        ] {
            if document.line_of(&key).is_none() {
                *bytes = *bytes * limit.clamp(DEFAULTS_NEED / 8, DEFAULTS_NEED) / DEFAULTS_NEED;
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
        } else if limit < DEFAULTS_NEED / MIB {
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
    use super::*;

    fn limit(cgroups: &str, files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        let files = files.iter().map(|(name, text)| (format!("sys/fs/cgroup/{name}"), *text));
        for (name, text) in files.chain([("proc/self/cgroup".to_owned(), cgroups)]) {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        cgroup_limit(root.path())
    }

    #[test]
    fn the_lowest_limit_above_the_process_counts() {
        assert_eq!(limit("0::/\n", &[("memory.max", "max\n")]), None);
        assert_eq!(limit("0::/\n", &[("memory.max", "5\n")]), Some(5));
        assert_eq!(limit("0::/a/b\n", &[("a/memory.max", "5\n"), ("a/b/memory.max", "9\n")]), Some(5));
        // Under v1, a container sees the host's path but has its own group mounted.
        assert_eq!(
            limit("3:cpu:/x\n2:memory:/docker/x\n", &[("memory/memory.limit_in_bytes", "7\n")]),
            Some(7)
        );
    }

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
