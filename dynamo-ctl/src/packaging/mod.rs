//! Generates the completions and the manual pages, from the command tree and from Markdown.
//!
//! The same contents stand in the repository, under `completions/` and `man/`; a test keeps them the same. What the other
//! two programs hand out is carried along as it stands there, so that one command installs all of it.

mod others;
mod recipes;

use clap::Command;
use dynamo_client::findings::Code;
use dynamo_client::findings::thresholds::KNOBS;
use dynamo_handouts::{Manual, Page, Section, Shell, prose};

use crate::exit::TABLE;

pub use self::recipes::RECIPES;

/// The page that tells what can be found.
const DOCTOR: &str = "dynamo-ctl-doctor";

/// The page that tells how data of other stores comes in.
const IMPORT: &str = "dynamo-ctl-import";

/// This program.
pub const PROGRAM: &str = "dynamo-ctl";

/// The concepts, the promise, and when not to use it: `dynamo(7)`.
pub const CONCEPTS: &str = include_str!("dynamo.md");

/// From empty machines to a first put: `dynamo-first-cluster(7)`.
pub const FIRST_CLUSTER: &str = include_str!("first_cluster.md");

/// The handbook: `dynamo-operations(7)`.
pub const OPERATIONS: &str = include_str!("operations.md");

/// HTTP and the Redis protocol: `dynamo-applications(7)`.
pub const APPLICATIONS: &str = include_str!("applications.md");

/// From one release to the next, and back: `dynamo-upgrade(7)`.
pub const UPGRADE: &str = include_str!("upgrade.md");

/// From one certificate authority to the next: `dynamo-authority(7)`.
pub const AUTHORITY: &str = include_str!("authority.md");

const ENVIRONMENT: &[(&str, &str)] = &[
    ("DYNAMO_PROFILE", "The profile, where `--profile` names none."),
    ("DYNAMO_CONFIG", "The file of profiles, where `--config` names none."),
    (
        "DYNAMO_TIMEOUT",
        "How long anything that crosses the network may take, where `--timeout` says nothing.",
    ),
    ("DYNAMO_OUTPUT", "How results are written, where `--output` says nothing."),
    ("DYNAMO_BUCKET", "The bucket of verbs that work with keys, where `--bucket` names none."),
    ("NO_COLOR, CLICOLOR_FORCE, TERM", "Whether there is colour, where `--color` says nothing."),
];

/// How values are written, wherever one is wanted.
const VALUES: &[(&str, &str)] = &[
    (
        "DURATION",
        "A length of time: `500ms`, `10s`, `5m`, `1h30m`, `1.5h`, `7d`, `2 weeks`. `5M` is refused: it may mean minutes or months.",
    ),
    (
        "SIZE",
        "A number of bytes: `1048576`, `512KiB`, `1.5 GiB`, `64MB`. `K`, `M`, `G` and `T` alone count in steps of 1024, `kB`, `MB`, `GB` and `TB` in steps of 1000.",
    ),
    (
        "FILE",
        "Text may be in UTF-8 or UTF-16, with a byte order mark or without one, and its lines may end as on any system.",
    ),
];

