//! Completion scripts for bash, zsh and fish, and the hidden command that they call.
//!
//! The scripts only pass the command line to the program, so they keep working after an upgrade.

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use clap::Command;

use crate::complete::{Answer, Candidate, Knows, answer, is_asked_for};
use crate::page::Page;

/// What the scripts call: no command of anybody's, and in no help.
pub const VERB: &str = "__complete";

/// A shell that is tried with every change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shell {
    /// GNU bash.
    Bash,
    /// zsh.
    Zsh,
    /// fish.
    Fish,
}

impl Shell {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Bash, Self::Zsh, Self::Fish];

    /// How it is called.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Bash => "bash",
            Self::Zsh => "zsh",
            Self::Fish => "fish",
        }
    }

    /// The shell of that name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|shell| shell.as_str() == name)
    }

    /// The name under which it looks for the completions of a program.
    pub fn file_name(self, program: &str) -> String {
        match self {
            Self::Bash => format!("{program}.bash"),
            Self::Zsh => format!("_{program}"),
            Self::Fish => format!("{program}.fish"),
        }
    }

    /// The script for a program that understands [`VERB`].
    pub fn script(self, program: &str) -> Page {
        let template = match self {
            Self::Bash => include_str!("script/bash"),
            Self::Zsh => include_str!("script/zsh"),
            Self::Fish => include_str!("script/fish"),
        };
        let function = program.replace('-', "_");
        let contents =
            template.replace("@PROGRAM@", program).replace("@FUNCTION@", &function).replace("@VERB@", VERB);
        Page { name: self.file_name(program), contents }
    }
}

/// What a script is told: what it has to complete, in the words of its shell.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Question {
    words: Vec<String>,
    begun: String,
    /// How many bytes of the word the shell regards as standing before it.
    kept_bytes: usize,
    /// Whether the word is within quotes.
    is_quoted: bool,
}

