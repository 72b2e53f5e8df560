//! Generates shell completions and man pages from the command tree and `shared/docs`.
//!
//! A test keeps the copies in `completions/` and `man/` current. The files of the other two programs are
//! embedded from there, so that one command installs everything.

pub(crate) mod guides;
pub mod install;
mod others;
mod recipes;
mod refusals;

use clap::Command;
use dynamo_cli::{Manual, Page, Section, Shell};
use dynamo_ops::findings::{Check, Criteria};

use crate::exit::{self, Exit};
use crate::subcommand::{Entry, Tasks};

pub use self::guides::{AUTHORITY, BACKUP, FIRST_CLUSTER, OPERATIONS, SITES, TYPES};
pub use self::recipes::RECIPES;

/// The name of this program.
pub const PROGRAM: &str = "dynamo-ctl";

const ENVIRONMENT: &[(&str, &str)] = &[
    ("DYNAMO_PROFILE", "Default for `--profile`."),
    ("DYNAMO_CONFIG", "Default for `--config`."),
    ("DYNAMO_TIMEOUT", "Default for `--timeout`."),
    ("DYNAMO_OUTPUT", "Default for `--output`."),
    ("DYNAMO_BUCKET", "Default for `--bucket` in commands that work with keys."),
    ("DYNAMO_ZONE", "The zone whose replicas coordinate requests. It overrides `zone` in the profile."),
    ("REDISCLI_AUTH", "The password of the Redis server that `import` reads."),
    ("NO_COLOR, CLICOLOR_FORCE, TERM", "Control colour unless `--color` is given."),
];

/// The syntax of option values.
const VALUES: &[(&str, &str)] = &[
    (
        "DURATION",
        "For example `500ms`, `10s`, `5m`, `1h30m`, `1.5h`, `7d` or `2 weeks`. `5M` is rejected because it \
         could mean minutes or months.",
    ),
    (
        "SIZE",
        "Bytes, for example `1048576`, `512KiB`, `1.5 GiB` or `64MB`. `K`, `M`, `G` and `T` are powers of \
         1024; `kB`, `MB`, `GB` and `TB` are powers of 1000.",
    ),
    ("FILE", "Text files may be UTF-8 or UTF-16, with an optional byte order mark and any line endings."),
];

const FILES: &[(&str, &str)] = &[
    (
        "$XDG_CONFIG_HOME/dynamo/config.toml",
        "Profiles: cluster addresses and credentials. The variable defaults to `~/.config`.",
    ),
    (
        "$XDG_CACHE_HOME/dynamo/members/",
        "Cached node addresses, tried when those in the profile are unreachable. Safe to delete. The variable \
         defaults to `~/.cache`.",
    ),
    ("$XDG_CACHE_HOME/dynamo/completion/", "Names cached briefly for shell completion. Safe to delete."),
    (
        "$XDG_STATE_HOME/dynamo/undo/",
        "The siblings that `conflict resolve` replaced, kept for 14 days. The variable defaults to `~/.local/state`.",
    ),
];

/// The completion script for a shell.
pub fn completion(shell: Shell) -> Page {
    shell.script(PROGRAM)
}

/// Every completion script of this program, under the names that the shells look for.
pub fn completions() -> Vec<Page> {
    Shell::ALL.map(completion).to_vec()
}

/// The completion scripts of all three programs.
pub fn all_completions() -> Vec<Page> {
    completions().into_iter().chain(others::COMPLETIONS.iter().map(others::page)).collect()
}

/// The man page of every command, `dynamo-ctl.1` first, followed by the guides.
pub(crate) fn manual(command: Command, tasks: Tasks) -> Vec<Page> {
    let sections = |page: &str| sections(page, tasks);
    Manual { command, sections: &sections }.pages().into_iter().chain(guides::pages()).collect()
}

/// The man pages of all three programs.
pub(crate) fn whole_manual(command: Command, tasks: Tasks) -> Vec<Page> {
    manual(command, tasks).into_iter().chain(others::MANUAL.iter().map(others::page)).collect()
}

/// The rows of [`exit::TABLE`] for a page, such as `dynamo-ctl-plan-commit`. A group has those of all its commands.
fn statuses(page: &str, tasks: Tasks) -> Vec<(Exit, &'static str)> {
    fn declares(entry: &Entry, path: &str, status: Exit) -> bool {
        match path.strip_prefix(&format!("-{}", entry.name)).or(path.is_empty().then_some("")) {
            Some("") => entry.may_exit(status),
            Some(rest) => entry.children().iter().any(|child| declares(child, rest, status)),
            None => false,
        }
    }
    let path = page.trim_start_matches(PROGRAM);
    let entries = tasks.iter().flat_map(|(_, entries)| *entries);
    let is_declared = |status| entries.clone().any(|entry| declares(entry, path, status));
    exit::TABLE.iter().copied().filter(|(status, _)| is_declared(*status)).collect()
}

