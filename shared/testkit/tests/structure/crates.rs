//! What the crates may depend on and export.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::source::{SHIPPED, modules, workspace};

/// Each shipped crate's direct dependencies, without those of its tests.
fn manifests() -> BTreeMap<String, Vec<String>> {
    let read = |directory: &str| {
        let text = fs::read_to_string(workspace().join(directory).join("Cargo.toml")).unwrap();
        let manifest: toml::Table = text.parse().unwrap();
        let table = |name| manifest.get(name).and_then(toml::Value::as_table).unwrap();
        let name = table("package").get("name").and_then(toml::Value::as_str).unwrap();
        (name.to_owned(), table("dependencies").keys().cloned().collect())
    };
    SHIPPED.into_iter().map(read).collect()
}

/// Our crates that one is built from, directly or not.
fn dependencies(name: &str) -> BTreeSet<String> {
    let manifests = manifests();
    let mut found = BTreeSet::new();
    let mut pending = vec![name];
    while let Some(name) = pending.pop() {
        let direct =
            manifests.get(name).unwrap_or_else(|| panic!("add the directory of {name} to `SHIPPED`"));
        for dependency in direct.iter().filter(|dependency| dependency.starts_with("dynamo-")) {
            if found.insert(dependency.clone()) {
                pending.push(dependency);
            }
        }
    }
    found
}

#[test]
fn the_daemon_does_not_depend_on_the_rules_of_doctor() {
    assert!(modules("shared/ops").iter().any(|module| module.path == ["findings", "rules"]));
    assert!(dependencies("dynamo-ctl").contains("dynamo-ops"));
    assert!(!dependencies("dynamo-node").contains("dynamo-ops"));
}

#[test]
fn the_client_depends_only_on_the_data_path() {
    assert_eq!(
        Vec::from_iter(dependencies("dynamo-client")),
        ["dynamo-files", "dynamo-transport", "dynamo-types"]
    );
}

#[test]
fn the_client_names_its_exports_and_hides_only_internal() {
    let modules = modules("shared/client");
    let (root, others) = modules.split_first().unwrap();
    let public: Vec<_> = root.code.lines().filter(|line| line.starts_with("pub mod")).collect();
    assert_eq!(public, ["pub mod internal;", "pub mod merge;"]);
    for export in root.code.split("pub use ").skip(1) {
        let (path, _) = export.split_once(';').unwrap();
        let (_, names) = path.rsplit_once("::").unwrap_or_default();
        let mut names = names
            .trim_matches(['{', '}'])
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .peekable();
        let are_types = names.peek().is_some() && names.all(|name| name.starts_with(char::is_uppercase));
        assert!(are_types, "`{path}` exports more than types by name");
    }
    for module in others.iter().filter(|module| module.code.contains("#[doc(hidden)]")) {
        assert_eq!(module.path.first().unwrap(), "internal", "move the hidden items of {:?}", module.path);
    }
}
