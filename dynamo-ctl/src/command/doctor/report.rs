//! The output of `doctor`: a paragraph per finding, or a structured document.

use std::collections::BTreeMap;

use dynamo_ops::findings::{Check, Diagnosis, Severity, Step};

use crate::output::{Format, Shape};
use crate::prelude::*;

/// Summary counts of the report.
#[derive(Debug, Serialize)]
pub(super) struct FindingsHead {
    critical: usize,
    warnings: usize,
    notes: usize,
    members: usize,
    /// Members that did not respond.
    silent: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct FindingRow {
    severity: Severity,
    code: &'static str,
    /// Null if the finding is not about a single node.
    node: Option<String>,
    what: String,
    evidence: Vec<String>,
    /// Null if the command needs no explanation.
    advice: Option<&'static str>,
    command: String,
    /// The commands to run, in order: the fix steps if there are any, otherwise `command`.
    steps: Vec<StepRow>,
    /// Whether this is a symptom of the nearest preceding root cause.
    symptom: bool,
    /// Null if unknown.
    since_ms: Option<u64>,
    /// Null while the problem persists.
    until_ms: Option<u64>,
    /// The affected zones.
    zones: Vec<String>,
    /// The individual findings that this one summarises.
    parts: Vec<PartRow>,
}

#[derive(Debug, Serialize)]
struct PartRow {
    code: &'static str,
    node: Option<String>,
    what: String,
}

#[derive(Debug, Serialize)]
struct StepRow {
    /// Null for the local machine.
    host: Option<String>,
    line: String,
}

impl FindingRow {
    /// Whether the two say the same of different nodes, apart from numbers.
    fn has_cause_of(&self, other: &Self) -> bool {
        let gist = |row: &Self| {
            let text = format!("{} {}", row.what, row.evidence.first().map_or("", String::as_str));
            let text = text.replace(row.node.as_ref()?, "");
            Some((
                row.code,
                row.severity,
                text.split(' ').filter(|word| !word.contains(char::is_numeric)).collect::<String>(),
            ))
        };
        self.node != other.node && gist(self).is_some_and(|own| Some(own) == gist(other))
    }

    fn new(finding: &Diagnosis, ctl: &str) -> Self {
        let step = |step: &Step| StepRow { host: step.host().map(str::to_owned), line: step.line(ctl) };
        let part = |part: &Diagnosis| PartRow {
            code: part.code.as_str(),
            node: part.node.clone(),
            what: part.what.clone(),
        };
        Self {
            severity: finding.severity,
            code: finding.code.as_str(),
            node: finding.node.clone(),
            what: finding.what.clone(),
            evidence: finding.evidence.clone(),
            advice: (!finding.advice.is_empty()).then_some(finding.advice),
            command: format!("{ctl} {}", finding.command),
            steps: finding.commands().iter().map(step).collect(),
            symptom: finding.is_symptom,
            since_ms: finding.since_ms,
            until_ms: finding.until_ms,
            zones: finding.zones.clone(),
            parts: finding.parts.iter().map(part).collect(),
        }
    }
}

/// Builds the report. `left_out` is the number of findings that were filtered out.
pub(super) fn document(
    findings: &[Diagnosis],
    ctl: &str,
    silent: &[String],
    members: usize,
    left_out: usize,
) -> Document<FindingsHead, FindingRow> {
    let mut counts: BTreeMap<Severity, usize> = BTreeMap::new();
    findings.iter().for_each(|finding| *counts.entry(finding.severity).or_default() += 1);
    let of = |severity| counts.get(&severity).copied().unwrap_or(0);
    let head = FindingsHead {
        critical: of(Severity::Critical),
        warnings: of(Severity::Warning),
        notes: of(Severity::Note),
        members,
        silent: silent.to_vec(),
    };
    let items: Vec<FindingRow> = findings.iter().map(|finding| FindingRow::new(finding, ctl)).collect();
    let asked = count(members as u64, "node");
    let others = if left_out == 0 { String::new() } else { format!(", {left_out} filtered out") };
    let lines = vec![if findings.iter().all(Diagnosis::is_past) {
        let nothing = if left_out == 0 { "no problems found" } else { "no matching problems" };
        format!("{nothing} ({asked} checked{others})")
    } else {
        format!(
            "{} critical, {}, {} ({asked} checked, {} unreachable{others})",
            head.critical,
            count(head.warnings as u64, "warning"),
            count(head.notes as u64, "note"),
            silent.len()
        )
    }];
    Document { kind: "findings", head, lines, items }
}

/// Prints a paragraph per finding, unless another format or table options were requested.
pub(super) fn print(output: &mut Output, document: &Document<FindingsHead, FindingRow>) -> Result<(), Stop> {
    if output.format() != Format::Table || output.shape != Shape::default() {
        return Ok(output.document(document)?);
    }
    output.set_condition_input(document)?;
    // The cause is the first line, and the summary the last.
    let mut groups: Vec<(&[FindingRow], Vec<&FindingRow>)> = Vec::new();
    for rows in document.items.chunk_by(|_, next| next.symptom) {
        let is_alike =
            |first: &[FindingRow]| matches!((first, rows), ([one, ..], [other]) if one.has_cause_of(other));
        match groups.iter_mut().find(|(first, _)| is_alike(first)) {
            Some((_, others)) => others.extend(rows),
            None => groups.push((rows, Vec::new())),
        }
    }
    let mut lines: Vec<String> = groups.iter().flat_map(|(rows, others)| paragraph(rows, others)).collect();
    lines.extend(document.lines.iter().cloned());
    Ok(output.document(&Document::plain("findings", (), lines))?)
}

/// Formats a root cause with its symptoms, and the other nodes that have it.
fn paragraph(rows: &[FindingRow], others: &[&FindingRow]) -> Vec<String> {
    let Some((cause, symptoms)) = rows.split_first() else { return Vec::new() };
    let is_past = cause.until_ms.is_some();
    let mut details = if is_past { Vec::new() } else { cause.evidence.clone() };
    if !others.is_empty() {
        let nodes: Vec<_> = others.iter().filter_map(|other| other.node.as_deref()).collect();
        details.insert(0, format!("also on {}", nodes.join(", ")));
    }
    for symptom in symptoms {
        details.push(format!("- {}  [{}]", symptom.what, symptom.code));
        if symptom.code == Check::Stalled.as_str() {
            // The first evidence names the commands that end the wait.
            let reason = symptom.evidence.first();
            details.extend(reason.map(|reason| format!("  {reason}")));
        }
        if symptom.severity == Severity::Critical {
            details.extend(symptom.advice.map(|advice| format!("  {advice}")));
        }
    }
    if !is_past {
        details.extend(cause.advice.map(str::to_owned));
        details.extend(
            cause
                .steps
                .iter()
                .chain(
                    others
                        .iter()
                        .flat_map(|other| other.steps.iter().filter(|step| step.line != other.command)),
                )
                .map(|step| format!("{}$ {}", step.host.as_deref().unwrap_or_default(), step.line)),
        );
    }
    let first = format!(
        "{:<8}  {}  [{}]",
        if is_past { "resolved" } else { severity_label(cause.severity) },
        cause.what,
        cause.code
    );
    [first]
        .into_iter()
        .chain(details.iter().map(|line| format!("{:<8}  {line}", "")))
        .chain([String::new()])
        .collect()
}

fn severity_label(severity: Severity) -> &'static str {
    match severity {
        Severity::Critical => "CRITICAL",
        Severity::Warning => "WARNING",
        Severity::Note => "note",
    }
}

