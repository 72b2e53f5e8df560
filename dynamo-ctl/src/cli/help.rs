//! The parts of the help that clap cannot lay out: commands grouped by task, and the aliases of flags.

use clap::{Arg, Command};

use crate::command::TASKS;

/// The template of the top-level help, up to the end of the commands.
pub(super) const BRIEF: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}{after-help}";

const MORE: &str = "See `dynamo-ctl --help` for descriptions and global options, and\n`dynamo-ctl help COMMAND` for one command.";

/// Makes a command's help end with a pointer to the global options.
pub(super) fn with_pointer(command: Command) -> Command {
    command
        .after_help("See --help for details, and `dynamo-ctl --help` for global options such as -o.")
        .after_long_help("See `dynamo-ctl --help` for global options, such as -o, --jq and --profile.")
}

/// Lists the commands under their tasks: only the names for `-h`, and with descriptions for `--help`.
pub(super) fn by_task(root: Command) -> Command {
    let header = *root.get_styles().get_header();
    let literal = *root.get_styles().get_literal();
    let mut short = Vec::new();
    let mut long = Vec::new();
    for (task, entries) in TASKS {
        let names: Vec<_> = entries.iter().map(|entry| entry.name).collect();
        short.push(format!("  {task:13}{literal}{}{literal:#}\n", names.join(", ")));
        long.push(format!("{header}{task} commands:{header:#}"));
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            long.push(format!("  {literal}{:12}{literal:#}{}", command.get_name(), describe(command)));
        }
        long.push(String::new());
    }
    root.help_template(format!("{BRIEF}\n{{options}}"))
        .after_help(format!("{header}Commands:{header:#}\n{}\n{MORE}", short.concat()))
        .after_long_help(format!("{}\n{header}Global options:{header:#}", long.join("\n")))
}

fn describe(command: &Command) -> String {
    let about = command.get_about().map_or_default(ToString::to_string);
    match command.get_visible_aliases().collect::<Vec<_>>().as_slice() {
        [] => about,
        [alias] => format!("{about} [alias: {alias}]"),
        aliases => format!("{about} [aliases: {}]", aliases.join(", ")),
    }
}

/// Adds a flag's aliases to its long help.
pub(super) fn with_aliases(flag: Arg) -> Arg {
    let (Some(aliases), Some(help)) = (flag.get_all_aliases(), flag.get_long_help().or(flag.get_help()))
    else {
        return flag;
    };
    let notes: Vec<_> = aliases.iter().map(|alias| format!("--{alias} is an alias.")).collect();
    let help = format!("{help}\n\n{}", notes.join("\n"));
    flag.long_help(help)
}

#[cfg(test)]
mod tests {
    use crate::cli::{Invocation, command, command_for};

    fn help(line: &str) -> String {
        let arguments: Vec<_> = line.split(' ').map(Into::into).collect();
        command_for(&arguments).term_width(80).try_get_matches_from(arguments).unwrap_err().to_string()
    }

    #[test]
    fn short_help_names_every_command_on_one_screen() {
        for help in [help("dynamo-ctl -h"), help("dynamo-ctl")] {
            assert!(help.lines().count() < 24, "{help}");
            let words: Vec<_> = help.split([' ', ',', '\n']).collect();
            assert!(command().get_subcommands().all(|child| words.contains(&child.get_name())), "{help}");
        }
    }

    #[test]
    fn long_help_describes_each_command_on_one_line_with_the_daily_ones_first() {
        let help = help("dynamo-ctl --help");
        let (commands, options) = help.split_once("Global options:\n").unwrap();
        let rows = commands.lines().skip_while(|line| *line != "Everyday commands:");
        let rows = rows.filter(|line| !line.ends_with(" commands:"));
        let names: Vec<_> = rows.filter_map(|row| row.split_whitespace().next()).collect();
        assert_eq!(names, command().get_subcommands().map(clap::Command::get_name).collect::<Vec<_>>());
        assert!(help.lines().take(24).any(|line| line.starts_with("  put ")), "{help}");
        assert!(options.contains("--profile <NAME>"), "{help}");
    }

    #[test]
    fn the_help_of_a_command_only_points_to_the_global_options() {
        for line in ["node -h", "node --help", "member join -h", "node join --help", "get -h", "get --help"] {
            let help = help(&format!("dynamo-ctl {line}"));
            assert!(!help.contains("--no-headers") && help.contains("global options"), "{help}");
        }
    }

    #[test]
    fn yes_is_listed_only_where_it_has_an_effect() {
        Invocation::parse("dynamo-ctl put k v --yes").unwrap();
        assert!(!help("dynamo-ctl put --help").contains("--yes"));
        assert!(help("dynamo-ctl node join --help").contains("--yes"));
    }

    #[test]
    fn aliases_work_and_are_shown() {
        let help = help("dynamo-ctl cluster set --help");
        for alias in ["--n", "--replication-factor"] {
            Invocation::parse(&format!("dynamo-ctl cluster set {alias} 3")).unwrap();
            assert!(help.contains(&format!("{alias} is an alias.")), "{help}");
        }
    }
}
