//! `doctor`: lists problems, the worst first, each with its evidence and the command that fixes it.

mod fix;
mod report;
mod thresholds;

use dynamo_ops::findings::{Adjustment, Check, Criteria, Diagnosis, Severity};

use self::thresholds::Overrides;
use crate::cluster::checkup;
use crate::cluster::survey::{STATUS_TIMEOUT, Survey};
use crate::poll::Poller;
use crate::prelude::*;

/// Diagnose problems and suggest commands to fix them.
///
/// Checks every node and lists root causes by severity, each with its symptoms: critical (requests fail, or
/// data has too few replicas), warning (needs attention soon) and note (informational or resolved). Each has a
/// stable code for `explain CODE`. If a command's prompt has a host name, run it on that host.
///
/// Beyond the findings of `status`, `health` and dynamo-top, it tries each HTTP and Redis port, has each node
/// check that it would start again, and reports warnings that keep repeating in the logs. A finding shows the
/// changes and restarts just before it began, and any limit that delays its recovery. No data is written.
///
/// --fix handles one cause at a time: it shows the commands and their risk, asks for confirmation, and waits
/// for the finding to clear. Commands for a node's host are shown but never run.
///
/// The exit status reflects only the findings shown: 0 for none or only notes, 10 for anything worse, and 11
/// if requests fail because partitions lack the quorum of the cluster or of a bucket.
///
/// --thresholds lists the thresholds that trigger findings. Override them with --threshold, or in the
/// `[thresholds]` table of the profiles file, for example `hints-age = "10m"`.
#[derive(Debug, Args)]
pub(super) struct Doctor {
    /// Only findings of at least this severity.
    #[arg(long, value_name = "SEVERITY", default_value = "note")]
    severity: MinSeverity,
    /// Only findings about these nodes.
    #[arg(long, value_name = "NODE,...", value_delimiter = ',')]
    node: Vec<Name>,
    /// Only findings with these codes.
    #[arg(long, value_name = "CODE,...", value_delimiter = ',')]
    only: Vec<Check>,
    /// Exclude findings with these codes.
    #[arg(long, value_name = "CODE,...", value_delimiter = ',', conflicts_with = "only")]
    except: Vec<Check>,
    /// Set a threshold, such as hints-age=10m. May be given more than once.
    #[arg(long, value_name = "NAME=VALUE")]
    threshold: Vec<Adjustment>,
    /// List the thresholds without contacting the cluster.
    #[arg(long)]
    thresholds: bool,
    #[command(flatten)]
    fixing: fix::FixOptions,
}

/// The lowest severity to report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum MinSeverity {
    /// Only failing requests, and data with too few replicas.
    Critical,
    /// Critical findings and warnings.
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

impl Subcommand for Doctor {
    const EFFECT: Effect = Effect::Monitors;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Refused, Exit::Degraded]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl doctor",
        "dynamo-ctl doctor --severity warning --node node-3",
        "dynamo-ctl doctor --except no-overlap,hot-key --threshold hints-age=30m",
        "dynamo-ctl doctor --fix --yes --only paused,comparison-overdue",
        "dynamo-ctl doctor --thresholds -o wide",
        "dynamo-ctl doctor --jq '.items[] | select(.code == \"disk\") | .what'",
        "dynamo-ctl doctor --until '.critical == 0' --timeout 10m",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let wanted = Overrides::new(&app.thresholds()?, &self.threshold);
        if self.thresholds {
            app.output.document(&wanted.document())?;
            return Ok(Exit::Ok);
        }
        let thresholds = wanted.thresholds();
        let (mut survey, mut findings) = self.examine(app, &thresholds).await?;
        let mut tried = Vec::new();
        while self.fixing.fix
            && let Some(finding) = fix::next(&findings, &tried).cloned()
        {
            if self.fixing.apply(app, &finding).await? {
                let poller = Poller::new(Duration::from_millis(500), Some(self.fixing.wait));
                let has_cleared = loop {
                    (survey, findings) = self.examine(app, &thresholds).await?;
                    let has_cleared = !findings.iter().any(|other| fix::is_same(&finding, other));
                    if has_cleared || !poller.again().await {
                        break has_cleared;
                    }
                };
                app.output.note(if has_cleared { "fixed" } else { "not fixed: the finding has not cleared" });
            }
            tried.push(finding);
        }
        let silent = survey.snapshot.nodes.iter().filter(|node| node.observed.is_err());
        let silent: Vec<String> = silent.map(|node| node.name.to_string()).collect();
        let ctl = format!("dynamo-ctl{}", app.cluster_options());
        let left_out = survey.findings.len().saturating_sub(findings.len());
        let document = report::document(&findings, &ctl, &silent, survey.nodes.len(), left_out);
        report::print(&mut app.output, &document)?;
        Ok(exit(&findings))
    }
}

