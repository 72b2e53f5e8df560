//! Parses and validates the node's TOML configuration file.
//!
//! The node's cluster, id and name come from its certificate, and membership from the cluster metadata.
//! Neither is configured here.

mod advertise;
pub(crate) mod environment;
mod error;
pub mod log_level;
mod quantities;
mod seed;
mod settings;
mod sizing;

use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

use dynamo_types::id::Name;
use serde::{Deserialize, Serialize};
use toml::de::DeTable;

pub(crate) use self::sizing::DEV_MARKER;
pub use self::sizing::Resources;
use crate::gateway::GatewayConfig;
use crate::store::StoreConfig;
pub use advertise::Advertise;
pub use environment::Environment;
pub use error::ConfigError;
use error::Document;
pub use seed::Seed;
pub use settings::RELOADABLE;

/// The contents of the configuration file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// UDP address and port for peers, tools and native clients.
    ///
    /// Default 127.0.0.1:7000, which other hosts cannot reach.
    #[serde(default = "default_listen")]
    pub listen: SocketAddr,
    /// Address advertised to peers and clients: an IP address or a host name, with an optional port (by
    /// default that of `listen`). If a name does not resolve at startup, a member uses its recorded address, provided
    /// that this machine still has it. Otherwise the node waits. `--advertise` overrides the setting.
    ///
    /// Default: `listen`. Required if `listen` is a wildcard address (`0.0.0.0` or `[::]`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advertise: Option<Advertise>,
    /// Nodes to contact to discover the cluster, each as `host:port`.
    ///
    /// A new node announces itself to its seeds and waits to be joined. A member needs seeds only if its
    /// peers have moved or have all been replaced. List any two or three members; the list may include this
    /// node. Default: none, which is enough for the initial members of a cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub seeds: Vec<Seed>,
    /// Failure zone, such as a rack or an availability zone. Replicas are spread across zones.
    ///
    /// Default `default`: all nodes share one zone.
    #[serde(default = "default_zone")]
    pub zone: Name,
    /// Data directory. It is created with mode 0700 if it does not exist. No default.
    pub data_dir: PathBuf,
    /// File to write the process id to once the node accepts connections. It stays locked until the node
    /// exits, and its directory must exist.
    ///
    /// Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pid_file: Option<PathBuf>,
    /// Worker threads for networking and request processing; the store has its own threads. Gets and puts are
    /// split by key into one shard per thread, up to 8.
    ///
    /// Default: half the number of CPUs, between 1 and 8. More threads add wake-up overhead: on two CPUs, a
    /// second thread raises the cost of a put by 20%.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub threads: Option<NonZeroU16>,
    /// How long the node keeps serving after SIGTERM or SIGINT, while it fails its readiness check and
    /// directs clients to other nodes. At most 20 seconds. A node that leaves the cluster drains for this long too, or for
    /// at least two seconds.
    ///
    /// Default 0: the node only hands its keys over and finishes the requests in flight.
    #[serde(default)]
    pub drain_ms: u64,
    /// The node's certificate and trusted CAs.
    pub tls: Tls,
    /// Storage settings.
    #[serde(default)]
    pub store: StoreConfig,
    /// Protocol timeouts and limits.
    #[serde(default)]
    pub core: dynamo_core::config::Config,
    /// Logging to standard error.
    #[serde(default)]
    pub log: Log,
    /// Metrics and health checks.
    #[serde(default)]
    pub http: Http,
    /// Ports for applications.
    #[serde(default)]
    pub gateway: GatewayConfig,
    /// The path of the configuration file. Not a setting.
    #[serde(skip)]
    pub file: Option<PathBuf>,
    /// Whether `advertise` comes from the command line or the environment.
    #[serde(skip)]
    pub is_advertise_overridden: bool,
    /// What the defaults were fitted to.
    #[serde(skip)]
    pub resources: Resources,
    /// The variables that override the file.
    #[serde(skip)]
    pub environment: Environment,
}

/// The default path of the configuration file.
pub const DEFAULT_PATH: &str = "/etc/dynamo/node.toml";

