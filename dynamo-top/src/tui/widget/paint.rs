//! Drawing primitives that clip to an area, and saturating conversions to cell coordinates.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::Span;

/// Converts a length to cells, saturating.
pub fn fit(length: usize) -> u16 {
    u16::try_from(length).unwrap_or(u16::MAX)
}

/// Converts a count to `f64`, losing precision for very large values.
#[expect(clippy::cast_precision_loss, reason = "what is drawn has a few hundred steps")]
pub fn number(count: u64) -> f64 {
    count as f64
}

/// The number of cells out of `length` that a share fills. NaN fills none.
pub fn cells(share: f64, length: u16) -> u16 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "0 to 65535; not a number is 0"
    )]
    let cells = (share.clamp(0.0, 1.0) * f64::from(length)).round() as u16;
    cells.min(length)
}

/// The display width of `text`.
pub fn width(text: &str) -> u16 {
    fit(Span::raw(text).width())
}

/// Writes `text` at an offset within `area`, clipped to it. Returns the x offset after the text.
pub fn put(buf: &mut Buffer, area: Rect, (x, y): (u16, u16), text: &str, style: Style) -> u16 {
    let area = area.intersection(buf.area);
    if x >= area.width || y >= area.height {
        return x;
    }
    let available = usize::from(area.width - x);
    let (end, _) = buf.set_stringn(area.x + x, area.y + y, text, available, style);
    end.saturating_sub(area.x)
}

/// Sets one cell.
pub fn set_cell(buf: &mut Buffer, area: Rect, (x, y): (u16, u16), glyph: char, style: Style) {
    let area = area.intersection(buf.area);
    if x >= area.width || y >= area.height {
        return;
    }
    if let Some(cell) = buf.cell_mut((area.x + x, area.y + y)) {
        cell.set_char(glyph).set_style(style);
    }
}

/// Changes a cell's style but not its content.
pub fn set_style(buf: &mut Buffer, area: Rect, (x, y): (u16, u16), style: Style) {
    let area = area.intersection(buf.area);
    if x >= area.width || y >= area.height {
        return;
    }
    if let Some(cell) = buf.cell_mut((area.x + x, area.y + y)) {
        cell.set_style(style);
    }
}

/// Truncates `text` to `columns`, ending with `mark` if anything was removed.
pub fn truncate_to(text: &str, columns: u16, mark: char) -> String {
    if width(text) <= columns {
        return text.to_owned();
    }
    if columns == 0 {
        return String::new();
    }
    let mut short = String::new();
    for letter in text.chars() {
        let mut longer = short.clone();
        longer.push(letter);
        if width(&longer) >= columns {
            break;
        }
        short = longer;
    }
    short.push(mark);
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::short_millis;

    #[test]
    fn clips_to_the_area() {
        let mut buf = Buffer::empty(Rect::new(0, 0, 4, 2));
        let before = buf.clone();
        let outside = Rect::new(2, 1, 10, 10);
        put(&mut buf, outside, (5, 0), "x", Style::new());
        put(&mut buf, outside, (0, 3), "x", Style::new());
        set_cell(&mut buf, outside, (2, 0), 'x', Style::new());
        set_style(&mut buf, outside, (0, 1), Style::new().bold());
        assert_eq!(buf, before);
        assert_eq!(put(&mut buf, outside, (0, 0), "wide", Style::new()), 2);
        assert_eq!(buf, Buffer::with_lines(["    ", "  wi"]));
    }

    #[test]
    fn durations_stay_short() {
        let shown = [0.0, 250.0, 996.0, 3_140.0, 22_000.0, 999_600.0, 12_345_678.0, 150e6, 9e9, 1e30]
            .map(short_millis);
        assert_eq!(shown, ["0.00", "0.25", "1.0", "3.1", "22", "1.0s", "12s", "2m", "2h", "long"]);
        assert_eq!(short_millis(f64::NAN), "...");
    }

    #[test]
    fn marks_truncated_text() {
        assert_eq!(truncate_to("node-1", 6, '~'), "node-1");
        assert_eq!(truncate_to("node-10", 6, '~'), "node-~");
        assert_eq!(truncate_to("node-10", 1, '~'), "~");
        assert_eq!(truncate_to("node-10", 0, '~'), "");
    }

    #[test]
    fn shares_become_cells() {
        assert_eq!([0.0, 0.5, 1.0, 2.0, -1.0, f64::NAN].map(|share| cells(share, 10)), [0, 5, 10, 10, 0, 0]);
    }
}
