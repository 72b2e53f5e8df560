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
pub(crate) struct Act {
    pub(crate) key: String,
    /// `None` for a deletion.
    pub(crate) word: Option<Word>,
    /// The values that it supersedes.
    pub(crate) saw: BTreeSet<Word>,
    /// If false, the outcome is unknown.
    pub(crate) is_acknowledged: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Sight {
    pub(crate) client: usize,
    pub(crate) key: String,
    pub(crate) words: BTreeSet<Word>,
    /// This client's last acknowledged write to the key.
    pub(crate) own: Option<Act>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct History {
    acts: Vec<Act>,
    sights: Vec<Sight>,
}

impl History {
    /// Records a write or deletion, whatever its outcome.
    pub(crate) fn act(&mut self, act: Act) {
        self.acts.push(act);
    }

    /// Records a successful read.
    pub(crate) fn sight(&mut self, sight: Sight) {
        self.sights.push(sight);
    }

    /// Every key that was written.
    pub(crate) fn keys(&self) -> BTreeSet<String> {
        self.acts.iter().map(|act| act.key.clone()).collect()
    }

    /// The numbers of writes, deletions and reads.
    pub(crate) fn count(&self) -> (usize, usize, usize) {
        let written = self.acts.iter().filter(|act| act.word.is_some()).count();
        (written, self.acts.len() - written, self.sights.len())
    }

    /// Checks a key's final values, and returns the violations.
    pub(crate) fn wrongs_of(&self, key: &str, last: &BTreeSet<Word>) -> Vec<String> {
        let graph = self.graph(key);
        let mut wrongs = Vec::new();
        for act in self.acts.iter().filter(|act| act.key == key && act.is_acknowledged) {
            if let Some(word) = act.word.as_ref().filter(|word| !graph.covers(last, word)) {
                wrongs.push(format!("{key}: {word} was acknowledged and is lost; there is {last:?}"));
            }
            for back in act.saw.intersection(last) {
                let by = act.word.as_deref().unwrap_or("a deletion");
                wrongs.push(format!("{key}: {back} is back, which {by} had replaced; there is {last:?}"));
            }
        }
        let strange = last.iter().filter(|word| !graph.words.contains(*word));
        wrongs.extend(strange.map(|word| format!("{key}: nobody wrote {word}")));
        wrongs
    }

    /// Returns the violations of read-your-writes.
    pub(crate) fn wrong_sights(&self) -> Vec<String> {
        self.keys().iter().flat_map(|key| self.wrong_sights_of(key)).collect()
    }

    fn wrong_sights_of(&self, key: &str) -> Vec<String> {
        let graph = self.graph(key);
        let mut wrongs = Vec::new();
        for Sight { client, words, own, .. } in self.sights.iter().filter(|sight| sight.key == key) {
            let Some(own) = own else { continue };
            if let Some(word) = own.word.as_ref().filter(|word| !graph.covers(words, word)) {
                wrongs.push(format!("client {client} had written {word} to {key} and read {words:?}"));
            }
            let behind = graph.past(&own.saw);
            for word in words.intersection(&behind) {
                wrongs.push(format!("client {client} had replaced {word} in {key} and read it again"));
            }
        }
        wrongs
    }

    fn graph(&self, key: &str) -> Graph {
        let mut graph = Graph::default();
        for act in self.acts.iter().filter(|act| act.key == key) {
            for seen in &act.saw {
                graph.replaced_by.entry(seen.clone()).or_default().push(act.word.clone());
            }
            if let Some(word) = &act.word {
                graph.words.insert(word.clone());
                graph.saw.insert(word.clone(), act.saw.clone());
            }
        }
        graph
    }
}

/// The causal graph of one key. It includes unacknowledged writes, since they may have taken effect.
#[derive(Debug, Default)]
struct Graph {
    words: BTreeSet<Word>,
    saw: BTreeMap<Word, BTreeSet<Word>>,
    replaced_by: BTreeMap<Word, Vec<Option<Word>>>,
}

impl Graph {
    /// Whether a value or one of its descendants is in the set, or was deleted.
    fn covers(&self, words: &BTreeSet<Word>, word: &Word) -> bool {
        let (mut seen, mut left) = (BTreeSet::new(), vec![word]);
        while let Some(word) = left.pop() {
            if words.contains(word) {
                return true;
            }
            for heir in self.replaced_by.get(word).into_iter().flatten() {
                match heir {
                    None => return true,
                    Some(heir) if seen.insert(heir) => left.push(heir),
                    Some(_) => {}
                }
            }
        }
        false
    }

    /// These values and all their ancestors.
    fn past(&self, words: &BTreeSet<Word>) -> BTreeSet<Word> {
        let (mut past, mut left) = (BTreeSet::new(), words.iter().collect::<Vec<_>>());
        while let Some(word) = left.pop() {
            if past.insert(word.clone()) {
                left.extend(self.saw.get(word).into_iter().flatten());
            }
        }
        past
    }
}

/// Tests the checker on a fixed history.
#[test]
fn what_is_lost_or_back_is_found() {
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<BTreeSet<_>>();
    let act = |word: Option<&str>, saw: &[&str], is_acknowledged| Act {
        key: "k".to_owned(),
        word: word.map(str::to_owned),
        saw: words(saw),
        is_acknowledged,
    };
    let mut history = History::default();
    for act in [
        act(Some("a"), &[], true),
        act(Some("b"), &["a"], true),
        act(Some("c"), &["b"], false),
        act(Some("d"), &["b", "c"], true),
    ] {
        history.act(act);
    }
    assert_eq!(history.wrongs_of("k", &words(&["d"])), Vec::<String>::new());
    let wrongs = |last: &[&str]| history.wrongs_of("k", &words(last)).len();
    assert_eq!(wrongs(&["d", "x"]), 1, "nobody wrote x");
    assert_eq!(wrongs(&["c"]), 2, "d is lost, c is back");
    assert_eq!(wrongs(&[]), 3, "all are lost");
    assert_eq!(wrongs(&["d", "a"]), 1, "a is back");

    let sight = |own: usize, seen: &[&str]| Sight {
        client: 0,
        key: "k".to_owned(),
        words: words(seen),
        own: Some(history.acts[own].clone()),
    };
    let (good, behind) = ([sight(1, &["c"]), sight(1, &["d"])], [sight(1, &["a"]), sight(3, &["b"])]);
    let with = |sights: &[Sight]| {
        let mut history = history.clone();
        history.sights = sights.to_vec();
        history.wrong_sights().len()
    };
    assert_eq!(with(&good), 0);
    assert_eq!(with(&behind), 4, "what was written is not there, what was replaced is");

    let mut history = history.clone();
    history.act(act(None, &["d"], true));
    assert_eq!(history.wrongs_of("k", &words(&[])), Vec::<String>::new(), "all was deleted");
    assert_eq!(history.wrongs_of("k", &words(&["d"])).len(), 1, "and is back");
}
