//! Completes commands, options and values by prefix.
//!
//! The caller supplies dynamic values. Shell-specific code is in [`crate::script`].

use clap::{Arg, Command, ValueHint};

/// A completion candidate.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Candidate {
    /// The complete word, including the typed prefix.
    pub word: String,
    /// A one-line description, which may be empty.
    pub about: String,
}

impl Candidate {
    pub fn new(word: impl Into<String>, about: impl Into<String>) -> Self {
        Self { word: word.into(), about: about.into() }
    }
}

/// The result of a completion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Words(Vec<Candidate>),
    /// A file path that starts at this byte offset in the word. The shell completes it.
    File(usize),
    /// Like `File`, for a directory.
    Folder(usize),
}

/// The argument value being completed, and its context.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompletionContext<'a> {
    /// The subcommand path without the program name, such as `["node", "join"]`.
    pub path: Vec<&'a str>,
    /// The argument's id.
    pub argument: &'a str,
    /// The argument's value name, such as `NODE`.
    pub value: &'a str,
    /// The preceding options and positional arguments, with their values.
    pub given: Vec<(&'a str, &'a str)>,
    /// The part of the value typed so far.
    pub partial: &'a str,
    /// The preceding positional arguments or, for a list option, the preceding list items.
    pub before: Vec<&'a str>,
}

impl CompletionContext<'_> {
    /// The last value given for an argument.
    pub fn given(&self, argument: &str) -> Option<&str> {
        self.given.iter().rev().find(|(known, _)| *known == argument).map(|(_, value)| *value)
    }
}

/// Supplies dynamic candidates. Returns `None` for arguments that it does not handle.
pub type CandidateSource<'k> = &'k mut dyn FnMut(&CompletionContext<'_>) -> Option<Vec<Candidate>>;

/// The parser state after the words typed so far.
struct ParseState<'a> {
    command: &'a Command,
    path: Vec<&'a str>,
    given: Vec<(&'a str, &'a str)>,
    /// An option whose value comes next.
    pending: Option<&'a Arg>,
    before: Vec<&'a str>,
    only_positionals: bool,
}

/// Completes the partial word `partial`. `words` are the preceding words, starting with the program name.
pub fn answer(tree: &Command, words: &[String], partial: &str, source: CandidateSource<'_>) -> Answer {
    let mut state = ParseState {
        command: tree,
        path: Vec::new(),
        given: Vec::new(),
        pending: None,
        before: Vec::new(),
        only_positionals: false,
    };
    for word in words.iter().skip(1) {
        state.read(word);
    }
    let mut answer = state.answer(partial, source);
    if let Answer::Words(words) = &mut answer {
        words.retain(|candidate| candidate.word.starts_with(partial));
    }
    answer
}

impl<'a> ParseState<'a> {
    fn read(&mut self, word: &'a str) {
        if let Some(option) = self.pending.take().filter(|option| accepts(option, word)) {
            self.given.push((option.get_id().as_str(), word));
        } else if self.only_positionals {
            self.before.push(word);
        } else if word == "--" {
            self.only_positionals = true;
        } else if let Some(long) = word.strip_prefix("--") {
            self.read_long(long);
        } else if word.len() > 1 && word.starts_with('-') {
            self.read_shorts(word);
        } else if let Some(child) = self.command.find_subcommand(word) {
            self.command = child;
            self.path.push(child.get_name());
            self.before.clear();
        } else {
            self.before.push(word);
        }
    }

