//! Builds the parser from the command tree, and dispatches to the selected subcommand.

pub(crate) mod change;
mod help;
mod search;
mod tips;
pub(crate) mod usage;
pub(crate) mod watch;

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use dynamo_cli::Page;
use dynamo_cli::manual::continued;

use self::watch::WatchOptions;
use crate::app::global::Global;
use crate::app::{App, Intent};
use crate::command::TASKS;
use crate::exit::Exit;
use crate::manual;
use crate::members::freshness::doubt_absence;
use crate::problem::Stop;
use crate::subcommand::{AnySubcommand, Effect, Entry, EntryKind};

/// Examples come first: they answer most questions.
const TEMPLATE: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

const ABOUT: &str = "Administer a Dynamo cluster, and read and write its data";

const EXAMPLES: &[&str] = &[
    "dynamo-ctl status",
    "dynamo-ctl put cart:42 milk",
    "dynamo-ctl get cart:42",
    "dynamo-ctl keys --prefix cart: -0 | xargs -0r dynamo-ctl get -o json",
];

/// These leave the cluster as it is, but write files: `backup create`, and each `export`.
const WRITE_FILES: [&str; 2] = ["create", "export"];

/// The parser. It is also the only source of the manual pages and the completions.
pub fn command() -> Command {
    help::by_task(with_examples(with_entries(root(), ABOUT, top_level()), EXAMPLES))
}

fn root() -> Command {
    let root = Command::new(manual::PROGRAM).version(env!("CARGO_PKG_VERSION")).max_term_width(100);
    Global::augment_args(root).mut_args(|option| option.hide_short_help(true))
}

/// The parser for a command line. Without `--help`, its top-level help fits on one screen.
pub(crate) fn command_for(arguments: &[OsString]) -> Command {
    let is_named = |entry: &&Entry| {
        let mut names = aliases(manual::PROGRAM, entry.name).iter().chain([&entry.name]);
        arguments.get(1).is_some_and(|word| names.any(|name| word == name))
    };
    if let Some(entry) = top_level().find(is_named) {
        // Building every command takes longer than most of them run. A command's help only points to the global options.
        with_entries(root().mut_args(|option| option.hide_long_help(true)), ABOUT, [entry].into_iter())
    } else if arguments.iter().any(|word| word == "--help") {
        command()
    } else {
        command().help_template(help::BRIEF)
    }
}

/// The man page of every command, followed by the guides.
pub fn man_pages() -> Vec<Page> {
    manual::manual(command(), TASKS)
}

/// The man pages of all three programs.
pub fn all_man_pages() -> Vec<Page> {
    manual::whole_manual(command(), TASKS)
}

pub(crate) fn top_level() -> impl Iterator<Item = &'static Entry> {
    TASKS.iter().flat_map(|(_, entries)| *entries)
}

/// Spellings familiar from other tools. There is no `node rm`: it could mean `leave` or `remove`, and the
/// latter can lose data.
fn aliases(group: &str, name: &str) -> &'static [&'static str] {
    match (group, name) {
        (_, "list" | "keys") => &["ls"],
        (_, "delete") => &["del", "rm"],
        ("profile", "remove") => &["delete", "del", "rm"],
        ("set" | "map", "remove") => &["rm"],
        (_, "node") => &["member"],
        (_, "backup") => &["snapshot"],
        ("node", "join") => &["add"],
        ("node", "leave") => &["decommission"],
        ("repair", "verify") => &["scrub"],
        _ => &[],
    }
}

fn subcommand(group: &str, entry: &Entry) -> Command {
    let command = Command::new(entry.name).visible_aliases(aliases(group, entry.name));
    let command = match entry.kind {
        EntryKind::Subcommand { effect: Effect::Monitors, arguments, .. } => {
            with_watch_options(arguments(command))
        }
        EntryKind::Subcommand { effect: Effect::Reads, arguments, .. }
            if !WRITE_FILES.contains(&entry.name) =>
        {
            arguments(command)
        }
        EntryKind::Subcommand { arguments, .. } => with_yes(arguments(command)),
        EntryKind::Group { about, entries } => with_entries(command, about, entries.iter()),
    };
    with_examples(help::with_pointer(command).mut_args(help::with_aliases), &examples(entry))
}

/// A group shows the first example of each of its subcommands.
fn examples(entry: &Entry) -> Vec<&'static str> {
    match entry.kind {
        EntryKind::Subcommand { examples, .. } => examples.to_vec(),
        EntryKind::Group { entries, .. } => {
            entries.iter().filter_map(|entry| examples(entry).first().copied()).collect()
        }
    }
}

