//! Confirmation of changes, by a prompt on a terminal or by a flag. An empty answer never confirms.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal};

use clap::Args;
use shared::id::Name;

use crate::exit::Exit;
use crate::output::Output;
use crate::problem::Problem;
use crate::stdio;

/// Confirmation of a destructive command.
#[derive(Debug, Args)]
pub struct Confirm {
    /// Confirm with the name of the target, instead of typing it at a prompt.
    #[arg(long, value_name = "NAME")]
    pub confirm: Option<Name>,
}

impl Confirm {
    /// Succeeds if the name is given with `--confirm` or typed at a prompt.
    pub async fn wait(&self, output: &mut Output, at_stake: &Name) -> Result<(), Problem> {
        if let Some(given) = &self.confirm {
            return matches(given.as_str(), at_stake);
        }
        if !output.is_interactive {
            return Err(Problem::new(
                Exit::Usage,
                "confirm",
                "confirmation required, but there is no terminal to prompt on",
            )
            .try_this(format!("pass --confirm={at_stake} to confirm")));
        }
        output.ask(&format!("type {at_stake} to confirm:"));
        matches(&stdio::line().await?, at_stake)
    }
}

/// Succeeds if the user passed `--yes` or answers yes at a prompt.
pub async fn agreed(output: &mut Output, is_given: bool, question: &str) -> Result<(), Problem> {
    if is_given {
        return Ok(());
    }
    if !output.is_interactive {
        return Err(Problem::new(
            Exit::Usage,
            "confirm",
            "confirmation required, but there is no terminal to prompt on",
        )
        .try_this("pass --yes to confirm"));
    }
    output.ask(&format!("{question} [y/N]"));
    if is_yes(&stdio::line().await?) { Ok(()) } else { Err(declined()) }
}

/// Like [`agreed`], but also prompts when standard input is a pipe or a file.
pub async fn agreed_at_terminal(output: &mut Output, is_given: bool, question: &str) -> Result<(), Problem> {
    let is_redirected = !is_given && !output.is_interactive && io::stderr().is_terminal();
    let Some(Ok(terminal)) = is_redirected.then(|| File::open("/dev/tty")) else {
        return agreed(output, is_given, question).await;
    };
    output.ask(&format!("{question} [y/N]"));
    match tokio::task::spawn_blocking(|| BufReader::new(terminal).lines().next()).await {
        Ok(Some(Ok(answer))) if is_yes(answer.trim()) => Ok(()),
        _ => Err(declined()),
    }
}

fn is_yes(answer: &str) -> bool {
    answer.eq_ignore_ascii_case("y") || answer.eq_ignore_ascii_case("yes")
}

fn matches(given: &str, at_stake: &Name) -> Result<(), Problem> {
    if given == at_stake.as_str() {
        return Ok(());
    }
    if given.is_empty() {
        return Err(declined());
    }
    Err(Problem::new(Exit::Usage, "confirm", format!("confirmation `{given}` does not match {at_stake}")))
}

fn declined() -> Problem {
    Problem::new(Exit::Refused, "declined", "not confirmed; nothing was changed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_yes_is_a_yes() {
        assert!(["y", "Y", "yes", "YES"].into_iter().all(is_yes));
        assert!(!["", "n", "no", "yess", "sure"].into_iter().any(is_yes));
    }

    #[test]
    fn what_is_severe_wants_the_very_name() {
        let name: Name = "node-3".parse().unwrap();
        assert_eq!(matches("node-3", &name), Ok(()));
        assert_eq!(matches("", &name).unwrap_err().exit.code(), 9);
        let other = matches("node-2", &name).unwrap_err();
        assert_eq!((other.exit.code(), other.code), (2, "confirm"));
    }
}