fn sections(page: &str, tasks: Tasks) -> Vec<Section> {
    let others: &[&str] = match page {
        PROGRAM => &[
            "dynamo(7)",
            "dynamo-first-cluster(7)",
            "dynamo-buckets(7)",
            "dynamo-applications(7)",
            "dynamo-http(7)",
            "dynamo-redis(7)",
            "dynamo-rust(7)",
            "dynamo-migration(7)",
            "dynamo-membership(7)",
            "dynamo-rebalancing(7)",
            "dynamo-conflicts(7)",
            "dynamo-dashboard(7)",
            "dynamo-scripting(7)",
            "dynamo-containers(7)",
            "dynamo-monitoring(7)",
            "dynamo-sizing(7)",
            "dynamo-equivalents(7)",
            "dynamo-storage(7)",
            "dynamo-release-notes(7)",
            "dynamo-types(7)",
            "dynamo-operations(7)",
            "dynamo-sites(7)",
            "dynamo-troubleshooting(7)",
            "dynamo-backup(7)",
            "dynamo-upgrade(7)",
            "dynamo-security(7)",
            "dynamo-authority(7)",
            "dynamo-node",
            "dynamo-top",
        ],
        "dynamo-ctl-put" => &[
            "dynamo-ctl-get",
            "dynamo-ctl-delete",
            "dynamo-ctl-conflict-resolve",
            "dynamo-ctl-bucket-set",
            PROGRAM,
            "dynamo-ctl-explain",
            "dynamo(7)",
        ],
        "dynamo-ctl-get" => {
            &["dynamo-ctl-put", "dynamo-ctl-conflict-show", PROGRAM, "dynamo-ctl-explain", "dynamo(7)"]
        }
        "dynamo-ctl-backup" | "dynamo-ctl-restore" => &[PROGRAM, "dynamo-ctl-explain", "dynamo-backup(7)"],
        _ => &[PROGRAM, "dynamo-ctl-explain", "dynamo(7)"],
    };
    let mut sections = match page {
        PROGRAM => {
            let headings = tasks.iter().filter_map(|(task, entries)| Some((*task, entries.first()?.name)));
            vec![Section::CommandGroups(headings.collect()), Section::Terms("VALUES", VALUES)]
        }
        "dynamo-ctl-doctor" => doctor_sections(),
        "dynamo-ctl-import" => {
            let lines = RECIPES.iter().map(|(store, line)| ((*store).to_owned(), format!("`{line}`")));
            vec![Section::List("IMPORTING FROM OTHER STORES", lines.collect())]
        }
        _ => Vec::new(),
    };
    sections.extend(refusals::of(page).map(|terms| Section::Terms("REFUSALS AND PARTIAL RESULTS", terms)));
    let statuses =
        statuses(page, tasks).into_iter().map(|(exit, text)| (exit.code().to_string(), text.to_owned()));
    sections.push(Section::List("EXIT STATUS", statuses.collect()));
    // Lists common to all commands appear only in the main page.
    sections.extend(if page == PROGRAM {
        [Section::Terms("ENVIRONMENT", ENVIRONMENT), Section::Terms("FILES", FILES)]
    } else {
        [
            Section::Terms("ENVIRONMENT", &[("DYNAMO_*", "Defaults for options: see `dynamo-ctl`(1).")]),
            Section::Terms("FILES", &[("config.toml", "The profiles: see `dynamo-ctl`(1).")]),
        ]
    });
    sections.push(Section::SeeAlso(others));
    sections
}

/// Every finding and threshold.
fn doctor_sections() -> Vec<Section> {
    let found =
        Check::ALL.iter().map(|code| (code.to_string(), format!("{} {}", code.meaning(), code.mend())));
    let thresholds = Criteria::KNOBS.iter().map(|knob| {
        (knob.name.to_owned(), format!("{} [default: {}]", knob.about, knob.unit.text(knob.default)))
    });
    vec![Section::List("FINDINGS", found.collect()), Section::List("THRESHOLDS", thresholds.collect())]
}

#[cfg(test)]
mod tests {
    use dynamo_cli::page::{DATE, MANUAL};

    use super::*;
    use crate::cli;
    use crate::command::TASKS;

    #[test]
    fn every_command_has_a_page() {
        let pages = whole_manual(cli::command(), TASKS);
        let names: Vec<&str> = pages.iter().map(|page| page.name.as_str()).collect();
        assert_eq!(names[0], "dynamo-ctl.1");
        for wanted in ["dynamo-ctl-get.1", "dynamo-ctl-cluster-init.1", "dynamo-node.toml.5", "dynamo.7"] {
            assert!(names.contains(&wanted), "{names:?}");
        }
    }