/// Only the settings that have no default.
const MINIMAL: &str = "data_dir = '-'\ntls = { ca = '-', cert = '-', key = '-' }";

/// Prometheus metrics and health checks, over plain HTTP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Http {
    /// TCP address and port for `/metrics`, `/health/live` and `/health/ready`, such as 127.0.0.1:9107. It
    /// must be a loopback address unless `allow_remote` is set.
    ///
    /// Default: none (disabled).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<SocketAddr>,
    /// Whether `listen` may be an address that other hosts can reach.
    ///
    /// Default `false`: the port has no TLS and no authentication. It reveals metrics, but no keys or values.
    pub allow_remote: bool,
}

/// Certificates and the private key, in PEM format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tls {
    /// The cluster's CA certificate. The file holds several during a CA rotation.
    pub ca: PathBuf,
    /// The node's certificate, which determines its cluster, id and name.
    pub cert: PathBuf,
    /// The node's private key, with mode 0640 or stricter.
    pub key: PathBuf,
}

/// Logging to standard error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// Log level: error, warn, info, debug, trace, or directives such as `info,dynamo_node=debug`.
    ///
    /// Default `info`: logs state changes, but not individual requests.
    pub level: String,
    /// Log format: `text`, or `json` for one object per line.
    ///
    /// Default `text`.
    pub format: LogFormat,
    /// Requests that take at least this long enter the slow log, which `dynamo-ctl slowlog` shows.
    ///
    /// Default 100: with 0, every request does.
    pub slow_request_ms: u64,
}

/// The log output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line, for log collectors.
    Json,
}

impl Default for Log {
    fn default() -> Self {
        Self { level: "info".into(), format: LogFormat::Text, slow_request_ms: 100 }
    }
}

impl Config {
    /// The number of worker threads.
    pub fn threads(&self) -> usize {
        let half_of_cpus =
            || std::thread::available_parallelism().map_or(1, |processors| processors.get() / 2);
        self.threads.map_or_else(|| half_of_cpus().clamp(1, 8), |threads| threads.get().into())
    }

