//! A latency heat map: time on the x axis, logarithmic latency on the y axis, counts as shade and colour. It
//! also draws gaps, the latency objective, event markers and a cursor.

mod axis;
mod rows;

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::widgets::Widget;

use super::Skin;
use super::paint::{fit, put, set_cell, set_style};
use crate::text::round_latency;
use crate::tui::theme::Role;

pub use axis::{Mark, Tick};
pub use rows::{Bucket, Rows};

/// The width of the latency labels and the axis line.
const GUTTER: u16 = 7;

/// The minimum width for showing the gutter.
const WIDTH_WITH_GUTTER: u16 = 18;

/// The minimum height for showing the time axis.
const HEIGHT_WITH_AXIS: u16 = 4;

/// Smaller counts are drawn only if they are the largest in their column.
const COUNT_MIN: f64 = 0.1;

/// The position of a cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Cursor {
    /// Zero is the oldest column.
    pub column: usize,
    /// Counted from the bottom. `None` selects the whole column.
    pub row: Option<u16>,
}

/// The latency range and request count of a cell.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Reading {
    pub low_us: f64,
    pub high_us: f64,
    /// `None` if there is no data.
    pub count: Option<f64>,
}

#[derive(Debug, Clone, Copy)]
pub struct Heatmap<'a> {
    /// One histogram per column, oldest first, with `None` for gaps. The newest that fit are shown.
    pub columns: &'a [Option<&'a [Bucket]>],
    /// The position of the objective line.
    pub objective_us: Option<f64>,
    /// The latency range to show; `None` fits the data.
    pub range_us: Option<(f64, f64)>,
    /// Event markers.
    pub marks: &'a [Mark],
    /// Time labels.
    pub ticks: &'a [Tick],
    pub cursor: Option<Cursor>,
    pub skin: Skin,
}

/// The geometry of a heat map.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Layout {
    /// The plot area.
    pub cells: Rect,
    /// The time axis below it; empty if hidden.
    pub axis: Rect,
    /// The index of the leftmost visible column.
    pub first: usize,
    /// Blank columns on the left when the data does not fill the plot.
    pub lead: u16,
    /// The latency range of each row.
    pub rows: Rows,
}

impl Layout {
    /// The cell at a screen position.
    pub fn at(&self, column: u16, row: u16) -> Option<Cursor> {
        if !self.cells.contains((column, row).into()) {
            return None;
        }
        let column = (column - self.cells.x).checked_sub(self.lead)?;
        Some(Cursor { column: self.first + usize::from(column), row: Some(self.cells.bottom() - 1 - row) })
    }

    /// A column's offset within the plot, if it is visible.
    fn x(&self, column: usize) -> Option<u16> {
        let x = fit(column.checked_sub(self.first)?).checked_add(self.lead)?;
        (x < self.cells.width).then_some(x)
    }
}

