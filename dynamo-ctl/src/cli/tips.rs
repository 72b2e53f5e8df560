//! Suggests the command that an unknown word probably means. A tip runs nothing.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use dynamo_client::near::near_text;

use super::{aliases, command, top_level};
use crate::manual::guides::EQUIVALENTS;
use crate::subcommand::{Effect, Entry, EntryKind};

/// Verbs that change something, but destroy nothing.
const ADDITIVE: [&str; 9] = ["add", "completion", "create", "issue", "join", "put", "resume", "start", "use"];

/// Verbs that ask a group to show what it has.
const SHOWING: [&str; 7] = ["describe", "get", "info", "list", "show", "stats", "status"];

const SHOWN_MAX: usize = 4;

/// One spelling of a command or group.
struct Known {
    words: Vec<&'static str>,
    is_harmless: bool,
}

/// Replaces the parser's suggestions, which go by spelling alone and only within one group.
pub(crate) fn with_tip(arguments: &[OsString], mut error: clap::Error) -> clap::Error {
    if error.kind() == ErrorKind::InvalidSubcommand {
        let (words, unknown) = words_of(&command(), arguments);
        let commands = suggest(&words, unknown);
        let commands: Vec<_> =
            commands.iter().take(SHOWN_MAX).map(|it| format!("`dynamo-ctl {it}`")).collect();
        let tip = if commands.is_empty() {
            "dynamo-equivalents(7) translates the commands of other tools".to_owned()
        } else {
            format!("did you mean {}?", commands.join(" or "))
        };
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    } else if error.get(ContextKind::InvalidArg) == Some(&ContextValue::String("-p".to_owned())) {
        // It cannot be the short form, as in `dynamo-top`, because `repair` has it for --partition.
        error
            .insert(ContextKind::Suggested, ContextValue::StyledStrs(vec!["did you mean --profile?".into()]));
    }
    error
}

/// The words without options, and the position of the first that is no command.
fn words_of(root: &Command, arguments: &[OsString]) -> (Vec<String>, usize) {
    let (mut words, mut group, mut known) = (Vec::new(), root, 0);
    let mut texts = arguments.iter().skip(1).map(|word| word.to_string_lossy());
    while let Some(text) = texts.next() {
        let mut options = root.get_arguments().filter(|option| option.get_action().takes_values());
        if !text.starts_with('-') {
            if let Some(child) = group.find_subcommand(&*text).filter(|_| known == words.len()) {
                (group, known) = (child, known + 1);
            }
            words.push(plain(&text));
        } else if options.any(|option| {
            option.get_long().is_some_and(|long| text == format!("--{long}"))
                || option.get_short().is_some_and(|short| text == format!("-{short}"))
        }) {
            texts.next();
        }
    }
    (words, known)
}

/// Tools differ in case, separators and plurals.
fn plain(word: &str) -> String {
    let word = word.to_lowercase().replace(['-', '_'], "");
    word.strip_suffix('s').filter(|stem| stem.len() > 1).unwrap_or(&word).to_owned()
}

fn suggest(words: &[String], unknown: usize) -> Vec<String> {
    let Some((group, rest @ [word, ..])) = words.split_at_checked(unknown) else { return Vec::new() };
    let all = known(&[], top_level().collect());
    let ours = |is_wanted: &dyn Fn(&[String], bool) -> bool| -> Vec<String> {
        let plainly = |it: &Known| it.words.iter().copied().map(plain).collect::<Vec<_>>();
        all.iter().filter(|it| is_wanted(&plainly(it), it.is_harmless)).map(|it| it.words.join(" ")).collect()
    };
    let is_near = |last: &String| {
        let letters = |text: &str| text.chars().collect::<std::collections::BTreeSet<_>>();
        !near_text(word, [last.clone()]).is_empty()
            || (last.len() == word.len() && letters(last) == letters(word))
    };
    let typed = words.get(..unknown + 2).unwrap_or(words);
    let guesses = [
        translate(typed),
        ours(&|it, _| it.len() > 1 && it.contains(word) && it.iter().all(|part| typed.contains(part))),
        ours(&|it, _| {
            it.len() > 1 && (it.concat() == *word || it.iter().rev().cloned().collect::<String>() == *word)
        }),
        ours(&|it, _| {
            SHOWING.map(plain).contains(word)
                && it.split_last().is_some_and(|(last, above)| {
                    above == group && (last == "show" || last.starts_with("list"))
                })
        }),
        translate(words.get(..=unknown).unwrap_or_default()),
        // Within a group, `delete` does not mean the command that deletes keys.
        ours(&|it, is_harmless| it.last() == Some(word) && (group.is_empty() || is_harmless)),
        ours(&|it, is_harmless| {
            is_harmless && it.split_last().is_some_and(|(last, above)| above == group && is_near(last))
        }),
        translate(group),
        translate(
            rest.get(..1)
                .filter(|_| ["node", "cluster"].contains(&group.concat().as_str()))
                .unwrap_or_default(),
        ),
        ours(&|it, is_harmless| is_harmless && it.last().is_some_and(is_near)),
    ];
    guesses.into_iter().find(|commands| !commands.is_empty()).unwrap_or_default()
}