    /// Reads and validates a configuration file. Relative paths in it are resolved against its directory.
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        Self::read_with(path, None, &Environment::default())
    }

    /// Like `read`, with an address and variables that override the file. With `data_dir` among them, the default file is optional.
    pub fn read_with(
        path: &Path,
        advertise: Option<Advertise>,
        environment: &Environment,
    ) -> Result<Self, ConfigError> {
        let is_optional = path == Path::new(DEFAULT_PATH) && environment.variable(&["data_dir"]).is_some();
        let text = match dynamo_files::read_text(path) {
            Err(error) if is_optional && error.kind() == std::io::ErrorKind::NotFound => String::new(),
            read => read.map_err(|source| ConfigError::Unreadable { path: path.to_owned(), source })?,
        };
        let mut config = Self {
            file: Some(path.to_owned()),
            ..Self::parse_with(&text, path, advertise, environment.clone())?
        };
        let document = Document::new(&text, path).with_environment(environment);
        config.fit(Resources::detect(path), |key| {
            document.line_of(key).is_some() || document.variable(key).is_some()
        });
        Ok(config)
    }

    /// Reads only what the node needs to contact its peers, from a configuration that is otherwise invalid.
    pub(crate) fn read_contacts(path: &Path, environment: &Environment) -> Option<Self> {
        // A pipe cannot be read a second time.
        let text = if path.is_file() { dynamo_files::read_text(path).ok()? } else { String::new() };
        let lines = environment.variables.iter().filter_map(|variable| Self::checked_line(variable).ok());
        let overrides: Vec<String> = lines.collect();
        let (mut table, _) = DeTable::parse_recoverable(&text);
        for line in &overrides {
            environment::merge(table.get_mut(), DeTable::parse(line).ok()?.into_inner());
        }
        let all = std::mem::take(table.get_mut()).into_iter();
        *table.get_mut() =
            all.filter(|(key, _)| ["data_dir", "seeds", "tls"].contains(&&**key.get_ref())).collect();
        let mut config = Self::deserialize(toml::de::Deserializer::from(table)).ok()?;
        let document = Document::new(&text, path).with_environment(environment);
        config.resolve_paths(&document, path.parent()?).ok()?;
        Some(config)
    }

    /// Parses and validates `text`. `path` is used in error messages and to resolve relative paths.
    pub fn parse(text: &str, path: &Path) -> Result<Self, ConfigError> {
        Self::parse_with(text, path, None, Environment::default())
    }

    pub(crate) fn parse_with(
        text: &str,
        path: &Path,
        advertise: Option<Advertise>,
        environment: Environment,
    ) -> Result<Self, ConfigError> {
        let document = Document::new(text, path).with_environment(&environment);
        let overrides =
            environment.variables.iter().map(Self::checked_line).collect::<Result<Vec<_>, _>>()?;
        let numbers = quantities::as_numbers(text, &document)?;
        let mut config = Self::merged(&numbers, &overrides)
            .map_err(|error| Document::new(&numbers, path).toml_error(&error))?;
        config.is_advertise_overridden = advertise.is_some();
        config.advertise = advertise.or(config.advertise);
        config.check(&document)?;
        let dir = path.parent().unwrap_or(Path::new(""));
        config.resolve_paths(&document, dir)?;
        Ok(Self { environment, ..config })
    }

    fn merged(text: &str, overrides: &[String]) -> Result<Self, toml::de::Error> {
        let mut table = DeTable::parse(text)?;
        for line in overrides {
            environment::merge(table.get_mut(), DeTable::parse(line)?.into_inner());
        }
        Self::deserialize(toml::de::Deserializer::from(table))
    }

    /// A variable's setting in TOML. Each is checked alone, so that any later type error is in the file.
    fn checked_line(variable: &environment::Variable) -> Result<String, ConfigError> {
        let line = variable.line();
        let path = Path::new(&variable.name);
        let line =
            quantities::as_numbers(&line, &Document::new(&line, path)).map_err(ConfigError::without_line)?;
        let alone = Self::merged(MINIMAL, std::slice::from_ref(&line));
        alone.map_err(|error| Document::new(&line, path).toml_error(&error).without_line())?;
        Ok(line)
    }

    /// Validates the constraints that types cannot express, including those between settings.
    fn check(&self, document: &Document<'_>) -> Result<(), ConfigError> {
        if self.data_dir.as_os_str().is_empty() {
            let hint = "set it to a directory, such as /var/lib/dynamo";
            return Err(document.invalid(&["data_dir"], "data_dir is empty", hint));
        }
        if self.advertise.is_none() && self.listen.ip().is_unspecified() {
            let reason = format!("listen is the wildcard address {}, so advertise is required", self.listen);
            let example = format!("10.0.0.1:{}", self.listen.port());
            let hint = format!("add the address that peers should connect to: advertise = \"{example}\"");
            return Err(document.invalid(&["listen"], &reason, &hint));
        }
        self.check_times(document)?;
        if let Some(listen) =
            self.http.listen.filter(|listen| !listen.ip().is_loopback() && !self.http.allow_remote)
        {
            let reason = format!(
                "http.listen is {listen}, which is not a loopback address, and the port has no \
                 authentication"
            );
            let hint = format!(
                "set allow_remote = true on a trusted network, or use listen = \"127.0.0.1:{}\"",
                listen.port()
            );
            return Err(document.invalid(&["http", "listen"], &reason, &hint));
        }
        for (key, is_on) in [("plain_text", self.gateway.plain_text), ("anonymous", self.gateway.anonymous)] {
            if let Some(address) =
                self.gateway.addresses().find(|address| is_on && !address.ip().is_loopback())
            {
                let reason = format!("gateway.{key} is true, but {address} is not a loopback address");
                let hint = "remove the setting, or listen on 127.0.0.1";
                return Err(document.invalid(&["gateway", key], &reason, hint));
            }
        }
        if self.gateway.cert.is_some() != self.gateway.key.is_some() {
            let (given, missing) =
                if self.gateway.cert.is_some() { ("cert", "key") } else { ("key", "cert") };
            let reason = format!("gateway.{given} is set without gateway.{missing}");
            let hint = "set both, or neither to use the node's certificate";
            return Err(document.invalid(&["gateway", given], &reason, hint));
        }
        if self.drain_ms > 20_000 {
            let reason = "drain_ms is too long: shutdown must finish within 35 seconds";
            return Err(document.invalid(&["drain_ms"], reason, "set it to \"20s\" or less"));
        }
        self.check_zeros(document)?;
        if let Err(reason) = log_level::filter(&self.log.level) {
            let hint = "use error, warn, info, debug or trace";
            return Err(document.invalid(&["log", "level"], &reason.to_string(), hint));
        }
        Ok(())
    }

    /// Makes paths relative to `dir`.
    ///
    /// Rejects paths that start with `~`, which only shells expand, unless a directory of that name exists.
    /// Otherwise one would be created next to the file.
    fn resolve_paths(&mut self, document: &Document<'_>, dir: &Path) -> Result<(), ConfigError> {
        let paths: [(&[&str], Option<&mut PathBuf>); 7] = [
            (&["data_dir"], Some(&mut self.data_dir)),
            (&["pid_file"], self.pid_file.as_mut()),
            (&["tls", "ca"], Some(&mut self.tls.ca)),
            (&["tls", "cert"], Some(&mut self.tls.cert)),
            (&["tls", "key"], Some(&mut self.tls.key)),
            (&["gateway", "cert"], self.gateway.cert.as_mut()),
            (&["gateway", "key"], self.gateway.key.as_mut()),
        ];
        for (key, path) in paths {
            let Some(path) = path else { continue };
            // A path in a variable is relative to the working directory.
            if document.variable(key).is_some() {
                continue;
            }
            let below = match path.strip_prefix("~") {
                Ok(below) if !dir.join("~").exists() => below,
                _ => {
                    *path = dir.join(&path);
                    continue;
                }
            };
            let name = key.join(".");
            let expanded = std::env::home_dir().unwrap_or_else(|| "/home/you".into()).join(below);
            let reason = format!("{name} starts with `~`, which is not expanded");
            let hint =
                format!("use the full path: {} = \"{}\"", key.last().unwrap_or(&""), expanded.display());
            return Err(document.invalid(key, &reason, &hint));
        }
        Ok(())
    }

    fn check_zeros(&self, document: &Document<'_>) -> Result<(), ConfigError> {
        let core = error::numbers_of(&self.core).map(|(key, number)| ("core", key, number));
        let store = error::numbers_of(&self.store).map(|(key, number)| ("store", key, number));
        let gateway = error::numbers_of(&self.gateway).map(|(key, number)| ("gateway", key, number));
        for (table, key, number) in core.chain(store).chain(gateway) {
            if number == 0 && !ZERO_ALLOWED.contains(&key.as_str()) {
                return Err(document.invalid(&[table, &key], &format!("{key} is 0"), "set it to at least 1"));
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
            // Retries are deduplicated using the record, so it must not be purged while one can still arrive.
            ("reap_after_ms", core.reap_after_ms, "request_timeout_max_ms", core.request_timeout_max_ms),
        ];
        for (later, later_ms, earlier, earlier_ms) in ordered {
            if later_ms <= earlier_ms {
                let reason = format!("{later} ({later_ms}) must be greater than {earlier} ({earlier_ms})");
                let hint = format!("raise {later} above {earlier_ms}");
                return Err(document.invalid(&["core", later], &reason, &hint));
            }
        }
        Ok(())
    }
}

/// Settings for which 0 is valid, and means none.
const ZERO_ALLOWED: [&str; 5] =
    ["repair_linger_ms", "skew_max_ms", "hint_bytes_max", "disk_free_bytes_min", "cache_bytes"];

fn default_listen() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 7000))
}

fn default_zone() -> Name {
    "default".parse().expect("a valid name")
}
