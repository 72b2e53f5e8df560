//! The dependencies between each crate's top-level modules, and between the commands of `dynamo-ctl`.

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

fn edges(modules: &[Module]) -> Edges<'_> {
    let (root, others) = modules.split_first().unwrap();
    let exports = root.code.split(';').filter_map(|item| Some(item.split_once("use ")?.1));
    let exporter = |name| {
        words(exports.clone().find(|path| words(path).any(|word| word == name))?)
            .find(|word| *word != "crate")
    };
    let is_module = |name: &str| others.iter().any(|module| module.path == [name]);
    let mut edges = Edges::new();
    for module in others {
        let from = module.path.first().unwrap().as_str();
        let parent = "super::".repeat(module.path.len());
        for rest in module.code.split("crate::").skip(1).chain(module.code.split(&parent).skip(1)) {
            let names = leading_names(rest);
            let imported = names.filter_map(|name| if is_module(name) { Some(name) } else { exporter(name) });
            edges.extend(imported.filter(|to| *to != from).map(|to| (from, to)));
        }
    }
    edges
}

/// The first name in the rest of a path, or every name if a list in braces follows.
fn leading_names(rest: &str) -> impl Iterator<Item = &str> {
    let count = if rest.starts_with('{') { usize::MAX } else { 1 };
    words(rest.split(';').next().unwrap()).take(count)
}

/// The imports between the children of `command`. A group such as `bucket` counts as one command.
fn command_edges(modules: &[Module]) -> Edges<'_> {
    let is_command = |name: &str| modules.iter().any(|module| module.path == ["command", name]);
    let mut edges = Edges::new();
    for module in modules {
        let [top, from, ..] = module.path.as_slice() else { continue };
        if top != "command" {
            continue;
        }
        let relative = "super::".repeat(module.path.len() - 1);
        for prefix in ["crate::command::", relative.as_str()] {
            for to in module.code.split(prefix).skip(1).flat_map(leading_names) {
                if to != from && is_command(to) {
                    edges.insert((from.as_str(), to));
                }
            }
        }
    }
    edges
}

fn reaches(edges: &Edges<'_>, from: &str, to: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut stack = vec![from];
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
    let cycles = SHIPPED.map(|directory| (directory, cyclic_imports(&modules(directory)).join(", ")));
    let cycles: Vec<_> = cycles.iter().filter(|(_, imports)| !imports.is_empty()).collect();
    assert!(cycles.is_empty(), "these imports form cycles: {cycles:#?}");
}

#[test]
fn protocol_modules_do_not_import_each_other() {
    let modules = modules("dynamo-node/core");
    let mut edges = edges(&modules);
    for module in PROTOCOL_MODULES {
        assert!(edges.iter().any(|(from, _)| *from == module), "`{module}` was not found");
    }
    let is_allowed = |from: &str, to: &str| from == "node" || (from == "query" && to != "node");
    edges.retain(|(from, to)| PROTOCOL_MODULES.contains(to) && !is_allowed(from, to));
    assert!(edges.is_empty(), "move what these modules share into a lower one: {edges:?}");
}

#[test]
fn commands_do_not_import_each_other() {
    let modules = modules("dynamo-ctl");
    assert!(modules.iter().any(|module| module.path == ["command", "get"]), "the commands were not found");
    let edges = command_edges(&modules);
    assert!(edges.is_empty(), "move what these commands share out of `command`: {edges:?}");
}

#[test]
fn an_import_between_commands_is_detected() {
    let sources = [
        ("command", "use self::a::A;"),
        ("command::a", "use crate::command::{\n    b,\n    c::C,\n};"),
        ("command::a::inner", "use super::d;\nuse crate::command::a::A;"),
        ("command::b", "super::c::run(crate::d::D)"),
        ("command::c", "use super::TASKS;"),
        ("command::c::inner", "use super::super::d::D;"),
        ("command::d", ""),
        ("cli::help", "use crate::command::d;"),
    ];
    let modules = sources.map(|(path, code)| Module {
        path: path.split("::").map(str::to_owned).collect(),
        code: code.to_owned(),
    });
    assert_eq!(command_edges(&modules), Edges::from([("a", "b"), ("a", "c"), ("b", "c"), ("c", "d")]));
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
