//! `node-ids`, the file in a CA's directory that records the id of each node.
//!
//! A data directory works only with its node's id, and a cluster with expired certificates cannot be asked for it. The file is only
//! appended to, by commands and by hand, so the last line for a name counts.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, ErrorKind, Write};

use crate::prelude::*;

/// The line which says that a name without an id is a new node.
pub(crate) const OTHERS_ARE_NEW: &str = "* new";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct NodeIds {
    pub(crate) ids: BTreeMap<Name, NodeId>,
    /// Whether every existing node is listed. Releases before 0.5 recorded none.
    pub(crate) is_complete: bool,
}

impl NodeIds {
    pub(crate) fn path(dir: &Path) -> PathBuf {
        dir.join("node-ids")
    }

    /// Some of the nodes.
    pub(crate) fn of(ids: impl IntoIterator<Item = (Name, NodeId)>) -> Self {
        Self { ids: ids.into_iter().collect(), is_complete: false }
    }

    pub(crate) fn read(dir: &Path) -> Result<Self, Problem> {
        let path = Self::path(dir);
        let text = text_of(&path).map_err(|error| Problem::unreadable(&path, &error))?;
        Self::parse(&text).map_err(|line| {
            let error =
                format!("{}:{line}: expected a node's name and id; nothing was changed", path.display());
            Problem::new(Exit::Usage, "authority", error)
                .with_hint("correct the line; it should look like `node-a 00c0ffee00c0ffee`")
        })
    }

    /// Fails with the number of the first invalid line.
    fn parse(text: &str) -> Result<Self, usize> {
        let mut parsed = Self::default();
        for (line, number) in text.lines().zip(1_usize..) {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [] => {}
                ["*", "new"] => parsed.is_complete = true,
                [name, id] => parsed.ids.extend([name
                    .parse::<Name>()
                    .ok()
                    .zip(id.parse::<NodeId>().ok())
                    .ok_or(number)?]),
                _ => return Err(number),
            }
        }
        Ok(parsed)
    }

    /// Adds these ids to the file. A failure is only a note, because a CA may be on a read-only medium.
    pub(crate) fn record(&self, output: &mut Output, dir: &Path) {
        let path = Self::path(dir);
        if let Err(error) = self.append_to(&path) {
            output.note(&format!("cannot record node ids in {}: {error}", path.display()));
        }
    }

    fn append_to(&self, path: &Path) -> io::Result<()> {
        let addition = self.addition_to(&text_of(path)?);
        if addition.is_empty() {
            return Ok(());
        }
        let mut file = OpenOptions::new().create(true).append(true).open(path)?;
        file.write_all(addition.as_bytes())?;
        file.sync_all()?;
        dynamo_files::sync_directory(&path.with_file_name("."))
    }

    fn addition_to(&self, text: &str) -> String {
        let old = Self::parse(text).unwrap_or_default();
        let changed = self.ids.iter().filter(|(name, id)| old.ids.get(*name) != Some(*id));
        let marker = (self.is_complete && !old.is_complete).then(|| format!("{OTHERS_ARE_NEW}\n"));
        let lines: String = changed.map(|(name, id)| format!("{name} {id}\n")).chain(marker).collect();
        if lines.is_empty() || text.is_empty() || text.ends_with('\n') { lines } else { format!("\n{lines}") }
    }
}

fn text_of(path: &Path) -> io::Result<String> {
    match dynamo_files::read_text(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        read => read,
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::{Name, NodeId, NodeIds};

    fn node_ids() -> impl Strategy<Value = NodeIds> {
        let name = "[a-c]".prop_map(|name| name.parse::<Name>().unwrap());
        (btree_map(name, any::<u64>().prop_map(NodeId), 0..3), any::<bool>())
            .prop_map(|(ids, is_complete)| NodeIds { ids, is_complete })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn the_last_id_of_each_name_is_kept(updates in vec((node_ids(), any::<bool>()), 0..6)) {
            let mut text = String::new();
            let mut expected = NodeIds::default();
            for (update, is_edited) in updates {
                if is_edited {
                    text = text.trim_end().replace('\n', "\r\n");
                }
                text += &update.addition_to(&text);
                prop_assert_eq!(update.addition_to(&text), "");
                expected.ids.extend(update.ids);
                expected.is_complete |= update.is_complete;
                prop_assert_eq!(NodeIds::parse(&text), Ok(expected.clone()));
            }
        }

        #[test]
        fn a_truncated_line_is_an_error(id in any::<u64>(), length in 1..18_usize) {
            let line = format!("a {}", NodeId(id));
            prop_assert_eq!(NodeIds::parse(&format!("* new\n{}", &line[..length])), Err(2));
        }
    }
}
