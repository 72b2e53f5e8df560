//! Draws the headline, and the worst findings below it.

use ratatui::layout::Rect;

use super::canvas::{below, split};
use crate::clock::Mode;
use crate::freshness::Freshness;
use crate::model::{Finding, Severity};
use crate::mouse::Target;
use crate::pane::Pane;
use crate::text;
use crate::theme::Role;
use crate::view::canvas::Canvas;
use crate::widget::paint::{put, shortened, width};

/// So much of a filter is shown, so that it does not push out what it filters.
const FILTER_WIDTH_MAX: u16 = 16;

/// So many columns of a finding tell what it is about.
const READABLE: u16 = 24;

/// A piece of the first line: what stays longest has the smallest number.
type Piece = (u8, String, Role);

/// Draws the first lines, and hands back the area below them.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect) -> Rect {
    let (first, rest) = split(area, 1);
    draw_first(canvas, first);
    // As many lines as there may be: what lies below them stays where it is when findings come and go.
    let room = match area.height {
        0..=3 => 0,
        4..=29 => 1,
        30..=49 => 2,
        _ => 3,
    };
    // With a pane of its own they need no lines.
    let (lines, rest) = split(rest, if canvas.ui.pane == Pane::Findings { 0 } else { room });
    draw_findings(canvas, lines);
    rest
}

fn draw_first(canvas: &mut Canvas<'_>, area: Rect) {
    let mut pieces = pieces(canvas);
    let wide = |pieces: &[Piece]| {
        pieces.iter().map(|(_, text, _)| width(text).saturating_add(2)).fold(0, u16::saturating_add)
    };
    while wide(&pieces) > area.width.saturating_add(1) && pieces.len() > 1 {
        let Some(least) = pieces.iter().map(|(rank, ..)| *rank).max() else { return };
        let Some(place) = pieces.iter().rposition(|(rank, ..)| *rank == least) else { return };
        pieces.remove(place);
    }
    let mut x = 1;
    for (_, text, role) in &pieces {
        let text = shortened(text, area.width.saturating_sub(x), canvas.skin.glyphs.cut());
        x = put(canvas.buf, area, (x, 0), &text, canvas.skin.style(*role)).saturating_add(2);
    }
}

fn pieces(canvas: &Canvas<'_>) -> Vec<Piece> {
    let head = &canvas.model.head;
    let name = head.cluster.clone().unwrap_or_else(|| format!("({})", head.profile));
    let mut pieces = vec![(9, "dynamo-top".to_owned(), Role::Dim)];
    if head.is_demo {
        pieces.push((0, "DEMO".to_owned(), Role::Warn));
    }
    pieces.extend([(3, name, Role::Title), clock(canvas)]);
    if head.nodes > 0 {
        pieces.extend(standing(canvas));
    }
    if let Some(version) = head.ring_version {
        pieces.push((5, format!("ring {version}"), Role::Text));
    }
    if let Some([n, r, w]) = head.quorum {
        pieces.push((6, format!("N{n} R{r} W{w}"), Role::Text));
    }
    let ops = head.gets_per_s.zip(head.puts_per_s);
    if let Some((gets, puts)) = ops {
        let (gets, puts) = (text::amount(Some(gets)), text::amount(Some(puts)));
        // Of one width, so that what stands beside them does not come and go with every digit.
        pieces.push((4, format!("{gets:>4} get/s {puts:>4} put/s"), Role::Text));
    }
    if let Some(rate) = head.failures_per_s.filter(|rate| *rate > 0.0) {
        pieces.push((1, format!("{} fail/s", text::amount(Some(rate))), Role::Bad));
    }
    if let Some(at_ms) = head.baseline_ms {
        pieces.push((2, format!("vs {}", text::time(at_ms, canvas.zone)), Role::Baseline));
    }
    if let Some(filter) = canvas.ui.filter_in_force() {
        let filter = shortened(filter, FILTER_WIDTH_MAX, canvas.skin.glyphs.cut());
        pieces.push((1, format!("/{filter}"), Role::Accent));
    }
    pieces.push((8, format!("{:.1}s", head.delay_s), Role::Dim));
    if let (Some(cost), true) = (head.cost, canvas.ui.shows_cost) {
        let memory = text::count(Some(cost.resident_bytes));
        pieces.push((2, format!("cpu {:.1}% mem {memory}", cost.cpu_percent), Role::Dim));
    }
    pieces
}

