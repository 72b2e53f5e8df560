//! The display clock: the point in time and the zoom level shared by all panes. It follows the latest sample
//! unless frozen or rewound.

use serde::Serialize;

/// The column duration at each zoom level, in seconds.
pub const STEPS_S: [u64; 9] = [1, 2, 5, 10, 20, 30, 60, 120, 300];

/// Whether the display follows new data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Shows the latest data.
    Live,
    /// Shows a fixed point in time.
    Frozen,
}

/// The displayed time and zoom level.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Clock {
    /// Unix time; `None` while live.
    frozen_at_ms: Option<u64>,
    oldest_ms: u64,
    newest_ms: u64,
    zoom: usize,
}

impl Default for Clock {
    fn default() -> Self {
        Self { frozen_at_ms: None, oldest_ms: u64::MAX, newest_ms: 0, zoom: 0 }
    }
}

impl Clock {
    /// Extends the range that has data to include this Unix time.
    pub fn extend_to(&mut self, at_ms: u64) {
        self.oldest_ms = self.oldest_ms.min(at_ms);
        self.newest_ms = self.newest_ms.max(at_ms);
    }

    /// Resets everything except the zoom level.
    pub fn reset(&mut self) {
        *self = Self { zoom: self.zoom, ..Self::default() };
    }

    /// The latest time that has data.
    pub fn newest_ms(&self) -> u64 {
        self.newest_ms
    }

    /// The earliest time that has data.
    pub fn oldest_ms(&self) -> u64 {
        self.oldest_ms
    }

    pub fn mode(&self) -> Mode {
        if self.frozen_at_ms.is_some() { Mode::Frozen } else { Mode::Live }
    }

    /// The displayed time.
    pub fn at_ms(&self) -> u64 {
        self.frozen_at_ms.unwrap_or(self.newest_ms)
    }

    /// The duration of an axis column.
    pub fn step_ms(&self) -> u64 {
        STEPS_S.get(self.zoom).map_or(1_000, |step| step * 1_000)
    }

    /// Freezes or unfreezes the display.
    pub fn toggle(&mut self) {
        self.frozen_at_ms = match self.frozen_at_ms {
            None if self.newest_ms > 0 => Some(self.newest_ms),
            _ => None,
        };
    }

    pub fn go_live(&mut self) {
        self.frozen_at_ms = None;
    }

    /// Moves back by `columns`, or forward if negative. Reaching the latest data resumes live mode.
    pub fn rewind(&mut self, columns: i64) {
        let by_ms = columns.unsigned_abs().saturating_mul(self.step_ms());
        let at_ms = self.at_ms();
        let target_ms = if columns < 0 { at_ms.saturating_add(by_ms) } else { at_ms.saturating_sub(by_ms) };
        if self.frozen_at_ms.is_some() || columns > 0 {
            self.jump(target_ms);
        }
    }

    /// Jumps to a time, clamped to the range that has data.
    pub fn jump(&mut self, to_ms: u64) {
        if self.newest_ms == 0 {
            return;
        }
        self.frozen_at_ms = (to_ms < self.newest_ms).then(|| to_ms.max(self.oldest_ms));
    }

    pub fn jump_to_oldest(&mut self) {
        self.jump(self.oldest_ms);
    }

    /// Lengthens the columns, to show more history.
    pub fn zoom_out(&mut self) {
        self.zoom = (self.zoom + 1).min(STEPS_S.len() - 1);
    }

    /// Shortens the columns, to show more detail.
    pub fn zoom_in(&mut self) {
        self.zoom = self.zoom.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock() -> Clock {
        let mut clock = Clock::default();
        [100_000, 200_000].into_iter().for_each(|at_ms| clock.extend_to(at_ms));
        clock
    }

    #[test]
    fn frozen_clock_ignores_new_samples() {
        let mut clock = clock();
        assert_eq!((clock.mode(), clock.at_ms()), (Mode::Live, 200_000));
        clock.toggle();
        clock.extend_to(201_000);
        assert_eq!((clock.mode(), clock.at_ms()), (Mode::Frozen, 200_000));
        clock.toggle();
        assert_eq!((clock.mode(), clock.at_ms()), (Mode::Live, 201_000));
    }

    #[test]
    fn rewind_is_clamped_to_history() {
        let mut clock = clock();
        clock.rewind(-5);
        assert_eq!(clock.mode(), Mode::Live, "there is nothing ahead of now");
        clock.rewind(10);
        assert_eq!((clock.mode(), clock.at_ms()), (Mode::Frozen, 190_000));
        clock.rewind(-3);
        assert_eq!(clock.at_ms(), 193_000);
        clock.rewind(1_000_000);
        assert_eq!(clock.at_ms(), 100_000);
        clock.rewind(-1_000_000);
        assert_eq!((clock.mode(), clock.at_ms()), (Mode::Live, 200_000));
        clock.jump_to_oldest();
        assert_eq!(clock.at_ms(), 100_000);
        clock.go_live();
        assert_eq!(clock.mode(), Mode::Live);
    }

    #[test]
    fn cannot_freeze_without_data() {
        let mut clock = Clock::default();
        clock.toggle();
        clock.rewind(3);
        assert_eq!(clock.mode(), Mode::Live);
    }

    #[test]
    fn step_size_follows_zoom() {
        let mut clock = clock();
        clock.zoom_out();
        clock.zoom_out();
        assert_eq!(clock.step_ms(), 5_000);
        clock.rewind(2);
        assert_eq!(clock.at_ms(), 190_000);
        (0..20).for_each(|_| clock.zoom_out());
        assert_eq!(clock.step_ms(), 300_000);
        (0..20).for_each(|_| clock.zoom_in());
        assert_eq!(clock.step_ms(), 1_000);
    }
}
