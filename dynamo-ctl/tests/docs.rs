//! Every link, source path, test and man page that the Markdown files name exists.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;
use std::path::{Path, PathBuf};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const SOURCES: [&str; 5] = [".ci", "dynamo-ctl", "dynamo-node", "dynamo-top", "shared"];

fn files_below(path: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|entry| files_below(entry.unwrap().path())).collect(),
        Err(_) => vec![path],
    }
}

fn files() -> Vec<PathBuf> {
    SOURCES.iter().chain(&["README.md"]).flat_map(|name| files_below(Path::new(ROOT).join(name))).collect()
}

fn without_code_blocks(text: &str) -> String {
    text.split("\n```").step_by(2).collect()
}

/// Whether a heading has this anchor on GitHub.
fn has_anchor(text: &str, anchor: &str) -> bool {
    without_code_blocks(text).lines().filter(|line| line.starts_with('#')).any(|line| {
        let title = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "") == anchor
    })
}

/// A link to a test file whose label is a bare identifier names a test in it.
fn link_resolves(page: &Path, label: &str, target: &str) -> bool {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() { page.to_owned() } else { page.parent().unwrap().join(file) };
    let text = fs::read_to_string(&path).unwrap_or_default();
    let names_test = file.contains("tests") && label.contains('_') && !label.contains(['.', '/']);
    path.exists()
        && (anchor.is_empty() || has_anchor(&text, anchor))
        && (!names_test || text.contains(&format!("fn {}(", label.trim_matches('`'))))
}

/// A path starts at the repository's root. That of a Rust file may omit leading directories.
fn is_missing_path(code: &str, files: &[PathBuf]) -> bool {
    if code.contains([' ', '*', '{']) {
        return false;
    }
    if code.split_once('/').is_some_and(|(first, _)| SOURCES.contains(&first)) {
        return !Path::new(ROOT).join(code).exists();
    }
    Path::new(code).extension() == Some("rs".as_ref()) && !files.iter().any(|file| file.ends_with(code))
}

fn broken_references(page: &Path, text: &str, files: &[PathBuf]) -> Vec<String> {
    let text = without_code_blocks(text);
    let links = text.split('[').filter_map(|rest| rest.split_once("]("));
    let links = links.map(|(label, rest)| (label, rest.split_once(')').unwrap().0));
    let links =
        links.filter(|(label, target)| !target.contains("://") && !link_resolves(page, label, target));
    let paths = text.split('`').skip(1).step_by(2).filter(|code| is_missing_path(code, files));
    links.map(|(label, target)| format!("[{label}]({target})")).chain(paths.map(str::to_owned)).collect()
}

#[test]
fn links_and_paths_exist() {
    let files = files();
    let pages = files.iter().filter(|file| file.extension() == Some("md".as_ref()));
    let broken: Vec<_> = pages
        .map(|page| (page, broken_references(page, &fs::read_to_string(page).unwrap(), &files)))
        .filter(|(_, broken)| !broken.is_empty())
        .collect();
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn broken_references_are_detected() {
    let readme = Path::new(ROOT).join("README.md");
    let files = files();
    for text in
        ["[a](no.md)", "[a](#no)", "[no_test](dynamo-ctl/tests/docs.rs)", "`shared/no`", "`no/lib.rs`"]
    {
        assert_eq!(broken_references(&readme, text, &files), [text.trim_matches('`')]);
    }
}

#[test]
fn every_spelling_of_a_command_has_a_man_page() {
    let root = dynamo_ctl::cli::command();
    for file in files().iter().filter(|file| file.extension() == Some("md".as_ref())) {
        let text = fs::read_to_string(file).unwrap();
        let prose = without_code_blocks(&text);
        let lines = text.split("dynamo-ctl ").skip(1).filter_map(|rest| rest.split(['`', '\n']).next());
        for line in lines.chain(prose.split('`').skip(1).step_by(2)) {
            let mut command = &root;
            let mut page = "dynamo-ctl".to_owned();
            for word in line.split_whitespace() {
                let Some(child) = command.find_subcommand(word) else { break };
                command = child;
                page = format!("{page}-{word}");
            }
            assert!(Path::new(&format!("{ROOT}/man/{page}.1")).exists(), "{}: `{line}`", file.display());
        }
    }
}

#[test]
fn the_index_links_every_page() {
    let docs = Path::new(ROOT).join("shared/docs");
    let index = fs::read_to_string(docs.join("README.md")).unwrap();
    for page in files_below(docs.clone()).iter().filter(|page| page.extension() == Some("md".as_ref())) {
        let link = format!("({})", page.strip_prefix(&docs).unwrap().display());
        assert!(index.contains(&link) || link == "(README.md)", "the index lacks {link}");
    }
}
