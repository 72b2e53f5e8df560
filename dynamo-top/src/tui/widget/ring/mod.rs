//! The token ring, with each range's load as the length of a bar. It starts at the top and runs clockwise.
//!
//! Lengths are in braille dots, which are square: a cell is two wide and four high.

mod bars;

use std::f64::consts::TAU;
use std::ops::RangeInclusive;

use ratatui::buffer::Buffer;
use ratatui::layout::{Position, Rect};
use ratatui::symbols::Marker;
use ratatui::widgets::Widget;
use ratatui::widgets::canvas::{Canvas, Painter, Shape};

pub use bars::Bars;

use super::Skin;
use super::paint::{cells, fit, number, put, set_cell, width};
use crate::tui::glyphs::Glyphs;
use crate::tui::theme::Role;

/// The circle that the bars stand on is this thick, so that idle ranges show too.
const BASE: f64 = 1.5;

/// The share of the radius that lies inside the bars.
const HOLE: f64 = 0.55;

/// How far inside the circle the marks are.
const TRACK: f64 = 2.5;

/// The longest possible bar is at least this multiple of the mean, so that an even load is a slim band.
const HEADROOM: f64 = 4.0;

/// A smaller area gets [`Bars`].
const HEIGHT_MIN: u16 = 7;

/// What is marked beside a range, so that its state does not depend on colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// It is moving, has no spare replica, or belongs to the selected node.
    Track,
    NoQuorum,
}

/// One range.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Range {
    pub load: f64,
    pub role: Role,
    /// Whether it must be seen even where it is narrower than a dot.
    pub stands_out: bool,
    pub mark: Option<Mark>,
}

/// Text at the end of a range's bar.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Label {
    pub range: usize,
    pub text: String,
    pub role: Role,
}

/// The ring, or [`Bars`] where the character set or the area rules it out.
#[derive(Debug, Clone, Copy)]
pub struct Ring<'a> {
    /// In token order.
    pub ranges: &'a [Range],
    /// Most important first. One that would cover another is left out.
    pub labels: &'a [Label],
    /// Lines of text for the middle.
    pub centre: &'a [(String, Role)],
    pub skin: Skin,
}

/// Where the ranges were drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    Circle(Rect),
    Bars(Rect),
}

impl Placement {
    /// The ranges, out of `count`, under a position on the screen.
    pub fn at(self, position: Position, count: usize) -> RangeInclusive<usize> {
        match self {
            Self::Bars(area) => bars::ranges_of(position.x.saturating_sub(area.x), area.width, count),
            Self::Circle(area) => {
                let circle = Circle::within(area, count);
                let x = 2.0 * f64::from(position.x.saturating_sub(area.x)) + 1.0;
                let y = 4.0 * f64::from(position.y.saturating_sub(area.y)) + 2.0;
                let (radius, place) = circle.polar(x, y);
                let reach = circle.ranges_in(3.0, radius);
                index(place - reach)..=index(place + reach).min(count.saturating_sub(1))
            }
        }
    }
}

/// The geometry of the ring in an area.
#[derive(Debug, Clone, Copy)]
struct Circle {
    x: f64,
    y: f64,
    /// Where the bars begin, and where the longest ends.
    inner: f64,
    outer: f64,
    count: f64,
}

impl Circle {
    fn within(area: Rect, count: usize) -> Self {
        let x = f64::from(area.width);
        let y = 2.0 * f64::from(area.height);
        // The margin at the sides is for labels.
        let outer = (x - 3.0).min(y).max(1.0);
        Self { x, y, inner: outer * HOLE, outer, count: number(count as u64) }
    }

    /// A point's distance from the centre, and its place in the ranges.
    fn polar(&self, x: f64, y: f64) -> (f64, f64) {
        let angle = (x - self.x).atan2(self.y - y).rem_euclid(TAU);
        ((x - self.x).hypot(y - self.y), angle / TAU * self.count)
    }

    /// The point at a distance from the centre, in the middle of a range.
    fn point(&self, range: usize, radius: f64) -> (f64, f64) {
        let angle = (number(range as u64) + 0.5) / self.count * TAU;
        (self.x + radius * angle.sin(), self.y - radius * angle.cos())
    }

    /// How many ranges an arc of this length spans.
    fn ranges_in(&self, length: f64, radius: f64) -> f64 {
        length / (TAU * radius.max(1.0)) * self.count
    }
}

/// The dots of the ring, cell by cell, since a cell has only one colour.
struct Dots<'a> {
    ring: &'a Ring<'a>,
    circle: Circle,
    area: Rect,
    /// The dots in a cell from top to bottom.
    rows: u16,
    full: f64,
}

impl Dots<'_> {
    /// Where a range's bar ends.
    fn end(&self, range: &Range) -> f64 {
        let share = if self.full > 0.0 { range.load / self.full } else { 0.0 };
        self.circle.inner + BASE + share * (self.circle.outer - self.circle.inner - BASE)
    }

    /// The range that lights the dot at a point, if any.
    fn range_at(&self, x: f64, y: f64) -> Option<&Range> {
        let ranges = self.ring.ranges;
        let (radius, place) = self.circle.polar(x, y);
        let nearest = ranges.get(index(place) % ranges.len())?;
        let dot_height = 4.0 / f64::from(self.rows);
        if radius < self.circle.inner - (dot_height - 1.0) {
            let is_on_track = (radius - (self.circle.inner - TRACK - dot_height)).abs() <= dot_height / 2.0;
            return (is_on_track && nearest.mark == Some(Mark::Track)).then_some(nearest);
        }
        if radius > self.circle.outer {
            return None;
        }
        let reach = self.circle.ranges_in(1.1, radius);
        let around = index(place + self.circle.count - reach)..=index(place + self.circle.count + reach);
        let near = around.filter_map(|at| ranges.get(at % ranges.len()));
        let tallest =
            near.filter(|range| range.stands_out).max_by(|one, other| one.load.total_cmp(&other.load));
        tallest.into_iter().chain([nearest]).find(|range| radius <= self.end(range))
    }
}

