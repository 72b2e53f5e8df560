//! Runs every man page example in a shell, against a real cluster of three members and a pending node.
//!
//! By default, an example must exit 0. `examples.txt` lists the exceptions: setup and cleanup commands, other
//! exit statuses and skipped examples, with reasons. Read-only examples run first, in parallel, and then
//! those that make changes, in order. Certificate examples and long-running ones run in the background
//! throughout.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::collections::BTreeSet;
use std::fs;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use clap::Command;
use dynamo_cli::manual::examples_of;
use dynamo_ctl::{cli, manual};
use dynamo_testkit::transcript::{Step, steps};
use dynamo_testkit::{Lab, Output};

/// A rule from `examples.txt`.
struct Rule {
    directive: Directive,
    /// The examples that it applies to: whole lines, or prefixes followed by `*`.
    examples: Vec<String>,
}

enum Directive {
    /// A command to run once, before all examples.
    Setup(String),
    /// A command to run before each matching example.
    Before(String),
    /// A command to run after each matching example.
    After(String),
    /// The expected exit status.
    Exit(i32),
    /// Another acceptable exit status.
    Either(i32),
    /// Read-only: runs in parallel, before the examples that make changes.
    ReadOnly,
    /// Runs in order in a separate background sequence.
    Background,
    /// Runs in the main sequence, regardless of other rules.
    Alone,
    /// Runs until it is terminated.
    Stop,
    Skip,
}

struct Rules(Vec<Rule>);

impl Rules {
    fn load() -> Self {
        let text = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/examples.txt")).unwrap();
        let mut rules = Vec::new();
        for line in text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#')) {
            if let Some(example) = line.strip_prefix("    ") {
                let last: &mut Rule = rules.last_mut().unwrap();
                last.examples.push(example.to_owned());
                continue;
            }
            let (verb, rest) = line.split_once(' ').unwrap();
            let directive = match verb {
                "setup" => Directive::Setup(rest.to_owned()),
                "before" => Directive::Before(rest.to_owned()),
                "after" => Directive::After(rest.to_owned()),
                "exit" => Directive::Exit(rest.split(' ').next().unwrap().parse().unwrap()),
                "either" => Directive::Either(rest.split(' ').next().unwrap().parse().unwrap()),
                "read-only" => Directive::ReadOnly,
                "background" => Directive::Background,
                "alone" => Directive::Alone,
                "stop" => Directive::Stop,
                "skip" => Directive::Skip,
                other => panic!("examples.txt: unknown directive `{other}`"),
            };
            assert!(rest.contains(' '), "examples.txt gives no reason: {line}");
            rules.push(Rule { directive, examples: Vec::new() });
        }
        Self(rules)
    }

    fn of<'a>(&'a self, example: &str) -> impl Iterator<Item = &'a Directive> {
        let example = example.to_owned();
        self.0
            .iter()
            .filter(move |rule| rule.examples.iter().any(|known| matches_pattern(known, &example)))
            .map(|rule| &rule.directive)
    }

    fn unused(&self, examples: &[&Step]) -> Vec<&str> {
        let known = self.0.iter().flat_map(|rule| &rule.examples);
        known
            .filter(|known| !examples.iter().any(|step| matches_pattern(known, &step.command)))
            .map(String::as_str)
            .collect()
    }
}

fn matches_pattern(known: &str, example: &str) -> bool {
    match known.strip_suffix('*') {
        Some(beginning) => example.starts_with(beginning),
        None => known == example,
    }
}

fn example(line: &str) -> Step {
    Step { machine: String::new(), command: line.to_owned(), code: 0, output: Vec::new() }
}

fn command_examples(command: &Command, found: &mut Vec<Step>) {
    // Skip groups, which only repeat the examples of their subcommands.
    if !command.has_subcommands() || command.get_name() == manual::PROGRAM {
        found.extend(examples_of(command).iter().map(|line| example(line)));
    }
    for child in command.get_subcommands() {
        command_examples(child, found);
    }
}

/// Extracts the examples from the roff source of a man page.
fn page_examples(page: &str) -> Vec<Step> {
    let section = page.split(".SH EXAMPLES\n").nth(1).unwrap_or_default();
    let section = section.split("\n.SH ").next().unwrap_or_default();
    let shown = section.split(".nf\n").skip(1).filter_map(|lines| lines.split(".fi\n").next());
    let plain =
        |line: &str| line.replace("\\-", "-").replace("\\*(Aq", "'").replace("\\&", "").replace("\\\\", "\\");
    shown.map(plain).collect::<String>().replace("\\\n  ", "").lines().map(example).collect()
}

