//! The configuration as a flat list of settings, and which of them a reload applies.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use dynamo_types::wire::node::Setting;
use serde_json::Value;

use super::{Config, MINIMAL};

macro_rules! reloadable {
    ($($table:ident . $key:ident,)*) => {
        /// The settings that a reload applies. All others need a restart.
        pub const RELOADABLE: &[&str] = &[$(concat!(stringify!($table), ".", stringify!($key))),*];

        impl Config {
            /// Copies the [`RELOADABLE`] settings.
            pub(crate) fn take_reloadable(&mut self, from: &Self) {
                $(self.$table.$key.clone_from(&from.$table.$key);)*
            }
        }
    };
}

// The core reads these at each use, and no other setting or guarantee depends on them.
reloadable! {
    core.background_percent_min,
    core.compare_window,
    core.fills_at_once,
    core.handoff_window,
    core.hedge_after_ms,
    core.lean_from_gets_per_second,
    core.operations_max,
    core.overload_after_ms,
    gateway.connections_max,
    gateway.memory_bytes_max,
    log.level,
    log.slow_request_ms,
}

/// Addresses, paths and placement.
const PER_NODE: &[&str] = &[
    "advertise",
    "data_dir",
    "gateway.cert",
    "gateway.http_listen",
    "gateway.key",
    "gateway.redis_listen",
    "http.listen",
    "listen",
    "pid_file",
    "seeds",
    "tls.ca",
    "tls.cert",
    "tls.key",
    "zone",
];

impl Config {
    /// The settings in effect, with the values in `file` that wait for a restart.
    pub(crate) fn settings(&self, file: &Self) -> Vec<Setting> {
        let mut defaults = Self::parse(MINIMAL, Path::new("")).expect("a valid configuration");
        defaults.fit(self.resources, |_| false);
        let defaults = defaults.values();
        let running = self.values();
        let file = file.values();
        let names: BTreeSet<&String> = running.keys().chain(file.keys()).collect();
        let setting = |name: &String| {
            let value = |values: &BTreeMap<String, String>| values.get(name).cloned().unwrap_or_default();
            let mut setting = Setting::default();
            setting.name.clone_from(name);
            setting.value = value(&running);
            setting.is_default = setting.value == value(&defaults);
            setting.is_reloadable = RELOADABLE.contains(&name.as_str());
            setting.is_per_node = PER_NODE.contains(&name.as_str());
            setting.pending =
                Some(value(&file)).filter(|new| *new != setting.value && !setting.is_reloadable);
            setting
        };
        names.into_iter().map(setting).collect()
    }

    /// The value of each setting that has one, by dotted name.
    pub(crate) fn values(&self) -> BTreeMap<String, String> {
        let mut values = BTreeMap::from([("threads".to_owned(), self.threads().to_string())]);
        // Fails only for a path that is not UTF-8.
        flatten("", serde_json::to_value(self).unwrap_or_default(), &mut values);
        values
    }
}

fn flatten(name: &str, value: Value, into: &mut BTreeMap<String, String>) {
    match value {
        Value::Null => {}
        Value::Object(table) => {
            for (key, value) in table {
                flatten(format!("{name}.{key}").trim_start_matches('.'), value, into);
            }
        }
        Value::String(text) => _ = into.insert(name.to_owned(), text),
        other => _ = into.insert(name.to_owned(), other.to_string()),
    }
}
