//! `audit list`: lists and verifies the nodes' audit logs.

use std::collections::BTreeSet;

use super::line::AuditRow;
use super::read::{self, Audit, AuditLog, Summary};
use crate::prelude::*;
use crate::units::since;

/// The default of --limit.
const DEFAULT_LIMIT: usize = 50;

/// List administrative changes, mass deletions and refused requests.
///
/// Each node logs every change request and refusal before it responds. This reads the logs of all members and
/// of the nodes in the profile, and prints the newest entry last. Exits 3 if some logs cannot be read.
///
/// Each entry contains the hash of the node's previous entry. --verify checks these hash chains from the
/// start, and exits 10 if one is broken. To detect truncation, compare with a last hash that you saved
/// earlier.
#[derive(Debug, Args)]
pub(super) struct AuditList {
    /// Only this node's log.
    #[arg(long, value_name = "NAME")]
    node: Option<NodeRef>,
    /// Show the newest N entries; 0 for all.
    #[arg(short = 'n', long, value_name = "N", default_value_t = DEFAULT_LIMIT)]
    limit: usize,
    /// Only entries whose caller (role and name) contains this text.
    #[arg(long, value_name = "TEXT")]
    who: Option<String>,
    /// Only changes whose description contains this text.
    #[arg(long, value_name = "TEXT")]
    what: Option<String>,
    /// Only entries since this time: a duration before now, or an RFC 3339 timestamp.
    #[arg(long, value_name = "WHEN", value_parser = since)]
    since: Option<u64>,
    /// Only refusals.
    #[arg(long)]
    refused: bool,
    /// Also show the request entry that precedes each response.
    #[arg(long)]
    all: bool,
    /// Check the hash chain of every node.
    #[arg(long)]
    verify: bool,
}

#[derive(Debug, Serialize)]
struct AuditHead {
    /// Whether every hash chain that was read is intact; null without --verify.
    holds: Option<bool>,
    nodes: Vec<Summary>,
    left_out: usize,
}

impl Subcommand for AuditList {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, &[Exit::Partly, Exit::Refused, Exit::Degraded]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl audit list",
        "dynamo-ctl audit list --node node-1 --limit 0 -o wide",
        "dynamo-ctl audit list --verify",
        "dynamo-ctl audit list --since 24h --who 'admin alice' --what bucket",
        "dynamo-ctl audit list --since 2026-11-01T00:00:00Z --refused --limit 0 -o jsonl",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let observer = app.observer().await?;
        let mut audits = read::all(&observer, self.node.as_ref()).await?;
        if let (Some(name), true) = (&self.node, audits.is_empty()) {
            let unknown = Problem::new(Exit::NotFound, "unknown-node", format!("node `{name}` not found"));
            return Err(unknown.with_hint("run `dynamo-ctl status` to list the members").into());
        }
        if audits.iter().all(|audit| audit.read.is_err())
            && let Some(Audit { read: Err(problem), .. }) = audits.pop()
        {
            return Err(problem.into());
        }
        let exit = self.exit_status(&audits);
        let document = self.document(audits);
        app.output.document(&document)?;
        if document.head.left_out > 0 {
            let more = document.head.left_out;
            app.output.note(&format!("{more} earlier lines omitted; use --limit 0 to show all"));
        }
        Ok(exit)
    }
}

impl AuditList {
    fn exit_status(&self, audits: &[Audit]) -> Exit {
        let is_broken = |audit: &Audit| audit.read.as_ref().is_ok_and(|log| !log.breaks.is_empty());
        if self.verify && audits.iter().any(is_broken) {
            Exit::Degraded
        } else if audits.iter().any(|audit| audit.read.is_err()) {
            Exit::Partly
        } else {
            Exit::Ok
        }
    }

