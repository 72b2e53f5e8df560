//! `doctor`: lists problems, the worst first, each with its evidence and the command that fixes it.

mod facts;
mod report;
mod thresholds;

use std::time::Duration;

use clap::Args;
use dynamo_client::findings::{Adjustment, Code, Finding, Severity, findings};
use shared::id::Name;

use self::thresholds::Overrides;
use crate::app::App;
use crate::exit::Exit;
use crate::members::Members;
use crate::problem::{Problem, Stop};
use crate::verb::{Effect, Verb};

/// How long one node may take for an answer, unless --timeout says otherwise.
const PATIENCE: Duration = Duration::from_secs(2);

/// Find problems, and name the command that fixes each.
///
/// This asks every member for its status, its measurements of the last minutes, and its disk usage over the last hour. The
/// worst findings come first: critical (requests fail, or data has too few copies), warning (trouble is coming), note (worth
/// knowing). Each has a stable code for `explain CODE`, and `-o json` lists its evidence separately.
///
/// The exit status counts only the findings shown. It is 0 for none or only notes, 10 for anything worse, and 11 if requests
/// fail because partitions lack the quorum of the cluster or of a bucket.
///
/// A finding appears when a value crosses its threshold; --thresholds lists them. Set them on the command line, or in the
/// table `[thresholds]` of the file of profiles, with lines such as `hints-age = "10m"`.
#[derive(Debug, Args)]
pub(super) struct Doctor {
    /// Only findings of at least this severity.
    #[arg(long, value_name = "SEVERITY", default_value = "note")]
    severity: MinSeverity,
    /// Only findings about these nodes.
    #[arg(long, value_name = "NODE,...", value_delimiter = ',')]
    node: Vec<Name>,
    /// Only these findings, by their codes.
    #[arg(long, value_name = "CODE,...", value_delimiter = ',')]
    only: Vec<Code>,
    /// All but these findings.
    #[arg(long, value_name = "CODE,...", value_delimiter = ',', conflicts_with = "only")]
    except: Vec<Code>,
    /// Set a threshold, such as hints-age=10m. May be given more than once.
    #[arg(long, value_name = "NAME=VALUE")]
    threshold: Vec<Adjustment>,
    /// List the thresholds without contacting the cluster.
    #[arg(long)]
    thresholds: bool,
}

/// The least severe that is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum MinSeverity {
    /// Only failing requests, and data with too few copies.
    Critical,
    /// Warnings too.
    Warning,
    /// All findings.
    Note,
}

impl MinSeverity {
    fn covers(self, severity: Severity) -> bool {
        match self {
            Self::Critical => severity == Severity::Critical,
            Self::Warning => severity <= Severity::Warning,
            Self::Note => true,
        }
    }
}

impl Verb for Doctor {
    const EFFECT: Effect = Effect::Monitors;
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl doctor",
        "dynamo-ctl doctor --severity warning --node node-3",
        "dynamo-ctl doctor --except no-overlap,hot-key --threshold hints-age=30m",
        "dynamo-ctl doctor --thresholds -o wide",
        "dynamo-ctl doctor --jq '.items[] | select(.code == \"disk\") | .what'",
        "dynamo-ctl doctor --until '.critical == 0' --timeout 10m",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let wanted = Overrides::new(app.profiles()?.thresholds(), &self.threshold);
        if self.thresholds {
            app.output.document(&wanted.document())?;
            return Ok(Exit::Ok);
        }
        let within = app.global.timeout.unwrap_or(PATIENCE);
        let members = Members::find_within(app, within).await?;
        let nodes = self.node.iter().map(|typed| Ok(members.member(typed)?.name.clone()));
        let nodes: Vec<Name> = nodes.collect::<Result<_, Problem>>()?;
        let facts = facts::gather(app, &members, wanted.thresholds(), within).await?;
        let all = findings(&facts);
        let found = all.len();
        let told: Vec<Finding> = all.into_iter().filter(|finding| self.is_wanted(finding, &nodes)).collect();
        let exit = exit(&told);
        let silent = facts.nodes.iter().filter(|node| node.told.is_err());
        let silent: Vec<String> = silent.map(|node| node.name.to_string()).collect();
        let left_out = found - told.len();
        report::print(&mut app.output, &report::document(told, &silent, facts.nodes.len(), left_out))?;
        Ok(exit)
    }
}

