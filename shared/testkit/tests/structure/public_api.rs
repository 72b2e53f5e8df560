//! A release freezes the public API of the libraries, so every addition to it must be deliberate.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::source::{modules, words, workspace};

const LIBRARIES: [&str; 3] = ["shared", "shared/transport", "shared/client"];

const RECORDED: &str = "shared/client/public-api.txt";

/// A line for each module and type, with its `pub` items. The `unreachable_pub` lint ensures that they are exported.
fn public_items(directory: &str) -> Vec<String> {
    let mut items: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for module in modules(directory, &["#[doc(hidden)]"]) {
        let mut owner = None;
        for line in module.code.lines() {
            if line.starts_with(char::is_alphabetic) {
                owner = line.starts_with("impl").then(|| implemented_type(line));
            }
            let Some(item) = line.trim_start().strip_prefix("pub ") else { continue };
            let keywords = ["async", "const", "enum", "fn", "mod", "static", "struct", "trait", "type"];
            let name = words(item).enumerate().find(|(_, word)| !keywords.contains(word));
            if let Some((1.., name)) = name.filter(|(_, name)| !item.contains(&format!("${name}"))) {
                let path: Vec<&str> = module.path.iter().map(String::as_str).chain(owner).collect();
                items.entry(path.join("::")).or_default().insert(name.to_owned());
            }
        }
    }
    let line = |(path, names)| format!("{directory} ::{path} {}", Vec::from_iter(names).join(" "));
    items.into_iter().map(line).collect()
}

fn implemented_type(line: &str) -> &str {
    let header = if line.starts_with("impl<") { line.split_once("> ") } else { line.split_once(' ') };
    header.and_then(|(_, rest)| words(rest).next()).unwrap_or_default()
}

#[test]
fn the_public_api_is_the_recorded_one() {
    let current = LIBRARIES.map(public_items).concat();
    let file = workspace().join(RECORDED);
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&file, current.join("\n") + "\n").unwrap();
    }
    let recorded: BTreeSet<String> = fs::read_to_string(file).unwrap().lines().map(str::to_owned).collect();
    let changed = &recorded ^ &current.into_iter().collect();
    assert!(
        changed.is_empty(),
        "the public API has changed. Mark an item that only our programs need `#[doc(hidden)]`. If applications \
         need it, UPDATE=1 adds it to {RECORDED}: {changed:#?}"
    );
}