    fn document(&self, audits: Vec<Audit>) -> Document<AuditHead, AuditRow> {
        let nodes: Vec<Summary> = audits.iter().map(Audit::summary).collect();
        let holds =
            |audits: &[Audit]| audits.iter().flat_map(|audit| &audit.read).all(|log| log.breaks.is_empty());
        let holds = self.verify.then(|| holds(&audits));
        let notes = audits.iter().filter_map(|audit| self.node_note(audit)).collect();
        let mut items: Vec<AuditRow> = audits.into_iter().flat_map(|audit| self.lines(audit)).collect();
        items.retain(|line| self.matches_filters(line));
        // A corrupt line has inherited its predecessor's timestamp, so the stable sort keeps it in place.
        items.sort_by_key(|line| line.at_ms);
        let left_out = if self.limit == 0 { 0 } else { items.len().saturating_sub(self.limit) };
        items.drain(..left_out);
        Document { kind: "audit", head: AuditHead { holds, nodes, left_out }, lines: notes, items }
    }

    fn lines(&self, audit: Audit) -> Vec<AuditRow> {
        let Ok(AuditLog { lines, .. }) = audit.read else { return Vec::new() };
        let mut shown = Vec::new();
        let mut at_ms = None;
        for (line, entry) in lines {
            let mut line = AuditRow::new(&audit.node, &line, entry);
            at_ms = line.at_ms.or(at_ms);
            line.at_ms = at_ms;
            shown.push(line);
        }
        if !self.all {
            let answered: BTreeSet<u64> = shown.iter().filter_map(|line| line.of).collect();
            shown.retain(|line| !answered.contains(&line.sequence));
        }
        shown
    }

    /// Whether a line matches the filters. A corrupt line is filtered only by time, since its content is
    /// unknown.
    fn matches_filters(&self, line: &AuditRow) -> bool {
        let has = |text: Option<&str>, part: &Option<String>| {
            let part = part.as_ref().map(|part| part.to_lowercase());
            part.is_none_or(|part| text.is_some_and(|text| text.to_lowercase().contains(&part)))
        };
        let is_late_enough = self.since.is_none_or(|since| line.at_ms.is_none_or(|at_ms| at_ms >= since));
        let is_corrupt = line.event == "damaged";
        let matches_text = has(line.who.as_deref(), &self.who) && has(Some(&line.what), &self.what);
        is_late_enough && (is_corrupt || (matches_text && (!self.refused || line.event == "refused")))
    }