/// The examples of all man pages. They are independent of each other.
fn manual_examples() -> Vec<Step> {
    let mut tree = cli::command();
    tree.build();
    let mut found = Vec::new();
    command_examples(&tree, &mut found);
    for page in cli::all_man_pages() {
        if page.section() == Some("1") && !page.name.starts_with(manual::PROGRAM) {
            found.extend(page_examples(&page.contents));
        }
    }
    // Remove duplicates.
    let mut seen = BTreeSet::new();
    found.retain(|step| seen.insert(step.command.clone()));
    found
}

pub(crate) const README: &str = include_str!("../../../../README.md");
pub(crate) const TUTORIAL: &str = include_str!("../../../../shared/docs/guides/tutorial.md");
/// The guides that use the tutorial's cluster.
pub(crate) const GUIDES: &str = concat!(
    include_str!("../../../../shared/docs/guides/conflicts.md"),
    include_str!("../../../../shared/docs/guides/buckets.md"),
    include_str!("../../../../shared/docs/guides/scripting.md"),
    include_str!("../../../../shared/docs/guides/membership.md"),
    include_str!("../../../../shared/docs/guides/rebalancing.md"),
    include_str!("../../../../shared/docs/guides/dashboard.md")
);

/// How an example is scheduled.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Schedule {
    /// In parallel, before the main sequence.
    ReadOnly,
    /// In parallel, in the background.
    LongRunning,
    /// In order, in the background.
    Background,
    /// In order.
    Main,
}

/// The setup, cleanup and expected result of an example.
struct Plan<'a> {
    before: Vec<&'a str>,
    after: Vec<&'a str>,
    code: i32,
    /// Another acceptable exit status.
    either: Option<i32>,
    schedule: Schedule,
    is_stopped: bool,
    is_skipped: bool,
}

impl<'a> Plan<'a> {
    fn of(rules: &'a Rules, step: &Step) -> Self {
        let mut plan = Self {
            before: Vec::new(),
            after: Vec::new(),
            code: step.code,
            either: None,
            schedule: Schedule::Main,
            is_stopped: false,
            is_skipped: false,
        };
        for directive in rules.of(&step.command) {
            match directive {
                Directive::Before(line) => plan.before.push(line),
                Directive::After(line) => plan.after.push(line),
                Directive::Exit(code) => plan.code = *code,
                Directive::Either(code) => plan.either = Some(*code),
                Directive::ReadOnly if plan.schedule == Schedule::Main => plan.schedule = Schedule::ReadOnly,
                Directive::Background => plan.schedule = Schedule::Background,
                Directive::Stop => {
                    plan.schedule = Schedule::LongRunning;
                    plan.is_stopped = true;
                }
                Directive::Skip => plan.is_skipped = true,
                Directive::ReadOnly | Directive::Alone | Directive::Setup(_) => {}
            }
        }
        if rules.of(&step.command).any(|directive| matches!(directive, Directive::Alone)) {
            plan.schedule = Schedule::Main;
        }
        plan
    }
}

/// Runs examples and collects their failures.
struct Runner {
    lab: Lab,
    failures: Mutex<String>,
}

/// The environment of concurrent examples. It pins the profile, because the main sequence changes the current
/// one.
const OWN_PROFILE: &[(&str, &str)] = &[("EDITOR", "true"), ("DYNAMO_PROFILE", "dev")];

/// The environment of the main sequence.
const PLAIN: &[(&str, &str)] = &[("EDITOR", "true")];

impl Runner {
    fn run_shell(&self, line: &str, settings: &[(&str, &str)]) -> Output {
        self.lab.shell_in(self.lab.path(), line, settings)
    }

    fn record_failure(&self, failure: &str) {
        let mut failures = self.failures.lock().unwrap();
        failures.push_str(failure);
        failures.push('\n');
    }

    fn run_setup(&self, example_name: &str, line: &str, settings: &[(&str, &str)]) {
        let done = self.run_shell(line, settings);
        if done.code != 0 {
            self.record_failure(&format!("{example_name}\n  before it: {line}\n  {}", done.stderr.trim()));
        }
    }