fn with_entries(
    command: Command,
    about: &'static str,
    entries: impl Iterator<Item = &'static Entry>,
) -> Command {
    let group = command.get_name().to_owned();
    command
        .about(about)
        .subcommands(entries.map(|entry| subcommand(&group, entry)))
        .subcommand_required(true)
        .arg_required_else_help(true)
        .disable_help_subcommand(true)
}

fn with_examples(command: Command, examples: &[&str]) -> Command {
    let examples: Vec<_> = examples.iter().map(|line| continued(line).replace('\n', "\n  ")).collect();
    command.help_template(TEMPLATE).before_help(format!("Examples:\n  {}", examples.join("\n  ")))
}

/// Scripts pass `--yes` to whatever changes something, so it must not be an error where nothing is asked.
fn with_yes(command: Command) -> Command {
    if command.get_arguments().any(|argument| argument.get_id() == "yes") {
        return command;
    }
    command.arg(Arg::new("yes").short('y').long("yes").action(ArgAction::SetTrue).hide(true))
}

fn with_watch_options(command: Command) -> Command {
    // Copy only the arguments: the doc comment of `WatchOptions` would replace the subcommand's help.
    let watching = WatchOptions::augment_args(Command::new("watching"));
    command.args(watching.get_arguments())
}

/// A parsed command line.
pub(crate) struct Invocation {
    pub(crate) global: Global,
    /// The full name of the subcommand, such as `plan commit`.
    pub(crate) name: String,
    /// The subcommand's effect with these arguments.
    pub(crate) effect: Effect,
    pub(crate) subcommand: Box<dyn AnySubcommand>,
    intent: Intent,
    entry: &'static Entry,
    watching: WatchOptions,
}

impl Invocation {
    /// Finds the subcommand and parses its arguments.
    pub(crate) fn new(mut matches: &ArgMatches) -> Result<Self, clap::Error> {
        let global = Global::from_arg_matches(matches)?;
        let mut names = Vec::new();
        let mut level = top_level().collect::<Vec<_>>();
        while let Some((name, child)) = matches.subcommand()
            && let Some(&entry) = level.iter().find(|entry| entry.name == name)
        {
            names.push(name);
            matches = child;
            match entry.kind {
                EntryKind::Group { entries, .. } => level = entries.iter().collect(),
                EntryKind::Subcommand { effect, parse, .. } => {
                    let subcommand = parse(matches)?;
                    let watching = match effect {
                        Effect::Monitors => WatchOptions::from_arg_matches(matches)?,
                        _ => WatchOptions::default(),
                    };
                    let is_dry_run = matches!(matches.try_get_one("dry_run"), Ok(Some(true)));
                    let effect = if is_dry_run || subcommand.is_read_only() { Effect::Reads } else { effect };
                    let intent = match effect {
                        _ if is_dry_run => Intent::DryRun,
                        Effect::Changes(_) | Effect::Streams(_) => Intent::Change,
                        _ => Intent::Read,
                    };
                    return Ok(Self {
                        global,
                        name: names.join(" "),
                        effect,
                        subcommand,
                        intent,
                        entry,
                        watching,
                    });
                }
            }
        }
        Err(clap::Error::new(ErrorKind::MissingSubcommand))
    }