/// Whether what is shown is of now, and of which moment it is.
fn clock(canvas: &Canvas<'_>) -> Piece {
    let head = &canvas.model.head;
    let time =
        if head.at_ms == 0 { String::new() } else { format!(" {}", text::time(head.at_ms, canvas.zone)) };
    let age = head.age_ms.map(|age| format!(" {}", text::duration(age))).unwrap_or_default();
    match (head.mode, head.freshness) {
        (Mode::Frozen, _) => (0, format!("FROZEN{time}"), Role::Accent),
        (Mode::Live, Freshness::Live) if head.is_replay => (0, format!("REPLAY{time}"), Role::Accent),
        (Mode::Live, Freshness::Live) => (0, format!("LIVE{time}"), Role::Good),
        (Mode::Live, Freshness::Stale) => (0, format!("STALE{age}"), Role::Warn),
        (Mode::Live, Freshness::Down) => (0, format!("DOWN{age}"), Role::Bad),
    }
}

fn standing(canvas: &Canvas<'_>) -> Vec<Piece> {
    let head = &canvas.model.head;
    let s = if head.nodes == 1 { "" } else { "s" };
    let mut pieces = vec![(2, format!("{} node{s}: {} up", head.nodes, head.up), Role::Text)];
    if head.stale > 0 {
        pieces.push((2, format!("{} stale", head.stale), Role::Warn));
    }
    if head.down > 0 {
        pieces.push((1, format!("{} down", head.down), Role::Bad));
    }
    pieces
}

/// A line each, with its command; the last line has those that are left, after each other.
fn draw_findings(canvas: &mut Canvas<'_>, area: Rect) {
    if area.is_empty() {
        return;
    }
    canvas.hits.add(area, Target::Pane(Pane::Findings));
    let findings = &canvas.model.findings;
    if findings.is_empty() && canvas.model.head.age_ms.is_some() {
        canvas.line(area, " nothing is wrong as far as can be seen", Role::Dim);
    }
    let lines = usize::from(area.height);
    let alone = if findings.len() > lines { lines - 1 } else { lines };
    let mut left = area;
    for finding in findings.iter().take(alone) {
        draw_finding(canvas, left, finding);
        left = below(left, 1);
    }
    let others: Vec<&str> = findings.iter().skip(alone).map(|finding| finding.text.as_str()).collect();
    if let Some(worst) = findings.get(alone).map(|finding| finding.severity) {
        let begin = format!(" {} ", sign(worst));
        let others = joined(&others, left.width.saturating_sub(width(&begin)), canvas.skin.glyphs.cut());
        canvas.line(left, &(begin + &others), role(worst));
    }
}

/// Texts after each other, as many as there is room for, and how many more there are.
fn joined(texts: &[&str], room: u16, cut: char) -> String {
    let begin = |shown: usize| texts.iter().take(shown).copied().collect::<Vec<_>>().join("; ");
    let end = |shown: usize| match texts.len().saturating_sub(shown) {
        0 => String::new(),
        more => format!("; {more} more"),
    };
    let left = |shown: usize| room.saturating_sub(width(&end(shown)));
    // The last of them may be cut if enough of it is left.
    let fits = |shown: &usize| {
        width(&begin(*shown)) <= left(*shown) || width(&begin(shown - 1)) + READABLE <= left(*shown)
    };
    match (1..=texts.len()).rev().find(fits) {
        Some(shown) => shortened(&begin(shown), left(shown), cut) + &end(shown),
        None => shortened(&begin(1), room, cut),
    }
}

/// A finding on one line, its command at the right end where there is room.
pub fn draw_finding(canvas: &mut Canvas<'_>, area: Rect, finding: &Finding) {
    let line = format!(" {} {}", sign(finding.severity), finding.text);
    let command = format!("$ {}", finding.command);
    let (room, needed) = (area.width, width(&command) + 2);
    let fits = !finding.command.is_empty() && width(&line).saturating_add(needed) < room;
    let text = shortened(&line, room, canvas.skin.glyphs.cut());
    put(canvas.buf, area, (0, 0), &text, canvas.skin.style(role(finding.severity)));
    if fits {
        put(canvas.buf, area, (room - needed + 1, 0), &command, canvas.skin.style(Role::Accent));
    }
}

/// A sign for how bad something is, so that it is told without colour.
pub fn sign(severity: Severity) -> char {
    match severity {
        Severity::Critical => '!',
        Severity::Warning => '*',
        Severity::Note => '-',
    }
}

/// How something so bad looks.
pub fn role(severity: Severity) -> Role {
    match severity {
        Severity::Critical => Role::Bad,
        Severity::Warning => Role::Warn,
        Severity::Note => Role::Text,
    }
}

#[cfg(test)]
mod tests {
    use super::joined;

    #[test]
    fn what_has_no_room_is_counted() {
        let texts =
            ["node-3 down 15s", "64 of 64 partitions are one owner from losing their quorum", "p99 74 ms"];
        let told = |room| joined(&texts, room, '~');
        assert_eq!(told(100), texts.join("; "));
        assert_eq!(told(60), "node-3 down 15s; 64 of 64 partitions are one owner ~; 1 more");
        assert_eq!(told(40), "node-3 down 15s; 2 more");
        assert_eq!(told(12), "node-3 down~");
    }
}