    /// Runs a command under `timeout`, which exits 124 if the command was still running.
    fn run_with_timeout(&self, line: &str, settings: &[(&str, &str)]) -> Output {
        let wrapper = "timeout -k 9 2 bash -c \"$EXAMPLE\"";
        self.run_shell(wrapper, &[settings, &[("EXAMPLE", line)]].concat())
    }

    fn run_example(&self, step: &Step, plan: &Plan<'_>, settings: &[(&str, &str)]) {
        for line in &plan.before {
            self.run_setup(&step.command, line, settings);
        }
        let wanted = if plan.is_stopped { 124 } else { plan.code };
        let output = if plan.is_stopped {
            self.run_with_timeout(&step.command, settings)
        } else {
            self.run_shell(&step.command, settings)
        };
        let text = String::from_utf8_lossy(&output.stdout);
        let is_as_shown = step.output.is_empty() || text.lines().eq(step.output.iter().map(String::as_str));
        if (output.code != wanted && plan.either != Some(output.code)) || !is_as_shown {
            self.record_failure(&format!(
                "{}\n  exits {}, not {wanted}\n  {}\n  {}",
                step.command,
                output.code,
                output.stderr.trim().replace('\n', "\n  "),
                text.lines().take(3).collect::<Vec<_>>().join("\n  ")
            ));
        }
        for line in &plan.after {
            self.run_shell(line, settings);
        }
    }

    /// Runs examples on a fixed number of threads.
    fn run_parallel(&self, all: &[(&Step, Plan<'_>)], concurrency: usize, settings: &[(&str, &str)]) {
        let next = AtomicUsize::new(0);
        thread::scope(|scope| {
            for _ in 0..concurrency {
                scope.spawn(|| {
                    while let Some((step, plan)) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
                        self.run_example(step, plan, settings);
                    }
                });
            }
        });
    }
}

/// Runs the manual's examples according to their schedules.
fn run_manual(runner: &Runner, steps: Steps<'_>) {
    let (read_only, steps) = split_by_schedule(steps, Schedule::ReadOnly);
    let (long_running, steps) = split_by_schedule(steps, Schedule::LongRunning);
    let (background, main) = split_by_schedule(steps, Schedule::Background);
    thread::scope(|scope| {
        scope.spawn(|| runner.run_parallel(&long_running, 2, OWN_PROFILE));
        scope.spawn(|| runner.run_parallel(&background, 1, OWN_PROFILE));
        runner.run_parallel(&read_only, 3, OWN_PROFILE);
        runner.run_parallel(&main, 1, PLAIN);
    });
}

type Steps<'a> = Vec<(&'a Step, Plan<'a>)>;

fn split_by_schedule(steps: Steps<'_>, schedule: Schedule) -> (Steps<'_>, Steps<'_>) {
    steps.into_iter().partition(|(_, plan)| plan.schedule == schedule)
}

/// Runs commands one after the other, with no setup between them. Returns what went wrong.
pub(crate) fn run_in_order(lab: Lab, steps: &[Step]) -> String {
    let rules = Rules::load();
    let runner = Runner { lab, failures: Mutex::default() };
    for step in steps {
        let plan = Plan { before: Vec::new(), after: Vec::new(), code: step.code, ..Plan::of(&rules, step) };
        if !plan.is_skipped {
            runner.run_example(step, &plan, PLAIN);
        }
    }
    runner.failures.into_inner().unwrap()
}

#[test]
fn every_example_does_what_it_shows() {
    let rules = Rules::load();
    let manual = manual_examples();
    let readme = [steps(README), steps(TUTORIAL), steps(GUIDES)].concat();
    assert!(
        manual.len() > 200 && readme.len() > 20,
        "too few examples were found: {}, {}",
        manual.len(),
        readme.len()
    );
    let examples: Vec<&Step> = manual.iter().chain(&readme).collect();
    assert_eq!(rules.unused(&examples), [""; 0], "examples.txt has rules that match no example");
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "32"]);
    cluster.add(None);
    let runner = Runner { lab, failures: Mutex::default() };
    runner.lab.require("type jq man");
    for rule in &rules.0 {
        if let Directive::Setup(line) = &rule.directive {
            runner.run_setup("everything", line, PLAIN);
        }
    }
    let planned = |step| (step, Plan::of(&rules, step));
    run_manual(&runner, manual.iter().map(planned).filter(|(_, plan)| !plan.is_skipped).collect());
    let failures = runner.failures.lock().unwrap();
    assert!(failures.is_empty(), "examples failed; fix them, or add a rule to examples.txt:\n{failures}");
}
