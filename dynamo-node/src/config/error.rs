//! Configuration errors, each with its file, line and a suggested fix.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::Serialize;
use toml::de::{DeTable, DeValue};

use super::{Environment, Http, Log};
use crate::gateway::GatewayConfig;
use crate::store::StoreConfig;

/// An unreadable or invalid configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file is missing or cannot be read.
    #[error("cannot read {}: {source}", .path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    /// The file's contents are invalid.
    #[error("{}{}: {reason}", .path.display(), .line.map_or_default(|line| format!(":{line}")))]
    Invalid {
        path: PathBuf,
        /// The line, counted from 1, or `None` if the key is absent.
        line: Option<usize>,
        reason: String,
        /// The suggested fix.
        hint: String,
    },
}

impl ConfigError {
    pub(super) fn without_line(mut self) -> Self {
        if let Self::Invalid { line, .. } = &mut self {
            *line = None;
        }
        self
    }

    /// The suggested fix.
    pub fn hint(&self) -> String {
        match self {
            Self::Unreadable { source, .. } if source.kind() == io::ErrorKind::InvalidData => {
                "save the file as UTF-8".into()
            }
            Self::Unreadable { source, .. } if source.kind() == io::ErrorKind::PermissionDenied => {
                "run this command as root, or give this user access to the file".into()
            }
            Self::Unreadable { .. } => "specify the configuration file with --config FILE".into(),
            Self::Invalid { hint, .. } => hint.clone(),
        }
    }
}

/// Example values for keys that have no default or are not numeric.
const EXAMPLES: [(&str, &str); 15] = [
    ("multi_key_transactions", "true"),
    ("listen", "\"127.0.0.1:7000\""),
    ("advertise", "\"10.0.0.1:7000\""),
    ("seeds", "[\"10.0.0.2:7000\", \"10.0.0.3:7000\"]"),
    ("zone", "\"eu-west-1a\""),
    ("data_dir", "\"/var/lib/dynamo\""),
    ("pid_file", "\"/run/dynamo-node.pid\""),
    ("threads", "2"),
    ("ca", "\"ca.crt\""),
    ("cert", "\"node.crt\""),
    ("key", "\"node.key\""),
    ("drain_ms", "\"2s\""),
    ("http_listen", "\"0.0.0.0:7443\""),
    ("redis_listen", "\"0.0.0.0:6380\""),
    ("databases", "[\"sessions\", \"cache\"]"),
];

/// The source text of a configuration, used to find line numbers for errors.
pub(super) struct Document<'a> {
    text: &'a str,
    path: &'a Path,
    environment: Option<&'a Environment>,
}

impl<'a> Document<'a> {
    pub(super) fn new(text: &'a str, path: &'a Path) -> Self {
        Self { text, path, environment: None }
    }

    pub(super) fn with_environment(self, environment: &'a Environment) -> Self {
        Self { environment: Some(environment), ..self }
    }

