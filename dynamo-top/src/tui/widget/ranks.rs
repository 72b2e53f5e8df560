//! The p50 to p99 interval of each acknowledgement rank on a logarithmic scale, followed by how often each
//! replica completed the quorum.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::Widget;

use super::Skin;
use super::paint::{cells, fit, put, set_cell, truncate_to, width};
use crate::text::short_millis;
use crate::tui::theme::Role;

/// The latency of the nth acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Rank<'a> {
    /// For example, `1st`.
    pub label: &'a str,
    /// `None` if there were no such acknowledgements.
    pub p50_us: Option<f64>,
    pub p99_us: Option<f64>,
    /// Whether this acknowledgement completes the quorum.
    pub completes_quorum: bool,
}

/// How often a replica completed the quorum.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Decider<'a> {
    pub name: &'a str,
    /// Its share of all quorums, from 0 to 1.
    pub share: f64,
    /// Highlights a replica with a disproportionate share, which indicates that it is slow.
    pub role: Role,
}

#[derive(Debug, Clone, Copy)]
pub struct Ranks<'a> {
    /// In arrival order.
    pub ranks: &'a [Rank<'a>],
    /// Highest share first.
    pub deciders: &'a [Decider<'a>],
    pub skin: Skin,
}

/// The width of the label, p50 and p99 that precede a rank's interval.
const RANK_TEXT: u16 = 19;

/// The width of the percentage after a replica's name.
const PERCENT: u16 = 5;

/// Longer names are truncated.
const NAME_MAX: u16 = 14;

/// Narrower bars are omitted.
const BAR_MIN: u16 = 4;

impl Ranks<'_> {
    /// The height needed to show everything.
    pub fn height(&self) -> u16 {
        fit(self.ranks.len()) + fit(self.deciders.len()) + u16::from(!self.deciders.is_empty())
    }

    fn draw_rank(&self, buf: &mut Buffer, area: Rect, y: u16, rank: &Rank<'_>, scale: Scale) {
        let text = self.skin.style(Role::Text);
        let dim = self.skin.style(Role::Dim);
        let shown = |us: Option<f64>| us.map_or_else(|| "...".to_owned(), short_millis);
        let sign = if rank.completes_quorum { self.skin.glyphs.selected() } else { ' ' };
        set_cell(buf, area, (0, y), sign, self.skin.style(Role::Accent));
        put(buf, area, (1, y), &truncate_to(rank.label, 4, self.skin.glyphs.ellipsis()), text);
        put(buf, area, (5, y), &format!("{:>6}", shown(rank.p50_us)), text);
        put(buf, area, (11, y), &format!("{:>6}", shown(rank.p99_us)), text);
        let bar = area.width.saturating_sub(RANK_TEXT);
        let (Some(p50), Some(p99)) = (rank.p50_us, rank.p99_us) else { return };
        if bar < BAR_MIN {
            return;
        }
        let place = |us: f64| RANK_TEXT + cells(scale.share(us), bar - 1);
        let from = place(p50);
        let to = place(p99.max(p50));
        let [left, right, between] = self.skin.glyphs.interval();
        for x in RANK_TEXT..from {
            set_cell(buf, area, (x, y), self.skin.glyphs.under(), dim);
        }
        let style = self.skin.style(if rank.completes_quorum { Role::Accent } else { Role::Text });
        for x in from..=to {
            let glyph = match x {
                x if x == from => left,
                x if x == to => right,
                _ => between,
            };
            set_cell(buf, area, (x, y), glyph, style);
        }
    }

    fn draw_decider(&self, buf: &mut Buffer, area: Rect, y: u16, decider: &Decider<'_>, names: u16) {
        let style = self.skin.style(decider.role);
        put(
            buf,
            area,
            (1, y),
            &truncate_to(decider.name, names, self.skin.glyphs.ellipsis()),
            self.skin.style(Role::Text),
        );
        let percent = format!("{:>4.0}%", decider.share.clamp(0.0, 1.0) * 100.0);
        put(buf, area, (names + 1, y), &percent, style);
        let start = names + 1 + PERCENT + 1;
        let bar = area.width.saturating_sub(start);
        let glyphs = self.skin.glyphs.bar().to_string().repeat(cells(decider.share, bar).into());
        put(buf, area, (start, y), &glyphs, style);
    }
}

impl Widget for &Ranks<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        let scale = Scale::over(self.ranks);
        let mut y = 0;
        for rank in self.ranks {
            self.draw_rank(buf, area, y, rank, scale);
            y = fit(usize::from(y) + 1);
        }
        if self.deciders.is_empty() || y >= area.height {
            return;
        }
        // Omit the heading when space is short. The percentages are clear without it.
        if area.height >= self.height().min(y.saturating_add(3)) {
            put(buf, area, (0, y), "quorum waited on", self.skin.style(Role::Dim));
            y += 1;
        }
        let longest = self.deciders.iter().map(|decider| width(decider.name)).max().unwrap_or(0);
        for decider in self.deciders {
            self.draw_decider(buf, area, y, decider, longest.min(NAME_MAX));
            y = fit(usize::from(y) + 1);
        }
    }
}

/// The logarithmic scale shared by all ranks.
#[derive(Debug, Clone, Copy)]
struct Scale {
    low: f64,
    high: f64,
}

impl Scale {
    fn over(ranks: &[Rank<'_>]) -> Self {
        let all =
            ranks.iter().flat_map(|rank| [rank.p50_us, rank.p99_us]).flatten().filter(|us| us.is_finite());
        let (low, high) =
            all.map(log).fold((f64::INFINITY, f64::NEG_INFINITY), |(l, h), us| (l.min(us), h.max(us)));
        // Pad each end by a factor of two, which also prevents an empty range.
        Self { low: low - 1.0, high: high + 1.0 }
    }

    fn share(self, us: f64) -> f64 {
        (log(us) - self.low) / (self.high - self.low)
    }
}

fn log(us: f64) -> f64 {
    us.max(1.0).log2()
}
