//! Findings: what is wrong, one below the other, with the command that mends each.

use ratatui::layout::Rect;

use super::canvas::{Canvas, below};
use super::head::{role, sign};
use crate::model::{Finding, Model};
use crate::mouse::Target;
use crate::pane::Pane;
use crate::theme::Role;
use crate::ui::Ui;
use crate::widget::paint::{put, tint};

/// What passes the filter.
pub fn shown<'a>(model: &'a Model, ui: &Ui) -> impl Iterator<Item = &'a Finding> {
    model.findings.iter().filter(|finding| ui.passes_any([finding.text.as_str(), finding.code]))
}

/// The pane alone.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) {
    let (found, passing) = (canvas.model.findings.len(), shown(canvas.model, canvas.ui).count());
    let of_all = if passing < found { format!(" of {found}") } else { String::new() };
    let says = format!("{passing}{of_all}; y copies the command");
    let mut left = canvas.title(area, Pane::Findings, "FINDINGS", &says, "");
    if canvas.model.findings.is_empty() {
        canvas.line(left, " nothing is wrong as far as can be seen", Role::Good);
        return;
    }
    if passing == 0 {
        canvas.line(left, " nothing passes the filter", Role::Dim);
        return;
    }
    // Two lines each; the chosen one is always among those shown.
    let room = usize::from(left.height / 2).max(1);
    let first = (canvas.ui.line + 1).saturating_sub(room);
    for (place, finding) in shown(canvas.model, canvas.ui).enumerate().skip(first).take(room) {
        let (line, command) = (left, below(left, 1));
        canvas.hits.add(Rect { height: 2.min(left.height), ..left }, Target::Line(place));
        let text = format!(" {} {}", sign(finding.severity), finding.text);
        canvas.line(line, &text, role(finding.severity));
        if !finding.command.is_empty() {
            put(
                canvas.buf,
                command,
                (3, 0),
                &format!("$ {}", finding.command),
                canvas.skin.style(Role::Accent),
            );
        }
        if place == canvas.ui.line {
            for x in 0..line.width {
                tint(canvas.buf, line, (x, 0), canvas.skin.style(Role::Selected));
            }
        }
        left = below(left, 2);
    }
}
