//! Progress bars: one overall, and one for each active part.

use std::collections::BTreeMap;

use indicatif::{MultiProgress, ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::progress::{Gauge, Progress};

/// Further parts are summarised in one line.
const BARS_MAX: usize = 12;

/// The bars that are on the screen. They stay there when this is dropped.
pub(super) struct Bars {
    screen: MultiProgress,
    whole: Option<ProgressBar>,
    parts: BTreeMap<String, ProgressBar>,
    more: Option<ProgressBar>,
    footer: Vec<ProgressBar>,
}

impl Bars {
    pub(super) fn on(screen: MultiProgress) -> Self {
        Self { screen, whole: None, parts: BTreeMap::new(), more: None, footer: Vec::new() }
    }

    /// Draws a report.
    pub(super) fn show<P: Progress>(&mut self, report: &P) {
        let whole = report.whole();
        let parts = report.parts();
        let names = parts.iter().map(|part| &part.name).chain([&whole.name]);
        let width = names.map(|name| name.chars().count()).max().unwrap_or(0);
        draw(self.whole.get_or_insert_with(|| self.screen.add(bar())), &whole, width);
        let shown = parts.get(..BARS_MAX).unwrap_or(&parts);
        self.retain_bars(shown);
        for part in shown {
            let bar_of_part = self.parts.entry(part.name.clone()).or_insert_with(|| {
                // Insert above the "and N more" line and the footer.
                match self.more.as_ref().or(self.footer.first()) {
                    Some(more) => self.screen.insert_before(more, bar()),
                    None => self.screen.add(bar()),
                }
            });
            draw(bar_of_part, part, width);
        }
        self.show_overflow(parts.len() - shown.len(), P::PARTS);
    }

    /// Replaces the lines below the bars.
    pub(super) fn set_footer(&mut self, lines: Vec<String>) {
        for line in self.footer.iter().skip(lines.len()) {
            line.finish_and_clear();
            self.screen.remove(line);
        }
        self.footer.resize_with(lines.len(), || self.screen.add(text_line()));
        self.footer.iter().zip(lines).for_each(|(line, text)| line.set_message(text));
    }

    /// Hides the bars while a closure runs.
    pub(super) fn suspend(&self, action: impl FnOnce()) {
        self.screen.suspend(action);
    }

    /// Removes the bars from the screen.
    pub(super) fn clear(self) {
        // Clear from the bottom up, because each removal redraws the remaining bars.
        let parts = self.parts.values().rev();
        self.footer
            .iter()
            .rev()
            .chain(&self.more)
            .chain(parts)
            .chain(&self.whole)
            .for_each(ProgressBar::finish_and_clear);
        // If the terminal is gone, there is nothing to clear.
        let _ = self.screen.clear();
    }

    fn retain_bars(&mut self, shown: &[Gauge]) {
        self.parts.retain(|name, bar| {
            let stays = shown.iter().any(|part| part.name == *name);
            if !stays {
                bar.finish_and_clear();
                self.screen.remove(bar);
            }
            stays
        });
    }

    fn show_overflow(&mut self, more: usize, parts: &str) {
        if more == 0 {
            if let Some(line) = self.more.take() {
                line.finish_and_clear();
            }
            return;
        }
        let line =
            self.more.get_or_insert_with(|| self.screen.insert_from_back(self.footer.len(), text_line()));
        line.set_message(format!("and {more} more {parts}"));
    }
}

impl Drop for Bars {
    fn drop(&mut self) {
        // Skip the final redraw. After Ctrl-C, the echoed ^C has moved the cursor, so the bars would be
        // misplaced.
        self.screen.set_draw_target(ProgressDrawTarget::hidden());
    }
}

fn draw(bar: &ProgressBar, gauge: &Gauge, width: usize) {
    bar.set_prefix(format!("{:<width$}", gauge.name));
    match gauge.permille {
        Some(permille) => bar.set_position(permille),
        None => bar.set_style(style("{prefix} {wide_msg}")),
    }
    bar.set_message(gauge.text.clone());
}

fn bar() -> ProgressBar {
    ProgressBar::new(1000)
        .with_style(style("{prefix} [{bar:20}] {percent:>3}%  {wide_msg}").progress_chars("=> "))
}

fn text_line() -> ProgressBar {
    ProgressBar::new(1).with_style(style("{wide_msg}"))
}

fn style(template: &str) -> ProgressStyle {
    // The templates are the constants above, which a test covers.
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::{Arc, Mutex};

    use indicatif::TermLike;

    use super::*;
    use crate::progress::report::PairReport;
    use crate::progress::tracker::Tracker;
    use crate::schema::sample::{OPERATION, operation, ring, transfer, view};

    /// A fake terminal that records all output.
    #[derive(Debug, Clone, Default)]
    struct FakeTerminal(Arc<Mutex<String>>);

    impl FakeTerminal {
        fn text(&self) -> String {
            self.0.lock().unwrap().clone()
        }
    }

    impl TermLike for FakeTerminal {
        fn width(&self) -> u16 {
            120
        }

        fn move_cursor_up(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_down(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_right(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_left(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn write_line(&self, text: &str) -> io::Result<()> {
            self.write_str(text)?;
            self.write_str("\n")
        }

        fn write_str(&self, text: &str) -> io::Result<()> {
            self.0.lock().unwrap().push_str(text);
            Ok(())
        }

        fn clear_line(&self) -> io::Result<()> {
            Ok(())
        }

        fn flush(&self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn there_is_a_bar_for_the_operation_and_one_for_each_pair() {
        let terminal = FakeTerminal::default();
        let target = ProgressDrawTarget::term_like(Box::new(terminal.clone()));
        let mut bars = Bars::on(MultiProgress::with_draw_target(target));
        let mut tracker = Tracker::default();
        tracker.record_ring(&operation(), &view(), &ring());
        tracker.record_transfers(OPERATION, &[transfer(600)]);
        bars.show(&tracker.report(0, &operation(), &view(), None));
        let drawn = terminal.text();
        assert!(drawn.contains("operation        [==========>         ]  50%  running"), "{drawn}");
        assert!(drawn.contains("node-1 -> node-4 [================>   ]  80%  1/2  600B"), "{drawn}");
        assert_eq!(bars.parts.len(), 1);

        let mut done = operation();
        done.state = dynamo_types::wire::operation::OperationState::Done;
        bars.show(&tracker.report(1000, &done, &view(), None));
        assert!(bars.parts.is_empty(), "what is copied has no bar any more");
    }

    #[test]
    fn excess_pairs_are_summarised() {
        let mut bars = Bars::on(MultiProgress::with_draw_target(ProgressDrawTarget::hidden()));
        let mut tracker = Tracker::default();
        tracker.record_transfers(OPERATION, &[transfer(600)]);
        let mut report = tracker.report(0, &operation(), &view(), None);
        let pair = report.pairs[0].clone();
        report.pairs = (0..20).map(|n| PairReport { source: format!("n{n}"), ..pair.clone() }).collect();
        bars.show(&report);
        assert_eq!(bars.parts.len(), BARS_MAX);
        assert_eq!(bars.more.as_ref().unwrap().message(), "and 8 more pairs");
        report.pairs.truncate(1);
        bars.show(&report);
        assert!(bars.more.is_none() && bars.parts.len() == 1);
    }
}