    fn read_long(&mut self, long: &'a str) {
        let (name, value) = long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value)));
        let option = self.option(|option| is_named(option, name));
        match (option, value) {
            (Some(option), Some(value)) => self.given.push((option.get_id().as_str(), value)),
            (Some(option), None) if takes_next_word(option) => self.pending = Some(option),
            _ => {}
        }
    }

    fn read_shorts(&mut self, word: &'a str) {
        if let Some((option, value)) = self.short_with_value(word) {
            if value.is_empty() {
                self.pending = Some(option);
            } else {
                self.given.push((option.get_id().as_str(), value.trim_start_matches('=')));
            }
        }
    }

    /// Finds the option that takes a value in a group of short options, such as `-0ojson`, and returns it
    /// with its value.
    fn short_with_value<'w>(&self, word: &'w str) -> Option<(&'a Arg, &'w str)> {
        word.char_indices().skip(1).find_map(|(at, short)| {
            let option = self.option(|option| option.get_short() == Some(short))?;
            let behind = word.get(at + short.len_utf8()..).unwrap_or_default();
            takes_next_word(option).then_some((option, behind))
        })
    }

    fn option(&self, predicate: impl Fn(&Arg) -> bool) -> Option<&'a Arg> {
        self.command.get_arguments().find(|option| predicate(option))
    }

    fn answer(&self, partial: &str, source: CandidateSource<'_>) -> Answer {
        if let Some(option) = self.pending.filter(|option| accepts(option, partial)) {
            return self.values(option, "", partial, source);
        }
        if self.only_positionals {
            return self.positional(partial, source).unwrap_or(Answer::Words(Vec::new()));
        }
        if let Some((name, value)) = partial.strip_prefix("--").and_then(|long| long.split_once('=')) {
            return match self.option(|option| is_named(option, name)) {
                Some(option) => self.values(option, &format!("--{name}="), value, source),
                None => Answer::Words(Vec::new()),
            };
        }
        if partial.starts_with('-') && partial != "-" {
            let shorts = Some(partial).filter(|partial| !partial.starts_with("--"));
            let given = shorts.and_then(|shorts| self.short_with_value(shorts));
            if let Some((option, value)) = given.filter(|(_, value)| !value.is_empty()) {
                let prefix = partial.strip_suffix(value).unwrap_or_default();
                return self.values(option, prefix, value, source);
            }
            return Answer::Words(self.options(partial));
        }
        if self.command.has_subcommands() && self.before.is_empty() {
            return Answer::Words(self.commands(partial));
        }
        match self.positional(partial, source) {
            Some(answer) => answer,
            None if partial.is_empty() => Answer::Words(self.options("--")),
            None => Answer::Words(Vec::new()),
        }
    }

    /// Aliases are offered only if no name matches, so that `ls` does not make `l` ambiguous.
    fn commands(&self, partial: &str) -> Vec<Candidate> {
        let shown = || self.command.get_subcommands().filter(|child| !child.is_hide_set());
        let with_aliases = !shown().any(|child| child.get_name().starts_with(partial));
        let candidates = shown().flat_map(|child| {
            let aliases = if with_aliases { child.get_visible_aliases().collect() } else { Vec::new() };
            let names = aliases.into_iter().chain([child.get_name()]);
            names.map(|name| Candidate::new(name, summary(child.get_about())))
        });
        candidates.collect()
    }

    /// Options that were not given yet, and those that may be given again.
    fn options(&self, partial: &str) -> Vec<Candidate> {
        let is_left = |option: &&Arg| {
            let is_given = self.given.iter().any(|(given, _)| *given == option.get_id().as_str());
            !option.is_hide_set() && !option.is_positional() && (!is_given || may_be_repeated(option))
        };
        let options = || self.command.get_arguments().filter(is_left);
        let long =
            options().flat_map(|option| long_names(option).map(move |long| (format!("--{long}"), option)));
        let short = options().filter_map(|option| Some((format!("-{}", option.get_short()?), option)));
        let wanted =
            if partial.starts_with("--") { long.collect::<Vec<_>>() } else { long.chain(short).collect() };
        wanted.into_iter().map(|(word, option)| Candidate::new(word, summary(option.get_help()))).collect()
    }

    /// Completes the next positional argument. Returns `None` if the command takes no more.
    fn positional(&self, partial: &str, source: CandidateSource<'_>) -> Option<Answer> {
        let positionals: Vec<&Arg> = self.command.get_positionals().collect();
        let here = positionals.get(self.before.len());
        let last = positionals.last().filter(|last| may_be_repeated(last));
        here.or(last).map(|argument| self.values(argument, "", partial, source))
    }

    /// Completes an argument's value. A value name such as `NODE,...` marks a list, whose last item is
    /// completed. One such as `NODE|all` adds the literal `all`.
    fn values(&self, argument: &Arg, prefix: &str, partial: &str, source: CandidateSource<'_>) -> Answer {
        let value_name = argument.get_value_names().unwrap_or_default();
        let value_name = value_name.first().map_or("", |name| name.as_str());
        let (value_name, is_list) =
            value_name.strip_suffix(",...").map_or((value_name, false), |one| (one, true));
        let comma = if is_list { partial.rfind(',') } else { None };
        let (listed, partial) = partial.split_at(comma.map_or(0, |comma| comma + 1));
        let prefix = format!("{prefix}{listed}");
        let mut value_name = value_name.split('|');
        let possible = argument.get_possible_values();
        let words = if possible.is_empty() {
            let ids = self.command.get_positionals().map(|positional| positional.get_id().as_str());
            let wanted = CompletionContext {
                path: self.path.clone(),
                argument: argument.get_id().as_str(),
                value: value_name.next().unwrap_or_default(),
                given: self.given.iter().copied().chain(ids.zip(self.before.iter().copied())).collect(),
                partial,
                before: if argument.is_positional() {
                    self.before.clone()
                } else {
                    listed.split_terminator(',').collect()
                },
            };
            let mut words = match (source(&wanted), argument.get_value_hint()) {
                (Some(words), _) => words,
                (None, _) if wanted.value == "DIR" => return Answer::Folder(prefix.len()),
                (None, ValueHint::AnyPath | ValueHint::FilePath) => return Answer::File(prefix.len()),
                (None, _) => Vec::new(),
            };
            words.extend(value_name.map(|word| Candidate::new(word, "")));
            words
        } else {
            let shown = possible.iter().filter(|value| !value.is_hide_set());
            shown.map(|value| Candidate::new(value.get_name(), summary(value.get_help()))).collect()
        };
        let whole =
            |candidate: Candidate| Candidate { word: format!("{prefix}{}", candidate.word), ..candidate };
        Answer::Words(words.into_iter().map(whole).collect())
    }
}

