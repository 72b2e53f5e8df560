//! Suggests the command or flag that an unknown word probably means. A tip runs nothing.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::builder::Styles;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};
use dynamo_types::suggest::near_text;

use super::search::{self, Term, flags, long};
use super::{aliases, command, top_level};
use crate::manual::guides::EQUIVALENTS;
use crate::subcommand::{Effect, Entry, EntryKind};

/// Verbs that change something, but destroy nothing.
const ADDITIVE: [&str; 9] = ["add", "completion", "create", "issue", "join", "put", "resume", "start", "use"];

/// Verbs that ask a group to show what it has.
const SHOWING: [&str; 7] = ["describe", "get", "info", "list", "show", "stats", "status"];

/// Groups that users also try for the commands of other groups.
const GENERAL: [&str; 2] = ["node", "cluster"];

/// Arguments that may well start with a hyphen.
const FREE_TEXT: [&str; 4] = ["KEY", "VALUE", "MEMBER", "FIELD"];

const SHOWN_MAX: usize = 4;

/// One spelling of a command or group.
struct Known {
    words: Vec<&'static str>,
    is_harmless: bool,
}

/// A command line, as far as it names a command.
struct Typed<'a> {
    /// The words without options, in [`plain`] form.
    words: Vec<String>,
    /// The first word that is no command, as it was typed.
    unknown: Option<String>,
    /// The names of the leading words that are commands.
    path: Vec<&'a str>,
    command: &'a Command,
}

/// Replaces the parser's suggestions, which go by spelling alone and only within one command.
pub(super) fn with_tip(arguments: &[OsString], mut error: clap::Error) -> clap::Error {
    let mut root = command().styles(Styles::plain());
    root.build();
    let typed = Typed::new(&root, arguments);
    let tips = match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::InvalidSubcommand, _) => command_tips(&root, &typed),
        // It cannot be the short form, as in `dynamo-top`, because `repair` has it for --partition.
        (_, Some(ContextValue::String(flag))) if flag == "-p" => vec!["did you mean --profile?".to_owned()],
        (ErrorKind::UnknownArgument, Some(ContextValue::String(flag))) if flag.starts_with("--") => {
            flag_tips(&root, &typed, flag.trim_start_matches('-'))
        }
        _ => return error,
    };
    for kind in [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::Suggested] {
        error.remove(kind);
    }
    if !tips.is_empty() {
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(tips.into_iter().map(Into::into).collect()),
        );
    }
    // The parser's usage line includes the flag that it guessed.
    error.insert(ContextKind::Usage, ContextValue::StyledStr(typed.command.clone().render_usage()));
    error
}

impl<'a> Typed<'a> {
    fn new(root: &'a Command, arguments: &[OsString]) -> Self {
        let mut typed = Self { words: Vec::new(), unknown: None, path: Vec::new(), command: root };
        let mut texts = arguments.iter().skip(1).map(|word| word.to_string_lossy());
        while let Some(text) = texts.next() {
            let mut options = root.get_arguments().filter(|option| option.get_action().takes_values());
            if !text.starts_with('-') {
                typed.push(&text);
            } else if options.any(|option| {
                option.get_long().is_some_and(|long| text == format!("--{long}"))
                    || option.get_short().is_some_and(|short| text == format!("-{short}"))
            }) {
                texts.next();
            }
        }
        typed
    }

    fn push(&mut self, word: &str) {
        self.words.push(plain(word));
        if self.unknown.is_some() {
            return;
        }
        match self.command.find_subcommand(word) {
            Some(child) => {
                self.path.push(child.get_name());
                self.command = child;
            }
            None => self.unknown = Some(word.to_owned()),
        }
    }
}

fn did_you_mean(choices: &[String]) -> Vec<String> {
    if choices.is_empty() {
        return Vec::new();
    }
    let quoted: Vec<_> = choices.iter().take(SHOWN_MAX).map(|choice| format!("`{choice}`")).collect();
    vec![format!("did you mean {}?", quoted.join(" or "))]
}

