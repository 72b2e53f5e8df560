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

/// In the banner, a command may shorten the text to this width.
const TEXT_COLUMNS_MIN: u16 = 36;

/// The findings that match the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a FindingRow> {
    model.findings.iter().filter(|finding| ui.matches_filter_any([finding.text.as_str(), finding.code]))
}

/// Draws the most serious findings in a fixed number of rows, so that the panes stay in place. Returns the area below.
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
    let mut ranked: Vec<_> = findings.iter().collect();
    ranked.sort_by_key(|finding| rank(finding));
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

/// What clients suffer now comes first. That is a critical symptom, such as failing reads, or an explained one.
fn rank(finding: &FindingRow) -> impl Ord + use<> {
    let is_critical = finding.severity == Severity::Critical;
    (
        finding.severity == Severity::Note,
        finding.until_ms.is_some(),
        !is_critical,
        !finding.is_explained,
        finding.symptom != is_critical,
    )
}

/// Draws a finding with a command. `more` findings follow. Returns the rows below.
fn draw_in_banner(canvas: &mut Canvas<'_>, area: Rect, finding: &FindingRow, more: usize) -> Rect {
    let key = canvas.findings_key;
    let pointer = if more == 0 { format!(" {key}: details ") } else { format!(" {key}: {more} more ") };
    let text = format!(" {} {}", sign(finding.severity), finding.text);
    let steps: String = finding.steps.iter().flat_map(|step| ["  ", step]).collect();
    let room = |rows_left: u16| {
        let ends_with_pointer = rows_left == 1 && more > 0;
        area.width.saturating_sub(if ends_with_pointer { width(&pointer) } else { 0 })
    };
    let is_urgent = finding.severity != Severity::Note && finding.until_ms.is_none();
    let fits = width(&text).saturating_add(width(&steps)) <= room(area.height);
    let needs_row = !fits && area.height > 1 && !steps.is_empty() && width(&steps) < room(area.height - 1);
    let rows = 1 + u16::from(needs_row);
    let is_whole = fits || (needs_row && width(&text) <= area.width);
    // On a narrow screen, the finding itself matters most.
    let has_pointer = area.height == rows && (more > 0 || !is_whole) && area.width >= 3 * width(&pointer);
    if has_pointer {
        let at = (area.width - width(&pointer), area.height - 1);
        put(canvas.buf, area, at, &pointer, canvas.skin.style(Role::Dim));
    }
    let columns = area.width - if has_pointer && area.height == 1 { width(&pointer) } else { 0 };
    let command = if fits && !steps.is_empty() {
        steps.clone()
    } else if is_urgent && !needs_row {
        short_command(canvas.ctl, finding, columns, width(&text))
    } else {
        String::new()
    };
    let text = shortened(&text, columns.saturating_sub(width(&command)), canvas.skin.glyphs.ellipsis());
    let first = vec![canvas.skin.span(text, role(finding.severity)), canvas.skin.span(command, Role::Accent)];
    let rest = canvas.spans(area, first);
    if needs_row {
        canvas.spans(rest, vec![canvas.skin.span(format!(" {steps}"), Role::Accent)])
    } else {
        rest
    }
}

/// The finding's own command if it leaves the text whole, and otherwise `doctor`, which prints that command.
fn short_command(ctl: &str, finding: &FindingRow, columns: u16, text_columns: u16) -> String {
    let own = format!("  {}", finding.command);
    let doctor = format!("  {ctl} doctor");
    if text_columns.saturating_add(width(&own)) <= columns {
        own
    } else if text_columns.min(TEXT_COLUMNS_MIN) + width(&doctor) <= columns {
        doctor
    } else {
        String::new()
    }
}

/// Drops whole clauses from the end of a text until it fits, and then letters.
fn shortened(text: &str, columns: u16, ellipsis: char) -> String {
    let mut kept = text;
    while width(kept) > columns
        && let Some(at) =
            [": ", "; ", " (", ", its "].iter().filter_map(|separator| kept.rfind(separator)).max()
    {
        kept = &kept[..at];
    }
    truncate_to(kept, columns, ellipsis)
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
