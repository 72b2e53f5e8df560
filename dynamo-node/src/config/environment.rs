//! Settings from the environment: `DYNAMO_NODE_GATEWAY_REDIS_LISTEN` sets `redis_listen` in `[gateway]`.

use std::ffi::OsString;

use serde::de::{self, Deserialize, Deserializer, Visitor};
use toml::de::{DeTable, DeValue};

use super::{Config, Http, Log, Tls};
use crate::gateway::GatewayConfig;
use crate::store::StoreConfig;

pub(crate) const PREFIX: &str = "DYNAMO_NODE_";

/// The command line reads these.
const FLAGS: [&str; 2] = ["DYNAMO_NODE_CONFIG", "DYNAMO_NODE_ADVERTISE"];

/// Settings whose text may look like a number.
const TEXTS: [&str; 7] = ["zone", "data_dir", "pid_file", "ca", "cert", "key", "level"];
const LISTS: [&str; 2] = ["seeds", "databases"];

/// The variables that start with the prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Environment {
    pub(crate) variables: Vec<Variable>,
    /// They are no error, because Kubernetes sets such variables for a service named `dynamo-node`.
    unknown: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Variable {
    pub(crate) name: String,
    pub(crate) value: String,
    /// The table, if any, and the key.
    pub(super) key: Vec<&'static str>,
}

impl Environment {
    /// Selects the settings among variables. An empty one counts as unset.
    pub fn new(all: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let keys = keys();
        let mut environment = Self::default();
        for (name, value) in all {
            let name = name.to_string_lossy().into_owned();
            let value = value.to_string_lossy().into_owned();
            let Some(rest) = name.strip_prefix(PREFIX) else { continue };
            if value.is_empty() || FLAGS.contains(&name.as_str()) {
                continue;
            }
            match keys.iter().find(|key| key.join("_").to_uppercase() == rest) {
                Some(key) => environment.variables.push(Variable { name, value, key: key.clone() }),
                None if rest.starts_with("SERVICE_") || rest.starts_with("PORT") => {}
                None => environment.unknown.push(name),
            }
        }
        environment
    }

    pub(crate) fn variable(&self, key: &[&str]) -> Option<&Variable> {
        self.variables.iter().find(|variable| variable.key == key)
    }

    pub(crate) fn warning(&self) -> Option<String> {
        (!self.unknown.is_empty()).then(|| {
            format!("ignoring {}: there is no such setting; see dynamo-node.toml(5)", self.unknown.join(", "))
        })
    }
}

impl Variable {
    /// The setting as a line of TOML.
    pub(super) fn line(&self) -> String {
        let key = self.key.last().copied().unwrap_or_default();
        let text = self.value.trim();
        let value = match (text.parse::<i64>(), text.parse::<bool>()) {
            _ if LISTS.contains(&key) => text.split(',').map(str::trim).collect::<Vec<_>>().into(),
            (Ok(number), _) if !TEXTS.contains(&key) => toml::Value::Integer(number),
            (_, Ok(flag)) if !TEXTS.contains(&key) => flag.into(),
            _ => text.into(),
        };
        format!("{} = {value}", self.key.join("."))
    }
}

/// Adds the settings of `from`, which take precedence.
pub(super) fn merge<'a>(into: &mut DeTable<'a>, from: DeTable<'a>) {
    for (key, value) in from {
        match (into.get_mut(&key).map(toml::Spanned::get_mut), value.get_ref()) {
            (Some(DeValue::Table(table)), DeValue::Table(more)) => merge(table, more.clone()),
            _ => _ = into.insert(key, value),
        }
    }
}

/// Every setting, including those without a default.
fn keys() -> Vec<Vec<&'static str>> {
    let tables = [
        ("tls", fields::<Tls>()),
        ("store", fields::<StoreConfig>()),
        ("core", fields::<dynamo_core::config::Config>()),
        ("log", fields::<Log>()),
        ("http", fields::<Http>()),
        ("gateway", fields::<GatewayConfig>()),
    ];
    let of_field = |field: &&'static str| match tables.iter().find(|(table, _)| table == field) {
        Some((table, keys)) => keys.iter().map(|key| vec![*table, *key]).collect(),
        None => vec![vec![*field]],
    };
    fields::<Config>().iter().flat_map(of_field).collect()
}

