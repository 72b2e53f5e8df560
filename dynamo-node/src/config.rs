//! Config: one TOML file, made into settings that a node can run with, or into words that name the line.
//!
//! Who the node is does not stand here: cluster, id and name come from its certificate. Members are not here either:
//! they are declared by administrators and kept by the nodes themselves; a node that knows none yet begins at its seeds.

mod advertise;
mod memory;
mod mistake;
mod quantities;
mod seed;

use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

use dynamo_transport::files;
use serde::{Deserialize, Serialize};
use shared::id::Name;

use crate::gateway::GatewayConfig;
use crate::store::StoreConfig;
use crate::telemetry;
pub use advertise::Advertise;
pub use mistake::ConfigError;
use mistake::Document;
pub use seed::{NotASeed, Seed};

/// Everything that a node's file can say.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The UDP address and port to listen on.
    ///
    /// Default 127.0.0.1:7000: nothing is reachable from outside before somebody says so.
    #[serde(default = "default_listen")]
    pub listen: SocketAddr,
    /// The address at which the other nodes and the clients reach this node: an IP address or a host name, with the port of `listen`
    /// unless one is given. A name is resolved once, at startup. `--advertise` overrides it.
    ///
    /// Default: `listen`. Has to be given when that is every address of the machine (`0.0.0.0` or `[::]`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise: Option<Advertise>,
    /// Where to look for nodes of the cluster as long as none is known: `host:port`, by name or by address.
    ///
    /// A node that is not a member yet waits, and makes itself known at its seeds; a member needs them only if the others
    /// have moved, or were all replaced. Any member will do; two or three, so that one may be down. This node's own
    /// address may be among them. Default: none, which is enough for the nodes that a cluster is created with.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub seeds: Vec<Seed>,
    /// The failure zone: nodes of one zone are expected to fail together, and replicas are spread over zones.
    ///
    /// Default `default`: one zone for all.
    #[serde(default = "default_zone")]
    pub zone: Name,
    /// The folder of this node's data, made with mode 0700 if it is missing. No default.
    pub data_dir: PathBuf,
    /// A file that holds the process id as long as the node runs and takes callers, and is locked as long.
    ///
    /// Default: none. Its folder has to be there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pid_file: Option<PathBuf>,
    /// How many threads carry messages and decide; the store has its own. Gets and puts are split by key into as many shards, at
    /// most 8.
    ///
    /// Default: half as many as the machine has processors, from 1 to 8. With more, they wake each other more than they help: on two
    /// processors, a second one makes a put cost a fifth more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threads: Option<NonZeroU16>,
    /// For so long a node that is told to stop goes on serving, while it fails its readiness check and sends clients to the
    /// others. At most 20 seconds.
    ///
    /// Default 0: it only finishes what is under way.
    #[serde(default)]
    pub drain_ms: u64,
    /// Whom the node is, and whom it believes.
    pub tls: Tls,
    /// How the store works.
    #[serde(default)]
    pub store: StoreConfig,
    /// How the node behaves in time.
    #[serde(default)]
    pub core: dynamo_core::config::Config,
    /// What is logged.
    #[serde(default)]
    pub log: Log,
    /// Metrics and health checks.
    #[serde(default)]
    pub http: Http,
    /// Ports for applications.
    #[serde(default)]
    pub gateway: GatewayConfig,
    /// The file that this was read from. It is no setting.
    #[serde(skip)]
    pub file: Option<PathBuf>,
    /// Whether `advertise` comes from the command line or the environment.
    #[serde(skip)]
    pub is_advertise_overridden: bool,
    /// The memory limit of the process's cgroup, in bytes.
    #[serde(skip)]
    pub memory_limit: Option<u64>,
}

/// Numbers for Prometheus and checks of health, over plain HTTP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Http {
    /// The TCP address and port at which `/metrics`, `/health/live` and `/health/ready` are answered.
    ///
    /// Default: none, nothing listens. It has to be a loopback address unless `allow_remote` is set. 127.0.0.1:9107 is a good choice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// Whether `listen` may be an address that other hosts can reach.
    ///
    /// Default `false`: the port has no TLS and no authentication. It reveals metrics, but no keys or values.
    pub allow_remote: bool,
}

/// Certificate files, PEM. Relative paths start at the configuration's folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tls {
    /// The certificate of the cluster's authority; several while it is being replaced.
    pub ca: PathBuf,
    /// The node's certificate, which says who it is.
    pub cert: PathBuf,
    /// The node's key; only its owner and its group may read it (mode 0640 or stricter).
    pub key: PathBuf,
}

