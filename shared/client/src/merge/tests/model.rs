//! Random histories of a document that is a set of numbered cells.

use std::collections::BTreeMap;

use serde_json::json;

use super::*;

const SEEDS: u64 = 400;
const CELLS: usize = 18;

struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }
}

/// Each edit writes a number that no other does, or removes a cell.
type Cells = BTreeMap<usize, usize>;

/// A cell is an item of the cart, a field of one of its addresses, or a field of the cart.
fn as_json(cells: &Cells) -> String {
    let mut cart = json!({"items": [], "addresses": [{"id": 0}, {"id": 1}]});
    for (cell, number) in cells {
        match cell % 3 {
            0 => {
                cart["items"].as_array_mut().unwrap().push(json!({"sku": format!("s{cell}"), "qty": number}));
            }
            1 => cart["addresses"][cell % 2][format!("f{cell}")] = json!(format!("v{number}")),
            _ => cart[format!("f{cell}")] = json!([number, 0]),
        }
    }
    cart.to_string()
}

/// A cell is a line under its heading.
fn as_text(cells: &Cells) -> String {
    let line = |cell| cells.get(&cell).map_or_default(|number| format!("{cell} is {number}\n"));
    (0..CELLS).flat_map(|cell| [format!("# {cell}\n"), line(cell)]).collect()
}

/// Ignores the order of fields and items, which concurrent additions leave open.
fn contents(text: &str) -> serde_json::Value {
    let Ok(mut cart) = serde_json::from_str::<serde_json::Value>(text) else { return text.into() };
    cart["items"].as_array_mut().unwrap().sort_by_key(|item| item["sku"].to_string());
    cart
}

/// A tree of versions, whose leaves are the siblings.
struct History {
    /// Each version's cells, and the versions that it descends from, ending with itself.
    versions: Vec<(Cells, Vec<usize>)>,
    /// The result of all edits.
    expected: Cells,
}

impl History {
    /// A writer edits a cell only if it has seen all earlier edits of that cell.
    fn of_independent_edits(random: &mut Random) -> Self {
        let first: Cells = (0..CELLS).filter(|_| random.below(3) > 0).map(|cell| (cell, 0)).collect();
        let mut history = Self { versions: vec![(first.clone(), vec![0])], expected: first };
        let mut last_editors = [0; CELLS];
        for version in 1..3 + random.below(9) {
            let parent = if version <= 2 { 0 } else { random.below(version) };
            let (mut cells, mut line) = history.versions[parent].clone();
            line.push(version);
            for _ in 0..random.below(5) {
                let cell = random.below(CELLS);
                if line.contains(&last_editors[cell]) {
                    last_editors[cell] = version;
                    let is_removal = random.below(2) == 0;
                    for cells in [&mut cells, &mut history.expected] {
                        _ = if is_removal { cells.remove(&cell) } else { cells.insert(cell, version) };
                    }
                }
            }
            history.versions.push((cells, line));
        }
        history
    }

    fn shuffled_leaves(&self, random: &mut Random) -> Vec<usize> {
        let is_leaf =
            |version: &usize| self.versions.iter().filter(|(_, line)| line.contains(version)).count() == 1;
        let mut leaves: Vec<_> = (0..self.versions.len()).filter(is_leaf).collect();
        leaves.sort_by_cached_key(|_| random.below(1_000));
        leaves
    }

    fn merge(&self, leaves: &[usize], encode: fn(&Cells) -> String) -> Merge {
        let mut pairs = BTreeMap::<usize, Vec<_>>::new();
        for (low, high) in (0..leaves.len()).flat_map(|high| (0..high).map(move |low| (low, high))) {
            let [one, other] = [low, high].map(|sibling| &self.versions[leaves[sibling]].1);
            let newest = one.iter().rfind(|version| other.contains(version)).unwrap();
            pairs.entry(*newest).or_default().push((low, high));
        }
        let text = |version: &usize| encode(&self.versions[*version].0);
        let ancestors = pairs.iter().map(|(version, pairs)| ancestor(&text(version), *version as u64, pairs));
        let values: Vec<_> = leaves.iter().map(text).collect();
        let values: Vec<_> = values.iter().map(String::as_str).collect();
        Merge::new(&siblings(&values), &Vec::from_iter(ancestors), &[])
    }
}

#[test]
fn independent_edits_all_survive_in_any_order_of_the_siblings() {
    for seed in 0..SEEDS {
        let random = &mut Random(seed);
        let history = History::of_independent_edits(random);
        for encode in [as_json, as_text] {
            let [one, other] = [(); 2].map(|()| history.merge(&history.shuffled_leaves(random), encode));
            assert_eq!(contents(&outcome(&one)), contents(&encode(&history.expected)), "seed {seed}");
            assert_eq!(outcome(&one), outcome(&other), "seed {seed}");
            let draft = one.draft(7, |_| String::new()).unwrap();
            assert_eq!(Some(one.value_of_draft(draft.as_bytes())), one.value().unwrap(), "seed {seed}");
        }
    }
}

#[test]
fn overlapping_edits_are_never_decided() {
    for seed in 0..SEEDS {
        let random = &mut Random(seed);
        let mut history = History::of_independent_edits(random);
        let leaves = history.shuffled_leaves(random);
        let cell = random.below(CELLS);
        history.versions[leaves[0]].0.insert(cell, 100);
        history.versions[leaves[1]].0.insert(cell, 101);
        if random.below(2) == 0 && history.versions.iter().all(|(cells, _)| cells.contains_key(&cell)) {
            history.versions[leaves[1]].0.remove(&cell);
        }
        for encode in [as_json, as_text] {
            let mut merge = history.merge(&leaves, encode);
            let undecided: Vec<_> = merge.undecided().map(|(index, _)| index).collect();
            assert_eq!(undecided.len(), 1, "seed {seed}: {}", outcome(&merge));
            merge.decide(undecided[0], Choice::Sibling(0)).unwrap();
            history.expected.insert(cell, 100);
            assert_eq!(contents(&outcome(&merge)), contents(&encode(&history.expected)), "seed {seed}");
        }
    }
}
