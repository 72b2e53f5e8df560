//! Generates `dynamo-node.toml(5)` from the doc comments of the configuration structs, and checks the
//! documented defaults against the real ones.

use std::path::Path;

use dynamo_cli::{Page, prose};
use dynamo_node::Config;

/// Each TOML table, its struct and the source that defines it.
const TABLES: [(&str, &str, &str); 7] = [
    ("", "Config", include_str!("../../src/config/mod.rs")),
    ("tls", "Tls", include_str!("../../src/config/mod.rs")),
    ("store", "StoreConfig", include_str!("../../src/store/config.rs")),
    ("core", "Config", include_str!("../../core/src/config.rs")),
    ("log", "Log", include_str!("../../src/config/mod.rs")),
    ("http", "Http", include_str!("../../src/config/mod.rs")),
    ("gateway", "GatewayConfig", include_str!("../../src/gateway/config.rs")),
];

/// A minimal valid configuration.
const MINIMAL: &str =
    "data_dir = \"/var/lib/dynamo\"\n\n[tls]\nca = \"ca.pem\"\ncert = \"node-a.pem\"\nkey = \"node-a.key\"\n";

const BEGIN: &str = "\
# dynamo-node.toml - configuration of a storage node

## Description

`dynamo-node run` reads one TOML file, by default `/etc/dynamo/node.toml`. `dynamo-node check` validates it and reports the line of any error.

The node's cluster, id and name come from its certificate. Membership, quorums and bucket settings are cluster metadata, managed with `dynamo-ctl`.

Unknown keys are errors. Relative paths are resolved against the directory of the file. Under a cgroup memory limit below 1,280 MiB, the defaults of `cache_bytes`, `memtable_bytes` and `memory_bytes_max` shrink in proportion.

All keys in `store`, `core`, `log` and `http` are optional and may differ between nodes. They affect timing and resource use, not guarantees.

Keys with `_ms` in their name are in milliseconds, and those with `_bytes` in bytes. Both also accept a string with a unit: `reap_after_ms = \"2h\"`, `cache_bytes = \"512MiB\"`.
";

const END: &str = "\
## See also

`dynamo-node-run`(1), `dynamo-node-check`(1), `dynamo`(7), `dynamo-first-cluster`(7)
";

/// A configuration key.
struct Setting {
    name: String,
    kind: String,
    /// The paragraphs of its doc comment.
    about: Vec<String>,
}

/// Builds the man page.
pub(crate) fn page() -> Page {
    let defaults = defaults();
    let mut text = BEGIN.to_owned();
    for (table, name, source) in TABLES {
        let (about, settings) = settings(source, name);
        let title = if table.is_empty() { "Keys".to_owned() } else { format!("The [{table}] table") };
        text += &["\n## ", &title, "\n\n"].concat();
        if !table.is_empty() {
            text += about.first().map_or_default(String::as_str);
            text += "\n\n";
        }
        for setting in
            settings.iter().filter(|setting| !TABLES.iter().any(|(table, ..)| *table == setting.name))
        {
            text.push_str(&entry(table, setting, &defaults));
        }
    }
    text += "\n## Environment\n\nA variable overrides the file. Its name is `DYNAMO_NODE_`, the table and the key in upper case, as in `DYNAMO_NODE_ZONE` or \
        `DYNAMO_NODE_GATEWAY_REDIS_LISTEN`. Values have no quotes, lists are separated by commas, and paths are relative to the working \
        directory. An empty variable counts as unset, and an unknown one is ignored with a warning. With `DYNAMO_NODE_DATA_DIR`, \
        `/etc/dynamo/node.toml` need not exist.\n";
    text += "\n## Reload\n\nChanged certificate files are loaded within seconds. SIGHUP or `dynamo-ctl node reload` rereads the CA, certificates and keys, and applies these settings: `";
    text += &dynamo_node::config::RELOADABLE.join("`, `");
    text += "`.\n\nOther changes need a restart; the log, the audit log and `dynamo-ctl node config` name them. An invalid file changes no setting.\n";
    let minimal = format!("A minimal configuration:\n\n```toml\n{MINIMAL}```\n");
    text += "\n## Examples\n\n";
    text += &[&minimal, "\nA node in a three-host cluster:\n\n```toml\n", CLUSTER_EXAMPLE, "```\n\n", END]
        .concat();
    prose::page("dynamo-node.toml", "5", &text)
}

/// An example for one node of a three-host cluster.
pub(crate) const CLUSTER_EXAMPLE: &str = "listen = \"0.0.0.0:7400\"\nadvertise = \"192.0.2.1:7400\"\nseeds = [\"192.0.2.2:7400\", \"192.0.2.3:7400\"]\nzone = \"rack-1\"\ndata_dir = \"/var/lib/dynamo\"\n\n[tls]\nca = \"ca.pem\"\ncert = \"node-a.pem\"\nkey = \"node-a.key\"\n";

/// The effective settings of the minimal configuration.
fn defaults() -> toml::Table {
    let config = Config::parse(MINIMAL, Path::new("node.toml")).expect("it is the least");
    toml::Table::try_from(&config).expect("what is read can be written")
}

