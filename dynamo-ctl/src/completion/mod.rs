//! Shell completion of commands, and of names from profiles and clusters.
//!
//! If the cluster does not respond in time, cached names are used. Errors are never shown, and only the cache
//! is written.

mod cache;
mod keys;
mod live;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use dynamo_cli::{Candidate, CompletionContext, script};
use dynamo_client::Profiles;
use dynamo_ops::findings::thresholds::Knob;
use dynamo_ops::findings::{Check, Criteria};
use dynamo_types::id::Name;
use serde::Serialize;

use crate::cli;
use crate::command::explain;
use crate::completion::cache::Cache;
use crate::completion::keys::Wanted;
use crate::text::variant_name;

/// Keeps a completion within 150 ms, including the startup of this program and of the shell's subprocess.
const FETCH_TIMEOUT: Duration = Duration::from_millis(100);

/// The kind of name that an argument takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Profile,
    Member,
    MemberOrZone,
    Waiting,
    Zone,
    Bucket,
    Operation,
    Staged,
    Conflict,
    Quarantined,
    /// The label of a sibling.
    Label,
    /// The code of an error, an exit status or a finding.
    Code,
    /// The code of a finding.
    Finding,
    Threshold,
    /// An output field of the command.
    Column,
}

/// A group of names that are fetched and cached together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Subject {
    /// Nodes, zones, buckets, operations and staged changes.
    Cluster,
    /// Keys with siblings.
    Conflicts,
    /// Quarantined keys.
    Quarantine,
}

impl Kind {
    /// The kind of an argument, or `None` if it has no dynamic candidates.
    fn of(context: &CompletionContext<'_>) -> Option<Self> {
        Some(match (context.path.as_slice(), context.argument, context.value) {
            (_, "profile", _) | (["profile", "show" | "use" | "remove"], _, "NAME") => Self::Profile,
            (["node", "join"] | ["cluster", "init"], _, "NODE") | (["node", "replace"], "by", _) => {
                Self::Waiting
            }
            (_, "columns" | "sort_by" | "sort-by", _) => Self::Column,
            (["explain"], _, "CODE") => Self::Code,
            (["doctor"], "only" | "except", _) => Self::Finding,
            (["doctor"], "threshold", _) => Self::Threshold,
            (["health"], "if_lost" | "if-lost", _) | (["node", "drain"], "node", _) => Self::MemberOrZone,
            (["doctor"] | ["audit", "list"], "node", _) | (_, _, "NODE") => Self::Member,
            (_, _, "ZONE") => Self::Zone,
            (["cluster", "init"], ..) => return None,
            (_, "bucket", _) | (["bucket", "show" | "set" | "delete"], _, "BUCKET" | "NAME") => Self::Bucket,
            (["op", ..], _, "ID") => Self::Operation,
            (["plan", "clear"], _, "NUMBER") => Self::Staged,
            (["conflict", "resolve"], "keep", _) => Self::Label,
            (["conflict", ..], _, "KEY") => Self::Conflict,
            (["repair", "quarantine", ..], _, "KEY") => Self::Quarantined,
            _ => return None,
        })
    }

    fn subject(self) -> Option<Subject> {
        match self {
            Self::Profile | Self::Label | Self::Code | Self::Finding | Self::Threshold | Self::Column => None,
            Self::Member
            | Self::MemberOrZone
            | Self::Waiting
            | Self::Zone
            | Self::Bucket
            | Self::Operation
            | Self::Staged => Some(Subject::Cluster),
            Self::Conflict => Some(Subject::Conflicts),
            Self::Quarantined => Some(Subject::Quarantine),
        }
    }
}

/// Handles a shell's completion request. Returns `None` for any other command line.
pub fn serve(arguments: &[OsString]) -> Option<ExitCode> {
    script::serve(arguments, cli::command, &mut |context| Some(candidates(context, Kind::of(context)?)))
}

/// The candidates of a kind. Empty on any error.
fn candidates(context: &CompletionContext<'_>, kind: Kind) -> Vec<Candidate> {
    builtin_candidates(context, kind).or_else(|| dynamic_candidates(context, kind)).unwrap_or_default()
}

/// The candidates that are built into the program.
fn builtin_candidates(context: &CompletionContext<'_>, kind: Kind) -> Option<Vec<Candidate>> {
    Some(match kind {
        Kind::Column => cli::change::fields_named(&context.path.join(" "))
            .iter()
            .map(|field| Candidate::new(field, ""))
            .collect(),
        Kind::Code => explain::all().map(|entry| Candidate::new(entry.code, entry.what)).collect(),
        Kind::Finding => {
            Check::ALL.iter().map(|code| Candidate::new(code.as_str(), code.meaning())).collect()
        }
        Kind::Threshold => {
            let about = |knob: &Knob| format!("{} by default; {}", knob.unit.text(knob.default), knob.about);
            Criteria::KNOBS
                .iter()
                .map(|knob| Candidate::new(format!("{}=", knob.name), about(knob)))
                .collect()
        }
        _ => return None,
    })
}

