//! Drawing characters by meaning, in four sets from ASCII to braille. All are readable without colour.

use clap::ValueEnum;
use ratatui::symbols::{bar, border};

/// A set of characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, ValueEnum)]
pub enum Glyphs {
    /// Plain ASCII.
    Ascii,
    /// Code page 437, as on the Linux console.
    Console,
    /// Unicode block and box-drawing characters.
    #[default]
    Blocks,
    /// Blocks, plus braille for a finer ring and lines.
    Braille,
}

/// Indexed by height in eighths.
const RISING: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
const CONSOLE_RISING: [char; 4] = [' ', '_', '▄', '█'];
const SHADES: [char; 5] = [' ', '░', '▒', '▓', '█'];
// Omits `-`, so that a horizontal line cannot be mistaken for data.
const ASCII_DENSE: [char; 8] = [' ', '.', ':', '=', '+', '*', '#', '@'];
const ASCII_RISING: [char; 5] = [' ', '_', '.', '-', '#'];

const ASCII_BORDER: border::Set<'_> = border::Set {
    top_left: "+",
    top_right: "+",
    bottom_left: "+",
    bottom_right: "+",
    vertical_left: "|",
    vertical_right: "|",
    horizontal_top: "-",
    horizontal_bottom: "-",
};

impl Glyphs {
    /// Detects the supported set, reading the environment through `variable`. Anything beyond ASCII needs a
    /// UTF-8 locale. The Linux console has shades and lines, and basic terminals have neither.
    pub fn detect(variable: impl Fn(&str) -> Option<String>) -> Self {
        let terminal = variable("TERM").unwrap_or_default();
        if matches!(terminal.as_str(), "" | "dumb" | "vt100" | "vt220") {
            return Self::Ascii;
        }
        // The first non-empty variable wins, as in POSIX.
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
            .iter()
            .find_map(|name| variable(name).filter(|value| !value.is_empty()))
            .unwrap_or_default()
            .to_lowercase();
        match terminal.as_str() {
            _ if !locale.contains("utf-8") && !locale.contains("utf8") => Self::Ascii,
            "linux" => Self::Console,
            _ => Self::Braille,
        }
    }

    /// The glyph for an intensity from 0 to 1. Any positive value is visible. The braille set also uses
    /// shades, which are easier to distinguish than dot counts.
    pub fn shade(self, level: f64) -> char {
        if self == Self::Ascii { step(&ASCII_DENSE, level) } else { step(&SHADES, level) }
    }

    /// A vertical bar with a height from 0 to 1. Any positive value is visible.
    pub fn rising(self, level: f64) -> char {
        match self {
            Self::Ascii => step(&ASCII_RISING, level),
            Self::Console => step(&CONSOLE_RISING, level),
            Self::Blocks | Self::Braille => step(&RISING, level),
        }
    }