    /// Runs the subcommand once, or repeatedly with `--watch` or `--until`.
    pub(crate) async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        app.intent = self.intent;
        let result = if self.watching.is_enabled() {
            watch::run(&self.watching, &*self.subcommand, app).await
        } else {
            self.subcommand.run(app).await.map_err(|stop| doubt_absence(app, stop))
        };
        let status = match &result {
            Ok(status) => *status,
            Err(Stop::Problem(problem)) => problem.exit,
            Err(Stop::ClosedPipe) => Exit::Ok,
        };
        debug_assert!(
            self.entry.may_exit(status),
            "`{}` returned exit status {}, which its `EXITS` does not declare: {result:?}",
            self.name,
            status.code()
        );
        result
    }

    /// Parses a space-separated command line.
    #[cfg(test)]
    pub(crate) fn parse(line: &str) -> Result<Self, clap::Error> {
        Self::new(&command().try_get_matches_from(line.split(' '))?)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::output::Format;

    #[test]
    fn the_command_line_is_consistent() {
        command().debug_assert();
    }

    #[test]
    fn every_command_shows_examples_before_anything_else() {
        fn check(command: &mut Command) {
            let name = command.get_name().to_owned();
            let help = command.render_help().to_string();
            let examples = help.find("Examples:");
            let usage = help.find("Usage:");
            assert!(examples.is_some() && examples < usage, "{name}:\n{help}");
            let written = command.get_before_help().unwrap().to_string();
            assert!(written.lines().all(|line| line.len() <= 80), "a terminal would break {written}");
            command.get_subcommands_mut().for_each(check);
        }
        let mut tree = command();
        tree.build();
        check(&mut tree);
    }

    #[test]
    fn aliases_run_the_command_they_stand_for() {
        for (line, name) in [
            ("ls", "keys"),
            ("rm k", "delete"),
            ("del k", "delete"),
            ("node ls", "node list"),
            ("member list", "node list"),
            ("snapshot create d", "backup create"),
            ("node add n", "node join"),
            ("node decommission n", "node leave"),
            ("bucket rm b", "bucket delete"),
            ("profile rm p", "profile remove"),
            ("repair scrub", "repair verify"),
            ("repair quarantine ls", "repair quarantine list"),
        ] {
            assert_eq!(Invocation::parse(&format!("dynamo-ctl {line}")).unwrap().name, name);
        }
        for ambiguous in ["rm", "del", "delete"] {
            assert!(Invocation::parse(&format!("dynamo-ctl node {ambiguous} n")).is_err());
        }
        let help = Invocation::parse("dynamo-ctl node --help").err().unwrap().to_string();
        assert!(help.contains("\n  leave ") && help.contains("decommission]"), "{help}");
    }

    #[test]
    fn global_options_work_in_any_position() {
        for line in ["dynamo-ctl -o json --timeout 1s status", "dynamo-ctl status -o json --timeout 1s"] {
            let cli = Invocation::parse(line).unwrap();
            assert_eq!(cli.global.output, Some(Format::Json));
            assert_eq!(cli.global.timeout, Some(Duration::from_secs(1)));
        }
    }

    #[test]
    fn mistyped_subcommand_gets_a_suggestion() {
        let error = Invocation::parse("dynamo-ctl statsu").err().unwrap().to_string();
        assert!(error.contains("status"), "{error}");
    }

    #[test]
    fn invalid_argument_combinations_are_rejected() {
        for line in [
            "dynamo-ctl get k --strict --sloppy",
            "dynamo-ctl get k --sibling 1 --all",
            "dynamo-ctl put k v --update --context-in f",
            "dynamo-ctl put k",
            "dynamo-ctl put k v --ttl never",
            "dynamo-ctl get",
            "dynamo-ctl node join",
            "dynamo-ctl node join a --weight 0",
            "dynamo-ctl node join a --weight -1",
            "dynamo-ctl node weight a -2",
            "dynamo-ctl node replace a",
            "dynamo-ctl plan commit beef",
            "dynamo-ctl plan commit --file f",
            "dynamo-ctl plan commit --without-majority --yes",
            "dynamo-ctl transfer limit --partitions 0",
            "dynamo-ctl conflict list --siblings-min 1",
            "dynamo-ctl conflict diff k 1",
            "dynamo-ctl conflict resolve k --all",
            "dynamo-ctl conflict resolve k --prefix p",
            "dynamo-ctl conflict resolve k --prefer oldest",
            "dynamo-ctl conflict resolve --newest",
            "dynamo-ctl conflict resolve k --newest --delete",
            "dynamo-ctl conflict resolve k --newest --prefer newest",
            "dynamo-ctl conflict resolve --from f --keep 1",
            "dynamo-ctl conflict resolve k --from f --newest",
            "dynamo-ctl bucket set carts --create --no-create",
            "dynamo-ctl bucket set carts --strict --sloppy",
            "dynamo-ctl bucket set carts --w 0",
            "dynamo-ctl repair quarantine restore",
            "dynamo-ctl repair quarantine restore k --all",
            "dynamo-ctl repair quarantine drop",
            "dynamo-ctl trace k --w 2",
            "dynamo-ctl trace k --put v --r 2",
            "dynamo-ctl trace k --update",
            "dynamo-ctl profile add p --address 127.0.0.1 --cert c.pem",
            "dynamo-ctl cert issue --dir ca --role node --name n --out n --days 0",
            "dynamo-ctl cert renew n/n.pem --dir ca --days 0",
            "dynamo-ctl cert init --dir ca --days 0",
        ] {
            assert!(Invocation::parse(line).is_err(), "{line}");
        }
    }

    #[cfg_attr(not(debug_assertions), ignore = "the check is a debug assertion")]
    #[tokio::test]
    #[should_panic(expected = "`explain` returned exit status 4")]
    async fn an_unlisted_status_fails_the_test_that_provokes_it() {
        let matches = command().get_matches_from(["dynamo-ctl", "explain", "no-such-code"]);
        let mut invocation = Invocation::new(&matches).unwrap();
        invocation.entry = top_level().find(|entry| entry.name == "version").unwrap();
        let output = crate::output::Output::of_process(None, crate::output::Colour::Never, false);
        let mut app = App::new(command, invocation.global.clone(), &matches, output);
        let _ = invocation.run(&mut app).await;
    }
}
