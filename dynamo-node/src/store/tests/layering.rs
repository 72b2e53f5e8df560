//! The dependency rules between the store's directories.

use std::path::Path;

use dynamo_testkit::corruption::files;

/// Fails if code in a file whose path below `src` matches `applies` contains one of `words`.
fn forbid(applies: impl Fn(&Path) -> bool, words: &[String]) {
    let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src"));
    let sources: Vec<_> = files(root)
        .into_iter()
        .filter(|file| file.extension().is_some_and(|extension| extension == "rs") && applies(file))
        .collect();
    assert!(!sources.is_empty(), "the rule applies to no file");
    for file in sources {
        let text = std::fs::read_to_string(root.join(&file)).unwrap();
        for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
            assert!(!words.iter().any(|word| line.contains(word)), "{}: {line}", file.display());
        }
    }
}

#[test]
fn only_the_engine_module_uses_the_engine_crates() {
    forbid(
        |file| !file.starts_with("store/engine"),
        &["fjall", "lsm_tree", "sfa"].map(|name| format!("{name}::")),
    );
}

#[test]
fn lower_layers_use_neither_higher_ones_nor_the_shared_state() {
    let layers = ["format", "engine", "datadir", "index", "read", "recovery", "compaction", "write", "usage"];
    for (position, layer) in layers.iter().enumerate() {
        let dir = Path::new("store").join(layer);
        let higher = |prefix| {
            layers[position + 1..].iter().map(|name| format!("use {prefix}::{name}")).collect::<Vec<_>>()
        };
        forbid(|file| file.starts_with(&dir), &higher("crate::store"));
        forbid(|file| file == dir.join("mod.rs"), &higher("super"));
        if position < 4 {
            forbid(|file| file.starts_with(&dir), &["StoreState".to_owned()]);
        }
    }
}
