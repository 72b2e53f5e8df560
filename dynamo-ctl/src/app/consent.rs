//! Announces changes, and has them confirmed by a prompt on a terminal or by a flag. An empty answer never confirms.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal};

use clap::Args;
use dynamo_types::id::Name;
use dynamo_types::key::Key;

use crate::exit::Exit;
use crate::output::Output;
use crate::problem::Problem;
use crate::stdio;
use crate::text::preview;

const UNANNOUNCED: &str = "a command must announce its effect before it asks for confirmation";

/// Shows what a command is about to do, and to which cluster. It precedes any prompt, and `--yes` does not hide it.
///
/// `effect` continues the sentence "this will", as in "delete 3 keys from bucket carts".
pub fn announce(output: &mut Output, cluster: impl Display, effect: &str) {
    output.eprint(&[format!("cluster {cluster}: this will {effect}")]);
    output.has_announced = true;
}

/// Like [`announce`], for the one key that the command names. Scripts run such commands in loops, so only a terminal shows it.
pub fn announce_key(output: &mut Output, cluster: &Name, action: &str, bucket: &Name, key: &Key) {
    if output.is_interactive {
        announce(output, cluster, &format!("{action} `{}` in bucket {bucket}", preview(key.as_bytes(), 80)));
    }
}

/// Confirmation of a destructive command.
#[derive(Debug, Args)]
pub struct Confirm {
    /// Confirm with the name of the target, instead of typing it at a prompt.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<Name>,
}

impl Confirm {
    /// Succeeds if the name is given with `--confirm` or typed at a prompt.
    pub async fn wait(&self, output: &mut Output, target: &Name) -> Result<(), Problem> {
        debug_assert!(output.has_announced, "{UNANNOUNCED}");
        if let Some(given) = &self.confirm {
            return matches(given.as_str(), target);
        }
        if !output.is_interactive {
            return Err(no_terminal().with_hint(format!("pass --confirm={target} to confirm")));
        }
        output.ask(&format!("type {target} to confirm:"));
        matches(&stdio::line().await?, target)
    }
}

/// Succeeds if the user passed `--yes` or answers yes at a prompt.
pub async fn confirm_or_prompt(output: &mut Output, assume_yes: bool, question: &str) -> Result<(), Problem> {
    if assume_yes {
        return Ok(());
    }
    debug_assert!(output.has_announced, "{UNANNOUNCED}");
    if !output.is_interactive {
        return Err(no_terminal().with_hint("pass --yes to confirm"));
    }
    output.ask(&format!("{question} [y/N]"));
    if is_yes(&stdio::line().await?) { Ok(()) } else { Err(declined()) }
}

/// Whether [`confirm_on_tty`] has a terminal to ask on.
pub fn can_prompt_on_tty(output: &Output) -> bool {
    output.is_interactive || controlling_terminal().is_some()
}

fn controlling_terminal() -> Option<File> {
    // A unit test must not prompt on the terminal that runs it.
    (!cfg!(test) && io::stderr().is_terminal()).then(|| File::open("/dev/tty").ok())?
}

/// Like [`confirm_or_prompt`], but also prompts when standard input is a pipe or a file.
pub async fn confirm_on_tty(output: &mut Output, assume_yes: bool, question: &str) -> Result<(), Problem> {
    if assume_yes || output.is_interactive || !can_prompt_on_tty(output) {
        return confirm_or_prompt(output, assume_yes, question).await;
    }
    match answer_on_tty(output, &format!("{question} [y/N]")).await {
        Some(answer) if is_yes(&answer) => Ok(()),
        _ => Err(declined()),
    }
}

/// Asks for a line, and trims it. `None` at the end of the input, or without a terminal.
pub async fn answer_on_tty(output: &mut Output, question: &str) -> Option<String> {
    let terminal = if output.is_interactive { None } else { Some(controlling_terminal()?) };
    output.ask(question);
    // A blocking thread keeps Ctrl-C responsive.
    let read = tokio::task::spawn_blocking(|| match terminal {
        Some(terminal) => BufReader::new(terminal).lines().next(),
        None => io::stdin().lines().next(),
    });
    let Ok(Some(Ok(answer))) = read.await else {
        output.eprint(&[String::new()]);
        return None;
    };
    Some(answer.trim().to_owned())
}

fn is_yes(answer: &str) -> bool {
    answer.eq_ignore_ascii_case("y") || answer.eq_ignore_ascii_case("yes")
}

fn matches(given: &str, target: &Name) -> Result<(), Problem> {
    if given == target.as_str() {
        return Ok(());
    }
    if given.is_empty() {
        return Err(declined());
    }
    Err(Problem::new(Exit::Usage, "confirm", format!("confirmation `{given}` does not match {target}")))
}

pub fn declined() -> Problem {
    Problem::new(Exit::Refused, "declined", "not confirmed; nothing was changed")
}

fn no_terminal() -> Problem {
    Problem::new(Exit::Usage, "confirm", "confirmation required, but there is no terminal to prompt on")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_y_or_yes_confirms() {
        assert!(["y", "Y", "yes", "YES"].into_iter().all(is_yes));
        assert!(!["", "n", "no", "yess", "sure"].into_iter().any(is_yes));
    }

    #[test]
    fn confirmation_requires_the_exact_name() {
        let name: Name = "node-3".parse().unwrap();
        assert_eq!(matches("node-3", &name), Ok(()));
        assert_eq!(matches("", &name).unwrap_err().exit.code(), 9);
        let other = matches("node-2", &name).unwrap_err();
        assert_eq!((other.exit.code(), other.code), (2, "confirm"));
    }
}