fn command_tips(root: &Command, typed: &Typed<'_>) -> Vec<String> {
    let word = typed.unknown.as_deref().unwrap_or_default();
    let named = suggest(&typed.words, typed.path.len());
    let mut tips = did_you_mean(&named.iter().map(|path| format!("dynamo-ctl {path}")).collect::<Vec<_>>());
    // A plural is more often a topic than a command: `tokens` are also positions on the ring.
    let is_plural = named.iter().any(|path| word.strip_suffix('s') == Some(path));
    if named.is_empty() || is_plural {
        let hits = related(root, typed, word, &named);
        tips.extend(hits.into_iter().take(SHOWN_MAX - 1).map(|hit| {
            let flag = hit.flag.map_or_else(String::new, |flag| format!(" {flag}"));
            format!("`dynamo-ctl {}{flag}`: {}", hit.path, hit.summary)
        }));
    }
    if tips.is_empty() {
        tips.push("dynamo-equivalents(7) translates the commands of other tools".to_owned());
    }
    tips
}

/// Searches the help of the typed group, leaving out what is already suggested.
fn related(root: &Command, typed: &Typed<'_>, word: &str, suggested: &[String]) -> Vec<search::Hit> {
    let all = known(&[], top_level().collect());
    let is_misspelt = |it: &Known| {
        let is_typo = |name: &str| is_near(word, name) && !name.ends_with(word) && !word.starts_with(name);
        it.words.split_last().is_some_and(|(last, above)| above == typed.path && is_typo(last))
    };
    if all.iter().any(|it| !it.is_harmless && is_misspelt(it)) {
        return Vec::new();
    }
    let term = Term::new(word);
    let group = typed.path.join(" ");
    let mut commands = descendants(typed.command, &group);
    commands.retain(|(path, _)| suggested.iter().all(|other| path.split(' ').next() != Some(other)));
    let hits = term.search(&commands);
    if !hits.is_empty() || !GENERAL.contains(&group.as_str()) {
        return hits;
    }
    let mut commands = descendants(root, "");
    commands.retain(|(path, _)| {
        *path != group && all.iter().any(|it| it.is_harmless && it.words.join(" ") == *path)
    });
    term.search(&commands).into_iter().filter(search::Hit::is_in_summary).collect()
}

/// The commands and groups within a group, each with its path.
fn descendants<'a>(group: &'a Command, path: &str) -> Vec<(String, &'a Command)> {
    let mut all = Vec::new();
    for child in group.get_subcommands() {
        let path = format!("{path} {}", child.get_name()).trim_start().to_owned();
        all.push((path.clone(), child));
        all.extend(descendants(child, &path));
    }
    all
}

fn flag_tips(root: &Command, typed: &Typed<'_>, word: &str) -> Vec<String> {
    let phrase = format!("{} --{word}", typed.path.join(" "));
    let row = equivalents().find(|[theirs, _]| theirs.contains(&phrase.as_str()));
    let translated: Vec<_> =
        row.into_iter().flat_map(|[_, ours]| ours).map(|line| format!("dynamo-ctl {line}")).collect();
    let guesses = [
        did_you_mean(&translated),
        did_you_mean(&flags_by_name(typed.command, word)),
        flags_by_help(typed.command, word),
        flag_elsewhere(root, typed, word),
    ];
    let takes_text = typed.command.get_positionals().any(|argument| {
        argument.get_value_names().unwrap_or_default().iter().any(|name| FREE_TEXT.contains(&name.as_str()))
    });
    match guesses.into_iter().find(|tips| !tips.is_empty()) {
        Some(tips) => tips,
        None if takes_text => vec![format!("to pass '--{word}' as a value, put '--' before it")],
        None => Vec::new(),
    }
}

