//! Completion scripts for bash, zsh and fish, and the hidden command that they call.
//!
//! The scripts only pass the command line to the program, so they keep working after an upgrade.

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use clap::{Command, ValueEnum};

use crate::complete::{Answer, Candidate, CandidateSource, answer};
use crate::page::Page;

/// The hidden subcommand that the scripts call.
pub const COMPLETE_SUBCOMMAND: &str = "__complete";

/// A supported shell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Shell {
    /// GNU bash.
    Bash,
    /// zsh.
    Zsh,
    /// fish.
    Fish,
}

impl Shell {
    pub const ALL: [Self; 3] = [Self::Bash, Self::Zsh, Self::Fish];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Bash => "bash",
            Self::Zsh => "zsh",
            Self::Fish => "fish",
        }
    }

    /// The file name under which the shell looks for a program's completions.
    pub fn file_name(self, program: &str) -> String {
        match self {
            Self::Bash => format!("{program}.bash"),
            Self::Zsh => format!("_{program}"),
            Self::Fish => format!("{program}.fish"),
        }
    }

    /// The script for a program that understands [`COMPLETE_SUBCOMMAND`].
    pub fn script(self, program: &str) -> Page {
        let template = match self {
            Self::Bash => include_str!("bash"),
            Self::Zsh => include_str!("zsh"),
            Self::Fish => include_str!("fish"),
        };
        let function = program.replace('-', "_");
        let contents = template
            .replace("@PROGRAM@", program)
            .replace("@FUNCTION@", &function)
            .replace("@VERB@", COMPLETE_SUBCOMMAND);
        Page { name: self.file_name(program), contents }
    }
}

/// A completion request from a script.
#[derive(Debug, Clone, PartialEq, Eq)]
struct CompletionRequest {
    words: Vec<String>,
    partial: String,
    /// The leading bytes of the partial word that the shell treats as a separate word, and so does not
    /// replace.
    kept_bytes: usize,
    /// Whether the word is within quotes.
    is_quoted: bool,
}

/// Handles a completion request and prints the response, or returns `None` for any other command line.
/// Programs call this first, since the response bypasses their normal output.
pub fn serve(
    arguments: &[OsString],
    tree: impl FnOnce() -> Command,
    source: CandidateSource<'_>,
) -> Option<ExitCode> {
    if arguments.get(1)? != COMPLETE_SUBCOMMAND {
        return None;
    }
    let rest = arguments.iter().skip(2);
    let rest: Vec<String> = rest.map(|argument| argument.to_string_lossy().into_owned()).collect();
    let mut tree = tree();
    tree.build();
    let Some(answer) = respond(&tree, &rest, source) else { return Some(ExitCode::from(2)) };
    // If the shell has closed the pipe, fail silently.
    let written = std::io::stdout().write_all(answer.as_bytes());
    Some(if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Builds the response to a script. `arguments` are those after [`COMPLETE_SUBCOMMAND`]. Returns `None` if they are
/// malformed.
pub fn respond(tree: &Command, arguments: &[String], source: CandidateSource<'_>) -> Option<String> {
    let (shell, rest) = arguments.split_first()?;
    let shell = Shell::from_str(shell, false).ok()?;
    let request = match shell {
        Shell::Bash => {
            let [breaks, line] = rest else { return None };
            parse_bash_line(line, breaks, tree.get_name())
        }
        Shell::Zsh | Shell::Fish => {
            let (partial, words) = rest.split_last()?;
            CompletionRequest {
                words: words.to_vec(),
                partial: partial.clone(),
                kept_bytes: 0,
                is_quoted: false,
            }
        }
    };
    Some(match answer(tree, &request.words, &request.partial, source) {
        Answer::File(offset) => format!("file {offset}\n"),
        Answer::Folder(offset) => format!("folder {offset}\n"),
        Answer::Words(words) => {
            let lines = words.iter().map(|candidate| line_for(shell, candidate, &request));
            ["words\n".to_owned()].into_iter().chain(lines).collect()
        }
    })
}

fn line_for(shell: Shell, candidate: &Candidate, request: &CompletionRequest) -> String {
    let Candidate { word, about } = candidate;
    // Newlines and tabs are delimiters in the response.
    let word = word.replace(['\n', '\t'], " ");
    let about = about.replace(['\n', '\t'], " ");
    match shell {
        Shell::Bash => {
            let word = word.get(request.kept_bytes..).unwrap_or_default();
            if request.is_quoted { format!("{word}\n") } else { format!("{}\n", escaped(word)) }
        }
        Shell::Zsh => format!("{}:{about}\n", word.replace('\\', "\\\\").replace(':', "\\:")),
        Shell::Fish => format!("{word}\t{about}\n"),
    }
}

/// Escapes a word so that bash parses it as one.
fn escaped(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_=+./:@,%^".contains(c);
    word.chars().flat_map(|c| (!is_plain(c)).then_some('\\').into_iter().chain([c])).collect()
}

/// Splits the line up to the cursor into words, approximating bash's rules.
fn parse_bash_line(line: &str, breaks: &str, program: &str) -> CompletionRequest {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut kept_bytes = 0;
    let mut quote = None;
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (quote, character) {
            (Some(open), _) if character == open => quote = None,
            (Some('"') | None, '\\') => word.get_or_insert_default().extend(characters.next()),
            (None, '\'' | '"') => {
                quote = Some(character);
                // Bash treats the text before the quote as a separate word.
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
    // Skip variable assignments before the program name.
    let is_program = |word: &String| word.rsplit('/').next() == Some(program);
    if let Some(at) = words.iter().position(is_program) {
        words.drain(..at);
    }
    let partial = word.unwrap_or_default();
    let kept_bytes = kept_bytes.min(partial.len());
    CompletionRequest { words, partial, kept_bytes, is_quoted: quote.is_some() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BREAKS: &str = " \t\n\"'@><=;|&(:";

    fn request(line: &str) -> (Vec<String>, String, usize) {
        let CompletionRequest { words, partial, kept_bytes, .. } = parse_bash_line(line, BREAKS, "tool");
        (words, partial, kept_bytes)
    }

    #[test]
    fn splits_words_like_bash() {
        let read = |words: &[&str], partial: &str, kept| {
            (words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>(), partial.to_owned(), kept)
        };
        assert_eq!(request("tool get "), read(&["tool", "get"], "", 0));
        assert_eq!(request("tool get car"), read(&["tool", "get"], "car", 0));
        assert_eq!(request("tool get cart:4"), read(&["tool", "get"], "cart:4", 5));
        assert_eq!(request("tool --output=j"), read(&["tool"], "--output=j", 9));
        assert_eq!(
            request("ls | X=1 /usr/bin/tool get 'a b' c\\ d"),
            read(&["/usr/bin/tool", "get", "a b"], "c d", 0)
        );
        assert_eq!(request("tool get 'cart:4"), read(&["tool", "get"], "cart:4", 0));
    }

    #[test]
    fn response_uses_the_format_of_each_shell() {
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
    fn escapes_bash_metacharacters() {
        assert_eq!(escaped("cart:42"), "cart:42");
        assert_eq!(escaped("a b$c"), "a\\ b\\$c");
    }
}