impl Item for FindingRow {
    const KIND: &str = "finding";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("SEVERITY", |row| match row.severity {
            Severity::Critical => cell("critical").bad(),
            Severity::Warning => cell("warning").warning(),
            Severity::Note => cell("note"),
        }),
        Column::new("CODE", |row| cell(row.code)),
        Column::new("NODE", |row| or_dash(row.node.as_ref())),
        Column::new("WHAT", |row| cell(&row.what)),
        Column::new("COMMAND", |row| cell(&row.command)),
        Column::wide("EVIDENCE", |row| cell(row.evidence.join("; "))),
    ];

    fn name(&self) -> String {
        match &self.node {
            Some(node) => format!("{}/{node}", self.code),
            None => self.code.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {

    use dynamo_ops::findings::Check;

    use super::*;
    use crate::cli;
    use crate::output::tests::captured;

    fn finding(severity: Severity, code: Check) -> Diagnosis {
        let mut finding = Diagnosis::new(severity, code, "node-3 is down for 3m12s", "node show node-3");
        finding.node = Some("node-3".into());
        finding.evidence = vec!["no answer".into(), "down for node-1".into()];
        finding.advice = "start it again";
        finding
    }

    #[test]
    fn people_get_a_paragraph_with_the_command_and_programs_all_of_it() {
        let written = |format| {
            let (mut output, out, _) = captured(Some(format), false);
            let all = vec![finding(Severity::Critical, Check::Down), finding(Severity::Note, Check::Drained)];
            print(&mut output, &document(&all, "dynamo-ctl", &["node-3".to_owned()], 3, 0)).unwrap();
            out.text()
        };
        insta::assert_snapshot!(written(Format::Table));
        let json: serde_json::Value = serde_json::from_str(&written(Format::Json)).unwrap();
        assert_eq!(
            (&json["critical"], &json["items"][0]["command"]),
            (&1.into(), &"dynamo-ctl node show node-3".into())
        );
        assert_eq!(written(Format::Name), "down/node-3\ndrained/node-3\n");
        cli::command()
            .try_get_matches_from(json["items"][0]["command"].as_str().unwrap().split(' '))
            .unwrap();
    }
}
