//! Merges text by line. Every version is compared with the oldest ancestor, and each stretch of differences is one path.

use std::ops::Range;
use std::time::{Duration, Instant};

use dynamo_types::key::Value;
use similar::algorithms::{Capture, diff_slices_deadline};
use similar::{Algorithm, DiffTag};

use super::document::{Document, Node};
use super::path::Path;
use super::row::Row;
use super::verdict::judge;
use super::versions::{Lineage, Part, Versions};

/// A diff can take far more than linear time. After this long it reports coarser differences, which leave more undecided.
const DIFF_TIME_MIN: Duration = Duration::from_secs(1);
const DIFF_TIME_PER_BYTE: Duration = Duration::from_nanos(100);

/// `None` if a sibling is deleted, or no line differs.
pub(super) fn merge(lineage: &Lineage, texts: &Versions<Part<'_>>, rows: &mut Vec<Row>) -> Option<Document> {
    if texts.all.iter().any(Option::is_none) {
        return None;
    }
    // Appending to a text without a final newline would otherwise change its last line.
    let is_open = |part: Part<'_>| !part.text.is_empty() && !part.text.ends_with('\n');
    let line_end = if texts.present().any(|part| part.text.contains("\r\n")) { "\r\n" } else { "\n" };
    let ending = judge(lineage, &texts.map(|part| Some(is_open(part))).classes(), |_| false).winner;
    let padding =
        if ending.is_ok_and(|winner| texts.get(winner).is_some_and(is_open)) { line_end } else { "" };
    let values = texts.map(|part| {
        let needs_end = ending.is_ok() && is_open(part);
        Some(if needs_end { Value::from([part.text, line_end].concat()) } else { part.source.clone() })
    });
    let nodes = merge_lines(lineage, &values, rows)?;
    (!rows.is_empty()).then_some(Document::Lines { nodes, padding })
}

fn merge_lines(lineage: &Lineage, values: &Versions<Value>, rows: &mut Vec<Row>) -> Option<Vec<Node>> {
    let reference = values.ancestors().iter().chain(values.siblings()).flatten().next()?;
    let base = Lines::of(reference);
    let bytes: usize = values.all.iter().flatten().map(Value::len).sum();
    let deadline =
        Instant::now() + DIFF_TIME_MIN + DIFF_TIME_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX);
    let mut hunks = Vec::new();
    for (version, value) in values.all.iter().flatten().enumerate().filter(|(_, value)| *value != reference) {
        hunks.extend(diff(version, &base, &Lines::of(value), deadline));
    }
    hunks.sort_by_key(|hunk| (hunk.lines.start, !hunk.grows));

    let mut nodes = Vec::new();
    let mut done = 0;
    let mut rest = hunks.as_slice();
    while let Some((lines, count)) = first_stretch(rest) {
        let (stretch, later) = rest.split_at(count);
        rest = later;
        let bytes = base.offset(lines.start)..base.offset(lines.end);
        nodes.push(Node::Kept(slice(reference, done..bytes.start)));
        done = bytes.end;
        let texts = values.all.iter().flatten().enumerate().map(|(version, value)| {
            let mut own = stretch.iter().filter(|hunk| hunk.version == version);
            let Some(first) = own.next() else { return slice(reference, bytes.clone()) };
            let last = own.next_back().unwrap_or(first);
            let before = base.offset(first.lines.start) - bytes.start;
            let after = bytes.end - base.offset(last.lines.end);
            slice(value, first.bytes.start - before..last.bytes.end + after)
        });
        let texts = values.with(texts.collect());
        let verdict = judge(lineage, &texts.classes(), |_| false);
        nodes.push(Node::of(verdict, Path::lines(lines), lineage, &texts, rows));
    }
    nodes.push(Node::Kept(slice(reference, done..reference.len())));
    Some(nodes)
}

fn slice(value: &Value, bytes: Range<usize>) -> Option<Value> {
    (!bytes.is_empty()).then(|| Value(value.0.slice(bytes)))
}

