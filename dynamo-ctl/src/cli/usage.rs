//! Parses the command line, and reports what the parser cannot accept.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::builder::Styles;
use clap::error::{ContextValue, ErrorKind};
use clap::{ArgMatches, ColorChoice};
use dynamo_cli::environment;

use super::{command_for, tips};
use crate::exit::Exit;
use crate::output::{self, Colour, Format, Output};
use crate::problem::Problem;
use crate::text::preview;

/// The most characters of an invalid argument that an error message quotes.
const ARGUMENT_SHOWN_MAX: usize = 100;

/// Only help has styles. So any escape sequence in an error comes from the arguments, and can be escaped.
pub(crate) fn parse(arguments: &[OsString]) -> Result<ArgMatches, clap::Error> {
    match environment::matches(|| command_for(arguments).styles(Styles::plain()), arguments) {
        Err(error) if is_help(&error) => {
            let colour = match value_of(arguments, "--color", None) {
                Some("never") => ColorChoice::Never,
                Some("always") => ColorChoice::Always,
                _ => ColorChoice::Auto,
            };
            environment::matches(|| command_for(arguments).color(colour), arguments)
        }
        parsed => parsed.map_err(|error| tips::with_tip(arguments, error)),
    }
}

fn is_help(error: &clap::Error) -> bool {
    !error.use_stderr() || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
}

/// Prints a parser error. `--help` and `--version` succeed, and anything else is a usage error.
pub(crate) fn report(arguments: &[OsString], error: &clap::Error) -> ExitCode {
    if !error.use_stderr() {
        return match output::print_help(error) {
            Ok(()) => Exit::Ok.code().into(),
            Err(_) => Exit::Other.code().into(),
        };
    }
    let is_json = requests_json(arguments, std::env::var("DYNAMO_OUTPUT").ok().as_deref());
    let mut output = Output::of_process(is_json.then_some(Format::Json), Colour::Never, false);
    if is_help(error) && !is_json {
        drop(output::print_help(error));
        return Exit::Usage.code().into();
    }
    let rendered = error.render();
    let message = if is_help(error) { rendered.to_string() } else { rendered.ansi().to_string() };
    let shown = with_previews(&message, error);
    if is_json || shown != message {
        output.problem(&problem(&shown));
    } else {
        output.eprint(&message.lines().map(str::to_owned).collect::<Vec<_>>());
    }
    Exit::Usage.code().into()
}

/// Escapes the arguments that a message quotes, and truncates long ones, so that the reason stays visible.
fn with_previews(message: &str, error: &clap::Error) -> String {
    error.context().fold(message.to_owned(), |message, (_, value)| match value {
        ContextValue::String(word) => message.replace(word, &preview(word.as_bytes(), ARGUMENT_SHOWN_MAX)),
        _ => message,
    })
}

/// Converts a parser message: its first paragraph becomes the error, and its tips the hint.
fn problem(message: &str) -> Problem {
    let mut lines = message.lines().map(str::trim);
    let error: Vec<&str> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
    let tips: Vec<&str> = lines.filter_map(|line| line.strip_prefix("tip: ")).collect();
    let hint = if tips.is_empty() { "see --help".to_owned() } else { tips.join("; ") };
    Problem::usage(error.join(" ").trim_start_matches("error: ")).with_hint(hint)
}

/// Without `-o`, the format from the environment applies.
fn requests_json(arguments: &[OsString], from_environment: Option<&str>) -> bool {
    matches!(value_of(arguments, "--output", Some("-o")).or(from_environment), Some("json" | "jsonl"))
}

/// The last value of an option, in a command line that could not be parsed.
fn value_of<'a>(arguments: &'a [OsString], long: &str, short: Option<&str>) -> Option<&'a str> {
    let mut texts = arguments.iter().filter_map(|argument| argument.to_str());
    let mut last = None;
    while let Some(text) = texts.next() {
        let value = if text == long || Some(text) == short {
            texts.next()
        } else {
            text.strip_prefix(long)
                .and_then(|rest| rest.strip_prefix('='))
                .or_else(|| text.strip_prefix(short?))
        };
        last = value.or(last);
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn long_arguments_are_truncated_in_errors() {
        for start in ["keys --bucket ", "", "keys --"] {
            let error = parse(&words(&format!("dynamo-ctl {start}{}", "x".repeat(100_000)))).unwrap_err();
            let message = with_previews(&error.to_string(), &error);
            assert!(message.contains("xxx…") && message.len() < 1000, "{message}");
        }
        let short = parse(&words("dynamo-ctl keys --bucket -")).unwrap_err();
        assert_eq!(with_previews(&short.to_string(), &short), short.to_string());
    }

    #[test]
    fn detects_json_output_in_an_invalid_command_line() {
        let asks = |line: &str, set: Option<&str>| requests_json(&words(line), set);
        for line in ["x -o json", "x statsu -ojson", "x --output=jsonl", "x --output json"] {
            assert!(asks(line, None), "{line}");
        }
        for line in ["x", "x -o", "x -o table", "x json"] {
            assert!(!asks(line, None), "{line}");
        }
        assert!(asks("x statsu", Some("json")) && !asks("x statsu -o table", Some("json")));
    }

    #[test]
    fn usage_errors_keep_the_full_message_and_tip() {
        let reported = |line: &str| problem(&parse(&words(line)).unwrap_err().to_string());
        let missing = reported("dynamo-ctl put k");
        assert_eq!(missing.error, "the following required arguments were not provided: <VALUE>");
        assert_eq!(missing.hint.unwrap(), "see --help");
        let unknown = reported("dynamo-ctl statsu");
        assert!(unknown.error.contains("'statsu'"), "{unknown:?}");
        assert_eq!(unknown.hint.unwrap(), "did you mean `dynamo-ctl status`?");
    }
}