/// The field names that a struct passes to its deserializer.
fn fields<T: for<'de> Deserialize<'de>>() -> &'static [&'static str] {
    struct Probe<'a>(&'a mut &'static [&'static str]);

    impl<'de> Deserializer<'de> for Probe<'_> {
        type Error = de::value::Error;

        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
            Err(de::Error::custom("only the field names are read"))
        }

        fn deserialize_struct<V: Visitor<'de>>(
            self,
            _: &'static str,
            fields: &'static [&'static str],
            visitor: V,
        ) -> Result<V::Value, Self::Error> {
            *self.0 = fields;
            self.deserialize_any(visitor)
        }

        serde::forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct newtype_struct seq tuple
            tuple_struct map enum identifier ignored_any
        }
    }

    let mut fields = &[][..];
    _ = T::deserialize(Probe(&mut fields));
    fields
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use proptest::prelude::*;

    use super::*;

    const FILE: &str = "data_dir = 'data'\nzone = 'a'\n[tls]\nca = 'ca'\ncert = 'cert'\nkey = 'key'\n";

    fn parse(text: &str, variables: &[(&str, &str)]) -> Result<Config, String> {
        let all = variables.iter().map(|(name, value)| (format!("{PREFIX}{name}").into(), value.into()));
        Config::parse_with(text, Path::new("/etc/node.toml"), None, Environment::new(all))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn every_setting_with_a_value_can_come_from_the_environment() {
        let expected = parse(FILE, &[]).unwrap().values();
        let names: Vec<String> = expected.keys().map(|name| name.replace('.', "_").to_uppercase()).collect();
        let variables: Vec<_> =
            names.iter().map(String::as_str).zip(expected.values().map(String::as_str)).collect();
        let config = parse("", &variables).unwrap();
        assert_eq!((config.values(), config.environment.warning()), (expected, None));
    }

    #[test]
    fn variables_override_the_file() {
        let variables = [
            ("ZONE", "1"),
            ("SEEDS", "a.example:7400, b.example:7400"),
            ("TLS_KEY", "mine"),
            ("DRAIN_MS", "2s"),
            ("GATEWAY_REDIS_LISTEN", "0.0.0.0:6380"),
            ("LOG_LEVEL", ""),
            ("SERVICE_HOST", "10.0.0.1"),
            ("ZOEN", "b"),
        ];
        let config = parse(FILE, &variables).unwrap();
        assert_eq!((config.zone.as_str(), config.seeds.len(), config.drain_ms), ("1", 2, 2_000));
        assert_eq!((config.tls.key.to_str(), config.tls.ca.to_str()), (Some("mine"), Some("/etc/ca")));
        assert_eq!((config.gateway.redis_listen.unwrap().port(), config.log.level.as_str()), (6380, "info"));
        assert!(config.environment.warning().unwrap().starts_with("ignoring DYNAMO_NODE_ZOEN: "));
    }

    #[test]
    fn an_error_names_its_variable_or_its_line() {
        for (name, value) in
            [("THREADS", "many"), ("DRAIN_MS", "1h"), ("DRAIN_MS", "soon"), ("LISTEN", "host:1")]
        {
            let error = parse(FILE, &[(name, value)]).unwrap_err();
            assert!(error.starts_with(&format!("{PREFIX}{name}: ")), "{error}");
        }
        let error = parse(&format!("{FILE}[log]\nformat = 7\n"), &[("LOG_LEVEL", "warn")]).unwrap_err();
        assert!(error.starts_with("/etc/node.toml:8: "), "{error}");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(65), ..ProptestConfig::default() })]

        #[test]
        fn a_value_cannot_set_another_key(value in "/[a-z\"'\\\\\n=\\[\\]# ]{0,20}x") {
            let config = parse(FILE, &[("PID_FILE", &value)]).unwrap();
            prop_assert_eq!(config.pid_file.as_ref().and_then(|path| path.to_str()), Some(value.as_str()));
            prop_assert_eq!(config.zone.as_str(), "a");
        }
    }
}
