//! Runs every man page example in a shell, against a real cluster of three members and a pending node.
//!
//! By default, an example must exit 0. `examples.txt` lists the exceptions: setup and cleanup commands, other
//! exit statuses and skipped examples, with reasons. Read-only examples run first, in parallel, and then
//! those that make changes, in order. Certificate examples and long-running ones run in the background
//! throughout.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use clap::Command;
use dynamo_ctl::{cli, manual};
use dynamo_handouts::manual::examples_of;
use dynamo_testkit::transcript::{Step, steps};
use dynamo_testkit::{Lab, Output};

/// A rule from `examples.txt`.
struct Rule {
    what: What,
    /// The examples that it applies to: whole lines, or prefixes followed by `*`.
    examples: Vec<String>,
}

enum What {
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
    Looks,
    /// Runs in order in a separate background sequence.
    Beside,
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
            let what = match verb {
                "setup" => What::Setup(rest.to_owned()),
                "before" => What::Before(rest.to_owned()),
                "after" => What::After(rest.to_owned()),
                "exit" => What::Exit(rest.split(' ').next().unwrap().parse().unwrap()),
                "either" => What::Either(rest.split(' ').next().unwrap().parse().unwrap()),
                "looks" => What::Looks,
                "beside" => What::Beside,
                "alone" => What::Alone,
                "stop" => What::Stop,
                "skip" => What::Skip,
                other => panic!("examples.txt: what is `{other}`?"),
            };
            assert!(rest.contains(' '), "examples.txt gives no reason: {line}");
            rules.push(Rule { what, examples: Vec::new() });
        }
        Self(rules)
    }

    fn of<'a>(&'a self, example: &str) -> impl Iterator<Item = &'a What> {
        let example = example.to_owned();
        self.0
            .iter()
            .filter(move |rule| rule.examples.iter().any(|known| fits(known, &example)))
            .map(|rule| &rule.what)
    }

    fn unused(&self, examples: &[&Step]) -> Vec<&str> {
        let known = self.0.iter().flat_map(|rule| &rule.examples);
        known
            .filter(|known| !examples.iter().any(|step| fits(known, &step.command)))
            .map(String::as_str)
            .collect()
    }
}

fn fits(known: &str, example: &str) -> bool {
    match known.strip_suffix('*') {
        Some(beginning) => example.starts_with(beginning),
        None => known == example,
    }
}

fn example(line: &str) -> Step {
    Step { machine: String::new(), command: line.to_owned(), code: 0, output: Vec::new() }
}

fn of_the_tree(command: &Command, found: &mut Vec<Step>) {
    // Skip groups, which only repeat the examples of their subcommands.
    if !command.has_subcommands() || command.get_name() == manual::PROGRAM {
        found.extend(examples_of(command).iter().map(|line| example(line)));
    }
    for below in command.get_subcommands() {
        of_the_tree(below, found);
    }
}

/// Extracts the examples from the roff source of a man page.
fn of_a_page(page: &str) -> Vec<Step> {
    let section = page.split(".SH EXAMPLES\n").nth(1).unwrap_or_default();
    let section = section.split("\n.SH ").next().unwrap_or_default();
    let shown = section.split(".nf\n").skip(1).filter_map(|lines| lines.split(".fi\n").next());
    let plain =
        |line: &str| line.replace("\\-", "-").replace("\\*(Aq", "'").replace("\\&", "").replace("\\\\", "\\");
    shown.flat_map(str::lines).map(|line| example(&plain(line))).collect()
}

/// The examples of all man pages. They are independent of each other.
fn of_the_manual() -> Vec<Step> {
    let mut tree = cli::command();
    tree.build();
    let mut found = Vec::new();
    of_the_tree(&tree, &mut found);
    for page in manual::whole_manual(cli::command()) {
        if page.section() == Some("1") && !page.name.starts_with(manual::PROGRAM) {
            found.extend(of_a_page(&page.contents));
        }
    }
    // Remove duplicates.
    let mut seen = BTreeSet::new();
    found.retain(|step| seen.insert(step.command.clone()));
    found
}

/// The examples in the README and the tutorial, which `readme.rs` runs.
pub(super) fn of_the_readme() -> Vec<Step> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let files = ["README.md", "shared/docs/tutorial.md"];
    files.iter().flat_map(|file| steps(&fs::read_to_string(top.join(file)).unwrap())).collect()
}

/// How an example is scheduled.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lane {
    /// In parallel, before the main sequence.
    Looks,
    /// In parallel, in the background.
    Stops,
    /// In order, in the background.
    Beside,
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
    lane: Lane,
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
            lane: Lane::Main,
            is_stopped: false,
            is_skipped: false,
        };
        for what in rules.of(&step.command) {
            match what {
                What::Before(line) => plan.before.push(line),
                What::After(line) => plan.after.push(line),
                What::Exit(code) => plan.code = *code,
                What::Either(code) => plan.either = Some(*code),
                What::Looks if plan.lane == Lane::Main => plan.lane = Lane::Looks,
                What::Beside => plan.lane = Lane::Beside,
                What::Stop => (plan.lane, plan.is_stopped) = (Lane::Stops, true),
                What::Skip => plan.is_skipped = true,
                What::Looks | What::Alone | What::Setup(_) => {}
            }
        }
        if rules.of(&step.command).any(|what| matches!(what, What::Alone)) {
            plan.lane = Lane::Main;
        }
        plan
    }
}

/// Runs examples and collects their failures.
struct Runner {
    lab: Lab,
    findings: Mutex<String>,
}

/// The environment of concurrent examples. It pins the profile, because the main sequence changes the current
/// one.
const OWN_PROFILE: &[(&str, &str)] = &[("EDITOR", "true"), ("DYNAMO_PROFILE", "dev")];

