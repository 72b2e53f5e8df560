//! `dynamo-node install`: checks a bundle, writes the node's files and starts the service.

mod advice;
#[cfg(fuzzing)]
pub mod fuzz;
mod service;
mod settings;

use std::io::{self, ErrorKind, Write};
use std::path::Path;

use dynamo_setup::NodeBundle;
use dynamo_transport::{Authority, Clock, Credentials, Identity, Issued};

use crate::cli::InstallArgs;
use crate::config::{Config, ConfigError, Environment, Tls};
use crate::daemon::fatal::{Exit, FatalError};
use crate::daemon::preflight;
use crate::store;

const DATA_DIR: &str = "/var/lib/dynamo";
const UNCHANGED: &str = "cannot install the bundle; nothing was changed";

/// Runs the subcommand.
pub fn run(args: &InstallArgs) -> Result<(), FatalError> {
    let bundle = read_bundle(&args.bundle)?;
    let environment = Environment::new(std::env::vars_os());
    let before = match dynamo_files::read_text(&args.config) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        read => read.map_err(|source| ConfigError::Unreadable { path: args.config.clone(), source })?,
    };
    let data_dir = environment.variable(&["data_dir"]).map_or(DATA_DIR, |variable| &variable.value);
    let text = settings::updated(&before, &bundle, data_dir).map_err(|reason| {
        FatalError::new(
            Exit::Configuration,
            UNCHANGED,
            &format!("{}: {reason}", args.config.display()),
            "correct that file on the node; it says where the data is",
        )
    })?;
    let config = Config::parse_with(&text, &args.config, None, environment)?;
    let Chosen { ca, replacement, credentials } = choose(&bundle, &config.tls)?;
    let identity = credentials.identity().clone();
    let is_running = store::holder(&config.data_dir).is_some();
    let node = identity
        .node
        .ok_or_else(|| bad_bundle(&format!("its certificate is for {identity}, not for a node")))?;
    let installed =
        dynamo_transport::read_pem(&config.tls.cert).ok().and_then(|pem| Identity::from_pem(&pem).ok());
    preflight::check_with(&config, credentials, node).map_err(|fatal| FatalError {
        error: UNCHANGED.to_owned(),
        ..advice::for_bundle(fatal, &config, &identity, node, installed.as_ref())
    })?;

    let incomplete = |cause: String| {
        FatalError::new(
            Exit::Failed,
            "the bundle is only partly installed",
            &cause,
            "fix the cause, and run the same command again as root",
        )
    };
    let Tls { ca: ca_file, cert, key } = &config.tls;
    if let Some(old) = &installed {
        let has_new_ca = dynamo_files::read_text(ca_file).is_ok_and(|current| current != ca);
        announce(
            old,
            [("CA file", has_new_ca), ("certificate", replacement.is_some()), ("settings", text != before)],
        );
        // The old node's data may only be unmounted, and is of no use without its identity.
        if (old.cluster, old.node) != (identity.cluster, identity.node) {
            [ca_file, cert, key].into_iter().try_for_each(|path| keep_copy(path)).map_err(incomplete)?;
            _ = writeln!(
                io::stderr(),
                "note: the bundle is for a different node; the previous files are kept as *.old"
            );
        }
    }
    write_if_changed(ca_file, &ca).map_err(incomplete)?;
    if let Some(issued) = replacement {
        issued.write(cert, key).map_err(|error| incomplete(error.to_string()))?;
    }
    let has_new_settings = write_if_changed(&args.config, &text).map_err(incomplete)?;
    // Only a directory of our own is given away, never one such as /etc.
    let directory = cert.parent().filter(|directory| directory.ends_with("dynamo"));
    service::give_to_user(&[cert.as_path(), key].into_iter().chain(directory).collect::<Vec<_>>())
        .map_err(incomplete)?;

    if !args.no_start {
        let started = service::start()
            .and_then(|()| if is_running && has_new_settings { service::reload() } else { Ok(()) });
        started.map_err(|cause| {
            let hint =
                "see `journalctl -u dynamo-node` on the node; without systemd, pass --no-start and use `dynamo-node run`";
            FatalError::new(
                Exit::Failed,
                "the bundle was installed, but the service did not start",
                &cause,
                hint,
            )
        })?;
    }
    let state = match (is_running, has_new_settings) {
        (true, true) => {
            "is running, and needs `dynamo-ctl node restart` from your workstation for its new settings"
        }
        (true, false) => "is already running",
        _ if args.no_start => "is installed; start it with `dynamo-node run`",
        _ => "is installed and running",
    };
    // A closed pipe is not an error.
    _ = writeln!(io::stdout(), "{} {state}", identity.name);
    Ok(())
}

