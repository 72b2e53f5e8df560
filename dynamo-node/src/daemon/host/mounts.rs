//! The mount table. It is empty on systems without `/proc`.

use std::fs;
use std::path::{Path, PathBuf};

use procfs_core::process::MountInfo;

#[derive(Debug)]
pub(crate) struct Mounts(Vec<MountInfo>);

impl Mounts {
    pub(crate) fn read() -> Self {
        Self::parse(&String::from_utf8_lossy(&fs::read("/proc/self/mountinfo").unwrap_or_default()))
    }

    pub(super) fn parse(text: &str) -> Self {
        let mounts = text.lines().filter_map(|line| MountInfo::from_line(line).ok());
        let unescaped = |mount: MountInfo| MountInfo {
            root: unescape(&mount.root),
            mount_point: unescape(&mount.mount_point.to_string_lossy()).into(),
            ..mount
        };
        Self(mounts.map(unescaped).collect())
    }

    pub(super) fn is_known(&self) -> bool {
        self.containing(Path::new("/")).is_some()
    }

    /// Whether something else is mounted here. A sandbox mounts directories on themselves, which does not count.
    pub(super) fn is_mount_point(&self, path: &Path) -> bool {
        let Some((parent, name)) = path.parent().zip(path.file_name()) else { return false };
        self.locate(path) != self.locate(parent).map(|(device, within)| (device, within.join(name)))
    }

    /// `None` for the root file system.
    pub(super) fn point_of<'a>(&self, path: &'a Path) -> Option<&'a Path> {
        path.ancestors().find(|ancestor| self.is_mount_point(ancestor))
    }

    /// The type of the file system, such as `ext4`.
    pub(crate) fn kind_of(&self, path: &Path) -> Option<&str> {
        self.containing(&real_path(path)).map(|mount| mount.fs_type.as_str())
    }

    /// The device, and the path within its file system.
    pub(super) fn locate(&self, path: &Path) -> Option<(&str, PathBuf)> {
        let mount = self.containing(path)?;
        Some((&mount.majmin, Path::new(&mount.root).join(path.strip_prefix(&mount.mount_point).ok()?)))
    }

    fn containing(&self, path: &Path) -> Option<&MountInfo> {
        let above = self.0.iter().filter(|mount| path.starts_with(&mount.mount_point));
        above.max_by_key(|mount| mount.mount_point.as_os_str().len())
    }
}

/// Resolves the symbolic links in the part of the path that exists.
pub(super) fn real_path(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_default();
    let real = |known: &Path| Some(known.canonicalize().ok()?.join(path.strip_prefix(known).ok()?));
    path.ancestors().find_map(real).unwrap_or_default().components().collect()
}

/// Decodes a path in the mount table or in `fstab`.
pub(super) fn unescape(field: &str) -> String {
    field.replace(r"\040", " ").replace(r"\011", "\t").replace(r"\012", "\n").replace(r"\134", r"\")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn only_a_mount_of_something_else_counts(name in r"[a04é \\-]{1,8}", noise in "[ -.]{0,40}") {
            let field = name.replace('\\', r"\134").replace(' ', r"\040");
            let point = Path::new("/").join(&name);
            let sandbox = format!("8:1 /{field}");
            for (source, counts) in [("8:2 /", true), ("8:1 /disk", true), (&sandbox, false)] {
                let table = format!("1 0 8:1 / / rw - ext4 a rw\n2 1 {source} /{field} rw shared:1 - xfs b rw\n{noise}");
                let data = point.join("data");
                prop_assert_eq!(Mounts::parse(&table).point_of(&data), counts.then_some(point.as_path()));
            }
        }
    }
}
