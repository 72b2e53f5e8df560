//! What `doctor` tells of findings: a paragraph each for people, all of it for programs.

use std::collections::BTreeMap;

use dynamo_client::findings::{Finding, Severity};
use serde::Serialize;

use crate::output::{Column, Document, Format, Item, Output, Shape, cell, or_dash};
use crate::problem::Stop;
use crate::units::count;

/// What opens every command.
const PROGRAM: &str = "dynamo-ctl";

/// How it looks on the whole.
#[derive(Debug, Serialize)]
pub(super) struct FindingsHead {
    critical: usize,
    warnings: usize,
    notes: usize,
    members: usize,
    /// Members that did not answer.
    silent: Vec<String>,
}

/// A finding.
#[derive(Debug, Serialize)]
pub(super) struct FindingRow {
    severity: Severity,
    code: &'static str,
    /// Null: it is not one node's.
    node: Option<String>,
    what: String,
    evidence: Vec<String>,
    /// Null: the command says it all.
    advice: Option<&'static str>,
    command: String,
}

impl From<Finding> for FindingRow {
    fn from(finding: Finding) -> Self {
        Self {
            severity: finding.severity,
            code: finding.code.as_str(),
            node: finding.node,
            what: finding.what,
            evidence: finding.evidence,
            advice: (!finding.advice.is_empty()).then_some(finding.advice),
            command: format!("{PROGRAM} {}", finding.command),
        }
    }
}

/// All of it. `left_out`: whether there may be more that was not asked for.
pub(super) fn document(
    findings: Vec<Finding>,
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
    let items: Vec<FindingRow> = findings.into_iter().map(FindingRow::from).collect();
    let asked = count(members as u64, "member");
    let others = if left_out == 0 { String::new() } else { format!("; {left_out} left out") };
    let lines = vec![if items.is_empty() {
        let nothing =
            if left_out == 0 { "nothing is amiss" } else { "nothing of what was asked for is amiss" };
        format!("{nothing}: {asked} asked{others}")
    } else {
        format!(
            "{} critical, {}, {}; {asked} asked, {} silent{others}",
            head.critical,
            count(head.warnings as u64, "warning"),
            count(head.notes as u64, "note"),
            silent.len()
        )
    }];
    Document { kind: "findings", head, lines, items }
}

/// People get a paragraph for each, unless they want columns.
pub(super) fn print(output: &mut Output, document: &Document<FindingsHead, FindingRow>) -> Result<(), Stop> {
    if output.format() != Format::Table || output.shape != Shape::default() {
        return Ok(output.document(document)?);
    }
    output.judged_by(document)?;
    let mut lines = document.lines.clone();
    lines.extend(document.items.iter().flat_map(paragraph));
    Ok(output.document(&Document::plain("findings", (), lines))?)
}

fn paragraph(form: &FindingRow) -> Vec<String> {
    let mut lines =
        vec![String::new(), format!("{:<8}  {}  [{}]", word(form.severity), form.what, form.code)];
    let indented = |text: &str| format!("{:<8}  {text}", "");
    lines.extend(form.evidence.iter().map(|evidence| indented(evidence)));
    lines.extend(form.advice.map(indented));
    lines.push(indented(&format!("$ {}", form.command)));
    lines
}

fn word(severity: Severity) -> &'static str {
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

    use dynamo_client::findings::Code;

    use super::*;
    use crate::cli;
    use crate::output::tests::captured;

    fn finding(severity: Severity, code: Code) -> Finding {
        Finding {
            severity,
            code,
            node: Some("node-3".into()),
            what: "node-3 is down for 3m12s".into(),
            evidence: vec!["no answer".into(), "down for node-1".into()],
            advice: "start it again",
            command: "node show node-3".into(),
        }
    }

    #[test]
    fn people_get_a_paragraph_with_the_command_and_programs_all_of_it() {
        let written = |format| {
            let (mut output, out, _) = captured(Some(format), false);
            let all = vec![finding(Severity::Critical, Code::Down), finding(Severity::Note, Code::Drained)];
            print(&mut output, &document(all, &["node-3".to_owned()], 3, 0)).unwrap();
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