impl Doctor {
    /// Surveys the cluster. Returns the full survey, and the findings that match the filters.
    async fn examine(&self, app: &mut App, thresholds: &Criteria) -> Result<(Survey, Vec<Diagnosis>), Stop> {
        let members = Members::find_within(app, app.global.timeout.unwrap_or(STATUS_TIMEOUT)).await?;
        let nodes = self.node.iter().map(|typed| Ok(members.member(typed)?.name.clone()));
        let nodes: Vec<Name> = nodes.collect::<Result<_, Problem>>()?;
        let mut survey = Survey::with(app, &members, thresholds).await?;
        checkup::run(app, &members, &mut survey).await;
        let mut findings = Vec::new();
        let mut is_cause_shown = false;
        for finding in &survey.findings {
            let is_wanted = self.is_wanted(finding, &nodes);
            if !finding.is_symptom {
                is_cause_shown = is_wanted;
            }
            if is_wanted {
                let mut finding = finding.clone();
                finding.is_symptom &= is_cause_shown;
                findings.push(finding);
            } else {
                findings.extend(finding.parts.iter().filter(|part| self.is_wanted(part, &nodes)).cloned());
            }
        }
        checkup::add_changes(&members, &survey, &mut findings).await;
        Ok((survey, findings))
    }

    fn is_wanted(&self, finding: &Diagnosis, nodes: &[Name]) -> bool {
        let is_of_node = || {
            let mut named = finding.with_parts().filter_map(|part| part.node.as_deref());
            named.any(|node| nodes.iter().any(|name| name.as_str() == node))
        };
        self.severity.covers(finding.severity)
            && (nodes.is_empty() || is_of_node())
            && (self.only.is_empty() || self.only.contains(&finding.code))
            && !self.except.contains(&finding.code)
    }
}

fn exit(findings: &[Diagnosis]) -> Exit {
    if findings.iter().flat_map(Diagnosis::with_parts).any(|finding| finding.code == Check::NoQuorum) {
        return Exit::Unavailable;
    }
    let is_problem = |finding: &Diagnosis| finding.severity != Severity::Note;
    if findings.iter().any(is_problem) { Exit::Degraded } else { Exit::Ok }
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches;

    use super::*;
    use crate::cli;

    fn finding(severity: Severity, code: Check, node: Option<&str>) -> Diagnosis {
        let mut finding = Diagnosis::new(severity, code, "", "health");
        finding.node = node.map(str::to_owned);
        finding
    }

    fn doctor(line: &[&str]) -> Result<Doctor, String> {
        let matches = cli::command().try_get_matches_from([&["dynamo-ctl", "doctor"], line].concat());
        let matches = matches.map_err(|error| error.to_string())?;
        Ok(Doctor::from_arg_matches(matches.subcommand_matches("doctor").unwrap()).unwrap())
    }

    #[test]
    fn exit_status_follows_the_worst_finding() {
        let of = |severity, code| finding(severity, code, None);
        assert_eq!(exit(&[]), Exit::Ok);
        assert_eq!(exit(&[of(Severity::Note, Check::NotAdmitted)]), Exit::Ok);
        assert_eq!(exit(&[of(Severity::Critical, Check::Down)]), Exit::Degraded);
        assert_eq!(
            exit(&[of(Severity::Warning, Check::Hints), of(Severity::Critical, Check::NoQuorum)]),
            Exit::Unavailable
        );
    }

    #[test]
    fn filters_select_findings() {
        let hints = finding(Severity::Warning, Check::Hints, Some("node-3"));
        let overlap = finding(Severity::Note, Check::NoOverlap, None);
        for (line, shows_hints, shows_overlap) in [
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
                (shows_hints, shows_overlap),
                "{line:?}"
            );
        }
    }

    #[test]
    fn typos_are_rejected_with_a_suggestion() {
        for (line, meant) in [
            (["--threshold", "hint-age=1s"], "did you mean hints-age?"),
            (["--threshold", "hints-age=soon"], "expected a duration"),
            (["--threshold", "hints-age"], "is not NAME=VALUE"),
            (["--only", "hot-kye"], "did you mean hot-key?"),
        ] {
            let refused = doctor(&line).unwrap_err();
            assert!(refused.contains(meant), "{line:?}: {refused}");
        }
    }
}
