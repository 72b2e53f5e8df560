//! Checks the dependencies between the core's top-level modules.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// These do not import each other, except that `node` routes between them and `look` reads their status.
const PROTOCOL_MODULES: [&str; 11] = [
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

/// For each module, the other modules that it imports.
type Graph = BTreeMap<String, BTreeSet<String>>;

fn sources(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| sources(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

/// The word after each `crate::`, or every word of a `crate::{..}` group.
fn imports(source: &str) -> Vec<String> {
    let code: Vec<&str> = source.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let code = code.join("\n");
    let words = code.split("crate::").skip(1).flat_map(|rest| {
        let path = rest.split(';').next().unwrap();
        let count = if path.starts_with('{') { usize::MAX } else { 1 };
        path.split(|letter: char| !letter.is_alphanumeric() && letter != '_').take(count)
    });
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

fn graph() -> Graph {
    let mut graph = Graph::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../src")).unwrap() {
        let path = entry.unwrap().path();
        let module = path.file_stem().unwrap().to_str().unwrap();
        let all = sources(&path).into_iter().flat_map(|file| imports(&fs::read_to_string(file).unwrap()));
        graph.entry(module.to_owned()).or_default().extend(all.filter(|name| name != module));
    }
    for module in PROTOCOL_MODULES {
        assert!(graph.get(module).is_some_and(|imports| !imports.is_empty()), "`{module}` was not found");
    }
    graph
}

fn edges(graph: &Graph) -> impl Iterator<Item = (&str, &str)> {
    graph.iter().flat_map(|(from, imports)| imports.iter().map(move |to| (from.as_str(), to.as_str())))
}

fn reaches(graph: &Graph, from: &str, to: &str) -> bool {
    let (mut seen, mut stack) = (BTreeSet::new(), vec![from]);
    while let Some(module) = stack.pop() {
        if seen.insert(module) {
            stack.extend(graph.get(module).into_iter().flatten().map(String::as_str));
        }
    }
    seen.contains(to)
}

fn edges_in_cycles(graph: &Graph) -> Vec<(&str, &str)> {
    edges(graph).filter(|(from, to)| reaches(graph, to, from)).collect()
}

#[test]
fn protocol_modules_do_not_import_each_other() {
    let graph = graph();
    let is_allowed = |from: &str, to: &str| from == "node" || (from == "look" && to != "node");
    let forbidden: Vec<_> =
        edges(&graph).filter(|(from, to)| PROTOCOL_MODULES.contains(to) && !is_allowed(from, to)).collect();
    assert!(forbidden.is_empty(), "move what these modules share into a lower one: {forbidden:?}");
}

#[test]
fn top_level_modules_have_no_import_cycle() {
    let graph = graph();
    let cyclic = edges_in_cycles(&graph);
    assert!(cyclic.is_empty(), "these imports form cycles: {cyclic:?}");
}

#[test]
fn an_indirect_cycle_is_detected() {
    let sources = [
        ("a", "use crate::{\n    b,\n    d,\n};"),
        ("b", "crate::c::run(a)"),
        ("c", "use crate::a::A;"),
        ("d", "// crate::a"),
    ];
    let graph = sources.map(|(name, source)| (name.to_owned(), imports(source).into_iter().collect())).into();
    assert_eq!(edges_in_cycles(&graph), [("a", "b"), ("b", "c"), ("c", "a")]);
}
