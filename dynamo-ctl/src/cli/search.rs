//! Finds the commands and flags whose help has a word.

use std::cmp::Reverse;

use clap::{Arg, Command};

/// A word that this many descriptions use counts only where it is a topic.
const COMMON_FROM: usize = 5;

/// A word is a topic of a command whose help uses it this often.
const TOPIC_FROM: usize = 3;

/// A shorter stem occurs within unrelated words.
const PART_MIN: usize = 5;

const SUFFIXES: [&str; 11] = ["ations", "ation", "ions", "ion", "ing", "ies", "ed", "es", "e", "s", "y"];

/// Where the help has a word. Only the best place counts, among all commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Summary,
    FlagName,
    Description,
}

/// A command whose help has the word.
#[derive(Debug)]
pub(super) struct Hit {
    /// Such as `bucket set`.
    pub(super) path: String,
    /// The flag that has the word, if the summary does not.
    pub(super) flag: Option<String>,
    /// The summary of that flag, or else of the command.
    pub(super) summary: String,
    place: Place,
    mentions: usize,
}

impl Hit {
    pub(super) fn is_in_summary(&self) -> bool {
        self.place == Place::Summary
    }
}

/// A word to search for.
pub(super) struct Term {
    word: String,
    stem: String,
}

impl Term {
    pub(super) fn new(typed: &str) -> Self {
        let word = typed.to_lowercase().replace(['-', '_'], "");
        Self { stem: stem(&word).to_owned(), word }
    }

    /// How often a text has the word in any form. `balance` also finds `rebalancing`, and `heatmap` finds `heat map`.
    pub(super) fn mentions(&self, text: &str) -> usize {
        let is_part =
            |other: &str| other.starts_with(&self.stem) || other.strip_prefix("re") == Some(&self.stem);
        let is_form = |other: &str| other == self.stem || (self.stem.len() >= PART_MIN && is_part(other));
        if self.word.len() <= 2 {
            return 0;
        }
        let words = words(text);
        let compounds = words.windows(2).filter(|pair| pair.concat() == self.word);
        compounds.count() + words.iter().filter(|other| is_form(stem(other))).count()
    }

    /// The best hits among these commands, each with its path. Those that use the word most come first.
    pub(super) fn search(&self, commands: &[(String, &Command)]) -> Vec<Hit> {
        let mut hits: Vec<Hit> =
            commands.iter().filter_map(|(path, command)| self.hit(path, command)).collect();
        let best = hits.iter().map(|hit| hit.place).min();
        hits.retain(|hit| Some(hit.place) == best);
        if best != Some(Place::Summary) && hits.len() >= COMMON_FROM {
            hits.retain(|hit| hit.mentions >= TOPIC_FROM);
        }
        hits.sort_by_key(|hit| Reverse(hit.mentions));
        let paths: Vec<String> = hits.iter().map(|hit| hit.path.clone()).collect();
        // A group adds nothing to its own commands.
        hits.retain(|hit| !paths.iter().any(|path| path.starts_with(&format!("{} ", hit.path))));
        hits
    }

    fn hit(&self, path: &str, command: &Command) -> Option<Hit> {
        let mentions = self.mentions(&whole_help(command));
        let (place, flag) = if self.mentions(&format!("{} {}", command.get_name(), about(command))) > 0 {
            (Place::Summary, None)
        } else if let Some(flag) = flags(command).find(|flag| self.mentions(long(flag)) > 0) {
            (Place::FlagName, Some(flag))
        } else if mentions > 0 {
            (Place::Description, flags(command).find(|flag| self.mentions(&help(flag)) > 0))
        } else {
            return None;
        };
        Some(Hit {
            path: path.to_owned(),
            flag: flag.map(|flag| format!("--{}", long(flag))),
            summary: flag.map_or_else(|| about(command), summary),
            place,
            mentions,
        })
    }
}

/// The words of a text. One with hyphens counts both whole and in parts.
fn words(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    for word in text.to_lowercase().split(|one: char| !one.is_alphanumeric() && one != '-') {
        let parts: Vec<&str> = word.split('-').filter(|part| !part.is_empty()).collect();
        if parts.len() > 1 {
            all.push(parts.concat());
        }
        all.extend(parts.into_iter().map(str::to_owned));
    }
    all
}

fn stem(word: &str) -> &str {
    SUFFIXES
        .iter()
        .filter_map(|suffix| word.strip_suffix(suffix))
        .find(|stem| stem.len() >= 3)
        .unwrap_or(word)
}

fn whole_help(command: &Command) -> String {
    let description = command.get_long_about().map_or_else(|| about(command), ToString::to_string);
    let flags = flags(command).map(|flag| format!("{} {}", long(flag), help(flag)));
    [command.get_name().to_owned(), description].into_iter().chain(flags).collect::<Vec<_>>().join(" ")
}

fn about(command: &Command) -> String {
    command.get_about().map_or_default(ToString::to_string)
}

/// The command's own flags.
pub(super) fn flags(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_own = |flag: &&Arg| !flag.is_global_set() && !flag.is_hide_set() && !flag.is_hide_short_help_set();
    command.get_arguments().filter(is_own).filter(|flag| flag.get_long().is_some_and(|long| long != "help"))
}

pub(super) fn long(flag: &Arg) -> &str {
    flag.get_long().unwrap_or_default()
}

pub(super) fn help(flag: &Arg) -> String {
    flag.get_help().map_or_default(ToString::to_string)
}

/// The start of a flag's help.
pub(super) fn summary(flag: &Arg) -> String {
    let help = help(flag);
    [". ", "; ", " ["]
        .iter()
        .fold(help.as_str(), |text, end| text.split(end).next().unwrap_or(text))
        .to_owned()
}
