//! Findings at the displayed time, including dynamo-top's own errors.

pub use dynamo_ops::findings::Severity;
use dynamo_ops::findings::{Check, Diagnosis, Step};
use dynamo_types::shell::quoted;
use serde::Serialize;

use crate::model::scene::Scene;

/// A diagnosed problem or notice, prepared for display.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FindingRow {
    pub severity: Severity,
    /// The stable code that `dynamo-ctl explain` accepts.
    pub code: &'static str,
    /// A summary with the supporting numbers.
    pub text: String,
    /// The affected node.
    pub node: Option<String>,
    /// The affected zones.
    pub zones: Vec<String>,
    /// The `dynamo-ctl` command that fixes it, or that shows more.
    pub command: String,
    /// The commands to run, in order, each prefixed with a prompt that names its host.
    pub steps: Vec<String>,
    /// The steps as a single command line to run on this machine.
    #[serde(skip)]
    pub line: String,
    /// The evidence, then the advice.
    pub details: Vec<String>,
    /// Whether it is caused by the nearest preceding finding that is not a symptom.
    pub symptom: bool,
    /// Whether its text gives the effect on clients, and the cause.
    #[serde(skip)]
    pub is_explained: bool,
    /// The Unix time at which it began, if known.
    pub since_ms: Option<u64>,
    /// When it ended; `None` while it lasts.
    pub until_ms: Option<u64>,
}

impl FindingRow {
    fn new(finding: &Diagnosis, ctl: &str) -> Self {
        let commands = finding.commands();
        let from_here = |step: &Step| match (step.host(), step.line(ctl)) {
            (Some(host), line) => format!("ssh -t -- {} {}", quoted(host), quoted(&line)),
            (None, line) if commands.len() > 1 && line.contains("||") => format!("({line})"),
            (None, line) => line,
        };
        let advice = Some(finding.advice.to_owned()).filter(|advice| !advice.is_empty());
        Self {
            severity: finding.severity,
            code: finding.code.as_str(),
            text: finding.what.clone(),
            node: finding.node.clone(),
            zones: finding.zones.clone(),
            command: format!("{ctl} {}", finding.command),
            steps: if finding.is_past() || (finding.is_symptom && !finding.is_explained) {
                Vec::new()
            } else {
                commands.iter().map(|step| step.prompted(ctl)).collect()
            },
            line: commands.iter().map(from_here).collect::<Vec<_>>().join(" && "),
            details: finding.evidence.iter().cloned().chain(advice).collect(),
            symptom: finding.is_symptom,
            is_explained: finding.is_explained,
            since_ms: finding.since_ms,
            until_ms: finding.until_ms,
        }
    }
}

/// Returns the findings, and whether checks ran for the displayed time.
pub fn of(scene: &Scene<'_>) -> (Vec<FindingRow>, bool) {
    let app = scene.app;
    let diagnoses = scene.diagnoses();
    let notices: Vec<_> = app
        .notices
        .iter()
        .map(|notice| Diagnosis::new(Severity::Note, Check::Notice, notice, "explain notice"))
        .collect();
    let all = diagnoses.unwrap_or_default().iter().chain(&notices);
    (all.map(|finding| FindingRow::new(finding, &app.settings.ctl)).collect(), diagnoses.is_some())
}
