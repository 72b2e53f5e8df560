//! Draws findings, as the banner and as a pane. Long lines wrap so that commands are never truncated.

use ratatui::layout::Rect;

use super::canvas::{Canvas, below};
use crate::app::ui::Ui;
use crate::model::{FindingRow, Model, Severity};
use crate::tui::mouse::Target;
use crate::tui::pane::Pane;
use crate::tui::theme::Role;
use crate::tui::widget::paint::{fit, set_style, width};

type StyledText = (String, Role);

/// The findings that match the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a FindingRow> {
    model.findings.iter().filter(|finding| ui.matches_filter_any([finding.text.as_str(), finding.code]))
}

/// Draws the banner and returns the area below. Warnings take space from the charts, but notes use only the
/// reserved rows.
pub fn draw_banner(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let reserved = match area.height {
        0..=2 => return area,
        3..=28 => 1,
        29..=48 => 2,
        _ => 3,
    };
    let available = usize::from(area.height) * 2 / 3;
    let (mut lines, mut omitted) = (Vec::new(), 0);
    for group in canvas.model.findings.chunk_by(|_, next| next.symptom) {
        let Some(cause) = group.first() else { continue };
        let (mut more, limit) = if group.iter().all(|finding| finding.severity == Severity::Note) {
            let (text, steps) = (format!(" - {}", cause.text), cause.steps.join("  "));
            let is_whole = width(&text).saturating_add(width(&steps)) < area.width.saturating_sub(3);
            (vec![(if is_whole { format!("{text}   {steps}") } else { text }, Role::Text)], reserved)
        } else {
            let texts = group.iter().flat_map(|finding| headline(finding, area.width));
            (texts.chain(steps(cause, area.width)).collect(), available - 1)
        };
        if lines.is_empty() && more.len() > limit {
            // Omit a command rather than truncate it.
            more = headline(cause, area.width).into_iter().take(limit).collect();
            omitted += group.len();
        } else if omitted > 0 || lines.len() + more.len() > limit {
            omitted += group.len();
            continue;
        }
        lines.append(&mut more);
    }
    if lines.is_empty() {
        lines.push((empty_message(canvas.model).to_owned(), Role::Dim));
    } else if omitted > 0 {
        lines.push((format!("   {omitted} more in :findings"), Role::Dim));
    }
    let height = fit(lines.len().max(reserved));
    canvas.hits.add(Rect { height, ..area }, Target::Pane(Pane::Findings));
    draw_lines(canvas, area, &lines);
    below(area, height)
}

/// Draws the full-screen pane, with evidence for the selected finding.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let (found, matching) = (canvas.model.findings.len(), shown(canvas.model, canvas.ui).count());
    let of_all = if matching < found { format!(" of {found}") } else { String::new() };
    let description = format!("{matching}{of_all}; y copies the command");
    let mut left = canvas.title(area, Pane::Findings, "FINDINGS", &description, "");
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
        let details = finding
            .details
            .iter()
            .filter(|_| position == selected)
            .flat_map(|line| wrapped("     ", line, area.width, Role::Dim));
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
    let (mut pieces, mut piece) = (Vec::new(), String::new());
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