fn known(group: &[&'static str], entries: Vec<&'static Entry>) -> Vec<Known> {
    let mut all = Vec::new();
    for entry in entries {
        let is_harmless = match entry.kind {
            EntryKind::Subcommand { effect, .. } => {
                matches!(effect, Effect::Reads | Effect::Monitors) || ADDITIVE.contains(&entry.name)
            }
            EntryKind::Group { entries, .. } => {
                all.extend(known(&[group, &[entry.name]].concat(), entries.iter().collect()));
                true
            }
        };
        let names = aliases(group.last().unwrap_or(&""), entry.name).iter().chain([&entry.name]);
        all.extend(names.map(|name| Known { words: [group, &[name]].concat(), is_harmless }));
    }
    all.sort_by_key(|it| it.words.len());
    all
}

/// The rows of the manual's tables: other tools' commands, and ours.
fn equivalents() -> impl Iterator<Item = [Vec<&'static str>; 2]> {
    let rows =
        EQUIVALENTS.lines().filter(|line| line.starts_with("| `")).filter_map(|line| line.split_once(" | "));
    rows.map(|(theirs, ours)| [theirs, ours].map(|cell| cell.split('`').skip(1).step_by(2).collect()))
}

fn translate(words: &[String]) -> Vec<String> {
    let is_typed = |phrase: &&str| phrase.split(' ').map(plain).eq(words.iter().cloned());
    let row = equivalents().find(|[theirs, _]| theirs.iter().any(is_typed));
    row.into_iter().flat_map(|[_, ours]| ours).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> clap::Error {
        let arguments: Vec<_> = format!("dynamo-ctl {line}").split(' ').map(OsString::from).collect();
        with_tip(&arguments, command().try_get_matches_from(&arguments).unwrap_err())
    }

    #[test]
    fn a_first_guess_leads_to_the_command() {
        for (typed, meant) in [
            ("join node-4", "node join"),
            ("-o json --timeout 1s decommission", "node leave"),
            ("removenode 7", "node remove"),
            ("resolve cart:1", "conflict resolve"),
            ("list buckets", "bucket list"),
            ("token create shop", "token issue"),
            ("backup restore backups", "restore"),
            ("cluster leave", "node leave"),
            ("ring_status", "status"),
            ("HGETALL user", "map list"),
            ("set greeting hello", "put --update"),
            ("upgrade status", "upgrade show"),
            ("node jion", "node join"),
        ] {
            let shown = parse(typed).to_string();
            assert!(shown.contains(&format!("did you mean `dynamo-ctl {meant}`")), "{typed}: {shown}");
        }
    }

    #[test]
    fn spelling_alone_suggests_nothing_destructive() {
        for typed in ["delet", "rn", "restor", "node remov", "bucket delet", "hint dropp", "op delete"] {
            let shown = parse(typed).to_string();
            assert!(
                ["delete`", "rm`", "restore`", "remove`", "drop`"].iter().all(|verb| !shown.contains(verb)),
                "{shown}"
            );
        }
    }

    #[test]
    fn every_equivalent_exists() {
        for line in equivalents().flat_map(|[_, ours]| ours) {
            assert_eq!(parse(&format!("{line} --help")).kind(), ErrorKind::DisplayHelp, "{line}");
        }
    }
}
