//! Draws findings, as the banner and as a pane. Commands are never truncated.

use ratatui::layout::Rect;

use super::canvas::{Canvas, Frame, below, split};
use crate::app::ui::Ui;
use crate::model::{FindingRow, Model, Severity};
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::{fit, put, set_style, truncate_to, width};

type StyledText = (String, Role);

/// The findings that match the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a FindingRow> {
    model.findings.iter().filter(|finding| ui.matches_filter_any([finding.text.as_str(), finding.code]))
}

/// Draws the first causes in a fixed number of rows, so that the panes stay in place. Returns the area below.
pub fn draw_banner(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let height = match area.height {
        0..=2 => return area,
        3..=28 => 1,
        29..=48 => 2,
        _ => 3,
    };
    let (banner, rest) = split(area, height);
    canvas.hits.add(banner, Target::Pane(Pane::Findings));
    let findings = &canvas.model.findings;
    if findings.is_empty() {
        canvas.line(banner, empty_message(canvas.model), Role::Dim);
        return rest;
    }
    let causes = findings.iter().filter(|finding| !finding.symptom);
    let symptoms = findings.iter().filter(|finding| finding.symptom);
    // The symptoms of a problem matter more than a note.
    let mut ranked: Vec<_> = causes.chain(symptoms).collect();
    ranked.sort_by_key(|finding| finding.severity == Severity::Note);
    let mut left = banner;
    let mut shown = 0;
    while !left.is_empty()
        && let Some(finding) = ranked.get(shown)
    {
        shown += 1;
        left = draw_in_banner(canvas, left, finding, findings.len() - shown);
    }
    rest
}

/// Draws a finding with its commands, if they fit whole. `more` findings follow. Returns the rows below.
fn draw_in_banner(canvas: &mut Canvas<'_>, area: Rect, finding: &FindingRow, more: usize) -> Rect {
    let pointer = match more {
        0 => " see :findings ".to_owned(),
        more => format!(" {more} more in :findings "),
    };
    let text = format!(" {} {}", sign(finding.severity), finding.text);
    let steps: String = finding.steps.iter().flat_map(|step| ["  ", step]).collect();
    let room = |rows_left: u16| {
        let ends_with_pointer = rows_left == 1 && more > 0;
        area.width.saturating_sub(if ends_with_pointer { width(&pointer) } else { 0 })
    };
    let mut lines = vec![vec![canvas.skin.span(text.as_str(), role(finding.severity))]];
    let mut is_whole = width(&text) <= room(area.height);
    if width(&text).saturating_add(width(&steps)) <= room(area.height) {
        lines.iter_mut().for_each(|line| line.push(canvas.skin.span(steps.as_str(), Role::Accent)));
    } else if area.height > 1 && !steps.is_empty() && width(&steps) < room(area.height - 1) {
        lines.push(vec![canvas.skin.span(format!(" {steps}"), Role::Accent)]);
    } else {
        is_whole &= steps.is_empty();
    }
    let is_last = usize::from(area.height) == lines.len();
    // On a narrow screen, the finding itself matters most.
    let has_pointer = is_last && (more > 0 || !is_whole) && area.width >= 3 * width(&pointer);
    if has_pointer {
        let at = (area.width - width(&pointer), area.height - 1);
        put(canvas.buf, area, at, &pointer, canvas.skin.style(Role::Dim));
    }
    let available = area.width - if has_pointer && area.height == 1 { width(&pointer) } else { 0 };
    if let Some(first) = lines.first_mut().and_then(|line| line.first_mut()) {
        first.content = truncate_to(&text, available, canvas.skin.glyphs.ellipsis()).into();
    }
    lines.into_iter().fold(area, |rest, line| canvas.spans(rest, line))
}

