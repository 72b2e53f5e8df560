//! Finds host resources that are unsuitable or throttled.

use std::fs;
use std::path::Path;
use std::time::Duration;

use dynamo_types::wire::observed::checkup::HostProblem;

use super::mounts::Mounts;
use crate::config::Config;
use crate::observe::process;

/// Five of the scheduler's usual periods.
const THROTTLE_SAMPLE: Duration = Duration::from_millis(500);

/// Blocks for a moment if the processors have ever been throttled.
pub(crate) fn problems(config: &Config) -> Vec<HostProblem> {
    // A cluster on loopback is for development.
    let is_deployed = !config.listen.ip().is_loopback();
    let problem = |what: &str, detail| HostProblem { what: what.to_owned(), detail, is_harmful: is_deployed };
    let throttled = throttled_percent(Path::new("/"), || std::thread::sleep(THROTTLE_SAMPLE));
    let swapped =
        process::swapped_bytes().filter(|&bytes| is_deployed && Some(4 * bytes) > process::resident_bytes());
    let memory_warning = if is_deployed { config.current_memory_warning() } else { None };
    let storage_problem =
        if is_deployed { Mounts::read().kind_of(&config.data_dir).and_then(storage) } else { None };
    let found = [
        storage_problem,
        throttled.filter(|&percent| percent >= 50).map(|percent| {
            let detail = format!("it was stopped in {percent}% of scheduler periods: raise CPUQuota, or the container's CPU limit");
            problem("is throttled by a CPU limit", detail)
        }),
        swapped.map(|bytes| {
            problem("is being swapped out", format!("{} MiB are in swap: add memory, or lower cache_bytes", bytes >> 20))
        }),
        memory_warning.map(|warning| problem("has too little memory for its settings", warning)),
    ];
    found.into_iter().flatten().collect()
}

fn storage(kind: &str) -> Option<HostProblem> {
    let (risk, is_harmful) = match kind {
        "tmpfs" | "ramfs" => ("a reboot deletes it", true),
        "overlay" | "fuse.fuse-overlayfs" => ("it is deleted with the container", true),
        "nfs" | "nfs4" | "cifs" | "smb3" | "9p" => {
            ("every write waits for a file server, which replicas may share", false)
        }
        _ => return None,
    };
    let detail = format!("{risk}: stop the node, and move its data directory to a local disk or volume");
    Some(HostProblem { what: format!("keeps its data on {kind}"), detail, is_harmful })
}

/// The worst share of throttled periods during `wait`, in this process's cgroup and its ancestors.
fn throttled_percent(root: &Path, wait: impl FnOnce()) -> Option<u64> {
    let read = |file: &Path| {
        let text = fs::read_to_string(file).ok()?;
        let field = |name| text.lines().find_map(|line| line.strip_prefix(name)?.parse::<u64>().ok());
        field("nr_periods ").zip(field("nr_throttled ").filter(|&count| count > 0))
    };
    let cgroups = process::cgroups(root);
    let files = cgroups.iter().flat_map(|group| {
        let mount = root.join("sys/fs/cgroup").join(group.controllers.join(","));
        let ancestors = Path::new(group.pathname.trim_start_matches('/')).ancestors();
        ancestors.map(move |group| mount.join(group).join("cpu.stat"))
    });
    let before: Vec<_> = files.filter_map(|file| Some((read(&file)?, file))).collect();
    if !before.is_empty() {
        wait();
    }
    let shares = before.iter().filter_map(|((periods, throttled), file)| {
        let now = read(file)?;
        (100 * now.1.checked_sub(*throttled)?).checked_div(now.0.checked_sub(*periods)?)
    });
    shares.max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_current_throttling_counts_under_either_cgroup_version() {
        for (line, group) in [("0::/pod/node", "pod"), ("3:cpu,cpuacct:/docker/node", "cpu,cpuacct")] {
            let root = tempfile::tempdir().unwrap();
            let write = |path: &str, text: &str| {
                fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
                fs::write(root.path().join(path), text).unwrap();
            };
            let count = |periods: u64, throttled: u64| {
                write(
                    &format!("sys/fs/cgroup/{group}/cpu.stat"),
                    &format!("nr_periods {periods}\nnr_throttled {throttled}"),
                );
            };
            write("proc/self/cgroup", line);
            count(100, 90);
            assert_eq!(throttled_percent(root.path(), || count(105, 90)), Some(0));
            assert_eq!(throttled_percent(root.path(), || count(110, 94)), Some(80));
        }
    }
}
