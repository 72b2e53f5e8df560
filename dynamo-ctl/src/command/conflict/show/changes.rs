//! The table of what each sibling changed, by path.

use std::borrow::Cow;
use std::io;

use dynamo_client::merge::{Base, Change, Format, Merge, Row};
use dynamo_types::key::Value;
use dynamo_types::wire::client::Got;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::list;
use crate::command::conflict::excerpt::excerpt;
use crate::command::conflict::graph::Glyphs;
use crate::command::conflict::gzip;
use crate::command::conflict::json::Json;
use crate::command::conflict::prose::fill;
use crate::output::Tone;
use crate::prelude::*;

/// The paths that are shown without `-o wide`.
const PATHS_MAX: usize = 20;

/// The same, if siblings have no columns of their own and so a path takes several lines.
const TALL_PATHS_MAX: usize = 8;

/// The different versions of a path that are shown if siblings have no columns of their own.
const VERSIONS_MAX: usize = 6;

/// The width of `#1 11:26:18`, and of [`UNDECIDED`].
const CELL_MIN: usize = 11;

/// The width that paths keep before values get more than their minimum.
const PATH_MIN: usize = 26;

/// The space between two columns.
const GAP: usize = 2;

const UNDECIDED: &str = "! undecided";

pub(super) struct Changes<'a> {
    got: &'a Got,
    /// Owned if it compares the contents of gzip values. `conflict resolve` does not merge those.
    merge: Cow<'a, Merge>,
}

/// The contents of a cell, before it is cut to its column.
enum Content<'a> {
    Words(Cow<'a, str>, Tone),
    Value(Cow<'a, [u8]>, Tone),
}

/// A path, and the other cells of each of its lines.
type Entry<'a> = (String, Vec<Vec<Content<'a>>>);

fn words<'a>(text: impl Into<Cow<'a, str>>, tone: Tone) -> Content<'a> {
    Content::Words(text.into(), tone)
}

impl<'a> Changes<'a> {
    pub(super) fn new(got: &'a Got, merge: &'a Merge, unpacks: bool) -> Self {
        let contents = if unpacks && merge.undecided().next().is_some() { unpacked(got) } else { None };
        Self { got, merge: contents.map_or(Cow::Borrowed(merge), |got| Cow::Owned(Merge::of(&got))) }
    }

    pub(super) fn print(
        &self,
        output: &mut Output,
        width: usize,
        is_wide: bool,
        glyphs: Glyphs,
    ) -> io::Result<()> {
        let all = self.merge.rows();
        if all.is_empty() {
            return Ok(());
        }
        let siblings = self.got.siblings.len();
        let has_ancestor = !self.got.ancestors.is_empty();
        let has_result = matches!(self.merge, Cow::Borrowed(_));
        let columns = siblings + usize::from(has_ancestor) + usize::from(has_result);
        let has_room = siblings == 2 || CELL_MIN + columns * (CELL_MIN + GAP) <= width;
        let paths_max = if has_room { PATHS_MAX } else { TALL_PATHS_MAX };
        let rows = chosen(all, if is_wide { usize::MAX } else { paths_max });

        let mut headings = vec!["PATH".to_owned()];
        headings.extend(has_ancestor.then(|| "ANCESTOR".to_owned()));
        if has_room {
            let numbered = (1..).zip(&self.got.siblings);
            headings.extend(numbered.map(|(number, sibling)| format!("#{number} {}", time(sibling.wall_ms))));
        } else {
            headings.extend(["SIBLINGS", if has_ancestor { "CHANGE" } else { "VALUE" }].map(str::to_owned));
        }
        headings.extend(has_result.then(|| "MERGED".to_owned()));

        let mut entries = Vec::new();
        for row in &rows {
            let middles = if has_room {
                vec![(0..siblings).map(|index| self.change(row, index, glyphs)).collect()]
            } else {
                self.versions(row, glyphs)
            };
            let mut lines = Vec::new();
            let mut ancestor = Some(self.ancestor(row));
            let mut result = Some(self.result(row));
            let once = |content: &mut Option<_>| content.take().unwrap_or(words("", Tone::Plain));
            for middle in middles {
                let mut cells = Vec::from_iter(has_ancestor.then(|| once(&mut ancestor)));
                cells.extend(middle);
                cells.extend(has_result.then(|| once(&mut result)));
                lines.push(cells);
            }
            entries.push((path(row), lines));
        }
        let cells = fitted(&headings, &entries, width);
        output.lines(&[String::new()])?;
        output.grid(headings, cells)?;
        let more = all.len() - rows.len();
        if more > 0 {
            let note = format!("({}; -o wide shows all)", count(more as u64, "more path"));
            output.lines(&fill(&note, 0, 0, width))?;
        }
        Ok(())
    }