    /// The read error or verification result to print for one node, if any.
    fn node_note(&self, audit: &Audit) -> Option<String> {
        let name = &audit.node;
        match &audit.read {
            Err(problem) => Some(format!("! cannot read the audit log of {name}: {}", problem.why())),
            Ok(_) if !self.verify => None,
            Ok(log) if log.breaks.is_empty() => {
                let lines = count(log.lines.len() as u64, "line");
                let hash = log.chain.hash();
                Some(format!("{name}: hash chain intact ({lines}); last hash {hash}"))
            }
            Ok(log) => Some(format!("! {name}: hash chain broken: {}", log.breaks.join("; "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::audit::{AuditLine, Chain};

    use super::*;
    use crate::output::Item;

    /// Builds a node's audit log from `(second, event)` pairs.
    fn audit(node: &str, events: &[(u64, &str)]) -> Audit {
        let mut chain = Chain::default();
        let mut log = AuditLog::default();
        for (second, event) in events {
            let sequence = chain.sequence() + 1;
            let previous = chain.hash();
            let text = format!(
                "{{\"sequence\":{sequence},\"previous\":\"{previous}\",\"at\":\"\",\"at_ms\":{second}000,{event}}}"
            );
            chain.follow(text.as_bytes()).unwrap();
            log.take(AuditLine { sequence, text });
        }
        Audit { node: node.into(), address: ([127, 0, 0, 1], 1).into(), read: Ok(log) }
    }

    fn listing(limit: usize, all: bool, verify: bool) -> AuditList {
        AuditList { node: None, limit, who: None, what: None, since: None, refused: false, all, verify }
    }

    const ASKED: &str = r#""kind":"asked","what":"pause transfers","who":"admin a""#;
    const ANSWERED: &str =
        r#""kind":"answered","what":"pause transfers","who":"admin a","of":1,"outcome":"done""#;
    const NOTE: &str = r#""kind":"note","what":"x""#;

    #[test]
    fn entries_are_merged_by_time_without_answered_requests() {
        let audits = || {
            vec![audit("n1", &[(1, ASKED), (3, ANSWERED), (5, ASKED)]), audit("n2", &[(2, NOTE), (4, NOTE)])]
        };
        let names =
            |list: AuditList| -> Vec<_> { list.document(audits()).items.iter().map(Item::name).collect() };
        assert_eq!(names(listing(0, false, false)), ["n2/1", "n1/2", "n2/2", "n1/3"]);
        assert_eq!(names(listing(0, true, false)), ["n1/1", "n2/1", "n1/2", "n2/2", "n1/3"]);
        assert_eq!(names(listing(2, false, false)), ["n2/2", "n1/3"]);
        let document = listing(2, false, false).document(audits());
        assert_eq!(document.head.left_out, 2);
        assert_eq!(document.items[1].cells(false)[5].text, "no response");
        assert_eq!(listing(0, false, false).exit_status(&audits()), Exit::Ok);
    }

    #[test]
    fn entries_are_filtered_by_caller_action_and_time() {
        const REFUSED: &str = r#""kind":"refused","what":"Drop the bucket","who":"client b""#;
        let audits = || vec![audit("n1", &[(1, ASKED), (3, NOTE), (5, REFUSED)])];
        let names = |change: fn(&mut AuditList)| -> Vec<String> {
            let mut list = listing(0, true, false);
            change(&mut list);
            list.document(audits()).items.iter().map(Item::name).collect()
        };
        assert_eq!(names(|_| {}).len(), 3);
        assert_eq!(names(|list| list.who = Some("ADMIN".into())), ["n1/1"]);
        assert_eq!(names(|list| list.what = Some("bucket".into())), ["n1/3"]);
        assert_eq!(names(|list| list.since = Some(3000)), ["n1/2", "n1/3"]);
        assert_eq!(names(|list| list.refused = true), ["n1/3"]);
        assert_eq!(since("1970-01-01T00:00:03Z"), Ok(3000));
        assert!(since("1h").unwrap() < since("1s").unwrap() && since("soon").is_err());
    }

    #[test]
    fn verify_reports_a_broken_hash_chain() {
        let log = audit("n1", &[(1, NOTE), (2, NOTE), (3, NOTE)]);
        let Ok(AuditLog { lines, .. }) = log.read else { unreachable!() };
        let mut corrupt = AuditLog::default();
        for (number, (line, _)) in lines.into_iter().enumerate() {
            let text = if number == 1 { "garbage".to_owned() } else { line.text };
            corrupt.take(AuditLine { text, ..line });
        }
        let audits = || {
            vec![
                Audit {
                    node: "n1".into(),
                    address: ([127, 0, 0, 1], 1).into(),
                    read: Ok(AuditLog::default()),
                },
                audit("n2", &[(1, NOTE)]),
            ]
        };
        let list = listing(0, false, true);
        let mut broken = audits();
        broken[0].read = Ok(corrupt);
        assert_eq!(list.exit_status(&broken), Exit::Degraded);
        assert_eq!(listing(0, false, false).exit_status(&broken), Exit::Ok);
        let document = list.document(broken);
        assert_eq!(document.head.holds, Some(false));
        assert!(document.lines[0].contains("! n1: hash chain broken: line 2 is not a valid"));
        assert!(document.lines[1].starts_with("n2: hash chain intact (1 line); last hash "));
        let shown: Vec<_> =
            document.items.iter().map(|line| (line.node.as_str(), line.event.as_str())).collect();
        assert_eq!(shown, [("n1", "note"), ("n1", "damaged"), ("n2", "note"), ("n1", "note")]);
    }
}