fn dynamic_candidates(context: &CompletionContext<'_>, kind: Kind) -> Option<Vec<Candidate>> {
    let profiles = Profiles::load(context.given("config").map(PathBuf::from).as_deref()).ok()?;
    if kind == Kind::Profile {
        let about = |addresses: &[String]| addresses.join(", ");
        return Some(
            profiles
                .iter()
                .map(|(name, profile)| Candidate::new(name.as_str(), about(&profile.addresses)))
                .collect(),
        );
    }
    let requested: Option<Name> = context.given("profile").and_then(|name| name.parse().ok());
    let (name, profile) = profiles.choose(requested.as_ref()).ok()?;
    if kind == Kind::Label {
        // Labels change with the siblings, and values do not belong in a cache.
        return live::within(FETCH_TIMEOUT, keys::labels(&profile, context));
    }
    let subject = kind.subject()?;
    let wanted = if subject == Subject::Cluster { None } else { Some(Wanted::of(context, subject)?) };
    let cache = Cache::of(&name, &profile, subject, format!("{wanted:?}"));
    let fetch =
        || live::ask(&profile, subject, wanted.as_ref(), FETCH_TIMEOUT).inspect(|names| cache.store(names));
    let names = cache.fresh().or_else(fetch).or_else(|| cache.stale())?;
    let of = |kind: Kind| names.get(&variant_name(&kind));
    let is_both = kind == Kind::MemberOrZone;
    let words = of(if is_both { Kind::Member } else { kind })?
        .iter()
        .map(|(word, about)| Candidate::new(word, about));
    let zones = of(Kind::Zone).filter(|zones| is_both && zones.len() > 1).into_iter().flatten();
    Some(words.chain(zones.map(|(zone, _)| Candidate::new(zone, "zone"))).collect())
}

#[cfg(test)]
mod tests {
    use dynamo_cli::{Answer, complete};

    use super::*;

    /// The kinds requested when completing the end of `line`.
    fn kinds(line: &str) -> Vec<Kind> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let (begun, before) = words.split_last().unwrap();
        let mut asked = Vec::new();
        complete::answer(cli::command(), before, begun, &mut |context| {
            asked.extend(Kind::of(context));
            None
        });
        asked
    }

    #[test]
    fn arguments_complete_the_right_kind_of_name() {
        for (line, kind) in [
            ("dynamo-ctl --profile ", Kind::Profile),
            ("dynamo-ctl profile use ", Kind::Profile),
            ("dynamo-ctl node leave ", Kind::Member),
            ("dynamo-ctl node leave a ", Kind::Member),
            ("dynamo-ctl node decommission ", Kind::Member),
            ("dynamo-ctl node add ", Kind::Waiting),
            ("dynamo-ctl bucket rm ", Kind::Bucket),
            ("dynamo-ctl node join ", Kind::Waiting),
            ("dynamo-ctl node replace a --by ", Kind::Waiting),
            ("dynamo-ctl node zone a ", Kind::Zone),
            ("dynamo-ctl audit list --node ", Kind::Member),
            ("dynamo-ctl repair start --node ", Kind::Member),
            ("dynamo-ctl get k --bucket ", Kind::Bucket),
            ("dynamo-ctl get k --bucket=", Kind::Bucket),
            ("dynamo-ctl get k -bd", Kind::Bucket),
            ("dynamo-ctl get k -b ", Kind::Bucket),
            ("dynamo-ctl bucket show ", Kind::Bucket),
            ("dynamo-ctl op wait ", Kind::Operation),
            ("dynamo-ctl plan clear ", Kind::Staged),
            ("dynamo-ctl explain ", Kind::Code),
            ("dynamo-ctl node list --columns name,", Kind::Column),
            ("dynamo-ctl status --sort-by ", Kind::Column),
            ("dynamo-ctl doctor --node ", Kind::Member),
            ("dynamo-ctl status --from ", Kind::Member),
            ("dynamo-ctl health --if-lost a,", Kind::MemberOrZone),
            ("dynamo-ctl node drain ", Kind::MemberOrZone),
            ("dynamo-ctl node drain --zone ", Kind::Zone),
            ("dynamo-ctl doctor --only ", Kind::Finding),
            ("dynamo-ctl doctor --threshold ", Kind::Threshold),
            ("dynamo-ctl conflict show ", Kind::Conflict),
            ("dynamo-ctl conflict resolve k --keep ", Kind::Label),
            ("dynamo-ctl repair quarantine restore ", Kind::Quarantined),
        ] {
            assert_eq!(kinds(line), [kind], "{line}");
        }
        for line in
            ["dynamo-ctl ", "dynamo-ctl get ", "dynamo-ctl profile add ", "dynamo-ctl cluster init --name "]
        {
            assert_eq!(kinds(line), [], "{line}");
        }
    }

    #[test]
    fn every_command_can_be_reached_by_completing() {
        fn walk(command: &clap::Command, line: &str) {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let Answer::Words(words) = complete::answer(cli::command(), &words, "", &mut |_| None) else {
                return;
            };
            for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
                assert!(
                    words.iter().any(|candidate| candidate.word == child.get_name()),
                    "{line} {}",
                    child.get_name()
                );
                walk(child, &format!("{line} {}", child.get_name()));
            }
        }
        let mut tree = cli::command();
        tree.build();
        walk(&tree, "dynamo-ctl");
    }
}