fn long_names(option: &Arg) -> impl Iterator<Item = &str> {
    option.get_long_and_visible_aliases().into_iter().flatten()
}

/// Hidden aliases are recognised, although they are not offered.
fn is_named(option: &Arg, name: &str) -> bool {
    option.get_long() == Some(name) || option.get_all_aliases().is_some_and(|all| all.contains(&name))
}

/// Whether an option takes the next word as its value. An option that requires `=` does not.
fn takes_next_word(option: &Arg) -> bool {
    option.get_action().takes_values() && !option.is_require_equals_set()
}

/// An optional value is omitted if another option follows.
fn accepts(option: &Arg, word: &str) -> bool {
    !word.starts_with('-') || option.get_num_args().is_none_or(|range| range.min_values() > 0)
}

fn may_be_repeated(argument: &Arg) -> bool {
    matches!(argument.get_action(), clap::ArgAction::Append | clap::ArgAction::Count)
        || argument.get_num_args().is_some_and(|range| range.max_values() > 1)
}

/// The first line of a help text.
fn summary(help: Option<&clap::builder::StyledStr>) -> String {
    let help = help.map_or_default(ToString::to_string);
    help.lines().next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use clap::{ArgAction, value_parser};

    use super::*;

    fn tree() -> Command {
        let profile = Arg::new("profile").long("profile").value_name("NAME").global(true);
        let output = Arg::new("output").short('o').long("output").value_parser(["json", "csv"]).global(true);
        let many = Arg::new("nodes").value_name("NODE").action(ArgAction::Append).required(true);
        let null = Arg::new("null").short('0').action(ArgAction::SetTrue);
        let watch =
            Arg::new("watch").long("watch").num_args(0..=1).require_equals(true).value_name("DURATION");
        let from = Arg::new("from").long("from").visible_alias("source").value_name("NODE|all");
        let lost = Arg::new("lost").long("lost").value_name("NODE,...").value_delimiter(',');
        let join = Command::new("join")
            .visible_aliases(["add", "jn"])
            .about("Let in")
            .args([many, null, watch, from, lost]);
        let file = Arg::new("file").value_name("FILE").value_parser(value_parser!(PathBuf));
        let dir = Arg::new("into").long("into").value_name("DIR").value_parser(value_parser!(PathBuf));
        let demo = Arg::new("demo").long("demo").num_args(0..=1).value_parser(["tour"]);
        let hidden = Command::new("secret").hide(true);
        let node = Command::new("node").about("Nodes").subcommand(join);
        let write = Command::new("write").about("Write\n\nand more").args([file, dir, demo]);
        let mut tree = Command::new("tool").args([profile, output]).subcommands([node, write, hidden]);
        tree.build();
        tree
    }

    /// Completes the end of `line`.
    fn at(line: &str) -> Answer {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let (partial, before) = words.split_last().unwrap();
        let mut source = |wanted: &CompletionContext<'_>| match wanted.value {
            "NODE" => {
                let of = wanted.given("profile").unwrap_or("here");
                let taken = wanted.before.len();
                Some(vec![Candidate::new(format!("n{taken}-{of}"), "a node")])
            }
            "NAME" => Some(vec![Candidate::new("prod", ""), Candidate::new("test", "")]),
            _ => None,
        };
        answer(&tree(), before, partial, &mut source)
    }

    fn words(line: &str) -> Vec<String> {
        match at(line) {
            Answer::Words(words) => words.into_iter().map(|candidate| candidate.word).collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn completes_subcommands_with_descriptions() {
        let write = Candidate::new("write", "Write");
        assert_eq!(at("tool w"), Answer::Words(vec![write]));
        assert_eq!(words("tool "), ["node", "write", "help"][..words("tool ").len()]);
        assert_eq!(words("tool node j"), ["join"]);
        assert!(words("tool sec").is_empty(), "what is hidden is not offered");
    }

    #[test]
    fn aliases_complete_without_making_names_ambiguous() {
        assert_eq!(words("tool node j"), ["join"]);
        assert_eq!(words("tool node a"), ["add"]);
        assert_eq!(words("tool node add --so"), ["--source"]);
        assert_eq!(words("tool node add --source "), ["n0-here", "all"]);
    }

    #[test]
    fn a_long_option_is_offered_however_much_of_it_is_typed() {
        for command in ["tool node join", "tool write"] {
            for option in words(&format!("{command} --")) {
                for typed in 3..=option.len() {
                    let line = format!("{command} {}", &option[..typed]);
                    assert!(words(&line).contains(&option), "{line}");
                }
            }
        }
    }

    #[test]
    fn options_complete_by_prefix_and_only_once() {
        assert_eq!(words("tool node join --pro"), ["--profile"]);
        assert_eq!(words("tool node join --profile x --pro"), [] as [String; 0]);
        assert_eq!(words("tool node join -"), ["n0-here"; 0]);
        assert_eq!(words("tool node join -0"), ["-0"]);
    }

    #[test]
    fn completes_option_and_positional_values() {
        for line in ["tool -o ", "tool node join x --output "] {
            assert_eq!(words(line), ["json", "csv"], "{line}");
        }
        assert_eq!(words("tool --output=c"), ["--output=csv"]);
        assert_eq!(words("tool -oc"), ["-ocsv"]);
        assert_eq!(words("tool --profile "), ["prod", "test"]);
        assert_eq!(words("tool --profile=t"), ["--profile=test"]);
        assert_eq!(words("tool node join "), ["n0-here"]);
        assert_eq!(words("tool --profile prod node join x "), ["n1-prod"]);
        assert_eq!(words("tool node join --profile=prod -- "), ["n0-prod"]);
        assert_eq!(words("tool node join -0ojson --watch x "), ["n1-here"], "an optional value needs its =");
    }

    #[test]
    fn an_optional_value_is_completed_and_may_be_omitted() {
        assert_eq!(words("tool write --demo "), ["tour"]);
        assert_eq!(words("tool write --demo --in"), ["--into"]);
        assert_eq!(words("tool write --demo --output j"), ["json"]);
    }

    #[test]
    fn completes_list_items_and_literal_alternatives() {
        assert_eq!(words("tool node join --lost "), ["n0-here"]);
        assert_eq!(words("tool node join --lost a,b,n"), ["a,b,n2-here"]);
        assert_eq!(words("tool node join --lost=a,"), ["--lost=a,n1-here"]);
        assert_eq!(words("tool node join --from "), ["n0-here", "all"]);
        assert_eq!(words("tool node join --from=a"), ["--from=all"]);
    }

    #[test]
    fn files_and_folders_are_left_to_the_shell() {
        assert_eq!(at("tool write a"), Answer::File(0));
        assert_eq!(at("tool write --into "), Answer::Folder(0));
        assert_eq!(at("tool write --into=a"), Answer::Folder(7));
        assert_eq!(words("tool write a "), words("tool write a --"));
    }
}
