//! "Did you mean" suggestions.

use crate::id::Name;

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_only_similar_names_closest_first() {
        let known: Vec<Name> = ["sessions", "session", "default"].map(|name| name.parse().unwrap()).into();
        let found = near("sesions", &known);
        assert_eq!(found.iter().map(Name::as_str).collect::<Vec<_>>(), ["sessions", "session"]);
        assert_eq!(near("carts", &known), []);
    }
}