/// What is logged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// The least level that is written to standard error: error, warn, info, debug or trace; or directives such as
    /// `info,dynamo_node=debug`.
    ///
    /// Default `info`: a line for each change of state, none for each request.
    pub level: String,
    /// The form of a line: `text`, or `json` for one object a line.
    ///
    /// Default `text`.
    pub format: LogFormat,
}

/// The form of a line of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    Text,
    /// For collectors.
    Json,
}

impl Default for Log {
    fn default() -> Self {
        Self { level: "info".into(), format: LogFormat::Text }
    }
}

impl Config {
    /// How many threads carry messages and decide.
    pub fn threads(&self) -> usize {
        let by_machine = || std::thread::available_parallelism().map_or(1, |processors| processors.get() / 2);
        self.threads.map_or_else(|| by_machine().clamp(1, 8), |threads| threads.get().into())
    }

    /// Reads and checks a file; paths in it become absolute or relative to the present folder.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        Self::read_with(path, None)
    }

    /// The same, with an address that overrides the file's `advertise`.
    pub fn read_with(path: &Path, advertise: Option<Advertise>) -> Result<Self, ConfigError> {
        let text = files::read_text(path)
            .map_err(|source| ConfigError::Unreadable { path: path.to_owned(), source })?;
        let mut config = Self { file: Some(path.to_owned()), ..Self::parse_with(&text, path, advertise)? };
        if let Some(limit) = memory::cgroup_limit(Path::new("/")) {
            config.fit_memory(limit, &Document::new(&text, path));
        }
        Ok(config)
    }

    /// Checks the text of a file; `path` is where it stands, for messages and for relative paths in it.
    pub fn parse(text: &str, path: &Path) -> Result<Self, ConfigError> {
        Self::parse_with(text, path, None)
    }

    fn parse_with(text: &str, path: &Path, advertise: Option<Advertise>) -> Result<Self, ConfigError> {
        let document = Document::new(text, path);
        let numbers = quantities::as_numbers(text, &document)?;
        let mut config: Self =
            toml::from_str(&numbers).map_err(|error| Document::new(&numbers, path).not_understood(&error))?;
        config.is_advertise_overridden = advertise.is_some();
        config.advertise = advertise.or(config.advertise);
        config.check(&document)?;
        let folder = path.parent().unwrap_or(Path::new(""));
        config.check_homes(&document, folder)?;
        for path in [&mut config.data_dir, &mut config.tls.ca, &mut config.tls.cert, &mut config.tls.key] {
            *path = folder.join(&path);
        }
        for path in
            [&mut config.pid_file, &mut config.gateway.cert, &mut config.gateway.key].into_iter().flatten()
        {
            *path = folder.join(&path);
        }
        Ok(config)
    }

    /// What no type says: values that are each fine and do not work, alone or together.
    fn check(&self, document: &Document<'_>) -> Result<(), ConfigError> {
        if self.data_dir.as_os_str().is_empty() {
            return Err(document.wrong(&["data_dir"], "data_dir is empty", "name a folder"));
        }
        self.check_addresses(document)?;
        self.check_times(document)?;
        if let Some(listen) =
            self.http.listen.filter(|listen| !listen.ip().is_loopback() && !self.http.allow_remote)
        {
            let wrong = format!(
                "http.listen is {listen}, which others can reach, and nobody is asked for a certificate"
            );
            let instead = format!(
                "add allow_remote = true on a trusted network, or write a loopback address: listen = \"127.0.0.1:{}\"",
                listen.port()
            );
            return Err(document.wrong(&["http", "listen"], &wrong, &instead));
        }
        for (key, is_on) in [("plain_text", self.gateway.plain_text), ("anonymous", self.gateway.anonymous)] {
            if let Some(address) =
                self.gateway.addresses().find(|address| is_on && !address.ip().is_loopback())
            {
                let wrong = format!("gateway.{key} is true, and others can reach {address}");
                return Err(document.wrong(
                    &["gateway", key],
                    &wrong,
                    "leave it out, or listen on 127.0.0.1",
                ));
            }
        }
        if self.gateway.cert.is_some() != self.gateway.key.is_some() {
            let (given, missing) =
                if self.gateway.cert.is_some() { ("cert", "key") } else { ("key", "cert") };
            let wrong = format!("gateway.{given} is set without gateway.{missing}");
            return Err(document.wrong(
                &["gateway", given],
                &wrong,
                "set both, or neither to use the node's certificate",
            ));
        }
        if self.drain_ms > 20_000 {
            return Err(document.wrong(
                &["drain_ms"],
                "drain_ms leaves too little of the 35 seconds that a stop may take",
                "write \"20s\" at most",
            ));
        }
        self.check_zeros(document)?;
        if let Err(wrong) = telemetry::filter(&self.log.level) {
            let instead = "write error, warn, info, debug or trace";
            return Err(document.wrong(&["log", "level"], &wrong.to_string(), instead));
        }
        Ok(())
    }

    /// Only shells know what `~` is; taken for a name, it would be a folder beside the file. One that is there is meant.
    fn check_homes(&self, document: &Document<'_>, folder: &Path) -> Result<(), ConfigError> {
        let paths: [(&[&str], Option<&PathBuf>); 7] = [
            (&["data_dir"], Some(&self.data_dir)),
            (&["pid_file"], self.pid_file.as_ref()),
            (&["tls", "ca"], Some(&self.tls.ca)),
            (&["tls", "cert"], Some(&self.tls.cert)),
            (&["tls", "key"], Some(&self.tls.key)),
            (&["gateway", "cert"], self.gateway.cert.as_ref()),
            (&["gateway", "key"], self.gateway.key.as_ref()),
        ];
        for (key, path) in paths {
            let Some(below) = path.and_then(|path| path.strip_prefix("~").ok()) else { continue };
            if folder.join("~").exists() {
                continue;
            }
            let name = key.join(".");
            let meant = std::env::home_dir().unwrap_or_else(|| "/home/you".into()).join(below);
            let wrong = format!("{name} begins with `~`, which only shells know");
            let instead =
                format!("write the whole path: {} = \"{}\"", key.last().unwrap_or(&""), meant.display());
            return Err(document.wrong(key, &wrong, &instead));
        }
        Ok(())
    }

    fn check_addresses(&self, document: &Document<'_>) -> Result<(), ConfigError> {
        let example = format!("10.0.0.1:{}", self.listen.port());
        match self.advertise {
            None if self.listen.ip().is_unspecified() => Err(document.wrong(
                &["listen"],
                &format!(
                    "listen is {}, which is every address of this machine and none that others could use",
                    self.listen
                ),
                &format!("say at which address others reach it: advertise = \"{example}\""),
            )),
            _ => Ok(()),
        }
    }

    fn check_zeros(&self, document: &Document<'_>) -> Result<(), ConfigError> {
        let core = mistake::numbers_of(&self.core).map(|(key, number)| ("core", key, number));
        let store = mistake::numbers_of(&self.store).map(|(key, number)| ("store", key, number));
        let gateway = mistake::numbers_of(&self.gateway).map(|(key, number)| ("gateway", key, number));
        for (table, key, number) in core.chain(store).chain(gateway) {
            if number == 0 && !ZERO_IS_FINE.contains(&key.as_str()) {
                return Err(document.wrong(&[table, &key], &format!("{key} is 0"), "give it at least 1"));
            }
        }
        Ok(())
    }

    fn check_times(&self, document: &Document<'_>) -> Result<(), ConfigError> {
        let core = &self.core;
        let ordered = [
            ("suspect_after_ms", core.suspect_after_ms, "ping_interval_ms", core.ping_interval_ms),
            ("down_after_ms", core.down_after_ms, "suspect_after_ms", core.suspect_after_ms),
            ("hint_after_ms", core.hint_after_ms, "reroute_after_ms", core.reroute_after_ms),
            // A retry is known by what the record remembers, which is gone once it is reaped.
            ("reap_after_ms", core.reap_after_ms, "request_timeout_max_ms", core.request_timeout_max_ms),
        ];
        for (later, later_ms, earlier, earlier_ms) in ordered {
            if later_ms <= earlier_ms {
                let wrong = format!("{later} is {later_ms}, not more than {earlier}, which is {earlier_ms}");
                let instead = format!("raise {later} above {earlier_ms}");
                return Err(document.wrong(&["core", later], &wrong, &instead));
            }
        }
        Ok(())
    }
}

/// Settings to which zero gives a meaning: not at all.
const ZERO_IS_FINE: [&str; 5] =
    ["repair_linger_ms", "skew_max_ms", "hint_bytes_max", "disk_free_bytes_min", "cache_bytes"];

fn default_listen() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 7000))
}

fn default_zone() -> Name {
    "default".parse().expect("it is a name")
}