/// The flags that are spelt similarly, or that have the word as a value.
fn flags_by_name(command: &Command, word: &str) -> Vec<String> {
    let all = || command.get_arguments().filter(|flag| flag.get_long().is_some() && !flag.is_hide_set());
    let has_value = |flag: &&Arg| flag.get_possible_values().iter().any(|value| value.get_name() == word);
    let is_similar = |flag: &&Arg| {
        let name = long(flag);
        let is_part = name.split('-').any(|part| part == word) || (word.len() > 2 && name.starts_with(word));
        // `--no-confirm` is the opposite of `--confirm`.
        is_part || (is_near(word, name) && word.starts_with("no-") == name.starts_with("no-"))
    };
    let valued = all().filter(has_value).map(|flag| format!("--{} {word}", long(flag)));
    valued.chain(all().filter(is_similar).map(|flag| format!("--{}", long(flag)))).collect()
}

/// The command's flags whose help has most of the word's parts.
fn flags_by_help(command: &Command, word: &str) -> Vec<String> {
    let terms: Vec<Term> = word.split('-').map(Term::new).collect();
    let score = |flag: &Arg| {
        let text = format!("{} {}", long(flag), search::help(flag));
        terms.iter().filter(|term| term.mentions(&text) > 0).count()
    };
    let best = flags(command).map(score).max().unwrap_or(0).max(1);
    let tip = |flag: &Arg| format!("`--{}`: {}", long(flag), search::summary(flag));
    flags(command).filter(|flag| score(flag) == best).take(SHOWN_MAX - 1).map(tip).collect()
}

/// The other commands that have this flag. A single word, such as `--count`, may mean something else outside the group.
fn flag_elsewhere(root: &Command, typed: &Typed<'_>, word: &str) -> Vec<String> {
    if typed.command.find_subcommand(word).is_some() {
        return did_you_mean(&[[&["dynamo-ctl"], typed.path.as_slice(), &[word]].concat().join(" ")]);
    }
    let mut others = descendants(root, "");
    if let Some(&group) = typed.path.first()
        && !word.contains('-')
    {
        others.retain(|(path, _)| path.split(' ').next() == Some(group));
    }
    let tip = |(path, command): &(String, &Command)| {
        let flag = flags(command).find(|flag| long(flag) == word)?;
        Some(format!("`dynamo-ctl {path} --{word}`: {}", search::summary(flag)))
    };
    let tips: Vec<String> = others.iter().filter_map(tip).collect();
    // A flag that many commands have, such as --dry-run, points to none of them.
    if tips.len() > SHOWN_MAX { Vec::new() } else { tips }
}

/// Whether a word could be a typo of a name.
fn is_near(word: &str, name: &str) -> bool {
    let letters = |text: &str| text.chars().collect::<BTreeSet<_>>();
    let starts_alike = word.chars().next() == name.chars().next();
    (starts_alike && !near_text(word, [name.to_owned()]).is_empty())
        || (name.len() == word.len() && letters(name) == letters(word))
}

/// Tools differ in case, separators and plurals.
fn plain(word: &str) -> String {
    let word = word.to_lowercase().replace(['-', '_'], "");
    word.strip_suffix('s').filter(|stem| stem.len() > 1).unwrap_or(&word).to_owned()
}