    /// A line for each different change of a path, with the siblings that made it.
    fn versions<'r>(&self, row: &'r Row, glyphs: Glyphs) -> Vec<Vec<Content<'r>>> {
        let mut versions: Vec<(usize, Vec<usize>)> = Vec::new();
        let mut others = Vec::new();
        for index in (0..self.got.siblings.len()).filter(|index| row.change(*index) != Change::Unchanged) {
            let is_full = versions.len() == VERSIONS_MAX;
            match versions.iter_mut().find(|(first, _)| row.sibling(*first) == row.sibling(index)) {
                Some((_, numbers)) => numbers.push(index + 1),
                None if is_full => others.push(index + 1),
                None => versions.push((index, vec![index + 1])),
            }
        }
        let line = |numbers: Vec<usize>, change| match numbers.len() {
            ..=2 => vec![words(list(numbers), Tone::Plain), change],
            many => vec![words(format!("{many} siblings"), Tone::Plain), change],
        };
        let mut lines: Vec<_> = versions
            .into_iter()
            .map(|(first, numbers)| line(numbers, self.change(row, first, glyphs)))
            .collect();
        if !others.is_empty() {
            lines.push(line(others, words("other values", Tone::Plain)));
        }
        lines
    }

    fn ancestor<'r>(&self, row: &'r Row) -> Content<'r> {
        match row.ancestor() {
            Base::Unknown => words("unknown", Tone::Plain),
            Base::Absent => words("absent", Tone::Plain),
            Base::Value(value) if self.is_compound(value) && row.result() == Ok(None) => {
                words("present", Tone::Plain)
            }
            Base::Value(value) => self.value(value, Tone::Plain),
        }
    }

    fn change<'r>(&self, row: &'r Row, index: usize, glyphs: Glyphs) -> Content<'r> {
        let is_decided = row.result().is_ok();
        match (row.change(index), row.sibling(index)) {
            (Change::Unchanged, _) => words(glyphs.unchanged, Tone::Plain),
            (_, None) => removal(row),
            (_, Some(value)) if !is_decided => self.value(value, Tone::Warning),
            (_, Some(value)) => self.decided(row, value),
        }
    }

    fn result<'r>(&self, row: &'r Row) -> Content<'r> {
        match row.result() {
            Err(_) => words(UNDECIDED, Tone::Warning),
            Ok(None) => removal(row),
            Ok(Some(value)) => self.decided(row, value),
        }
    }

    /// The path names an item that was added, and a part of it would only distract.
    fn decided<'r>(&self, row: &Row, value: &'r Value) -> Content<'r> {
        if matches!(row.ancestor(), Base::Absent) && self.is_compound(value) {
            words("added", Tone::Good)
        } else {
            self.value(value, Tone::Good)
        }
    }

    fn is_compound(&self, value: &Value) -> bool {
        self.merge.format() == Format::Json && matches!(value.as_bytes().first(), Some(b'{' | b'['))
    }

    fn value<'r>(&self, value: &'r Value, tone: Tone) -> Content<'r> {
        let bytes = value.as_bytes();
        let line = match self.merge.format() {
            Format::Json => {
                Json::parse(bytes).map_or(bytes.into(), |json| json.to_string().into_bytes().into())
            }
            Format::Text => bytes.strip_suffix(b"\n").unwrap_or(bytes).into(),
            Format::Whole => Cow::Borrowed(bytes),
        };
        if line.is_empty() { words("(empty)", tone) } else { Content::Value(line, tone) }
    }
}