const FILES: &[(&str, &str)] = &[
    (
        "$XDG_CONFIG_HOME/dynamo/config.toml",
        "The profiles: which cluster, as whom. Without the variable, `~/.config`.",
    ),
    (
        "$XDG_CACHE_HOME/dynamo/members/",
        "Addresses of members that were met, by cluster: they are asked too when a profile's are gone. May be removed at any time. Without the \
         variable, `~/.cache`.",
    ),
    (
        "$XDG_CACHE_HOME/dynamo/completion/",
        "Names that were completed last, for some seconds. May be removed at any time. Without the variable, `~/.cache`.",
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

/// A manual page for every command of this program, `dynamo-ctl.1` first, and what is told of the whole in section 7.
pub fn manual(command: Command) -> Vec<Page> {
    let mut pages = Manual { command, sections: &sections }.pages();
    pages.push(prose::page("dynamo", "7", CONCEPTS));
    pages.push(prose::page("dynamo-first-cluster", "7", FIRST_CLUSTER));
    pages.push(prose::page("dynamo-operations", "7", OPERATIONS));
    pages.push(prose::page("dynamo-applications", "7", APPLICATIONS));
    pages.push(prose::page("dynamo-upgrade", "7", UPGRADE));
    pages.push(prose::page("dynamo-authority", "7", AUTHORITY));
    pages
}

/// The same with the pages of the other two programs.
pub fn whole_manual(command: Command) -> Vec<Page> {
    manual(command).into_iter().chain(others::MANUAL.iter().map(others::page)).collect()
}

fn sections(page: &str) -> Vec<Section> {
    let codes = TABLE.iter().map(|(exit, text)| (exit.code().to_string(), (*text).to_owned()));
    let others: &[&str] = match page {
        PROGRAM => &[
            "dynamo(7)",
            "dynamo-first-cluster(7)",
            "dynamo-applications(7)",
            "dynamo-operations(7)",
            "dynamo-upgrade(7)",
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
        _ => &[PROGRAM, "dynamo-ctl-explain", "dynamo(7)"],
    };
    let mut sections = match page {
        PROGRAM => vec![Section::Terms("VALUES", VALUES)],
        DOCTOR => of_doctor(),
        IMPORT => {
            let lines = RECIPES.iter().map(|(store, line)| ((*store).to_owned(), format!("`{line}`")));
            vec![Section::List("DATA OF OTHER STORES", lines.collect())]
        }
        _ => Vec::new(),
    };
    // The lists that hold for every command stand in one page only.
    sections.extend(if page == PROGRAM {
        [
            Section::List("EXIT STATUS", codes.collect()),
            Section::Terms("ENVIRONMENT", ENVIRONMENT),
            Section::Terms("FILES", FILES),
        ]
    } else {
        [
            Section::Terms("EXIT STATUS", &[("0", "Success. `dynamo-ctl`(1) lists all other codes.")]),
            Section::Terms("ENVIRONMENT", &[("DYNAMO_*", "Defaults for options: see `dynamo-ctl`(1).")]),
            Section::Terms("FILES", &[("config.toml", "The profiles: see `dynamo-ctl`(1).")]),
        ]
    });
    sections.push(Section::SeeAlso(others));
    sections
}

/// What can be found, and from where on.
fn of_doctor() -> Vec<Section> {
    let found =
        Code::ALL.iter().map(|code| (code.to_string(), format!("{} {}", code.meaning(), code.mend())));
    let thresholds = KNOBS.iter().map(|knob| {
        (knob.name.to_owned(), format!("{} [default: {}]", knob.about, knob.unit.text(knob.default)))
    });
    vec![Section::List("FINDINGS", found.collect()), Section::List("THRESHOLDS", thresholds.collect())]
}

#[cfg(test)]
mod tests {
    use dynamo_handouts::page::{DATE, MANUAL};

    use super::*;
    use crate::cli;

    #[test]
    fn every_command_has_a_page() {
        let pages = whole_manual(cli::command());
        let names: Vec<&str> = pages.iter().map(|page| page.name.as_str()).collect();
        assert_eq!(names[0], "dynamo-ctl.1");
        for wanted in ["dynamo-ctl-get.1", "dynamo-ctl-cluster-init.1", "dynamo-node.toml.5", "dynamo.7"] {
            assert!(names.contains(&wanted), "{names:?}");
        }
    }

    #[test]
    fn every_page_has_date_source_and_manual_and_all_its_sections() {
        for page in whole_manual(cli::command()) {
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
    fn every_page_that_another_one_names_is_there() {
        let pages = whole_manual(cli::command());
        for page in &pages {
            let named = page.contents.split(".SH \"SEE ALSO\"\n").nth(1).unwrap_or_default();
            for other in named.lines().next().unwrap_or_default().split(", ") {
                let name = other.replace("\\fB", "").replace("\\fR", "").replace('\\', "");
                let file = name.trim_end_matches(')').replace('(', ".");
                assert!(pages.iter().any(|page| page.name == file), "{} names {name}", page.name);
            }
        }
    }

    #[test]
    fn every_command_has_examples() {
        for page in manual(cli::command()).iter().filter(|page| page.section() == Some("1")) {
            assert!(page.contents.contains(".SH EXAMPLES"), "{}", page.name);
        }
    }
}
