//! "Did you mean" suggestions.

use dynamo_types::id::Name;

/// Up to three names that resemble `typed`, the closest first. The edit distance may be up to a third of its
/// length.
pub fn near<'a>(typed: &str, known: impl IntoIterator<Item = &'a Name>) -> Vec<Name> {
    nearest(typed, known, |name| name.as_str()).into_iter().cloned().collect()
}

/// Like [`near`], for arbitrary strings.
pub fn near_text(typed: &str, known: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut near = nearest(typed, known, String::as_str);
    near.dedup();
    near
}

fn nearest<T: Ord>(typed: &str, known: impl IntoIterator<Item = T>, text: impl Fn(&T) -> &str) -> Vec<T> {
    let distance_max = (typed.chars().count() / 3).max(1);
    let mut found: Vec<(usize, T)> = known
        .into_iter()
        .map(|known| (strsim::levenshtein(typed, text(&known)), known))
        .filter(|(distance, _)| *distance <= distance_max)
        .collect();
    found.sort();
    found.into_iter().take(3).map(|(_, known)| known).collect()
}

/// Suggests a name that resembles `taken` and is not in `known`.
pub fn free_name(taken: &Name, known: &[&Name]) -> Name {
    // Leave room for the suffix within the limit of 63 characters.
    let stem: String = taken.as_str().chars().take(50).collect();
    let names = ('b'..='z').map(String::from).chain((2_u32..).map(|number| format!("-{number}")));
    let mut free = names.filter_map(|end| format!("{stem}{end}").parse::<Name>().ok());
    free.find(|name| !known.contains(&name)).expect("there are more names than nodes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_name_resembles_the_taken_name() {
        let known: Vec<Name> = ["node-3", "node-3b"].map(|name| name.parse().unwrap()).into();
        assert_eq!(free_name(&known[0], &[&known[0], &known[1]]).as_str(), "node-3c");
        let long: Name = "n".repeat(63).parse().unwrap();
        assert_eq!(free_name(&long, &[&long]).as_str().len(), 51);
    }

    #[test]
    fn suggests_only_similar_names_closest_first() {
        let known: Vec<Name> = ["sessions", "session", "default"].map(|name| name.parse().unwrap()).into();
        let found = near("sesions", &known);
        assert_eq!(found.iter().map(Name::as_str).collect::<Vec<_>>(), ["sessions", "session"]);
        assert_eq!(near("carts", &known), []);
    }
}
