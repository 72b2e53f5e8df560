//! Keeps `appended-columns.txt` complete, so that a new field never moves a released CSV column.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use serde_json::Value;

use super::Shape;

/// The columns that the newest release lacks.
pub(super) struct NewColumns {
    released: BTreeMap<String, Shape>,
    lines: BTreeSet<String>,
}

impl NewColumns {
    pub(super) fn new() -> Self {
        let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../shared/upgrade-tests");
        let version = |entry: &fs::DirEntry| -> Option<Vec<u32>> {
            entry.file_name().to_str()?.split('.').map(|part| part.parse().ok()).collect()
        };
        let newest = fs::read_dir(releases).unwrap().flatten().max_by_key(version).unwrap();
        let shapes = fs::read(newest.path().join("shapes.json")).unwrap();
        Self { released: serde_json::from_slice(&shapes).unwrap(), lines: BTreeSet::new() }
    }

    pub(super) fn observe(&mut self, name: &str, document: &Value) {
        let (path, rows) = match document["items"].as_array() {
            Some(items) => (".items[]", items.as_slice()),
            None => ("", std::slice::from_ref(document)),
        };
        let Some(released) = self.released.get(name).filter(|shape| shape.contains_key(path)) else { return };
        let fields = rows.iter().filter_map(Value::as_object).flat_map(|row| row.keys());
        for field in fields.filter(|field| !released.contains_key(&format!("{path}.{field}"))) {
            self.lines.insert(format!("{} {field}", document["kind"].as_str().unwrap()));
        }
    }

    pub(super) fn check(mut self) {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("appended-columns.txt");
        let mut text = fs::read_to_string(&path).unwrap();
        self.lines.retain(|line| !text.lines().any(|known| known == line));
        if !self.lines.is_empty() {
            let is_updating = std::env::var_os("UPDATE").is_some();
            assert!(is_updating, "these fields would move CSV columns; run with UPDATE=1: {:#?}", self.lines);
            text.extend(self.lines.into_iter().map(|line| line + "\n"));
            fs::write(path, text).unwrap();
        }
    }
}