impl Shape for Dots<'_> {
    fn draw(&self, painter: &mut Painter<'_, '_>) {
        let mut lit: Vec<(u16, u16, &Range)> = Vec::new();
        for cell in Rect::new(0, 0, self.area.width, self.area.height).positions() {
            lit.clear();
            for dot in 0..2 * self.rows {
                let x = 2 * cell.x + dot % 2;
                let y = self.rows * cell.y + dot / 2;
                let range =
                    self.range_at(f64::from(x) + 0.5, (f64::from(y) + 0.5) * 4.0 / f64::from(self.rows));
                lit.extend(range.map(|range| (x, y, range)));
            }
            let votes = |role: Role| lit.iter().filter(|(.., range)| range.role == role).count();
            let ranges = lit.iter().map(|(.., range)| range);
            let Some(winner) = ranges.max_by_key(|range| (range.stands_out, votes(range.role))) else {
                continue;
            };
            let colour = self.ring.skin.colour(winner.role);
            lit.iter().for_each(|(x, y, _)| painter.paint(usize::from(*x), usize::from(*y), colour));
        }
    }
}

impl Ring<'_> {
    pub fn placement(&self, area: Rect) -> Placement {
        let is_round =
            self.skin.glyphs >= Glyphs::Blocks && area.height >= HEIGHT_MIN && area.width >= 2 * HEIGHT_MIN;
        if is_round { Placement::Circle(area) } else { Placement::Bars(area) }
    }

    fn draw_circle(&self, area: Rect, buf: &mut Buffer) {
        let circle = Circle::within(area, self.ranges.len());
        let (marker, rows) =
            if self.skin.glyphs == Glyphs::Braille { (Marker::Braille, 4) } else { (Marker::Quadrant, 2) };
        let dots = Dots { ring: self, circle, area, rows, full: full_load(self.ranges) };
        Canvas::default().marker(marker).paint(|context| context.draw(&dots)).render(area, buf);
        for (at, _) in self.ranges.iter().enumerate().filter(|(_, range)| range.mark == Some(Mark::NoQuorum))
        {
            let (x, y) = circle.point(at, circle.inner - TRACK - 1.0);
            let cell = (fit(index(x / 2.0)), fit(index(y / 4.0)));
            set_cell(buf, area, cell, self.skin.glyphs.lost(), self.skin.style(Role::Bad));
        }
        let top = area.height.saturating_sub(fit(self.centre.len())) / 2;
        for (y, (text, role)) in (top..).zip(self.centre) {
            put(buf, area, (area.width.saturating_sub(width(text)) / 2, y), text, self.skin.style(*role));
        }
        let mut taken = Vec::new();
        for label in self.labels {
            let Some(range) = self.ranges.get(label.range) else { continue };
            let half_width = f64::from(width(&label.text));
            let (x, y) = circle.point(label.range, dots.end(range) + 2.5);
            // Move it outwards until its nearest edge is at that point.
            let x = x + half_width * (x - circle.x) / (dots.end(range) + 2.5);
            let x = fit(index((x - half_width) / 2.0 + 0.5));
            let y = fit(index(y / 4.0)).min(area.height - 1);
            place_label(buf, area, Position::new(x, y), label, &mut taken, self.skin);
        }
    }
}

impl Widget for &Ring<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let area = area.intersection(buf.area);
        if self.ranges.is_empty() || area.is_empty() {
            return;
        }
        match self.placement(area) {
            Placement::Circle(_) => self.draw_circle(area, buf),
            Placement::Bars(_) => {
                (&Bars { ranges: self.ranges, labels: self.labels, skin: self.skin }).render(area, buf);
            }
        }
    }
}

/// The load of a bar of full length.
fn full_load(ranges: &[Range]) -> f64 {
    let loads = ranges.iter().map(|range| range.load);
    let mean = loads.clone().sum::<f64>() / number(ranges.len().max(1) as u64);
    loads.fold(HEADROOM * mean, f64::max)
}

/// Draws a label within the area, unless it would touch one of those in `taken`.
fn place_label(buf: &mut Buffer, area: Rect, at: Position, label: &Label, taken: &mut Vec<Rect>, skin: Skin) {
    let x = at.x.min(area.width.saturating_sub(width(&label.text)));
    let padded = Rect::new(x, at.y, width(&label.text) + 1, 1);
    if !taken.iter().any(|other| other.intersects(padded)) {
        taken.push(padded);
        put(buf, area, (x, at.y), &label.text, skin.style(label.role).bold());
    }
}

/// Rounds down, and to zero if negative.
fn index(place: f64) -> usize {
    cells(place.floor() / f64::from(u16::MAX), u16::MAX).into()
}
