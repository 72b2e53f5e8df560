//! Records and checks the reads and writes of a few contended keys.
//!
//! Each write supersedes exactly the values that its client had read, so the writes form a graph. A later
//! read must include each acknowledged value or one of its descendants, or the value is *lost*. It must
//! include no value that an acknowledged write or deletion superseded, or the value is *back*.

use std::collections::{BTreeMap, BTreeSet};

/// A unique value, which also identifies its write.
pub(crate) type Word = String;

/// A write or a deletion.
#[derive(Debug, Clone)]
pub(crate) struct WriteOp {
    pub(crate) key: String,
    /// `None` for a deletion.
    pub(crate) word: Option<Word>,
    /// The values that it supersedes.
    pub(crate) supersedes: BTreeSet<Word>,
    /// If false, the outcome is unknown.
    pub(crate) is_acknowledged: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct ReadOp {
    pub(crate) client: usize,
    pub(crate) key: String,
    pub(crate) words: BTreeSet<Word>,
    /// This client's last acknowledged write to the key.
    pub(crate) own: Option<WriteOp>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct History {
    writes: Vec<WriteOp>,
    reads: Vec<ReadOp>,
}

impl History {
    /// Records a write or deletion, whatever its outcome.
    pub(crate) fn record_write(&mut self, write_op: WriteOp) {
        self.writes.push(write_op);
    }

    /// Records a successful read.
    pub(crate) fn record_read(&mut self, read_op: ReadOp) {
        self.reads.push(read_op);
    }

    /// Every key that was written.
    pub(crate) fn keys(&self) -> BTreeSet<String> {
        self.writes.iter().map(|write_op| write_op.key.clone()).collect()
    }

    /// The numbers of writes, deletions and reads.
    pub(crate) fn count(&self) -> (usize, usize, usize) {
        let written = self.writes.iter().filter(|write_op| write_op.word.is_some()).count();
        (written, self.writes.len() - written, self.reads.len())
    }

    /// Checks a key's final values, and returns the violations.
    pub(crate) fn violations_of(&self, key: &str, last: &BTreeSet<Word>) -> Vec<String> {
        let graph = self.graph(key);
        let mut violations = Vec::new();
        for write_op in self.writes.iter().filter(|write_op| write_op.key == key && write_op.is_acknowledged)
        {
            if let Some(word) = write_op.word.as_ref().filter(|word| !graph.covers(last, word)) {
                violations.push(format!("{key}: {word} was acknowledged and is lost; there is {last:?}"));
            }
            for back in write_op.supersedes.intersection(last) {
                let by = write_op.word.as_deref().unwrap_or("a deletion");
                violations.push(format!("{key}: {back} is back, which {by} had replaced; there is {last:?}"));
            }
        }
        let unknown = last.iter().filter(|word| !graph.words.contains(*word));
        violations.extend(unknown.map(|word| format!("{key}: nobody wrote {word}")));
        violations
    }

    /// Returns the violations of read-your-writes.
    pub(crate) fn stale_reads(&self) -> Vec<String> {
        self.keys().iter().flat_map(|key| self.stale_reads_of(key)).collect()
    }

    fn stale_reads_of(&self, key: &str) -> Vec<String> {
        let graph = self.graph(key);
        let mut violations = Vec::new();
        for ReadOp { client, words, own, .. } in self.reads.iter().filter(|read_op| read_op.key == key) {
            let Some(own) = own else { continue };
            if let Some(word) = own.word.as_ref().filter(|word| !graph.covers(words, word)) {
                violations.push(format!("client {client} had written {word} to {key} and read {words:?}"));
            }
            let behind = graph.past(&own.supersedes);
            for word in words.intersection(&behind) {
                violations.push(format!("client {client} had replaced {word} in {key} and read it again"));
            }
        }
        violations
    }

    fn graph(&self, key: &str) -> Graph {
        let mut graph = Graph::default();
        for write_op in self.writes.iter().filter(|write_op| write_op.key == key) {
            for seen in &write_op.supersedes {
                graph.replaced_by.entry(seen.clone()).or_default().push(write_op.word.clone());
            }
            if let Some(word) = &write_op.word {
                graph.words.insert(word.clone());
                graph.supersedes.insert(word.clone(), write_op.supersedes.clone());
            }
        }
        graph
    }
}

/// The causal graph of one key. It includes unacknowledged writes, since they may have taken effect.
#[derive(Debug, Default)]
struct Graph {
    words: BTreeSet<Word>,
    supersedes: BTreeMap<Word, BTreeSet<Word>>,
    replaced_by: BTreeMap<Word, Vec<Option<Word>>>,
}

impl Graph {
    /// Whether a value or one of its descendants is in the set, or was deleted.
    fn covers(&self, words: &BTreeSet<Word>, word: &Word) -> bool {
        let mut seen = BTreeSet::new();
        let mut left = vec![word];
        while let Some(word) = left.pop() {
            if words.contains(word) {
                return true;
            }
            for successor in self.replaced_by.get(word).into_iter().flatten() {
                match successor {
                    None => return true,
                    Some(successor) if seen.insert(successor) => left.push(successor),
                    Some(_) => {}
                }
            }
        }
        false
    }

    /// These values and all their ancestors.
    fn past(&self, words: &BTreeSet<Word>) -> BTreeSet<Word> {
        let mut past = BTreeSet::new();
        let mut left = words.iter().collect::<Vec<_>>();
        while let Some(word) = left.pop() {
            if past.insert(word.clone()) {
                left.extend(self.supersedes.get(word).into_iter().flatten());
            }
        }
        past
    }
}

/// Tests the checker on a fixed history.
#[test]
fn checker_detects_lost_and_resurrected_values() {
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<BTreeSet<_>>();
    let write_op = |word: Option<&str>, supersedes: &[&str], is_acknowledged| WriteOp {
        key: "k".to_owned(),
        word: word.map(str::to_owned),
        supersedes: words(supersedes),
        is_acknowledged,
    };
    let mut history = History::default();
    for write_op in [
        write_op(Some("a"), &[], true),
        write_op(Some("b"), &["a"], true),
        write_op(Some("c"), &["b"], false),
        write_op(Some("d"), &["b", "c"], true),
    ] {
        history.record_write(write_op);
    }
    assert_eq!(history.violations_of("k", &words(&["d"])), Vec::<String>::new());
    let violations = |last: &[&str]| history.violations_of("k", &words(last)).len();
    assert_eq!(violations(&["d", "x"]), 1, "nobody wrote x");
    assert_eq!(violations(&["c"]), 2, "d is lost, c is back");
    assert_eq!(violations(&[]), 3, "all are lost");
    assert_eq!(violations(&["d", "a"]), 1, "a is back");

    let read_op = |own: usize, seen: &[&str]| ReadOp {
        client: 0,
        key: "k".to_owned(),
        words: words(seen),
        own: Some(history.writes[own].clone()),
    };
    let good = [read_op(1, &["c"]), read_op(1, &["d"])];
    let behind = [read_op(1, &["a"]), read_op(3, &["b"])];
    let with = |reads: &[ReadOp]| {
        let mut history = history.clone();
        history.reads = reads.to_vec();
        history.stale_reads().len()
    };
    assert_eq!(with(&good), 0);
    assert_eq!(with(&behind), 4, "what was written is not there, what was replaced is");

    let mut history = history.clone();
    history.record_write(write_op(None, &["d"], true));
    assert_eq!(history.violations_of("k", &words(&[])), Vec::<String>::new(), "all was deleted");
    assert_eq!(history.violations_of("k", &words(&["d"])).len(), 1, "and is back");
}