impl Heatmap<'_> {
    pub fn plan(&self, area: Rect) -> Layout {
        let gutter = if area.width >= WIDTH_WITH_GUTTER { GUTTER } else { 0 };
        let below = u16::from(area.height >= HEIGHT_WITH_AXIS);
        let cells = Rect::new(area.x + gutter, area.y, area.width - gutter, area.height - below);
        let axis = Rect::new(cells.x, cells.bottom(), cells.width, below);
        let first = self.columns.len().saturating_sub(usize::from(cells.width));
        let lead = cells.width.saturating_sub(fit(self.columns.len()));
        let shown = self.columns.get(first..).unwrap_or_default();
        let rows = Rows::over(self.range_us.or_else(|| self.extent(shown)), cells.height);
        Layout { cells, axis, first, lead, rows }
    }

    /// The value under the cursor, or the column's total if no row is selected.
    pub fn read(&self, area: Rect, cursor: Cursor) -> Reading {
        let rows = self.plan(area).rows;
        let buckets = self.columns.get(cursor.column).copied().flatten();
        let counts = buckets.map(|buckets| rows.spread(buckets));
        let (lowest, highest) = match cursor.row {
            Some(row) => (row, row),
            None => (0, rows.count().saturating_sub(1)),
        };
        let within = |counts: Vec<f64>| -> f64 {
            let all = counts.into_iter().skip(usize::from(lowest));
            all.take(usize::from(highest - lowest) + 1).sum()
        };
        Reading { low_us: rows.bounds(lowest).0, high_us: rows.bounds(highest).1, count: counts.map(within) }
    }

    fn extent(&self, shown: &[Option<&[Bucket]>]) -> Option<(f64, f64)> {
        let counted = shown.iter().flatten().flat_map(|buckets| buckets.iter()).filter(|b| b.count > 0.0);
        let all = counted.map(|bucket| (bucket.low_us, bucket.high_us));
        let objective = self.objective_us.map(|us| (us, us));
        all.chain(objective).reduce(|(low, high), (l, h)| (low.min(l), high.max(h)))
    }

    fn draw_gutter(&self, buf: &mut Buffer, area: Rect, plan: &Layout) {
        for row in 0..plan.rows.count() {
            let y = plan.rows.count() - 1 - row;
            if let Some(us) = plan.rows.round_bound(row) {
                put(buf, area, (0, y), &format!("{:>6}", round_latency(us)), self.skin.style(Role::Dim));
            }
            set_cell(buf, area, (6, y), self.skin.glyphs.vertical_line(), self.skin.style(Role::Dim));
        }
    }

    fn draw_cells(&self, buf: &mut Buffer, plan: &Layout) {
        let shown = self.columns.get(plan.first..).unwrap_or_default();
        let spread: Vec<Option<Vec<f64>>> =
            shown.iter().map(|column| column.map(|buckets| plan.rows.spread(buckets))).collect();
        let hottest = spread.iter().flatten().flatten().copied().fold(0.0, f64::max);
        for (x, column) in (plan.lead..plan.cells.width).zip(&spread) {
            match column {
                Some(counts) => self.draw_column(buf, plan, x, counts, hottest),
                None => self.draw_gap(buf, plan, x),
            }
        }
    }

    fn draw_column(&self, buf: &mut Buffer, plan: &Layout, x: u16, counts: &[f64], hottest: f64) {
        let bottom = plan.cells.height.saturating_sub(1);
        let most = counts.iter().copied().fold(0.0, f64::max);
        for (row, count) in (0..plan.cells.height).zip(counts) {
            // Ignore the tiny share of a bucket that barely overlaps a row.
            if *count > 0.0 && (*count >= COUNT_MIN || *count >= most) {
                let level = heat(*count, hottest);
                set_cell(
                    buf,
                    plan.cells,
                    (x, bottom - row),
                    self.skin.glyphs.shade(level),
                    self.skin.theme.heat(level),
                );
            }
        }
    }

    fn draw_gap(&self, buf: &mut Buffer, plan: &Layout, x: u16) {
        for y in 0..plan.cells.height {
            set_cell(buf, plan.cells, (x, y), self.skin.glyphs.gap(), self.skin.style(Role::Gap));
        }
    }

    /// Drawn before the cells, so that it never hides data.
    fn draw_objective(&self, buf: &mut Buffer, plan: &Layout) {
        let Some(row) = self.objective_us.and_then(|us| plan.rows.row_of(us)) else { return };
        let Some(y) = plan.cells.height.checked_sub(1 + row) else { return };
        for x in 0..plan.cells.width {
            set_cell(buf, plan.cells, (x, y), self.skin.glyphs.objective(), self.skin.style(Role::Objective));
        }
    }

    fn draw_cursor(&self, buf: &mut Buffer, plan: &Layout, cursor: Cursor) {
        let Some(x) = plan.x(cursor.column) else { return };
        let selected = self.skin.style(Role::Selected);
        match cursor.row {
            Some(row) => {
                let bottom = plan.cells.height.saturating_sub(1);
                set_style(buf, plan.cells, (x, bottom.saturating_sub(row)), selected);
            }
            None => (0..plan.cells.height).for_each(|y| set_style(buf, plan.cells, (x, y), selected)),
        }
        set_style(buf, plan.axis, (x, 0), Style::new().patch(selected));
    }
}

impl Widget for &Heatmap<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let plan = self.plan(area);
        if plan.cells.is_empty() {
            return;
        }
        if plan.cells.x > area.x {
            self.draw_gutter(buf, area, &plan);
        }
        self.draw_objective(buf, &plan);
        self.draw_cells(buf, &plan);
        axis::draw(buf, &plan, self.ticks, self.marks, self.skin);
        if let Some(cursor) = self.cursor {
            self.draw_cursor(buf, &plan, cursor);
        }
    }
}

/// Logarithmic, so that one slow request among ten thousand still shows.
fn heat(count: f64, hottest: f64) -> f64 {
    if hottest <= 0.0 { 0.0 } else { ((1.0 + count).ln() / (1.0 + hottest).ln()).clamp(0.001, 1.0) }
}
