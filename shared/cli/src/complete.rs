//! Completes commands, options and values with the engine of `clap_complete`.
//!
//! The caller supplies dynamic values. Shell-specific code is in [`crate::script`].

use std::ffi::{OsStr, OsString};

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command, ValueHint};
use clap_complete::engine::{ArgValueCompleter, CompletionCandidate, complete};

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
}

impl CompletionContext<'_> {
    /// The last value given for an argument.
    pub fn given(&self, argument: &str) -> Option<&str> {
        self.given.iter().rev().find(|(known, _)| *known == argument).map(|(_, value)| *value)
    }
}

/// Supplies dynamic candidates. Returns `None` for arguments that it does not handle.
pub type CandidateSource<'k> = &'k mut dyn FnMut(&CompletionContext<'_>) -> Option<Vec<Candidate>>;

/// Completes the partial word `partial`. `words` are the preceding words, starting with the program name.
pub fn answer(tree: Command, words: &[String], partial: &str, source: CandidateSource<'_>) -> Answer {
    let mut tree = with_placeholders(tree.ignore_errors(true));
    let matches = tree.try_get_matches_from_mut(words).unwrap_or_default();
    let line = Line::of(&tree, &matches);
    let masked = words.iter().map(|word| line.masked(word)).chain([partial]).map(OsString::from).collect();
    let found = complete(&mut tree.clone(), masked, words.len(), None).unwrap_or_default();

    let is_option = partial.starts_with('-') && !words.iter().any(|word| word == "--");
    let mut candidates = Vec::new();
    let mut aliases = Vec::new();
    let mut options = Vec::new();
    let mut is_value_expected = false;
    for found in found.iter().filter(|found| !found.is_hide_set()) {
        let about = found.get_help().map_or_default(ToString::to_string);
        let about = about.lines().next().unwrap_or_default();
        let candidate = Candidate::new(found.get_value().to_string_lossy(), about);
        match found.get_id().and_then(|id| id.split_once("::")) {
            Some(("command", name)) if name.starts_with(partial) => {
                candidates.push(Candidate::new(name, about));
            }
            Some(("command", _)) => aliases.push(candidate),
            Some(("arg", id)) if line.may_add(id) => options.push(candidate),
            Some(("arg", _)) => {}
            // An option is being typed, so the cluster need not be asked.
            Some(("value", _)) if candidate.word.is_empty() && is_option => {}
            Some(("value", id)) if candidate.word.is_empty() && line.needs_equals(id) => {}
            Some(("value", id)) => {
                is_value_expected = true;
                match line.values(id, &candidate.word, partial, source) {
                    Some(Answer::Words(words)) => candidates.extend(words),
                    Some(path) if candidates.is_empty() => return path,
                    _ => {}
                }
            }
            _ => candidates.push(candidate),
        }
    }
    // Otherwise `decommission` would make `d` ambiguous, and options would bury the names.
    if candidates.is_empty() {
        candidates = aliases;
    }
    if !partial.is_empty() || candidates.is_empty() && !is_value_expected {
        candidates.extend(options);
    }
    Answer::Words(candidates)
}

/// Makes the engine return a placeholder for an argument without fixed values, since it tells its own
/// completers nothing about the rest of the line. The placeholder's word is what precedes the value, such as `--bucket=`.
fn with_placeholders(command: Command) -> Command {
    let with_placeholder = |argument: Arg| {
        if argument.get_value_parser().possible_values().is_some() {
            return argument;
        }
        let id = format!("value::{}", argument.get_id());
        argument.add(ArgValueCompleter::new(move |_: &OsStr| {
            vec![CompletionCandidate::new("").id(Some(id.clone()))]
        }))
    };
    command.mut_args(with_placeholder).mut_subcommands(with_placeholders)
}

/// What the preceding words select.
struct Line<'a> {
    command: &'a Command,
    path: Vec<&'a str>,
    given: Vec<(&'a str, &'a str)>,
}

impl<'a> Line<'a> {
    fn of(mut command: &'a Command, mut matches: &'a ArgMatches) -> Self {
        let mut path = Vec::new();
        while let Some((name, below)) = matches.subcommand()
            && let Some(child) = command.find_subcommand(name)
        {
            path.push(name);
            command = child;
            matches = below;
        }
        let mut given = Vec::new();
        for id in matches.ids().map(clap::Id::as_str) {
            if matches.value_source(id) == Some(ValueSource::CommandLine) {
                let values = matches.get_raw(id).into_iter().flatten();
                given.extend(values.filter_map(|value| Some((id, value.to_str()?))));
            }
        }
        Self { command, path, given }
    }

