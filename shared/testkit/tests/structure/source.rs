//! Reads the modules of a crate, without comments and tests.

use std::fs;
use std::path::{Path, PathBuf};

/// The directories of the crates that the three programs are built from.
pub(crate) const SHIPPED: [&str; 12] = [
    "shared",
    "shared/files",
    "shared/transport",
    "shared/client",
    "shared/ops",
    "shared/setup",
    "shared/cli",
    "shared/relay",
    "dynamo-node",
    "dynamo-node/core",
    "dynamo-ctl",
    "dynamo-top",
];

pub(crate) struct Module {
    /// Empty for the crate root.
    pub(crate) path: Vec<String>,
    pub(crate) code: String,
}

pub(crate) fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The root comes first.
pub(crate) fn modules(directory: &str) -> Vec<Module> {
    let source = workspace().join(directory).join("src");
    let mut modules = Vec::new();
    let mut pending = vec![Vec::<String>::new()];
    while let Some(path) = pending.pop() {
        let base = source.join(path.join("/"));
        let files = [base.with_extension("rs"), base.join("mod.rs"), base.join("lib.rs")];
        let text = files.iter().find_map(|file| fs::read_to_string(file).ok());
        let code = strip(&text.unwrap_or_else(|| panic!("no file for {}", base.display())));
        for line in code.lines().filter(|line| line.starts_with(['m', 'p'])) {
            let child = line.split_once("mod ").and_then(|(_, name)| name.strip_suffix(';'));
            pending.extend(child.map(|name| [path.as_slice(), &[name.to_owned()]].concat()));
        }
        modules.push(Module { path, code });
    }
    modules
}

pub(crate) fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

fn strip(text: &str) -> String {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let mut kept = Vec::new();
    while let Some(line) = lines.next() {
        if line.trim() == "#[cfg(test)]" {
            // A block ends with its brace, even if a string in it has lines that look like the end of an item.
            let first =
                lines.find(|next| indent(next) == indent(line) && next.ends_with([';', ',', '{', '}']));
            if first.is_some_and(|first| first.ends_with('{')) {
                lines.find(|next| indent(next) == indent(line) && next.trim_start().starts_with('}'));
            }
        } else {
            kept.push(line);
        }
    }
    kept.join("\n")
}

#[test]
fn only_comments_and_tests_are_removed() {
    let text =
        "// a\n#[cfg(test)]\nmod b;\nmod c;\n#[cfg(test)]\nfn d(\n    e: E,\n) {\n    {\n    }\n}\nfn f() {}";
    assert_eq!(strip(text), "mod c;\nfn f() {}");
}
