//! Completion scripts for bash, zsh and fish, and the hidden command that they call.
//!
//! The scripts only pass the command line to the program, so they keep working after an upgrade. Those of
//! `clap_complete` would not do: in bash they insert a key such as `$(reboot)` unquoted, and split `cart:42` in two.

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
    /// The quote that is still open.
    quote: Option<char>,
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
    let Some(answer) = respond(tree(), &rest, source) else { return Some(ExitCode::from(2)) };
    // If the shell has closed the pipe, fail silently.
    let written = std::io::stdout().write_all(answer.as_bytes());
    Some(if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Builds the response to a script. `arguments` are those after [`COMPLETE_SUBCOMMAND`]. Returns `None` if they are
/// malformed.
fn respond(tree: Command, arguments: &[String], source: CandidateSource<'_>) -> Option<String> {
    let (shell, rest) = arguments.split_first()?;
    let shell = Shell::from_str(shell, false).ok()?;
    let request = match shell {
        Shell::Bash => {
            let [breaks, line] = rest else { return None };
            parse_bash_line(line, breaks, tree.get_name())
        }
        Shell::Zsh | Shell::Fish => {
            let (partial, words) = rest.split_last()?;
            // Fish passes the partial word as it was typed, with its quotes and backslashes.
            let partial =
                if shell == Shell::Fish { parse_bash_line(partial, "", "").partial } else { partial.clone() };
            CompletionRequest { words: words.to_vec(), partial, kept_bytes: 0, quote: None }
        }
    };
    Some(match answer(tree, &request.words, &request.partial, source) {
        Answer::File(offset) => format!("file {offset}\n"),
        Answer::Folder(offset) => format!("folder {offset}\n"),
        Answer::Words(words) => {
            // Newlines and tabs are delimiters in the response, and a terminal obeys other control characters.
            let printable = words.iter().filter(|candidate| !candidate.word.contains(char::is_control));
            let lines = printable.map(|candidate| line_for(shell, candidate, &request));
            ["words\n".to_owned()].into_iter().chain(lines).collect()
        }
    })
}

fn line_for(shell: Shell, candidate: &Candidate, request: &CompletionRequest) -> String {
    let Candidate { word, about } = candidate;
    let about = about.replace(char::is_control, " ");
    match shell {
        Shell::Bash => {
            let word = word.get(request.kept_bytes..).unwrap_or_default();
            format!("{}\n", request.quote.map_or_else(|| escaped(word), |quote| within(quote, word)))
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

/// Escapes a word that follows an opening quote.
fn within(quote: char, word: &str) -> String {
    let mut text = String::new();
    for character in word.chars() {
        match (quote, character) {
            ('\'', '\'') | ('"', '!') => text.extend([quote, '\\', character, quote]),
            ('"', '"' | '$' | '`' | '\\') => text.extend(['\\', character]),
            _ => text.push(character),
        }
    }
    // Readline takes a quote at either end for the opening or closing one.
    if text.starts_with(quote) {
        text.insert(0, quote);
    }
    if text.ends_with(quote) {
        text.push(quote);
    }
    text
}

/// Splits the line up to the cursor into words, approximating bash's rules.
fn parse_bash_line(line: &str, breaks: &str, program: &str) -> CompletionRequest {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut after_break = 0;
    let mut after_quote = 0;
    let mut quote = None;
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        if word.is_none() {
            after_break = 0;
        }
        match (quote, character) {
            (Some(open), _) if character == open => quote = None,
            (Some('"') | None, '\\') => word.get_or_insert_default().extend(characters.next()),
            (None, '\'' | '"') => {
                quote = Some(character);
                after_quote = word.get_or_insert_default().len();
            }
            (None, '|' | ';' | '&' | '\n') => {
                words.clear();
                word = None;
            }
            (None, ' ' | '\t') => words.extend(word.take()),
            _ => {
                let word = word.get_or_insert_default();
                word.push(character);
                if quote.is_none() && breaks.contains(character) {
                    // An `@` starts the next word instead of ending this one.
                    after_break = word.len() - usize::from(character == '@');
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
    // Bash treats the text before an open quote as a separate word.
    let kept_bytes = if quote.is_some() { after_quote } else { after_break.min(partial.len()) };
    CompletionRequest { words, partial, kept_bytes, quote }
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
        assert_eq!(request("tool get ann@ex"), read(&["tool", "get"], "ann@ex", 3));
        assert_eq!(request("tool get a:b \\$cd"), read(&["tool", "get", "a:b"], "$cd", 0));
        assert_eq!(request("tool get a' b'c"), read(&["tool", "get"], "a bc", 0));
    }

    #[test]
    fn response_uses_the_format_of_each_shell() {
        let tree = Command::new("tool").subcommand(Command::new("get").about("Read: a key"));
        let ask = |arguments: &[&str]| {
            let arguments: Vec<String> = arguments.iter().map(|word| (*word).to_owned()).collect();
            respond(tree.clone(), &arguments, &mut |_| None)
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
        assert_eq!(within('"', "$(a)`b`!c"), r#"\$(a)\`b\`"\!"c"#);
        assert_eq!(within('\'', "it's $a"), r"it'\''s $a");
        assert_eq!(within('\'', "'a'"), r"''\''a'\'''");
    }

    #[test]
    fn fish_completes_an_escaped_word_and_never_a_control_character() {
        let tree = Command::new("tool").arg(clap::Arg::new("key"));
        let arguments = ["fish", "tool", r"a\ "].map(str::to_owned);
        let keys = ["a b", "a \n", "a \x1b[2J"].map(|key| Candidate::new(key, "x\x1by"));
        assert_eq!(respond(tree, &arguments, &mut |_| Some(keys.to_vec())).unwrap(), "words\na b\tx y\n");
    }
}