/// The environment of the main sequence.
const PLAIN: &[(&str, &str)] = &[("EDITOR", "true")];

impl Runner {
    fn typed(&self, line: &str, settings: &[(&str, &str)]) -> Output {
        self.lab.shell_in(self.lab.path(), line, settings)
    }

    fn find(&self, finding: &str) {
        let mut findings = self.findings.lock().unwrap();
        findings.push_str(finding);
        findings.push('\n');
    }

    fn must(&self, whose: &str, line: &str, settings: &[(&str, &str)]) {
        let done = self.typed(line, settings);
        if done.code != 0 {
            self.find(&format!("{whose}\n  before it: {line}\n  {}", done.stderr.trim()));
        }
    }

    /// Runs a command under `timeout`, which exits 124 if the command was still running.
    fn stopped(&self, line: &str, settings: &[(&str, &str)]) -> Output {
        let told = "timeout -k 9 2 bash -c \"$EXAMPLE\"";
        self.typed(told, &[settings, &[("EXAMPLE", line)]].concat())
    }

    fn follow(&self, step: &Step, plan: &Plan<'_>, settings: &[(&str, &str)]) {
        for line in &plan.before {
            self.must(&step.command, line, settings);
        }
        let wanted = if plan.is_stopped { 124 } else { plan.code };
        let output = if plan.is_stopped {
            self.stopped(&step.command, settings)
        } else {
            self.typed(&step.command, settings)
        };
        let text = String::from_utf8_lossy(&output.stdout);
        let is_as_shown = step.output.is_empty() || text.lines().eq(step.output.iter().map(String::as_str));
        if (output.code != wanted && plan.either != Some(output.code)) || !is_as_shown {
            self.find(&format!(
                "{}\n  exits {}, not {wanted}\n  {}\n  {}",
                step.command,
                output.code,
                output.stderr.trim().replace('\n', "\n  "),
                text.lines().take(3).collect::<Vec<_>>().join("\n  ")
            ));
        }
        for line in &plan.after {
            self.typed(line, settings);
        }
    }

    /// Runs examples on a fixed number of threads.
    fn follow_several(&self, all: &[(&Step, Plan<'_>)], at_once: usize, settings: &[(&str, &str)]) {
        let next = AtomicUsize::new(0);
        thread::scope(|scope| {
            for _ in 0..at_once {
                scope.spawn(|| {
                    while let Some((step, plan)) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
                        self.follow(step, plan, settings);
                    }
                });
            }
        });
    }
}

/// Runs the manual's examples according to their schedules.
fn follow_the_manual(runner: &Runner, steps: Steps<'_>) {
    let (looks, steps) = of_lane(steps, Lane::Looks);
    let (stops, steps) = of_lane(steps, Lane::Stops);
    let (beside, main) = of_lane(steps, Lane::Beside);
    thread::scope(|scope| {
        scope.spawn(|| runner.follow_several(&stops, 2, OWN_PROFILE));
        scope.spawn(|| runner.follow_several(&beside, 1, OWN_PROFILE));
        runner.follow_several(&looks, 3, OWN_PROFILE);
        runner.follow_several(&main, 1, PLAIN);
    });
}

type Steps<'a> = Vec<(&'a Step, Plan<'a>)>;

fn of_lane(steps: Steps<'_>, lane: Lane) -> (Steps<'_>, Steps<'_>) {
    steps.into_iter().partition(|(_, plan)| plan.lane == lane)
}

/// Runs commands one after the other, with no setup between them. Returns what went wrong.
pub(super) fn follow_in_order(lab: Lab, steps: &[Step]) -> String {
    let (rules, runner) = (Rules::load(), Runner { lab, findings: Mutex::default() });
    for step in steps {
        let plan = Plan { before: Vec::new(), after: Vec::new(), code: step.code, ..Plan::of(&rules, step) };
        if !plan.is_skipped {
            runner.follow(step, &plan, PLAIN);
        }
    }
    runner.findings.into_inner().unwrap()
}

/// Whether a command line starts this program, in a pipeline or a quoted command.
fn runs(line: &str, program: &str) -> bool {
    line.split(['|', '"']).any(|command| command.split_whitespace().next() == Some(program))
}

#[test]
fn every_example_does_what_it_shows() {
    let rules = Rules::load();
    let (manual, readme) = (of_the_manual(), of_the_readme());
    assert!(
        manual.len() > 200 && readme.len() > 20,
        "examples have got lost: {}, {}",
        manual.len(),
        readme.len()
    );
    let examples: Vec<&Step> = manual.iter().chain(&readme).collect();
    assert_eq!(rules.unused(&examples), [""; 0], "examples.txt speaks of examples that are not there");
    let lab = Lab::new();
    let mut cluster = lab.dev(&["--nodes", "3", "--partitions", "32"]);
    cluster.add(None);
    let runner = Runner { lab, findings: Mutex::default() };
    let missing: Vec<_> =
        ["jq", "man"].into_iter().filter(|tool| !runner.lab.has(&format!("type {tool}"))).collect();
    for rule in &rules.0 {
        if let What::Setup(line) = &rule.what {
            runner.must("everything", line, PLAIN);
        }
    }
    let is_run = |(step, plan): &(&Step, Plan<'_>)| {
        !plan.is_skipped && !missing.iter().any(|tool| runs(&step.command, tool))
    };
    let planned = |step| (step, Plan::of(&rules, step));
    follow_the_manual(&runner, manual.iter().map(planned).filter(is_run).collect());
    let findings = runner.findings.lock().unwrap();
    assert!(
        findings.is_empty(),
        "examples.txt is where what is special about an example is said:\n{findings}"
    );
}