    #[test]
    fn every_page_has_date_source_and_manual_and_all_its_sections() {
        for page in whole_manual(cli::command(), TASKS).iter().filter(|page| page.target().is_none()) {
            let text = &page.contents;
            let title = text.lines().find(|line| line.starts_with(".TH")).unwrap();
            assert!(title.contains(DATE) && title.contains("dynamo 0.") && title.contains(MANUAL), "{title}");
            let of_a_command = ["SYNOPSIS", "OPTIONS", "EXIT STATUS", "ENVIRONMENT", "FILES"];
            let further: &[&str] = if page.section() == Some("1") { &of_a_command } else { &[] };
            for section in ["NAME", "DESCRIPTION", "SEE ALSO"].iter().chain(further) {
                let heading = if section.contains(' ') {
                    format!(".SH \"{section}\"")
                } else {
                    format!(".SH {section}")
                };
                assert!(text.lines().any(|line| line == heading), "{} has no {section}", page.name);
            }
        }
    }

    #[test]
    fn see_also_references_exist() {
        let pages = whole_manual(cli::command(), TASKS);
        for page in &pages {
            if let Some(target) = page.target() {
                assert!(pages.iter().any(|page| page.name == target), "{} links to {target}", page.name);
                continue;
            }
            let named = page.contents.split(".SH \"SEE ALSO\"\n").nth(1).unwrap_or_default();
            for other in named.lines().next().unwrap_or_default().split(", ") {
                let name = other.replace("\\fB", "").replace("\\fR", "").replace('\\', "");
                let file = name.trim_end_matches(')').replace('(', ".");
                assert!(pages.iter().any(|page| page.name == file), "{} names {name}", page.name);
            }
        }
    }

    #[test]
    fn a_page_lists_the_exit_statuses_of_its_own_command() {
        let pages = manual(cli::command(), TASKS);
        let lists_not_found = |name: &str| {
            let page = pages.iter().find(|page| page.name == name).unwrap();
            page.contents.split_once("EXIT STATUS").unwrap().1.contains(".TP\n\\fB4\\fR\n")
        };
        assert!(lists_not_found("dynamo-ctl-get.1"));
        assert!(!lists_not_found("dynamo-ctl-cert-inspect.1"));
    }

    #[test]
    fn every_command_has_examples() {
        for page in manual(cli::command(), TASKS).iter().filter(|page| page.section() == Some("1")) {
            assert!(page.target().is_some() || page.contents.contains(".SH EXAMPLES"), "{}", page.name);
        }
    }

    fn leaves(command: &Command, path: &str) -> Vec<(String, Command)> {
        if !command.has_subcommands() {
            return [(path.trim().to_owned(), command.clone())].into();
        }
        command
            .get_subcommands()
            .flat_map(|child| leaves(child, &format!("{path} {}", child.get_name())))
            .collect()
    }

    fn codes(page: &str) -> Vec<u8> {
        statuses(page, TASKS).iter().map(|(exit, _)| exit.code()).collect()
    }

    #[test]
    fn statuses_promised_by_the_help_are_listed() {
        let mut checked = 0;
        for (name, mut command) in leaves(&cli::command(), "") {
            let listed = codes(&format!("dynamo-ctl-{}", name.replace(' ', "-")));
            let help = command.render_long_help().to_string().to_lowercase();
            let words = help.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
            for (word, next) in words.clone().zip(words.skip(1)) {
                if let ("exit" | "exits", Ok(code)) = (word, next.parse()) {
                    assert!(listed.contains(&code), "`{name} --help` mentions exit status {code}");
                    checked += 1;
                }
            }
        }
        assert!(checked > 30, "only {checked} mentions found");
    }

    #[test]
    fn a_group_lists_the_statuses_of_its_commands() {
        assert_eq!(codes("dynamo-ctl-profile-list"), [0, 1, 2, 130, 143]);
        assert_eq!(codes("dynamo-ctl-profile"), [0, 1, 2, 4, 5, 130, 143]);
        assert_eq!(statuses(PROGRAM, TASKS), exit::TABLE);
    }

    #[test]
    fn the_main_page_groups_commands_by_task() {
        let page = cli::man_pages().remove(0).contents;
        assert!(page.contains(".SH COMMANDS\n.SS Everyday\n.TP\n\\fBdynamo\\-ctl\\-status"), "{page}");
        assert_eq!(page.matches("\n.SS ").count(), TASKS.len());
    }
}
