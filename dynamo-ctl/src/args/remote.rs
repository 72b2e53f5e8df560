//! Refuses path arguments that name a remote location, except backups in S3 and imports from Redis. They would silently become local files.

use std::path::PathBuf;

use clap::ArgMatches;

use crate::problem::Problem;
use crate::text::preview;

/// The id of the argument that names a backup directory.
const BACKUP_DIRECTORY: &str = "folder";

/// The id of the argument that names the source of an import.
pub(crate) const IMPORT_SOURCE: &str = "import_source";

pub(crate) fn is_redis_url(text: &str) -> bool {
    text.starts_with("redis://") || text.starts_with("rediss://")
}

pub(crate) const S3_SCHEME: &str = "s3://";

/// Checks every path argument of a command line.
pub(crate) fn refuse(matches: &ArgMatches) -> Result<(), Problem> {
    for id in matches.ids() {
        for path in matches.try_get_many::<PathBuf>(id.as_str()).ok().flatten().into_iter().flatten() {
            let text = path.to_string_lossy();
            if id.as_str() == BACKUP_DIRECTORY && text.starts_with(S3_SCHEME) {
                continue;
            }
            if id.as_str() == IMPORT_SOURCE && is_redis_url(&text) {
                continue;
            }
            let Some(start) = remote_start(&text, id.as_str() == BACKUP_DIRECTORY) else { continue };
            // The rest may contain a password.
            let start = preview(start.as_bytes(), 80);
            let cause =
                "dynamo-ctl reads and writes only local or mounted file systems, and backups at s3:// URLs";
            let error =
                format!("remote locations such as `{start}...` are not supported; nothing was changed");
            return Err(Problem::usage(error).because(cause).with_hint(
                "use a local path, and copy the files with rsync, restic or an object storage client; \
                 if this is a local name, start it with ./",
            ));
        }
    }
    matches.subcommand().map_or(Ok(()), |(_, child)| refuse(child))
}

/// The scheme or host of a URL, a UNC path, or a destination as scp, rclone and restic write it.
///
/// Files are often named after keys, such as `cart:42.json`, so a bare `host:name` counts only for a backup.
fn remote_start(path: &str, is_backup: bool) -> Option<&str> {
    if path.starts_with(r"\\") {
        return Some(r"\\");
    }
    let (host, rest) = path.split_once(':').filter(|(host, _)| !host.contains('/'))?;
    let is_time_of_day = host.ends_with(|last: char| last.is_ascii_digit())
        && rest.bytes().take_while(u8::is_ascii_digit).count() == 2;
    let is_remote = is_backup || host.contains('@') || rest.starts_with(['/', '~']);
    if is_remote && !is_time_of_day { path.get(..=host.len()) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_names_may_contain_colons() {
        for path in ["-", "backups", "/mnt/a:b", "2030-01-02T03:04:05", "daily@03:04/x"] {
            assert_eq!(remote_start(path, true), None, "{path}");
        }
        assert_eq!(remote_start("cart:42.json", false), None);
    }

    #[test]
    fn any_url_is_remote_and_any_explicitly_relative_path_is_local() {
        for seed in 0..2_000_usize {
            let random = blake3::hash(&seed.to_le_bytes());
            let piece = |byte: &u8| [":", "/", "@", "1", "ä", "\\", "~", "."][usize::from(byte % 8)];
            let name: String = random.as_bytes()[..seed % 10].iter().map(piece).collect();
            assert!(remote_start(&name, true).is_none_or(|start| name.starts_with(start)));
            assert_eq!(remote_start(&format!("s3://{name}"), false), Some("s3:"));
            assert_eq!(remote_start(&format!("./{name}"), true), None);
        }
    }
}
