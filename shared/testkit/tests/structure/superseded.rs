//! Superseded types and protocol numbers stay in `compat` modules.

use crate::source::{SHIPPED, modules, words};

const TYPES: &str = "Look Seen LookResult Admin AdminRequest Received Extension NodeStatus PeerStatus \
    ClusterSettings Tuning BucketOptions BucketPatch BucketOptionsPatch Code Finding Thresholds Facts";

const PATHS: &str = "wire::look clients::code Query::Tuning Query::BucketOptions Query::TokenOptions \
    Report::Tuning Report::BucketOptions Report::TokenOptions Command::Configure Command::SetBucket \
    Command::StageReplicas .status_of_all .status_of_each .ask_first_of";

/// These declare released fields or variants of superseded types.
const DECLARATIONS: [&str; 2] = ["shared wire::control", "shared wire::usage"];

fn superseded_in(code: &str) -> Vec<&'static str> {
    let items = code.split_inclusive(';').filter_map(|item| {
        let start =
            item.lines().find(|line| words(line).take(3).any(|word| word == "use") && line.contains("::"))?;
        // A re-export keeps a released path.
        let import = item.get(item.find(start)?..)?;
        (!(start.trim_start().starts_with("pub use") && start.contains("compat::"))).then_some(import)
    });
    let imported: Vec<&str> = items.flat_map(words).collect();
    let occurrences = |path: &str| -> Vec<usize> {
        let is_whole = |at: &usize| !code[at + path.len()..].starts_with(char::is_alphanumeric);
        code.match_indices(path).map(|(at, _)| at).filter(is_whole).collect()
    };
    // After a type, as in `Role::Admin`, the name is that of a variant.
    let is_in_module = |at: usize| {
        let line = code[..at].rsplit('\n').next().unwrap();
        !line.contains("pub use")
            && words(line).last().is_some_and(|word| word.starts_with(char::is_lowercase))
    };
    let is_used = |name: &&str| {
        imported.contains(name) || occurrences(&format!("::{name}")).into_iter().any(is_in_module)
    };
    let paths = PATHS.split(' ').filter(|path| !occurrences(path).is_empty());
    TYPES.split(' ').filter(is_used).chain(paths).collect()
}

/// Comparing two protocols with each other is fine.
fn compares_protocol_number(line: &str) -> bool {
    ["<", "<=", ">", ">=", "==", "!="].iter().any(|operator| {
        let comparisons = [
            format!(".number() {operator} "),
            format!(" {operator} Protocol::FIRST"),
            format!(" {operator} Protocol::numbered"),
        ];
        comparisons.iter().any(|comparison| line.contains(comparison))
    })
}

/// Applies a check to every shipped module outside `compat`.
fn violations(check: impl Fn(&str, &str) -> Vec<String>) -> Vec<String> {
    let mut found = Vec::new();
    for directory in SHIPPED {
        for module in modules(directory, &[]).iter().filter(|module| !module.is_compat()) {
            let name = format!("{directory} {}", module.path.join("::"));
            found.extend(check(&name, &module.code).iter().map(|what| format!("{name}: {what}")));
        }
    }
    found
}

#[test]
fn superseded_types_are_used_only_in_compat() {
    let found = violations(|module, code| {
        superseded_in(code)
            .into_iter()
            .filter(|_| !DECLARATIONS.contains(&module))
            .map(str::to_owned)
            .collect()
    });
    assert!(found.is_empty(), "use the current types, or move this to `compat`: {found:#?}");
}

#[test]
fn protocol_numbers_are_not_compared() {
    let found = violations(|_, code| {
        code.lines()
            .filter(|line| compares_protocol_number(line))
            .map(|line| line.trim().to_owned())
            .collect()
    });
    assert!(found.is_empty(), "use `Protocol::supports`: {found:#?}");
}

#[test]
fn violations_are_detected() {
    assert_eq!(superseded_in("use dynamo_types::wire::admin::{\n    Admin, Done,\n};"), ["Admin"]);
    assert_eq!(superseded_in("let a = findings::Code::Down;"), ["Code"]);
    assert_eq!(superseded_in("send(Command::Configure { a })"), ["Command::Configure"]);
    assert_eq!(
        superseded_in("pub use crate::compat::admin::Admin;\nf(Role::Admin, Command::ConfigureBucket)"),
        [] as [&str; 0]
    );
    assert!(compares_protocol_number("if view.protocol.number() >= 3 {"));
    assert!(!compares_protocol_number("None => Protocol::FIRST,"));
}