    /// The name of the variable that sets `key`.
    pub(super) fn variable(&self, key: &[&str]) -> Option<&'a str> {
        Some(&self.environment?.variable(key)?.name)
    }

    /// An error in the value of `key`, with its line if the file sets it.
    pub(super) fn invalid(&self, key: &[&str], reason: &str, hint: &str) -> ConfigError {
        match self.variable(key) {
            Some(name) => Document::new("", Path::new(name)).error(None, reason.to_owned(), hint.to_owned()),
            None => self.error(self.line_of(key), reason.to_owned(), hint.to_owned()),
        }
    }

    /// An error in the value at `span`.
    pub(super) fn invalid_at(&self, span: &Range<usize>, key: &str, reason: &str) -> ConfigError {
        let hint = format!("use a value such as {}", example(key));
        self.error(Some(self.line_at(span)), format!("{key}: {reason}"), hint)
    }

    /// A TOML syntax or schema error.
    pub(super) fn toml_error(&self, error: &toml::de::Error) -> ConfigError {
        let message = error.message().trim();
        let line = error.span().map(|span| self.line_at(&span));
        if let Some((unknown, known)) = unknown_field(message) {
            let hint = match nearest(unknown, &known) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!("valid keys: {}", known.join(", ")),
            };
            return self.error(line, format!("unknown key `{unknown}`"), hint);
        }
        if let Some(missing) = message.strip_prefix("missing field `").and_then(|rest| rest.strip_suffix('`'))
        {
            let hint = match missing {
                "tls" => "add a [tls] table with ca, cert and key".to_owned(),
                _ => format!("add a line such as {}", example(missing)),
            };
            return self.error(None, format!("missing required key `{missing}`"), hint);
        }
        let message = match message {
            "invalid socket address syntax" => {
                "expected an IP address (IPv6 in brackets) and a port, not a host name"
            }
            other => other,
        };
        if let Some((span, key)) = error.span().and_then(|span| Some((span.clone(), self.key_at(&span)?))) {
            return self.invalid_at(&span, &key, message);
        }
        let hint = "check the TOML syntax: `key = value` lines under [table] headers";
        self.error(line, message.to_owned(), hint.to_owned())
    }

    fn error(&self, line: Option<usize>, reason: String, hint: String) -> ConfigError {
        ConfigError::Invalid { path: self.path.to_owned(), line, reason, hint }
    }

    fn line_at(&self, span: &Range<usize>) -> usize {
        let before = self.text.get(..span.start).unwrap_or(self.text);
        before.bytes().filter(|&byte| byte == b'\n').count() + 1
    }

    pub(super) fn line_of(&self, key: &[&str]) -> Option<usize> {
        let document = DeTable::parse(self.text).ok()?;
        let mut table = document.get_ref();
        let (last, tables) = key.split_last()?;
        for name in tables {
            table = table.iter().find(|(key, _)| key.get_ref() == name)?.1.get_ref().as_table()?;
        }
        let (key, _) = table.iter().find(|(key, _)| key.get_ref() == last)?;
        Some(self.line_at(&key.span()))
    }

    /// The key whose value contains the start of `span`.
    fn key_at(&self, span: &Range<usize>) -> Option<String> {
        let document = DeTable::parse(self.text).ok()?;
        key_in(document.get_ref(), span)
    }
}

fn key_in(table: &DeTable<'_>, span: &Range<usize>) -> Option<String> {
    table.iter().find_map(|(key, value)| {
        let contains_span = value.span().contains(&span.start);
        match value.get_ref() {
            DeValue::Table(table) => key_in(table, span),
            _ => contains_span.then(|| key.get_ref().to_string()),
        }
    })
}

/// An example line that sets `key`, using its default if it has one.
fn example(key: &str) -> String {
    let defaults = [
        toml::Table::try_from(dynamo_core::config::Config::default()),
        toml::Table::try_from(StoreConfig::default()),
        toml::Table::try_from(GatewayConfig::default()),
        toml::Table::try_from(Log::default()),
        toml::Table::try_from(Http::default()),
    ];
    let default = defaults.iter().flatten().find_map(|table| table.get(key)).map(ToString::to_string);
    let listed = EXAMPLES.iter().find(|(known, _)| *known == key).map(|(_, value)| (*value).to_owned());
    // Only tables have neither.
    default.or(listed).map_or_else(|| format!("`[{key}]`"), |value| format!("`{key} = {value}`"))
}

/// The integer settings of a table, with their keys.
pub(super) fn numbers_of<T: Serialize>(table: &T) -> impl Iterator<Item = (String, i64)> + use<T> {
    let table = toml::Table::try_from(table).unwrap_or_default();
    table.into_iter().filter_map(|(key, value)| value.as_integer().map(|number| (key, number)))
}

/// Extracts the unknown key and the valid keys from serde's error message.
fn unknown_field(message: &str) -> Option<(&str, Vec<&str>)> {
    let mut quoted = message.strip_prefix("unknown field ")?.split('`').skip(1).step_by(2);
    Some((quoted.next()?, quoted.collect()))
}

/// The valid key closest to a misspelled one.
fn nearest<'a>(typed: &str, known: &[&'a str]) -> Option<&'a str> {
    let nearest = known.iter().map(|known| (strsim::levenshtein(typed, known), *known)).min()?;
    let allowed = (typed.chars().count() / 3).max(1);
    (nearest.0 <= allowed).then_some(nearest.1)
}

#[cfg(test)]
mod tests {
    use super::super::Config;
    use super::*;

    const GOOD: &str =
        "data_dir = \"data\"\n[tls]\nca = \"ca.crt\"\ncert = \"node.crt\"\nkey = \"node.key\"\n";