/// The same conflict, between the contents of its values. `None` unless all are gzip, and small enough to be read whole.
fn unpacked(got: &Got) -> Option<Got> {
    let bytes_max = gzip::share(got.siblings.len());
    let mut got = got.clone();
    let siblings = got.siblings.iter_mut().filter_map(|sibling| sibling.value.as_mut());
    for value in siblings.chain(got.ancestors.iter_mut().map(|ancestor| &mut ancestor.value)) {
        *value = gzip::unpack(value.as_bytes(), bytes_max).filter(|unpacked| unpacked.is_whole)?.text.into();
    }
    Some(got)
}

/// At most `most` rows, in their order. Undecided rows are the last to be left out.
fn chosen(rows: &[Row], most: usize) -> Vec<&Row> {
    let undecided = rows.iter().filter(|row| row.result().is_err()).count();
    let mut decided_left = most.saturating_sub(undecided);
    let mut chosen = Vec::new();
    for row in rows {
        if row.result().is_ok() {
            let Some(left) = decided_left.checked_sub(1) else { continue };
            decided_left = left;
        }
        chosen.push(row);
    }
    chosen.truncate(most);
    chosen
}

/// The path of a row, safe for a terminal.
pub(super) fn path(row: &Row) -> String {
    if row.path().is_root() {
        return "(whole value)".to_owned();
    }
    preview(row.path().to_string().as_bytes(), usize::MAX)
}

fn removal(row: &Row) -> Content<'static> {
    match row.ancestor() {
        _ if row.path().is_root() => words("deleted", Tone::Bad),
        Base::Unknown => words("absent", Tone::Warning),
        Base::Absent | Base::Value(_) => words("removed", Tone::Bad),
    }
}

/// The time of day, in UTC.
fn time(ms: u64) -> String {
    let timestamp = format_timestamp(ms);
    timestamp.split_once('T').map_or("", |(_, time)| time.trim_end_matches('Z')).to_owned()
}

/// Cuts the widest cells until the lines fit the screen.
fn fitted(headings: &[String], entries: &[Entry<'_>], screen: usize) -> Vec<Vec<Cell>> {
    let mut widths: Vec<usize> = headings.iter().map(|heading| heading.width()).collect();
    for (path, lines) in entries {
        for contents in lines {
            let cells = contents.iter().map(|content| match content {
                Content::Words(text, _) => text.width(),
                Content::Value(bytes, _) => preview(bytes, screen).width(),
            });
            for (width, cell) in widths.iter_mut().zip(std::iter::once(path.width()).chain(cells)) {
                *width = cell.max(*width);
            }
        }
    }
    let Some((&path_width, widths)) = widths.split_first() else { return Vec::new() };
    let values_width = |cap: usize| widths.iter().map(|width| cap.min(*width) + GAP).sum::<usize>();
    let fits = |cap: &usize| path_width.min(PATH_MIN.max(*cap)) + values_width(*cap) <= screen;
    let cap = (CELL_MIN..screen).rev().find(fits).unwrap_or(CELL_MIN);
    let path_cap = screen.saturating_sub(values_width(cap)).max(CELL_MIN);
    let mut rows = Vec::new();
    for (path, lines) in entries {
        let values = || {
            lines.iter().flatten().filter_map(|content| match content {
                Content::Value(bytes, _) => Some(&bytes[..]),
                Content::Words(..) => None,
            })
        };
        let mut path = cut(path, path_cap, path_cap * 2 / 3);
        for contents in lines {
            let cells = contents.iter().map(|content| match content {
                Content::Words(text, tone) => cell(text).toned(*tone),
                Content::Value(bytes, tone) => cell(cut(&excerpt(bytes, values(), cap), cap, 0)).toned(*tone),
            });
            rows.push(std::iter::once(cell(std::mem::take(&mut path))).chain(cells).collect());
        }
    }
    rows
}

/// Shortens a text to `width` columns, of which its end keeps up to `end_width`.
fn cut(text: &str, width: usize, end_width: usize) -> String {
    fn within(characters: impl Iterator<Item = char>, width: usize) -> Vec<char> {
        let mut used = 0;
        let fits = |character: &char| {
            used += character.width().unwrap_or(0).max(1);
            used <= width
        };
        characters.take_while(fits).collect()
    }
    if text.width() <= width {
        return text.to_owned();
    }
    let start = within(text.chars(), width - end_width - 1);
    let end = within(text.chars().rev(), end_width);
    start.into_iter().chain(['…']).chain(end.into_iter().rev()).collect()
}