/// Names the parts of an installed node that are about to change. A node's files have only the cluster's id.
fn announce(old: &Identity, parts: [(&str, bool); 3]) {
    let changed: Vec<&str> =
        parts.into_iter().filter_map(|(part, changes)| changes.then_some(part)).collect();
    if !changed.is_empty() {
        _ = writeln!(
            io::stderr(),
            "cluster {}: this will replace the {} of {}",
            old.cluster,
            changed.join(" and "),
            old.name
        );
    }
}

fn keep_copy(path: &Path) -> Result<(), String> {
    let copy = path.with_added_extension("old");
    let Ok(text) = dynamo_transport::read_pem(path) else { return Ok(()) };
    dynamo_files::write(&copy, &text, 0o600)
        .map_err(|error| format!("cannot write {}: {error}", copy.display()))
}

fn read_bundle(path: &Path) -> Result<NodeBundle, FatalError> {
    let text = if path == Path::new("-") {
        dynamo_files::read_text_from(io::stdin())
    } else {
        dynamo_files::read_text(path)
    };
    NodeBundle::parse(&text.map_err(|error| bad_bundle(&format!("cannot read {}: {error}", path.display())))?)
        .map_err(|reason| bad_bundle(&reason))
}

fn bad_bundle(cause: &impl ToString) -> FatalError {
    FatalError::new(
        Exit::Configuration,
        UNCHANGED,
        cause,
        "run `dynamo-ctl cluster prepare` on the CA host, and copy the node's bundle again",
    )
}

/// The certificates that the node is to have.
struct Chosen {
    ca: String,
    /// `None` keeps the installed certificate and key.
    replacement: Option<Issued>,
    credentials: Credentials,
}

/// An old bundle must not undo a renewal or a CA rotation.
fn choose(bundle: &NodeBundle, tls: &Tls) -> Result<Chosen, FatalError> {
    let created = |pem: &str| {
        let (cluster, _) = dynamo_transport::authority::describe(pem).ok()?;
        Some((cluster, Authority::newest_in(pem).ok()?.0.not_before))
    };
    let is_newer = |installed: &String| {
        created(installed).zip(created(&bundle.ca)).is_some_and(|(own, new)| own.0 == new.0 && own.1 > new.1)
    };
    let ca = dynamo_transport::read_pem(&tls.ca).ok().filter(is_newer).unwrap_or_else(|| bundle.ca.clone());
    let identity = Identity::from_pem(&bundle.certificate).map_err(|error| bad_bundle(&error))?;
    let load = |certificate: &str, key: &str| Credentials::from_pem(&ca, certificate, key, &Clock::system());
    let installed = dynamo_transport::read_pem(&tls.cert)
        .ok()
        .zip(dynamo_transport::read_pem(&tls.key).ok())
        .and_then(|(certificate, key)| load(&certificate, &key).ok());
    let offered = load(&bundle.certificate, &bundle.key);
    let kept = installed.filter(|installed| {
        let own = installed.identity();
        (own.node, &own.name) == (identity.node, &identity.name)
            && (offered.is_err() || own.serial == identity.serial || own.not_before > identity.not_before)
    });
    if let Some(credentials) = kept {
        return Ok(Chosen { ca, replacement: None, credentials });
    }
    let replacement =
        Some(Issued { certificate_pem: bundle.certificate.clone(), key_pem: bundle.key.clone(), identity });
    Ok(Chosen { ca, replacement, credentials: offered.map_err(|error| bad_bundle(&error))? })
}

/// Returns whether the file changed.
fn write_if_changed(path: &Path, text: &str) -> Result<bool, String> {
    if dynamo_files::read_text(path).is_ok_and(|current| current == text) {
        return Ok(false);
    }
    // The service has to read these, whatever the umask of the installer is.
    let readable = std::os::unix::fs::PermissionsExt::from_mode(0o644);
    let written =
        dynamo_files::write(path, text, 0o644).and_then(|()| std::fs::set_permissions(path, readable));
    written.map(|()| true).map_err(|error| format!("cannot write {}: {error}", path.display()))
}