struct Lines<'a> {
    lines: Vec<&'a [u8]>,
    ends: Vec<usize>,
}

impl<'a> Lines<'a> {
    fn of(value: &'a Value) -> Self {
        let lines: Vec<_> = value.as_bytes().split_inclusive(|byte| *byte == b'\n').collect();
        let ends = lines.iter().scan(0, |end, line| {
            *end += line.len();
            Some(*end)
        });
        Self { ends: ends.collect(), lines }
    }

    /// Where a line starts, or the text ends.
    fn offset(&self, line: usize) -> usize {
        line.checked_sub(1).and_then(|previous| self.ends.get(previous)).copied().unwrap_or(0)
    }

    /// How far a block could move up and down, within limits, and leave the same text around it.
    fn slack(&self, block: &Range<usize>, up_max: usize, down_max: usize) -> (usize, usize) {
        let line = |index: usize| self.lines.get(index);
        let up = (1..=up_max).take_while(|step| line(block.start - step) == line(block.end - step));
        let down = (0..down_max).take_while(|step| line(block.start + step) == line(block.end + step));
        (up.count(), down.count())
    }
}

/// A difference between the reference and another version.
struct Hunk {
    version: usize,
    /// In the reference.
    lines: Range<usize>,
    /// In the version.
    bytes: Range<usize>,
    /// Whether it adds lines.
    grows: bool,
}

fn diff(version: usize, old: &Lines<'_>, new: &Lines<'_>, deadline: Instant) -> Vec<Hunk> {
    let mut capture = Capture::new();
    let Ok(()) = diff_slices_deadline(Algorithm::Myers, &mut capture, &old.lines, &new.lines, Some(deadline));
    let mut gaps = Vec::new();
    let mut old_done = 0;
    let mut new_done = 0;
    let equal = capture.ops().iter().filter(|op| op.tag() == DiffTag::Equal);
    let end = (old.lines.len()..old.lines.len(), new.lines.len()..new.lines.len());
    for (in_old, in_new) in equal.map(|op| (op.old_range(), op.new_range())).chain([end]) {
        if old_done < in_old.start || new_done < in_new.start {
            gaps.push((old_done..in_old.start, new_done..in_new.start));
        }
        old_done = in_old.end;
        new_done = in_new.end;
    }
    let hunks = gaps.iter().enumerate().map(|(index, (removed, added))| {
        let previous_end =
            index.checked_sub(1).and_then(|previous| gaps.get(previous)).map_or(0, |gap| gap.0.end);
        let next_start = gaps.get(index + 1).map_or(old.lines.len(), |gap| gap.0.start);
        let up_max = removed.start - previous_end;
        let down_max = next_start - removed.end;
        // Among repeated lines, a diff picks one of several places. Covering them all keeps one edit from counting twice.
        let (up, down) = if added.is_empty() {
            old.slack(removed, up_max, down_max)
        } else if removed.is_empty() {
            new.slack(added, up_max, down_max)
        } else {
            (0, 0)
        };
        Hunk {
            version,
            lines: removed.start - up..removed.end + down,
            bytes: new.offset(added.start - up)..new.offset(added.end + down),
            grows: added.len() > removed.len(),
        }
    });
    hunks.collect()
}

/// The lines and the number of the first hunks that overlap. Those that only touch overlap if one of them adds lines.
fn first_stretch(hunks: &[Hunk]) -> Option<(Range<usize>, usize)> {
    let mut lines = hunks.first()?.lines.clone();
    let mut grown_end = None;
    let mut count = 0;
    for hunk in hunks {
        let start = hunk.lines.start;
        let overlaps = start < lines.end || (start == lines.end && (hunk.grows || grown_end == Some(start)));
        if count > 0 && !overlaps {
            break;
        }
        lines.end = lines.end.max(hunk.lines.end);
        if hunk.grows {
            grown_end = grown_end.max(Some(hunk.lines.end));
        }
        count += 1;
    }
    Some((lines, count))
}
