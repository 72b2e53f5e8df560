//! Tells an unmounted disk from a new node.
//!
//! Both show an empty data directory, so a file beside the certificate records where the store was mounted. A new disk at
//! that mount point passes, and so does another `data_dir`.

use std::fs;
use std::path::{Path, PathBuf};

use dynamo_cli::sandbox::is_service;
use serde::{Deserialize, Serialize};

use super::mounts::{Mounts, real_path, unescape};
use crate::config::Config;
use crate::daemon::fatal::{Exit, FatalError};

const FSTAB: &str = "/etc/fstab";

#[derive(Serialize, Deserialize)]
struct Record {
    data_dir: PathBuf,
    mount_point: PathBuf,
    /// Identifies the last start. A store that was moved off its disk has it, and an old copy below the mount point does not.
    boot: Option<String>,
}

fn record_path(config: &Config) -> PathBuf {
    config.tls.cert.with_extension("mount")
}

fn boot_of(data_dir: &Path) -> Option<String> {
    fs::read(data_dir.join("BOOT")).ok().map(|bytes| bytes.escape_ascii().to_string())
}

/// Fails if the data directory is not where the node's data belongs.
pub(crate) fn check(config: &Config) -> Result<(), FatalError> {
    let mounts = Mounts::read();
    let data_dir = real_path(&config.data_dir);
    let is_private = |(_, within): (_, PathBuf)| within.to_string_lossy().contains("/systemd-private-");
    if is_service() && mounts.locate(&data_dir).is_some_and(is_private) {
        let cause = format!("systemd deletes the service's {} whenever it stops", data_dir.display());
        let hint = "set `data_dir` to a directory outside /tmp and /var/tmp";
        return Err(FatalError::new(Exit::DataDirectory, "the node cannot start", &cause, hint));
    }
    let fstab = fs::read_to_string(FSTAB).unwrap_or_default();
    let Some((point, otherwise)) = missing_mount(config, &mounts, &fstab) else { return Ok(()) };
    let cause = format!("{} is not mounted; nothing was changed", point.display());
    let hint = format!(
        "mount the disk or its replacement there, and the service starts by itself; to run without it, {otherwise}"
    );
    Err(FatalError::new(Exit::DataDirectory, "the node is waiting for its data disk", &cause, &hint))
}

/// The mount point, and how to stop expecting it.
fn missing_mount(config: &Config, mounts: &Mounts, fstab: &str) -> Option<(PathBuf, String)> {
    if !mounts.is_known() {
        return None;
    }
    let path = record_path(config);
    let data_dir = real_path(&config.data_dir);
    let record = dynamo_files::read_text(&path).ok().and_then(|text| toml::from_str::<Record>(&text).ok());
    if let Some(record) = record
        && std::path::absolute(&config.data_dir).is_ok_and(|own| own == record.data_dir)
        && !mounts.is_mount_point(&record.mount_point)
        && record.boot != boot_of(&data_dir)
    {
        return Some((record.mount_point, format!("delete {}", path.display())));
    }
    // This covers a first start, and a read-only configuration directory.
    let entries = fstab.lines().filter(|line| !line.trim_start().starts_with('#'));
    let is_missing = |point: &PathBuf| point.parent().is_some() && !mounts.is_mount_point(point);
    let point = entries
        .map(|line| line.split_whitespace().map(unescape).map(PathBuf::from))
        .filter_map(|mut fields| fields.next().zip(fields.next()))
        .filter(|(source, point)| source != point && point.is_absolute())
        .map(|(_, point)| real_path(&point))
        .find(|point| data_dir.starts_with(point) && is_missing(point))?;
    boot_of(&data_dir).is_none().then(|| (point, format!("remove its line from {FSTAB}")))
}

/// Records where the open store is.
pub(crate) fn remember(config: &Config, mounts: &Mounts) {
    let path = record_path(config);
    let real = real_path(&config.data_dir);
    // A record on the same disk would vanish with it.
    let point = mounts.point_of(&real).filter(|point| !real_path(&path).starts_with(point));
    let Some((point, data_dir)) = point.zip(std::path::absolute(&config.data_dir).ok()) else {
        return drop(fs::remove_file(path));
    };
    let record = Record { data_dir, mount_point: point.to_owned(), boot: boot_of(&real) };
    let text = toml::to_string(&record).map_err(std::io::Error::other);
    if let Err(error) = text.and_then(|text| dynamo_files::write(&path, &text, 0o644)) {
        tracing::info!(path = %path.display(), %error, "cannot record the data disk; its absence is noticed only if {FSTAB} lists it");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_waits_for_its_disk_unless_that_was_replaced_or_the_data_was_moved() {
        let home = tempfile::tempdir().unwrap();
        let disk = home.path().join("disk");
        let text = "data_dir = 'disk'\ntls = { ca = 'a', cert = 'b', key = 'c' }";
        let mut config = Config::parse(text, &home.path().join("node.toml")).unwrap();
        let root = "1 0 8:1 / / rw - ext4 a rw\n";
        let with_disk =
            |device| Mounts::parse(&format!("{root}2 1 {device} / {} rw - xfs b rw", disk.display()));
        let waits =
            |config: &Config, fstab: &str| missing_mount(config, &Mounts::parse(root), fstab).is_some();
        assert!(!waits(&config, &format!("a / ext4\n#b {} xfs", disk.display())));
        assert!(waits(&config, &format!("b\t{}/ xfs nofail", disk.display())));
        std::os::unix::fs::symlink(home.path(), home.path().join("link")).unwrap();
        assert!(waits(&config, &format!("b {}/link/disk xfs", home.path().display())), "through a link");

        fs::create_dir(&disk).unwrap();
        fs::write(disk.join("BOOT"), "2").unwrap();
        remember(&config, &with_disk("8:2"));
        assert!(!waits(&config, ""), "moved to the root file system");
        fs::write(disk.join("BOOT"), "1").unwrap();
        assert!(waits(&config, ""), "an old copy");
        fs::remove_dir_all(&disk).unwrap();
        assert!(waits(&config, ""));
        assert_eq!(missing_mount(&config, &with_disk("8:3"), ""), None);
        config.data_dir = home.path().join("elsewhere");
        assert!(!waits(&config, ""));
    }
}