/// Draws the full-screen pane, with evidence for the selected finding.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let found = canvas.model.findings.len();
    let matching = shown(canvas.model, canvas.ui).count();
    let of_all = if matching < found { format!(" of {found}") } else { String::new() };
    let description = format!("{matching}{of_all}; y copies the command");
    let mut left = canvas.frame(
        area,
        Pane::Findings,
        Frame { name: "Findings", description: &description, is_open: true, ..Frame::default() },
    );
    if matching == 0 {
        canvas.line(
            left,
            if found == 0 { empty_message(canvas.model) } else { " no findings match the filter" },
            Role::Dim,
        );
        return;
    }
    let selected = canvas.ui.line;
    let paragraph = |(position, finding): (usize, &FindingRow)| -> Vec<StyledText> {
        let details = if position == selected { finding.details.as_slice() } else { &[] };
        let details = details.iter().flat_map(|line| wrapped("     ", line, area.width, Role::Dim));
        headline(finding, area.width).into_iter().chain(steps(finding, area.width)).chain(details).collect()
    };
    let paragraphs: Vec<Vec<StyledText>> =
        shown(canvas.model, canvas.ui).enumerate().map(paragraph).collect();
    let height_from =
        |first: usize| paragraphs.iter().take(selected + 1).skip(first).map(Vec::len).sum::<usize>();
    let first =
        (0..selected).find(|first| height_from(*first) <= usize::from(left.height)).unwrap_or(selected);
    for (position, lines) in paragraphs.iter().enumerate().skip(first) {
        let height = fit(lines.len()).min(left.height);
        canvas.hits.add(Rect { height, ..left }, Target::Line(position));
        draw_lines(canvas, left, lines);
        if position == selected {
            (0..left.width)
                .for_each(|x| set_style(canvas.buf, left, (x, 0), canvas.skin.style(Role::Selected)));
        }
        left = below(left, height);
    }
}

fn empty_message(model: &Model) -> &'static str {
    if model.is_judged { " no problems found" } else { " health unknown: incomplete data for this time" }
}

fn draw_lines(canvas: &mut Canvas<'_>, area: Rect, lines: &[StyledText]) {
    for (row, (text, role)) in (0..area.height).zip(lines) {
        canvas.line(below(area, row), text, *role);
    }
}

fn headline(finding: &FindingRow, columns: u16) -> Vec<StyledText> {
    let lead = format!("{}{} ", if finding.symptom { "   " } else { " " }, sign(finding.severity));
    wrapped(&lead, &finding.text, columns, role(finding.severity))
}

fn steps(finding: &FindingRow, columns: u16) -> impl Iterator<Item = StyledText> {
    finding.steps.iter().flat_map(move |step| wrap_command(step, columns)).map(|line| (line, Role::Accent))
}

/// Wraps a long command with trailing backslashes, so that it can be pasted unchanged.
pub(super) fn wrap_command(command: &str, columns: u16) -> Vec<String> {
    let mut lines = wrap_text(&format!("   {command}"), columns.saturating_sub(1));
    lines.iter_mut().rev().skip(1).for_each(|line| line.push('\\'));
    lines
}

fn wrapped(lead: &str, text: &str, columns: u16, role: Role) -> Vec<StyledText> {
    let leads = std::iter::once(lead.to_owned()).chain(std::iter::repeat(" ".repeat(lead.len())));
    leads
        .zip(wrap_text(text, columns.saturating_sub(width(lead))))
        .map(|(lead, piece)| (lead + &piece, role))
        .collect()
}

/// Wraps text to `columns`, breaking after a space if possible. Preserves every character.
pub(super) fn wrap_text(text: &str, columns: u16) -> Vec<String> {
    let mut pieces = Vec::new();
    let mut piece = String::new();
    for letter in text.chars() {
        if !piece.is_empty() && width(&piece).saturating_add(width(letter.encode_utf8(&mut [0; 4]))) > columns
        {
            let rest =
                piece.split_off(piece.rfind(' ').filter(|at| *at > 4).map_or(piece.len(), |at| at + 1));
            pieces.push(std::mem::replace(&mut piece, rest));
        }
        piece.push(letter);
    }
    pieces.push(piece);
    pieces
}

/// A symbol that conveys severity without colour.
pub fn sign(severity: Severity) -> char {
    match severity {
        Severity::Critical => '!',
        Severity::Warning => '*',
        Severity::Note => '-',
    }
}

pub fn role(severity: Severity) -> Role {
    match severity {
        Severity::Critical => Role::Bad,
        Severity::Warning => Role::Warn,
        Severity::Note => Role::Text,
    }
}