impl Doctor {
    fn is_wanted(&self, finding: &Finding, nodes: &[Name]) -> bool {
        let is_of_node = || nodes.iter().any(|name| finding.node.as_deref() == Some(name.as_str()));
        self.severity.covers(finding.severity)
            && (nodes.is_empty() || is_of_node())
            && (self.only.is_empty() || self.only.contains(&finding.code))
            && !self.except.contains(&finding.code)
    }
}

fn exit(findings: &[Finding]) -> Exit {
    if findings.iter().any(|finding| finding.code == Code::NoQuorum) {
        return Exit::Unavailable;
    }
    let is_amiss = |finding: &Finding| finding.severity != Severity::Note;
    if findings.iter().any(is_amiss) { Exit::Degraded } else { Exit::Ok }
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches;

    use super::*;
    use crate::cli;

    fn finding(severity: Severity, code: Code, node: Option<&str>) -> Finding {
        Finding {
            severity,
            code,
            node: node.map(str::to_owned),
            what: String::new(),
            evidence: Vec::new(),
            advice: "",
            command: "health".into(),
        }
    }

    fn doctor(line: &[&str]) -> Result<Doctor, String> {
        let matches = cli::command().try_get_matches_from([&["dynamo-ctl", "doctor"], line].concat());
        let matches = matches.map_err(|error| error.to_string())?;
        Ok(Doctor::from_arg_matches(matches.subcommand_matches("doctor").unwrap()).unwrap())
    }

    #[test]
    fn notes_are_no_reason_to_fail_and_a_lost_quorum_is_worst() {
        let of = |severity, code| finding(severity, code, None);
        assert_eq!(exit(&[]), Exit::Ok);
        assert_eq!(exit(&[of(Severity::Note, Code::NotAdmitted)]), Exit::Ok);
        assert_eq!(exit(&[of(Severity::Critical, Code::Down)]), Exit::Degraded);
        assert_eq!(
            exit(&[of(Severity::Warning, Code::Hints), of(Severity::Critical, Code::NoQuorum)]),
            Exit::Unavailable
        );
    }

    #[test]
    fn what_is_told_is_what_was_asked_for() {
        let hints = finding(Severity::Warning, Code::Hints, Some("node-3"));
        let overlap = finding(Severity::Note, Code::NoOverlap, None);
        for (line, hints_told, overlap_told) in [
            (&[][..], true, true),
            (&["--severity", "warning"][..], true, false),
            (&["--severity", "critical"][..], false, false),
            (&["--node", "node-1,node-3"][..], true, false),
            (&["--node", "node-1"][..], false, false),
            (&["--only", "no-overlap"][..], false, true),
            (&["--except", "no-overlap,down"][..], true, false),
        ] {
            let doctor = doctor(line).unwrap();
            assert_eq!(
                (doctor.is_wanted(&hints, &doctor.node), doctor.is_wanted(&overlap, &doctor.node)),
                (hints_told, overlap_told),
                "{line:?}"
            );
        }
    }

    #[test]
    fn what_is_mistyped_is_refused_with_what_was_meant() {
        for (line, meant) in [
            (["--threshold", "hint-age=1s"], "did you mean hints-age?"),
            (["--threshold", "hints-age=soon"], "a length of time is wanted"),
            (["--threshold", "hints-age"], "is not NAME=VALUE"),
            (["--only", "hot-kye"], "did you mean hot-key?"),
        ] {
            let refused = doctor(&line).unwrap_err();
            assert!(refused.contains(meant), "{line:?}: {refused}");
        }
    }
}