/// Answers a script, if it is one that has started this program with these arguments. What a script gets is no result of
/// anybody's; it is written here, so that a program has nothing to do but to ask first thing whether this is it.
pub fn serve(arguments: &[OsString], tree: impl FnOnce() -> Command, knows: Knows<'_>) -> Option<ExitCode> {
    if !is_asked_for(arguments) {
        return None;
    }
    let rest = arguments.iter().skip(2);
    let rest: Vec<String> = rest.map(|argument| argument.to_string_lossy().into_owned()).collect();
    let mut tree = tree();
    tree.build();
    let Some(answer) = respond(&tree, &rest, knows) else { return Some(ExitCode::from(2)) };
    // A shell that does not listen any more has no use for the rest.
    let written = std::io::stdout().write_all(answer.as_bytes());
    Some(if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Answers a script: `arguments` is all that stands behind [`VERB`]. `None`: no script asks so.
pub fn respond(tree: &Command, arguments: &[String], knows: Knows<'_>) -> Option<String> {
    let (shell, rest) = arguments.split_first()?;
    let shell = Shell::from_name(shell)?;
    let question = match shell {
        Shell::Bash => {
            let [breaks, line] = rest else { return None };
            of_line(line, breaks, tree.get_name())
        }
        Shell::Zsh | Shell::Fish => {
            let (begun, words) = rest.split_last()?;
            Question { words: words.to_vec(), begun: begun.clone(), kept_bytes: 0, is_quoted: false }
        }
    };
    Some(match answer(tree, &question.words, &question.begun, knows) {
        Answer::File(behind) => format!("file {behind}\n"),
        Answer::Folder(behind) => format!("folder {behind}\n"),
        Answer::Words(words) => {
            let lines = words.iter().map(|candidate| line_for(shell, candidate, &question));
            ["words\n".to_owned()].into_iter().chain(lines).collect()
        }
    })
}

fn line_for(shell: Shell, candidate: &Candidate, question: &Question) -> String {
    let Candidate { word, about } = candidate;
    // A line is a candidate: what is more than a line cannot be shown as one.
    let (word, about) = (word.replace(['\n', '\t'], " "), about.replace(['\n', '\t'], " "));
    match shell {
        Shell::Bash => {
            let word = word.get(question.kept_bytes..).unwrap_or_default();
            if question.is_quoted { format!("{word}\n") } else { format!("{}\n", escaped(word)) }
        }
        Shell::Zsh => format!("{}:{about}\n", word.replace('\\', "\\\\").replace(':', "\\:")),
        Shell::Fish => format!("{word}\t{about}\n"),
    }
}

/// As bash would read it as one word again.
fn escaped(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_=+./:@,%^".contains(c);
    word.chars().flat_map(|c| (!is_plain(c)).then_some('\\').into_iter().chain([c])).collect()
}

/// Reads a line up to the cursor as bash does, as far as that matters here.
fn of_line(line: &str, breaks: &str, program: &str) -> Question {
    let (mut words, mut word, mut kept_bytes, mut quote) = (Vec::new(), None::<String>, 0, None);
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (quote, character) {
            (Some(open), _) if character == open => quote = None,
            (Some('"') | None, '\\') => word.get_or_insert_default().extend(characters.next()),
            (None, '\'' | '"') => {
                quote = Some(character);
                // What stands before the quote is another word for bash.
                kept_bytes = word.get_or_insert_default().len();
            }
            (None, '|' | ';' | '&' | '\n') => {
                words.clear();
                word = None;
            }
            (None, _) if character.is_whitespace() => words.extend(word.take()),
            _ => {
                let word = word.get_or_insert_default();
                if word.is_empty() {
                    kept_bytes = 0;
                }
                word.push(character);
                if quote.is_none() && breaks.contains(character) {
                    kept_bytes = word.len();
                }
            }
        }
    }
    // Settings of the environment stand before the program.
    let is_program = |word: &String| word.rsplit('/').next() == Some(program);
    if let Some(at) = words.iter().position(is_program) {
        words.drain(..at);
    }
    let begun = word.unwrap_or_default();
    let kept_bytes = kept_bytes.min(begun.len());
    Question { words, begun, kept_bytes, is_quoted: quote.is_some() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BREAKS: &str = " \t\n\"'@><=;|&(:";

    fn question(line: &str) -> (Vec<String>, String, usize) {
        let Question { words, begun, kept_bytes, .. } = of_line(line, BREAKS, "tool");
        (words, begun, kept_bytes)
    }

    #[test]
    fn a_line_is_read_as_bash_reads_it() {
        let read = |words: &[&str], begun: &str, kept| {
            (words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>(), begun.to_owned(), kept)
        };
        assert_eq!(question("tool get "), read(&["tool", "get"], "", 0));
        assert_eq!(question("tool get car"), read(&["tool", "get"], "car", 0));
        assert_eq!(question("tool get cart:4"), read(&["tool", "get"], "cart:4", 5));
        assert_eq!(question("tool --output=j"), read(&["tool"], "--output=j", 9));
        assert_eq!(
            question("ls | X=1 /usr/bin/tool get 'a b' c\\ d"),
            read(&["/usr/bin/tool", "get", "a b"], "c d", 0)
        );
        assert_eq!(question("tool get 'cart:4"), read(&["tool", "get"], "cart:4", 0));
    }

    #[test]
    fn an_answer_is_in_the_words_of_the_shell() {
        let tree = Command::new("tool").subcommand(Command::new("get").about("Read: a key"));
        let ask = |arguments: &[&str]| {
            let arguments: Vec<String> = arguments.iter().map(|word| (*word).to_owned()).collect();
            respond(&tree, &arguments, &mut |_| None)
        };
        assert_eq!(ask(&["bash", BREAKS, "tool g"]).unwrap(), "words\nget\n");
        assert_eq!(ask(&["zsh", "tool", "g"]).unwrap(), "words\nget:Read: a key\n");
        assert_eq!(ask(&["fish", "tool", "g"]).unwrap(), "words\nget\tRead: a key\n");
        for wrong in [&[][..], &["csh", "tool", "g"], &["bash", "tool"], &["zsh"]] {
            assert_eq!(ask(wrong), None, "{wrong:?}");
        }
    }

    #[test]
    fn what_bash_would_read_otherwise_is_escaped() {
        assert_eq!(escaped("cart:42"), "cart:42");
        assert_eq!(escaped("a b$c"), "a\\ b\\$c");
    }
}