fn suggest(words: &[String], unknown: usize) -> Vec<String> {
    let Some((group, [word, ..])) = words.split_at_checked(unknown) else { return Vec::new() };
    let all = known(&[], top_level().collect());
    let ours = |is_wanted: &dyn Fn(&[String], bool) -> bool| -> Vec<String> {
        let plainly = |it: &Known| it.words.iter().copied().map(plain).collect::<Vec<_>>();
        all.iter().filter(|it| is_wanted(&plainly(it), it.is_harmless)).map(|it| it.words.join(" ")).collect()
    };
    let is_near = |last: &String| is_near(word, last);
    let is_general = GENERAL.contains(&group.concat().as_str());
    // The same verb in another group has another object: `bucket create` does not mean `backup create`.
    let may_leave_group = group.is_empty() || is_general;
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
        ours(&|it, _| {
            it == std::slice::from_ref(word)
                && word != "delete"
                && !aliases("", "delete").contains(&word.as_str())
        }),
        ours(&|it, is_harmless| it.last() == Some(word) && (group.is_empty() || (is_general && is_harmless))),
        ours(&|it, is_harmless| {
            let is_cut_short = |last: &String| word.len() > 2 && last.starts_with(word);
            is_harmless && it.split_last().is_some_and(|(last, above)| above == group && is_cut_short(last))
        }),
        ours(&|it, is_harmless| {
            is_harmless && it.split_last().is_some_and(|(last, above)| above == group && is_near(last))
        }),
        translate(group),
        if is_general { translate(std::slice::from_ref(word)) } else { Vec::new() },
        ours(&|it, is_harmless| may_leave_group && is_harmless && it.last().is_some_and(is_near)),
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
        crate::cli::usage::parse(&arguments).unwrap_err()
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
            ("slow", "slowlog"),
            ("node jion", "node join"),
            ("put photo --file photo.jpg", "put KEY @FILE"),
            ("node ok-to-stop node-1", "node drain --dry-run"),
            ("ring rebalance", "rebalance"),
            ("repair doctor", "doctor"),
        ] {
            let shown = parse(typed).to_string();
            assert!(shown.contains(&format!("did you mean `dynamo-ctl {meant}`")), "{typed}: {shown}");
        }
    }

    #[test]
    fn the_help_of_all_commands_is_searched() {
        for (typed, meant) in [
            ("tokens", "`dynamo-ctl ring owners`: Show a key's token"),
            ("siblings", "`dynamo-ctl conflict "),
            ("merge cart:1", "`dynamo-ctl conflict resolve"),
            ("bucket create carts", "`dynamo-ctl bucket set`: Create a bucket"),
            ("heatmap", "`dynamo-ctl latency`"),
            ("balance", "`dynamo-ctl rebalance`"),
            ("throttling", "`dynamo-ctl transfer`"),
            ("anti_entropy", "`dynamo-ctl repair start`"),
            ("quota", "`dynamo-ctl bucket set --quota-"),
            ("status --json", "did you mean `--output json`?"),
            ("keys --perfix a", "did you mean `--prefix`?"),
            ("put k v --expire 1h", "`--ttl`: "),
            ("node leave node-3 --follow", "`--wait`: "),
            ("status --if-lost node-3", "`dynamo-ctl health --if-lost`: "),
            ("node --list", "did you mean `dynamo-ctl node list`?"),
            ("put k --v", "put '--' before it"),
        ] {
            let shown = parse(typed).to_string();
            assert!(shown.contains(meant), "{typed}: {shown}");
        }
    }

    #[test]
    fn nothing_unrelated_is_suggested() {
        for typed in [
            "pizza",
            "node paint",
            "status --banana",
            "keys --count",
            "cluster grow",
            "bench --threads",
            "node leave n --paint",
        ] {
            let shown = parse(typed).to_string();
            assert!(!shown.contains('`') && !shown.contains("similar"), "{typed}: {shown}");
        }
        assert!(!parse("conflict show --all").to_string().contains("--null"));
    }

    #[test]
    fn any_word_gets_an_error_and_no_panic() {
        for seed in 0..60_usize {
            let random = blake3::hash(&seed.to_le_bytes());
            let piece = |byte: &u8| ["-", "_", "s", "re", "ä", "ing", "key", "İ"][usize::from(byte % 8)];
            let word: String = random.as_bytes()[..=seed % 5].iter().map(piece).collect();
            let line = [format!("z{word}"), format!("node z{word}"), format!("status --z{word}")];
            assert!(parse(&line[seed % 3]).use_stderr(), "{word}");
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