    fn parse_error(text: &str) -> (Option<usize>, String, String) {
        match Config::parse(text, Path::new("/etc/dynamo/node.toml")) {
            Err(ConfigError::Invalid { line, reason, hint, .. }) => (line, reason, hint),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn minimal_config_resolves_relative_paths() {
        let config = Config::parse(GOOD, Path::new("/etc/dynamo/node.toml")).unwrap();
        assert_eq!(config.data_dir, Path::new("/etc/dynamo/data"));
        assert_eq!(config.tls.key, Path::new("/etc/dynamo/node.key"));
        assert_eq!(config.core, dynamo_core::config::Config::default());
    }

    #[test]
    fn config_round_trips() {
        let config = Config::parse(GOOD, Path::new("/etc/dynamo/node.toml")).unwrap();
        let written = toml::to_string(&config).unwrap();
        assert_eq!(Config::parse(&written, Path::new("/elsewhere/node.toml")).unwrap(), config);
    }

    #[test]
    fn misspelled_key_gets_a_suggestion() {
        let (line, reason, hint) = parse_error(&format!("{GOOD}[core]\nping_intervall_ms = 5\n"));
        assert_eq!(line, Some(7));
        assert_eq!(reason, "unknown key `ping_intervall_ms`");
        assert_eq!(hint, "did you mean `ping_interval_ms`?");
    }

    #[test]
    fn unknown_key_lists_valid_keys() {
        let (_, _, hint) = parse_error(&format!("colour = 1\n{GOOD}"));
        assert!(hint.starts_with("valid keys: listen, advertise"), "{hint}");
    }

    #[test]
    fn invalid_value_reports_line_and_example() {
        let (line, reason, hint) = parse_error(&format!("listen = \"localhost\"\n{GOOD}"));
        assert_eq!(line, Some(1));
        assert!(reason.starts_with("listen: ") && reason.ends_with("not a host name"), "{reason}");
        assert_eq!(hint, "use a value such as `listen = \"127.0.0.1:7000\"`");
        let (line, _, hint) = parse_error(&format!("{GOOD}[core]\n\ngossip_interval_ms = \"soon\"\n"));
        assert_eq!(line, Some(8));
        assert_eq!(hint, "use a value such as `gossip_interval_ms = 1000`");
    }

    #[test]
    fn every_setting_has_an_example() {
        for table in ["", "core.", "store.", "log.", "http.", "gateway."] {
            let (_, _, known) = parse_error(&format!("{table}zzzzzzzz = 1\n{GOOD}"));
            for key in known.strip_prefix("valid keys: ").unwrap().split(", ") {
                let is_table = ["tls", "core", "store", "log", "http", "gateway"].contains(&key);
                let line: toml::Table = example(key).trim_matches('`').parse().unwrap();
                assert_eq!(line[key].is_table(), is_table, "{key}");
            }
        }
    }

    #[test]
    fn a_quoted_number_has_the_unit_of_its_key() {
        let config = Config::parse(&format!("drain_ms = \"2000\"\n{GOOD}"), Path::new("node.toml"));
        assert_eq!(config.unwrap().drain_ms, 2000);
    }

    /// With an older editor, one umlaut in a comment is enough to make the file invalid UTF-8.
    #[test]
    fn accepts_bom_and_utf16_and_reports_other_encodings() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("node.toml");
        let text = format!("# gr\u{fc}n\n{GOOD}");
        let marked = ["\u{feff}", &text.replace('\n', "\r\n")].concat();
        let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [marked.into_bytes(), utf16] {
            std::fs::write(&path, saved).unwrap();
            assert_eq!(Config::read(&path).unwrap().data_dir, home.path().join("data"));
        }
        std::fs::write(&path, [b"# fine\n# gr\xfcn\n", GOOD.as_bytes()].concat()).unwrap();
        let error = Config::read(&path).unwrap_err();
        assert!(error.to_string().contains("line 2 is not UTF-8"), "{error}");
        assert!(error.hint().contains("UTF-8"), "{}", error.hint());
    }

    #[test]
    fn quantities_accept_units() {
        let text = format!(
            "{GOOD}[core]\ngossip_interval_ms = \"1.5s\"\n[store]\ncache_bytes = '64 MiB'\nhint_bytes_max = 5\n"
        );
        let config = Config::parse(&text, Path::new("node.toml")).unwrap();
        assert_eq!(config.core.gossip_interval_ms, 1500);
        assert_eq!((config.store.cache_bytes, config.store.hint_bytes_max), (64 << 20, 5));
        let (line, reason, _) = parse_error(&format!("{GOOD}[core]\n\ngossip_interval_ms = \"5M\"\n"));
        assert_eq!(line, Some(8));
        assert!(reason.starts_with("gossip_interval_ms: `5M` is ambiguous"), "{reason}");
    }

    /// Only shells expand `~`. The node would store its data in a directory of that name next to the
    /// configuration.
    #[test]
    fn rejects_tilde_in_paths() {
        for key in ["data_dir", "pid_file"] {
            let text = format!("{key} = \"~/x\"\n{}", GOOD.replace(&format!("{key} = \"data\"\n"), ""));
            let (line, reason, hint) = parse_error(&text);
            assert_eq!((line, reason.contains("`~`")), (Some(1), true), "{reason}");
            assert!(hint.ends_with("/x\""), "{hint}");
        }
    }

    #[test]
    fn invalid_seed_reports_line_and_reason() {
        let (line, reason, hint) =
            parse_error(&format!("zone = \"a\"\nseeds = [\"10.0.0.2:7000\", \"node-3\"]\n{GOOD}"));
        assert_eq!(line, Some(2));
        assert_eq!(reason, "seeds: `node-3` is not a valid host:port: the port is missing");
        assert_eq!(hint, "use a value such as `seeds = [\"10.0.0.2:7000\", \"10.0.0.3:7000\"]`");
        let seeded = format!("seeds = [\"[::1]:7000\", \"node-3.example.org:7000\"]\n{GOOD}");
        let config = Config::parse(&seeded, Path::new("node.toml")).unwrap();
        assert_eq!(config.seeds[1].to_string(), "node-3.example.org:7000");
        assert!(toml::to_string(&config).unwrap().contains("seeds = [\"[::1]:7000\""));
    }

    #[test]
    fn missing_key_suggests_a_line() {
        let (_, reason, hint) = parse_error("[tls]\nca = \"a\"\ncert = \"b\"\nkey = \"c\"\n");
        assert_eq!(reason, "missing required key `data_dir`");
        assert_eq!(hint, "add a line such as `data_dir = \"/var/lib/dynamo\"`");
    }

    #[test]
    fn wildcard_listen_requires_advertise() {
        let (line, reason, hint) = parse_error(&format!("zone = \"a\"\nlisten = \"0.0.0.0:7001\"\n{GOOD}"));
        assert_eq!(line, Some(2));
        assert!(reason.contains("wildcard address"), "{reason}");
        assert!(hint.contains("advertise = \"10.0.0.1:7001\""), "{hint}");
        let advertised = format!("listen = \"0.0.0.0:7001\"\nadvertise = \"10.0.0.1:7001\"\n{GOOD}");
        assert!(Config::parse(&advertised, Path::new("node.toml")).is_ok());
    }

    #[test]
    fn rejects_inconsistent_timeouts() {
        let (line, reason, _) = parse_error(&format!("{GOOD}[core]\nsuspect_after_ms = 100\n"));
        assert_eq!(line, Some(7));
        assert_eq!(reason, "suspect_after_ms (100) must be greater than ping_interval_ms (250)");
        let (line, reason, hint) = parse_error(&format!("{GOOD}[core]\nreap_after_ms = 60000\n"));
        assert_eq!(line, Some(7));
        assert_eq!(reason, "reap_after_ms (60000) must be greater than request_timeout_max_ms (60000)");
        assert_eq!(hint, "raise reap_after_ms above 60000");
    }

    #[test]
    fn rejects_zero_unless_allowed() {
        let (line, reason, _) = parse_error(&format!("{GOOD}[core]\noperations_max = 0\n"));
        assert_eq!((line, reason.as_str()), (Some(7), "operations_max is 0"));
        assert!(Config::parse(&format!("{GOOD}[core]\nskew_max_ms = 0\n"), Path::new("node.toml")).is_ok());
    }

    #[test]
    fn syntax_error_reports_line() {
        let (line, _, _) = parse_error(&format!("{GOOD}[core\n"));
        assert_eq!(line, Some(6));
    }
}
