//! The dependencies between each crate's top-level modules.

use std::collections::BTreeSet;

use crate::source::{Module, SHIPPED, modules, words};

/// In the core, these do not import each other, except that `node` routes between them and `query` reads their
/// status.
const PROTOCOL_MODULES: [&str; 11] = [
    "admin",
    "anti_entropy",
    "coordinator",
    "hint",
    "node",
    "purge",
    "query",
    "repair",
    "replica",
    "retire",
    "transfer",
];

/// Pairs of an importing and an imported module.
type Edges<'a> = BTreeSet<(&'a str, &'a str)>;

/// `compat` is left out: it builds on the current modules, which re-export its types at their released paths.
fn edges(modules: &[Module]) -> Edges<'_> {
    let (root, others) = modules.split_first().unwrap();
    let exports = root.code.split(';').filter_map(|item| Some(item.split_once("use ")?.1));
    let exporter = |name| {
        words(exports.clone().find(|path| words(path).any(|word| word == name))?)
            .find(|word| *word != "crate")
    };
    let is_module = |name: &str| others.iter().any(|module| module.path == [name]);
    let mut edges = Edges::new();
    for module in others.iter().filter(|module| !module.is_compat()) {
        let from = module.path.first().unwrap().as_str();
        let parent = "super::".repeat(module.path.len());
        for rest in module.code.split("crate::").skip(1).chain(module.code.split(&parent).skip(1)) {
            let count = if rest.starts_with('{') { usize::MAX } else { 1 };
            let names = words(rest.split(';').next().unwrap()).take(count);
            let imported = names.filter_map(|name| if is_module(name) { Some(name) } else { exporter(name) });
            edges.extend(imported.filter(|to| *to != from).map(|to| (from, to)));
        }
    }
    edges
}

fn reaches(edges: &Edges<'_>, from: &str, to: &str) -> bool {
    let (mut seen, mut stack) = (BTreeSet::new(), vec![from]);
    while let Some(module) = stack.pop() {
        if seen.insert(module) {
            stack.extend(edges.iter().filter(|edge| edge.0 == module).map(|edge| edge.1));
        }
    }
    seen.contains(to)
}

fn cyclic_imports(modules: &[Module]) -> Vec<String> {
    let edges = edges(modules);
    let cyclic = edges.iter().filter(|(from, to)| reaches(&edges, to, from));
    cyclic.map(|(from, to)| format!("{from} -> {to}")).collect()
}

#[test]
fn no_crate_has_an_import_cycle() {
    let cycles = SHIPPED.map(|directory| (directory, cyclic_imports(&modules(directory, &[])).join(", ")));
    let cycles: Vec<_> = cycles.iter().filter(|(_, imports)| !imports.is_empty()).collect();
    assert!(cycles.is_empty(), "these imports form cycles: {cycles:#?}");
}

#[test]
fn protocol_modules_do_not_import_each_other() {
    let modules = modules("dynamo-node/core", &[]);
    let mut edges = edges(&modules);
    for module in PROTOCOL_MODULES {
        assert!(edges.iter().any(|(from, _)| *from == module), "`{module}` was not found");
    }
    let is_allowed = |from: &str, to: &str| from == "node" || (from == "query" && to != "node");
    edges.retain(|(from, to)| PROTOCOL_MODULES.contains(to) && !is_allowed(from, to));
    assert!(edges.is_empty(), "move what these modules share into a lower one: {edges:?}");
}

#[test]
fn an_indirect_cycle_is_detected() {
    let sources = [
        ("", "pub use a::A;"),
        ("a", "use crate::{\n    b,\n    d,\n};"),
        ("b", "super::c::run(a)"),
        ("c", "use crate::A;"),
        ("d", ""),
    ];
    let module = |(name, code): (&str, &str)| Module { path: vec![name.to_owned()], code: code.to_owned() };
    assert_eq!(cyclic_imports(&sources.map(module)), ["a -> b", "b -> c", "c -> a"]);
}
