//! Environment variables common to all programs: flag values and colour.
//!
//! An empty variable counts as unset. A flag overrides its variable, even an invalid one. Errors name the
//! variable rather than the flag.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{ArgMatches, Command};

/// Parses the command line together with the environment. `arguments` starts with the program name.
pub fn matches(command: impl Fn() -> Command, arguments: &[OsString]) -> Result<ArgMatches, clap::Error> {
    let is_set = |name: &OsStr| std::env::var_os(name).is_some();
    if !variables(&command()).iter().any(|name| is_set(name)) {
        return command().try_get_matches_from(arguments);
    }
    // Parse without variables first, so that they are not blamed for invalid flags, and to learn which ones
    // flags override.
    let alone = match with_variables(command(), &|_, _| false).try_get_matches_from(arguments) {
        Ok(alone) => alone,
        // The help must list the variables.
        Err(error) if error.kind() == ErrorKind::DisplayHelp => {
            return command().try_get_matches_from(arguments);
        }
        Err(error) => return Err(error),
    };
    let given = given(&alone);
    let is_enabled = |id: &str, name: &OsStr| {
        !given.contains(id) && std::env::var_os(name).is_some_and(|value| !value.is_empty())
    };
    let mut both = with_variables(command(), &is_enabled);
    let matches = both.try_get_matches_from_mut(arguments);
    matches.map_err(|error| blame_variable(&mut both, &error).unwrap_or(error))
}

/// Whether to use colour. A nonempty `NO_COLOR` disables it. Otherwise `CLICOLOR_FORCE` enables it unless it
/// is empty or 0. By default, only colour terminals get it.
pub fn has_colour(is_terminal: bool, variable: impl Fn(&str) -> Option<String>) -> bool {
    let nonempty = |name: &str| variable(name).filter(|value| !value.is_empty());
    if nonempty("NO_COLOR").is_some() {
        return false;
    }
    let is_plain =
        |terminal: &str| matches!(terminal, "dumb" | "vt100" | "vt220") || terminal.ends_with("-mono");
    nonempty("CLICOLOR_FORCE").is_some_and(|value| value != "0")
        || is_terminal && nonempty("TERM").is_some_and(|terminal| !is_plain(&terminal))
}

/// The environment variables of all arguments in the command tree.
fn variables(command: &Command) -> BTreeSet<OsString> {
    let own = command.get_arguments().filter_map(|arg| arg.get_env()).map(OsStr::to_owned);
    own.chain(command.get_subcommands().flat_map(variables)).collect()
}

/// Removes the environment variables that the predicate rejects from the command tree.
fn with_variables(command: Command, is_enabled: &dyn Fn(&str, &OsStr) -> bool) -> Command {
    let command = command.mut_args(|arg| {
        let is_ignored = arg.get_env().is_some_and(|name| !is_enabled(arg.get_id().as_str(), name));
        if is_ignored { arg.env(None::<&'static str>) } else { arg }
    });
    command.mut_subcommands(|subcommand| with_variables(subcommand, is_enabled))
}

/// The ids of the arguments given on the command line, before or after any subcommand.
fn given(matches: &ArgMatches) -> BTreeSet<String> {
    let is_typed = |id: &str| matches.value_source(id) == Some(ValueSource::CommandLine);
    let own = matches.ids().map(clap::Id::as_str).filter(|id| is_typed(id)).map(str::to_owned);
    let child = matches.subcommand().map_or_default(|(_, child)| given(child));
    own.chain(child).collect()
}

/// Rewrites an error to name the environment variable instead of its flag.
fn blame_variable(command: &mut Command, error: &clap::Error) -> Option<clap::Error> {
    let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg) else { return None };
    // Arguments can be displayed only after the command is built.
    command.build();
    let variable = variable_of(command, flag)?;
    let rendered = error.render().to_string();
    let message = rendered.split("\n\nUsage:").next()?.split("\n\nFor more information").next()?;
    let message = message
        .trim_start_matches("error: ")
        .replace(&format!("'{flag}'"), &format!("the variable {variable}"));
    Some(command.error(error.kind(), message.trim_end()))
}

fn variable_of(command: &Command, flag: &str) -> Option<String> {
    let own = command.get_arguments().find(|arg| arg.to_string() == flag).and_then(|arg| arg.get_env());
    own.map(|name| name.to_string_lossy().into_owned())
        .or_else(|| command.get_subcommands().find_map(|child| variable_of(child, flag)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colour_depends_on_variable_values() {
        let decided = |is_terminal, variables: &[(&str, &str)]| {
            has_colour(is_terminal, |name| {
                variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
            })
        };
        let xterm = ("TERM", "xterm");
        assert!(decided(true, &[xterm]) && decided(true, &[xterm, ("NO_COLOR", "")]));
        assert!(!decided(true, &[xterm, ("NO_COLOR", "1"), ("CLICOLOR_FORCE", "1")]));
        assert!(decided(false, &[("CLICOLOR_FORCE", "1")]));
        for off in ["0", ""] {
            assert!(!decided(false, &[xterm, ("CLICOLOR_FORCE", off)]));
        }
        for plain in ["", "dumb", "vt100", "xterm-mono"] {
            assert!(!decided(true, &[("TERM", plain)]), "{plain}");
        }
        assert!(!decided(true, &[]));
    }
}