    /// Hides a value from the engine, which would take the `backup` in `--profile backup` for a command.
    fn masked<'w>(&self, word: &'w str) -> &'w str {
        let is_value = self.given.iter().any(|(_, value)| *value == word);
        if is_value && !self.path.contains(&word) { "_" } else { word }
    }

    fn argument(&self, id: &str) -> Option<&'a Arg> {
        self.command.get_arguments().find(|argument| argument.get_id() == id)
    }

    /// The engine expects an option's value in the next word even then.
    fn needs_equals(&self, id: &str) -> bool {
        self.argument(id).is_some_and(Arg::is_require_equals_set)
    }

    /// Whether an option was not given yet, or may be given again.
    fn may_add(&self, id: &str) -> bool {
        let action = self.argument(id).map(Arg::get_action);
        matches!(action, Some(ArgAction::Append | ArgAction::Count))
            || self.given.iter().all(|(given, _)| *given != id)
    }

    /// Completes the value that follows `prefix` in `word`. A value name such as `NODE|all` adds the literal `all`.
    fn values(&self, id: &str, prefix: &str, word: &str, source: CandidateSource<'_>) -> Option<Answer> {
        let argument = self.argument(id)?;
        let value_name = argument.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str());
        let mut alternatives = value_name.trim_end_matches(",...").split('|');
        let context = CompletionContext {
            path: self.path.clone(),
            argument: id,
            value: alternatives.next()?,
            given: self.given.clone(),
            partial: word.strip_prefix(prefix)?,
        };
        let mut values = match (source(&context), argument.get_value_hint()) {
            (Some(values), _) => values,
            (None, _) if context.value == "DIR" => return Some(Answer::Folder(prefix.len())),
            (None, ValueHint::AnyPath | ValueHint::FilePath) => return Some(Answer::File(prefix.len())),
            (None, _) => Vec::new(),
        };
        values.extend(alternatives.map(|word| Candidate::new(word, "")));
        let is_given = |value: &str| {
            self.given.contains(&(id, value)) || prefix.split(['=', ',']).any(|item| item == value)
        };
        values.retain(|value| value.word.starts_with(context.partial) && !is_given(&value.word));
        values.iter_mut().for_each(|value| value.word.insert_str(0, prefix));
        Some(Answer::Words(values))
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use clap::value_parser;

    use super::*;

    fn tree() -> Command {
        let profile = Arg::new("profile").long("profile").value_name("NAME").global(true);
        let output = Arg::new("output").short('o').long("output").value_parser(["json", "csv"]).global(true);
        let many = Arg::new("nodes").value_name("NODE").num_args(1..).required(true);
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
        Command::new("tool").args([profile, output]).subcommands([node, write, hidden])
    }

    /// Completes the end of `line`.
    fn at(line: &str) -> Answer {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let (partial, before) = words.split_last().unwrap();
        let mut source = |wanted: &CompletionContext<'_>| match wanted.value {
            "NODE" => {
                let of = wanted.given("profile").unwrap_or("here");
                Some([1, 2].map(|number| Candidate::new(format!("n{number}-{of}"), "a node")).to_vec())
            }
            "NAME" => Some(vec![Candidate::new("prod", ""), Candidate::new("test", "")]),
            _ => None,
        };
        answer(tree(), before, partial, &mut source)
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
        assert_eq!(words("tool "), ["node", "write", "help"]);
        assert_eq!(words("tool node j"), ["join"]);
        assert!(words("tool sec").is_empty(), "what is hidden is not offered");
    }

    #[test]
    fn aliases_complete_without_making_names_ambiguous() {
        assert_eq!(words("tool node "), ["join", "help"]);
        assert_eq!(words("tool node j"), ["join"]);
        assert_eq!(words("tool node a"), ["add"]);
        assert_eq!(words("tool node add --so"), ["--source"]);
        assert_eq!(words("tool node add --source "), ["n1-here", "n2-here", "all"]);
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
        assert!(words("tool node join -").contains(&"-0".to_owned()));
        assert_eq!(words("tool write --in"), ["--into"]);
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
        assert_eq!(words("tool node join "), ["n1-here", "n2-here"]);
        assert_eq!(words("tool --profile prod node join n1-prod "), ["n2-prod"]);
        assert_eq!(words("tool node join --profile=prod -- n1"), ["n1-prod"]);
        assert_eq!(
            words("tool node join -0ojson --watch n1-here "),
            ["n2-here"],
            "an optional value needs its ="
        );
    }

    #[test]
    fn a_value_may_have_the_name_of_a_command() {
        assert_eq!(words("tool --profile write node join n1"), ["n1-write"]);
    }

    #[test]
    fn an_optional_value_is_completed_and_may_be_omitted() {
        assert_eq!(words("tool write --demo "), ["tour"]);
        assert_eq!(words("tool write --demo --in"), ["--into"]);
        assert_eq!(words("tool write --demo --output j"), ["json"]);
    }

    #[test]
    fn completes_list_items_and_literal_alternatives() {
        assert_eq!(words("tool node join --lost a,b,n2"), ["a,b,n2-here"]);
        assert_eq!(words("tool node join --lost=n1-here,"), ["--lost=n1-here,n2-here"]);
        assert_eq!(words("tool node join --from "), ["n1-here", "n2-here", "all"]);
        assert_eq!(words("tool node join --from=a"), ["--from=all"]);
    }

    #[test]
    fn files_and_folders_are_left_to_the_shell() {
        assert_eq!(at("tool write a"), Answer::File(0));
        assert_eq!(at("tool write --into "), Answer::Folder(0));
        assert_eq!(at("tool write --into=a"), Answer::Folder(7));
        assert!(words("tool write a ").contains(&"--into".to_owned()));
    }
}