fn entry(table: &str, setting: &Setting, defaults: &toml::Table) -> String {
    let within =
        if table.is_empty() { Some(defaults) } else { defaults.get(table).and_then(toml::Value::as_table) };
    let value = within.and_then(|within| within.get(&setting.name));
    let (first, why) =
        setting.about.split_first().unwrap_or_else(|| panic!("{} has no docstring", setting.name));
    let why = match value {
        // It depends on the machine.
        _ if ["lanes", "cache_bytes", "memtable_bytes"].contains(&setting.name.as_str()) => why.join(" "),
        Some(toml::Value::Integer(number)) => {
            let spelled = why.iter().any(|paragraph| states_default(paragraph, *number));
            assert!(spelled, "the docstring of {} does not say that its default is {number}", setting.name);
            let why: Vec<String> = why.iter().map(|paragraph| without_number(paragraph)).collect();
            [format!("The default is `{number}`.")].into_iter().chain(why).collect::<Vec<_>>().join(" ")
        }
        _ if table == "tls" => "Required.".to_owned(),
        _ => {
            let says =
                why.iter().any(|paragraph| paragraph.contains("Default") || paragraph.contains("No default"))
                    || first.contains("No default");
            assert!(says, "the docstring of {} does not say what its default is", setting.name);
            why.join(" ")
        }
    };
    format!("`{}` ({})\n: {first} {why}\n\n", setting.name, setting.kind)
}

/// Whether a paragraph such as `Default 1,000: why` states this number, in digits, MiB or GiB.
fn states_default(paragraph: &str, number: i64) -> bool {
    let Some(stated) = paragraph.strip_prefix("Default ") else { return false };
    let digits: String =
        stated.chars().take_while(|c| c.is_ascii_digit() || *c == ',').filter(|c| *c != ',').collect();
    let suffix = stated.trim_start_matches(|c: char| c.is_ascii_digit() || c == ',');
    let unit = match suffix {
        _ if suffix.starts_with(" MiB") => 1 << 20,
        _ if suffix.starts_with(" GiB") => 1 << 30,
        _ => 1,
    };
    digits.parse::<i64>().is_ok_and(|stated| stated * unit == number)
}

/// Reduces `Default 250: four times a second` to its reason, since the page prints the default itself.
fn without_number(paragraph: &str) -> String {
    let Some(stated) = paragraph.strip_prefix("Default") else { return paragraph.to_owned() };
    match stated.split_once(": ") {
        Some((_, why)) => {
            let mut letters = why.chars();
            letters.next().map_or_default(|first| first.to_uppercase().collect::<String>() + letters.as_str())
        }
        None => String::new(),
    }
}

/// Parses a struct's doc comment and fields from its source.
fn settings(source: &str, name: &str) -> (Vec<String>, Vec<Setting>) {
    let opening = format!("pub struct {name} {{");
    let lines: Vec<&str> = source.lines().map(str::trim).collect();
    let at = lines.iter().position(|line| *line == opening).unwrap_or_else(|| panic!("no {opening}"));
    let before =
        lines[..at].iter().rev().take_while(|line| line.starts_with("///") || line.starts_with("#["));
    let mut above: Vec<&str> = before.copied().filter(|line| line.starts_with("///")).collect();
    above.reverse();
    let mut fields = Vec::new();
    let mut docs = Vec::new();
    let mut is_skipped = false;
    for line in lines[at + 1..].iter().take_while(|line| **line != "}") {
        if line.starts_with("///") {
            docs.push(*line);
        } else if line.starts_with("#[serde(skip)]") {
            is_skipped = true;
        } else if let Some((field, kind)) = line.strip_prefix("pub ").and_then(|field| field.split_once(": "))
        {
            let about = paragraphs(&std::mem::take(&mut docs));
            if !std::mem::take(&mut is_skipped) {
                fields.push(Setting {
                    name: field.to_owned(),
                    kind: toml_type(field, kind.trim_end_matches(',')),
                    about,
                });
            }
        }
    }
    (paragraphs(&above), fields)
}

fn paragraphs(docs: &[&str]) -> Vec<String> {
    let text: Vec<&str> = docs.iter().map(|line| line.trim_start_matches('/').trim()).collect();
    let whole = text.join("\n");
    whole
        .split("\n\n")
        .map(|paragraph| paragraph.replace('\n', " "))
        .filter(|text| !text.is_empty())
        .collect()
}

/// The TOML type of a field, with its unit.
fn toml_type(field: &str, kind: &str) -> String {
    let kind = kind.trim_start_matches("Option<").trim_end_matches('>');
    let unit = match field {
        _ if field.contains("_ms") => ", milliseconds",
        _ if field.contains("_bytes") || field.contains("bytes_") => ", bytes",
        _ => "",
    };
    let kind = match kind {
        "u8" | "u16" | "u32" | "u64" | "usize" | "NonZeroU16" => "integer",
        "f64" => "number",
        "bool" => "boolean",
        "SocketAddr" => "string: address and port",
        "PathBuf" => "string: path",
        _ if kind.starts_with("Vec<") => "list of strings",
        _ => "string",
    };
    format!("{kind}{unit}")
}

#[test]
fn a_default_is_recognised_in_any_spelling() {
    assert!(states_default("Default 1,000: a round a second.", 1000));
    assert!(states_default("Default 8 GiB: hours.", 8 << 30));
    assert!(!states_default("Default 8 GiB: hours.", 8));
    assert!(!states_default("A thousand.", 1000));
    assert_eq!(without_number("Default 250: four times a second."), "Four times a second.");
}

#[test]
fn cluster_example_parses() {
    Config::parse(CLUSTER_EXAMPLE, Path::new("/etc/dynamo/node.toml")).unwrap();
}