    /// The cells of a vertical bar.
    pub fn bars(self) -> bar::Set<'static> {
        let three = |low, half, full| bar::Set {
            empty: " ",
            one_eighth: low,
            one_quarter: low,
            three_eighths: half,
            half,
            five_eighths: half,
            three_quarters: full,
            seven_eighths: full,
            full,
        };
        match self {
            Self::Ascii => three("_", ":", "#"),
            Self::Console => three("_", "▄", "█"),
            Self::Blocks | Self::Braille => bar::NINE_LEVELS,
        }
    }

    /// The frame of a pane.
    pub fn border(self) -> border::Set<'static> {
        match self {
            Self::Ascii => ASCII_BORDER,
            Self::Console => border::PLAIN,
            Self::Blocks | Self::Braille => border::ROUNDED,
        }
    }

    /// A horizontal bar.
    pub fn bar(self) -> char {
        self.pick('=', '■', '━')
    }

    /// The part of a bar above the expected value.
    pub fn over(self) -> char {
        self.pick('#', '═', '╍')
    }

    /// The rest of the space that a bar can fill.
    pub fn under(self) -> char {
        self.pick('.', '·', '─')
    }

    /// All is well.
    pub fn tick(self) -> char {
        self.pick('+', '√', '✓')
    }

    /// Something has failed.
    pub fn cross(self) -> char {
        self.pick('x', 'x', '✗')
    }

    /// The light that shows the state of the cluster.
    pub fn lamp(self) -> char {
        self.pick('*', '■', '●')
    }

    /// Missing data.
    pub fn gap(self) -> char {
        self.pick('x', 'x', '╳')
    }

    /// The latency objective line.
    pub fn objective(self) -> char {
        self.pick('-', '-', '┄')
    }

    /// Whether lines are drawn with dots. Otherwise each line has a letter.
    pub fn has_dots(self) -> bool {
        matches!(self, Self::Braille | Self::Blocks)
    }

    pub fn vertical_line(self) -> char {
        self.pick('|', '│', '│')
    }

    pub fn level(self) -> char {
        self.pick('-', '─', '─')
    }

    /// The left end, right end and fill of an interval.
    pub fn interval(self) -> [char; 3] {
        if self == Self::Ascii { ['[', ']', '-'] } else { ['├', '┤', '─'] }
    }

    /// A vertical cursor.
    pub fn cursor(self) -> char {
        self.pick('^', '│', '┃')
    }

    /// The marker of the selected row.
    pub fn selected(self) -> char {
        self.pick('>', '►', '▶')
    }

    /// A range is moving, or belongs to the selected node.
    pub fn track(self) -> char {
        self.pick('^', '▲', '▲')
    }

    /// A range has no quorum, or requests failed.
    pub fn lost(self) -> char {
        self.pick('x', 'x', '×')
    }

    pub fn ascending(self) -> char {
        self.pick('^', '▲', '▲')
    }

    pub fn descending(self) -> char {
        self.pick('v', '▼', '▼')
    }

    /// Marks truncated text.
    pub fn ellipsis(self) -> char {
        self.pick('~', '~', '…')
    }

    fn pick(self, ascii: char, console: char, other: char) -> char {
        match self {
            Self::Ascii => ascii,
            Self::Console => console,
            Self::Blocks | Self::Braille => other,
        }
    }
}

/// Picks the glyph for `level`. The first glyph is reserved for zero.
fn step(steps: &[char], level: f64) -> char {
    if level.is_nan() || level <= 0.0 {
        return steps.first().copied().unwrap_or(' ');
    }
    let last = steps.len().saturating_sub(1);
    let place = level.min(1.0) * u32::try_from(last).map_or(0.0, f64::from);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to a handful")]
    let at = place.ceil() as usize;
    steps.get(at.clamp(1, last.max(1))).copied().unwrap_or(' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn detect(variables: &[(&str, &str)]) -> Glyphs {
        Glyphs::detect(|name| {
            variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn detects_glyphs_from_locale_and_term() {
        assert_eq!(detect(&[("TERM", "xterm"), ("LANG", "de_DE.UTF-8")]), Glyphs::Braille);
        assert_eq!(detect(&[("TERM", "xterm"), ("LANG", "C")]), Glyphs::Ascii);
        assert_eq!(detect(&[("TERM", "xterm"), ("LANG", "en_US.UTF-8"), ("LC_ALL", "C")]), Glyphs::Ascii);
        assert_eq!(detect(&[("TERM", "linux"), ("LANG", "de_DE.UTF-8")]), Glyphs::Console);
        assert_eq!(detect(&[("TERM", "linux"), ("LANG", "C")]), Glyphs::Ascii);
        assert_eq!(detect(&[("TERM", "vt100"), ("LANG", "de_DE.UTF-8")]), Glyphs::Ascii);
        assert_eq!(detect(&[("TERM", "xterm"), ("LANG", ""), ("LC_CTYPE", "C.utf8")]), Glyphs::Braille);
    }

    #[test]
    fn only_zero_is_blank() {
        for glyphs in Glyphs::value_variants() {
            for draw in [Glyphs::shade, Glyphs::rising] {
                assert_eq!(draw(*glyphs, 0.0), ' ');
                assert_eq!(draw(*glyphs, f64::NAN), ' ');
                assert_ne!(draw(*glyphs, 1e-9), ' ');
                assert_eq!(draw(*glyphs, 1.0), draw(*glyphs, 9.0));
            }
        }
    }

    #[test]
    fn ascii_is_ascii() {
        let ascii = Glyphs::Ascii;
        let levels = (0..=20u8).map(|at| f64::from(at) / 20.0);
        let drawn = levels.flat_map(|at| [ascii.shade(at), ascii.rising(at)]);
        assert!(
            drawn
                .chain(ascii.interval())
                .chain([ascii.gap(), ascii.ellipsis(), ascii.over()])
                .all(|c| c.is_ascii())
        );
    }
}
