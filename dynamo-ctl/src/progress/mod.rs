//! Progress reporting for long operations, as bars, plain lines or JSON. The caller supplies the data.

mod bars;
pub mod rate;
pub mod report;
pub mod tasks;
pub mod tracker;

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use clap::ValueEnum;
use dynamo_ops::findings::background::Activity;
use indicatif::MultiProgress;
use serde::Serialize;

use crate::output::Output;
use crate::progress::bars::Bars;
use crate::text::aligned;
use crate::units::percent;

/// The interval between plain or JSON reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// How progress is shown, on standard error.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Bars on a terminal; otherwise JSON if the output is JSON, or else plain text.
    #[default]
    Auto,
    /// Progress bars, one per node or pair of nodes.
    Bar,
    /// Plain text every few seconds.
    Plain,
    /// A JSON object every few seconds.
    Json,
    /// No progress output.
    None,
}

/// A progress report that can be displayed.
pub trait Progress: Serialize {
    /// The plural noun for the parts.
    const PARTS: &'static str = "parts";

    fn is_over(&self) -> bool;

    /// The report as plain text, used when there are no bars.
    fn lines(&self) -> Vec<String> {
        let Gauge { name, permille, text } = self.whole();
        let percentage = permille.map_or_else(String::new, |permille| format!("{}%  ", permille / 10));
        vec![format!("{name}  {percentage}{text}")]
    }

    /// The overall progress.
    fn whole(&self) -> Gauge;

    /// The progress of each active part.
    fn parts(&self) -> Vec<Gauge> {
        Vec::new()
    }
}

/// The contents of a progress bar.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gauge {
    pub name: String,
    /// `None` if the total is unknown.
    pub permille: Option<u64>,
    /// The text after the bar.
    pub text: String,
}

impl Gauge {
    /// An indented row for each part of a plain report.
    fn table(parts: Vec<Self>) -> Vec<String> {
        let row =
            |part: Self| vec![format!("  {}", part.name), percent(part.permille.unwrap_or(0)), part.text];
        aligned(&parts.into_iter().map(row).collect::<Vec<_>>())
    }
}

impl Mode {
    /// Disables automatic progress when standard error is not a terminal, for commands that often run in
    /// scripts.
    #[must_use]
    pub fn quiet_unless_terminal(self) -> Self {
        if self == Self::Auto && !io::stderr().is_terminal() { Self::None } else { self }
    }

    fn resolved(self, is_terminal: bool, is_json: bool) -> Self {
        match self {
            Self::Auto if is_terminal => Self::Bar,
            Self::Auto if is_json => Self::Json,
            Self::Auto => Self::Plain,
            resolved => resolved,
        }
    }
}

#[derive(Serialize)]
struct WithActivity<'a, P> {
    #[serde(flatten)]
    report: &'a P,
    #[serde(skip_serializing_if = "Option::is_none")]
    background: Option<[&'a Activity; 1]>,
}

/// Displays successive progress reports.
pub struct Display {
    mode: Mode,
    bars: Option<Bars>,
    last_report: Option<Instant>,
}

impl Display {
    pub fn new(mode: Mode, output: &Output) -> Self {
        let is_json = output.format().is_json();
        let mode = mode.resolved(io::stderr().is_terminal(), is_json);
        Self { mode, bars: (mode == Mode::Bar).then(|| Bars::on(MultiProgress::new())), last_report: None }
    }

    /// Displays a report. Plain and JSON output is throttled, except for the final report.
    pub fn show(&mut self, report: &impl Progress, output: &mut Output) -> io::Result<()> {
        self.show_with(report, None, output)
    }

    /// Like [`Self::show`], followed by the rate and limit that the nodes report.
    pub fn show_with(
        &mut self,
        report: &impl Progress,
        activity: Option<&Activity>,
        output: &mut Output,
    ) -> io::Result<()> {
        let activity = if report.is_over() { None } else { activity };
        let footer: Vec<String> = activity.into_iter().flat_map(Activity::lines).collect();
        if let Some(bars) = &mut self.bars {
            bars.show(report);
            bars.set_footer(footer);
            return Ok(());
        }
        let is_due = self.last_report.is_none_or(|last_report| last_report.elapsed() >= REPORT_INTERVAL);
        if !is_due && !report.is_over() {
            return Ok(());
        }
        self.last_report = Some(Instant::now());
        match self.mode {
            Mode::Plain => output.eprint(&[report.lines(), footer].concat()),
            Mode::Json => output
                .eprint_json("progress", &WithActivity { report, background: activity.map(|one| [one]) })?,
            Mode::None | Mode::Auto | Mode::Bar => {}
        }
        Ok(())
    }

    /// Prints lines to standard error, above any bars.
    pub fn above(&self, output: &mut Output, lines: &[String]) {
        match &self.bars {
            Some(bars) => bars.suspend(|| output.eprint(lines)),
            None => output.eprint(lines),
        }
    }

    /// Removes the bars, so that results can be printed.
    pub fn clear(&mut self) {
        if let Some(bars) = self.bars.take() {
            bars.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn auto_mode_follows_terminal_and_format() {
        assert_eq!(Mode::Auto.resolved(true, true), Mode::Bar);
        assert_eq!(Mode::Auto.resolved(false, true), Mode::Json);
        assert_eq!(Mode::Auto.resolved(false, false), Mode::Plain);
        assert_eq!(Mode::None.resolved(true, true), Mode::None);
    }
}
