//! Everything that the checks excuse. Each file is one of the manual's limits, and quotes its first sentence.
//!
//! A check that needs another exemption needs another limit in the manual first.

pub(crate) mod clocks;
pub(super) mod consensus;
pub(crate) mod detection;
pub(crate) mod duplicates;
pub(crate) mod fallbacks;
pub(crate) mod interrupted_writes;
pub(crate) mod local_conditions;
pub(crate) mod lost_copies;
pub(super) mod low_quorums;
mod missing_copies;
pub(crate) mod moving_nodes;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    #[test]
    fn every_exemption_quotes_a_limit_of_the_guarantees() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let page = fs::read_to_string(root.join("../../shared/docs/reference/concepts.md")).unwrap();
        let (_, limits) = page.split_once("\n### Limits\n").unwrap();
        let (limits, _) = limits.split_once("\n## ").unwrap();
        let limits = limits.split_whitespace().collect::<Vec<_>>().join(" ");
        let mut quotes = 0;
        for entry in fs::read_dir(root.join("src/world/exemptions")).unwrap() {
            let path = entry.unwrap().path();
            if path.ends_with("mod.rs") {
                continue;
            }
            let source = fs::read_to_string(&path).unwrap();
            let quote: Vec<&str> = source.lines().filter_map(|line| line.strip_prefix("//! > ")).collect();
            assert!(!quote.is_empty() && limits.contains(&quote.join(" ")), "{}", path.display());
            assert!(source.contains("shared/docs/reference/concepts.md#limits"), "{}", path.display());
            quotes += 1;
        }
        assert_eq!(quotes, limits.matches("- **").count(), "a limit has no exemption");
    }
}
