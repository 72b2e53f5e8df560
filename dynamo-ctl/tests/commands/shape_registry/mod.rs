//! Checks the fields and types of every command's JSON output against `shapes.json`.
//!
//! A missing or retyped field fails, and `UPDATE=1` records new ones. A null field or an empty list takes its
//! type from other samples. Values are not compared.

mod columns;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use dynamo_testkit::{Lab, Output};
use serde_json::Value;

use columns::NewColumns;

/// Maps the path of each field in a document to its type.
type Shape = BTreeMap<String, String>;

/// Objects with dynamic keys, such as node names.
const MAPS: [&str; 4] = [".uncompared", ".stages", ".items[].stages", ".told.stages"];

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

fn walk(value: &Value, path: &str, shape: &mut Shape) {
    let is = type_of(value);
    let known = shape.entry(path.to_owned()).or_insert_with(|| is.to_owned());
    // An optional field takes the type of its non-null values.
    if known == "null" {
        is.clone_into(known);
    }
    assert!(is == "null" || known == is, "{path} is {known} here and {is} there");
    check_conventions(value, path);
    match value {
        Value::Array(all) => all.iter().for_each(|one| walk(one, &format!("{path}[]"), shape)),
        Value::Object(fields) => {
            for (name, field) in fields {
                let name = if MAPS.contains(&path) { "*" } else { name };
                walk(field, &format!("{path}.{name}"), shape);
            }
        }
        _ => {}
    }
}

/// Checks that ids and tokens are strings, and that quantities are integers in base units.
fn check_conventions(value: &Value, path: &str) {
    let name = path.trim_end_matches("[]").rsplit('.').next().unwrap_or_default();
    // Means may be fractional.
    let is_amount = !name.starts_with("mean_")
        && ["_ms", "_us", "_bytes", "_seconds", "_permille"].iter().any(|unit| name.ends_with(unit));
    if is_amount && value.is_number() {
        assert!(value.is_u64() || value.is_i64(), "{path} is no whole number: {value}");
    }
    let is_id = name == "id" || name.ends_with("_id") || name == "token" || name == "serial";
    assert!(!is_id || value.is_string() || value.is_null(), "{path} is no string: {value}");
}

/// The recorded and the observed output shapes of each command.
pub(crate) struct ShapeRegistry {
    path: PathBuf,
    written: BTreeMap<String, Shape>,
    seen: BTreeMap<String, Shape>,
    columns: NewColumns,
}

/// Held while the file is read or written.
static FILE: Mutex<()> = Mutex::new(());

impl ShapeRegistry {
    pub(crate) fn open() -> Self {
        let _guard = FILE.lock().unwrap_or_else(PoisonError::into_inner);
        Self::read()
    }

    fn read() -> Self {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("shapes.json");
        let text = fs::read_to_string(&path).unwrap_or_else(|_| "{}".to_owned());
        Self {
            path,
            written: serde_json::from_str(&text).unwrap(),
            seen: BTreeMap::new(),
            columns: NewColumns::new(),
        }
    }

    /// Runs a command with `-o json`, and records the shape of its output under `name`.
    pub(crate) fn record(&mut self, lab: &Lab, name: &str, code: i32, line: &[&str]) -> Value {
        let output = lab.ctl(&[line, &["-o", "json"]].concat()).expect_code(code);
        self.record_document(name, &output)
    }

    /// Records the JSON output of a command that has already run.
    pub(crate) fn record_document(&mut self, name: &str, output: &Output) -> Value {
        let text = if output.stdout.is_empty() { output.stderr.as_bytes() } else { &output.stdout };
        let value: Value =
            serde_json::from_slice(text).unwrap_or_else(|error| panic!("{name}: {error}: {output:?}"));
        self.observe(name, &value);
        self.columns.observe(name, &value);
        value
    }

    /// Records the shape of each output line under its `kind`.
    pub(crate) fn record_lines(&mut self, name: &str, output: &Output) {
        for line in output.text().lines() {
            let value: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{line:?}: {error}"));
            self.observe(&format!("{name}: {}", value["kind"].as_str().unwrap_or_default()), &value);
        }
    }

    /// Whether `shapes.json` has an entry for any variant of the command.
    pub(crate) fn has(&self, command: &str) -> bool {
        let is_of = |name: &String| {
            name.strip_prefix(command)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with(" --") || rest.starts_with(':'))
        };
        self.written.keys().any(is_of)
    }

    fn observe(&mut self, name: &str, value: &Value) {
        assert!(value["schema"] == 1 && value["kind"].is_string(), "{name}: {value}");
        walk(value, "", self.seen.entry(name.to_owned()).or_default());
    }

    /// Checks that no field was removed or retyped, and records new ones with `UPDATE=1`. `must_cover` selects
    /// the entries that the calling test must have covered.
    pub(crate) fn close(self, must_cover: impl Fn(&str) -> bool) {
        let missed: Vec<&String> =
            self.written.keys().filter(|name| must_cover(name) && !self.seen.contains_key(*name)).collect();
        assert!(missed.is_empty(), "they are in the book, and nobody looked at them: {missed:?}");
        // Reload the file, because another test may have updated it.
        let _guard = FILE.lock().unwrap_or_else(PoisonError::into_inner);
        self.columns.check();
        let mut all = Self::read().written;
        let mut added = Vec::new();
        for (name, seen) in self.seen {
            let written = all.entry(name.clone()).or_default();
            for (path, was) in written.iter() {
                let is = seen.get(path).map(String::as_str);
                let parent = path.rsplit_once(['.', '[']).map_or("", |(parent, _)| parent);
                let has_sibling_fields = seen.keys().any(|other| {
                    other
                        .strip_prefix(parent)
                        .is_some_and(|rest| rest.starts_with('.') && !rest[1..].contains(['.', '[']))
                });
                match is {
                    Some(is) => assert!(
                        is == was || is == "null" || was == "null",
                        "{name}: {path} was {was} and is {is}: machine output only grows"
                    ),
                    None => assert!(
                        !path.starts_with(&format!("{parent}.")) || !has_sibling_fields,
                        "{name}: {path} is gone: machine output only grows"
                    ),
                }
            }
            for (path, is) in seen {
                let was = written.entry(path.clone()).or_insert_with(|| {
                    added.push(format!("{name}: {path}"));
                    is.clone()
                });
                if was == "null" {
                    *was = is;
                }
            }
        }
        if std::env::var_os("UPDATE").is_some() {
            fs::write(self.path, serde_json::to_string_pretty(&all).unwrap() + "\n").unwrap();
        } else {
            assert!(added.is_empty(), "run this with UPDATE=1, and look at what is new: {added:#?}");
        }
    }
}
