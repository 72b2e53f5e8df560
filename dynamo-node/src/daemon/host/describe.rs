//! Describes where and how this node runs, so that findings can name real commands and paths.

use std::env;
use std::path::Path;

use dynamo_cli::sandbox::is_service;
use dynamo_files::host_name;
use dynamo_transport::Identity;
use dynamo_types::wire::observed::vitals::Machine;

use crate::config::Config;
use crate::observe::process;

/// Describes this process and its files.
pub(crate) fn describe(config: &Config, identity: &Identity) -> Machine {
    let program = env::current_exe().map_or_else(|_| "dynamo-node".to_owned(), |path| absolute(&path));
    let mut start =
        config.file.as_deref().map(|file| vec![program, "run".into(), "--config".into(), absolute(file)]);
    if config.is_advertise_overridden
        && let Some(start) = &mut start
        && let Some(advertise) = &config.advertise
    {
        start.extend(["--advertise".into(), advertise.to_string()]);
    }
    if let Some(start) = &mut start
        && !config.environment.variables.is_empty()
    {
        let variables = config
            .environment
            .variables
            .iter()
            .map(|variable| format!("{}={}", variable.name, variable.value));
        start.splice(..0, std::iter::once("env".to_owned()).chain(variables));
    }
    // Children of other services have their cgroup too, such as a node that was started over SSH.
    let cgroups = process::cgroups(Path::new("/"));
    Machine {
        host: host_name(),
        pid: std::process::id(),
        unit: match cgroups.iter().find_map(|group| unit(&group.pathname)) {
            Some(unit) if is_service() => Some(unit.to_owned()),
            _ => None,
        },
        start: start.unwrap_or_default(),
        data_dir: absolute(&config.data_dir),
        certificate_file: absolute(&config.tls.cert),
        key_file: absolute(&config.tls.key),
        certificate: identity.summary(),
        disk_free_bytes_min: config.store.disk_free_bytes_min,
        ..Machine::default()
    }
}

fn unit(cgroup: &str) -> Option<&str> {
    if cgroup.contains("/user@") {
        return None;
    }
    cgroup.rsplit('/').next()?.strip_suffix(".service")
}

fn absolute(path: &Path) -> String {
    std::path::absolute(path).as_deref().unwrap_or(path).to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::unit;

    #[test]
    fn only_system_units_are_reported() {
        assert_eq!(unit("/system.slice/system-dynamo.slice/dynamo@a.service"), Some("dynamo@a"));
        assert_eq!(unit("/user.slice/user-1.slice/user@1.service/app.slice/dynamo.service"), None);
        assert_eq!(unit("/"), None);
    }
}
