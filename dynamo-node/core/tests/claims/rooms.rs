//! Rooms do not call each other: `node` routes between them, and `look` reads them.

use std::fs;
use std::path::{Path, PathBuf};

const ROOMS: [&str; 11] = [
    "admin",
    "anti_entropy",
    "coordinator",
    "hint",
    "look",
    "node",
    "reap",
    "repair",
    "replica",
    "retire",
    "transfer",
];

fn sources(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| sources(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

/// The words that follow `crate::` in a source: one, or all within braces.
fn modules_named(source: &str) -> Vec<&str> {
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let paths = code.flat_map(|line| line.split("crate::").skip(1));
    let words = paths.flat_map(|path| {
        let count = if path.starts_with('{') { usize::MAX } else { 1 };
        path.split(|letter: char| !letter.is_alphanumeric() && letter != '_').take(count)
    });
    words.collect()
}

#[test]
fn no_module_but_node_and_look_names_another_room() {
    assert_eq!(modules_named("use crate::{reap};\n crate::hint::look()"), ["", "reap", "", "", "hint"]);
    let mut calls = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../src")).unwrap() {
        let path = entry.unwrap().path();
        let module = path.file_stem().unwrap().to_str().unwrap();
        let may_name =
            |room: &str| room == module || module == "node" || (module == "look" && room != "node");
        for file in sources(&path) {
            let source = fs::read_to_string(&file).unwrap();
            let named =
                modules_named(&source).into_iter().filter(|name| ROOMS.contains(name) && !may_name(name));
            calls.extend(named.map(|room| format!("{} names `{room}`", file.display())));
        }
    }
    assert_eq!(calls, [""; 0], "what two rooms share belongs below them");
}
