//! Semantic styles: widgets ask for a [`Role`] or a [`Theme::heat`] level, never a colour. Colour is always
//! redundant, so the dashboard is readable in monochrome.

mod colours;

use clap::ValueEnum;
use dynamo_cli::environment::has_colour;
use ratatui::style::{Color, Modifier, Style};

/// For which eyes and which background the colours are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Scheme {
    /// For a dark background, and legible on a light one.
    #[default]
    Dark,
    /// For a light background.
    Light,
    /// For a dark background, without relying on red and green.
    ColourBlind,
}

/// How many colours the terminal has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Depth {
    /// No colour; bold, dim and reverse only.
    Mono,
    /// The 16 ANSI colours.
    #[value(name = "16")]
    Sixteen,
    /// The 256-colour palette.
    #[value(name = "256")]
    Indexed,
    /// 24-bit RGB.
    Truecolor,
}

impl Depth {
    /// Detects the depth from `NO_COLOR`, `COLORTERM` and `TERM`, read through `variable`.
    pub fn detect(variable: impl Fn(&str) -> Option<String>) -> Self {
        let terminal = variable("TERM").unwrap_or_default();
        if !has_colour(true, &variable) {
            return Self::Mono;
        }
        if matches!(variable("COLORTERM").as_deref(), Some("truecolor" | "24bit"))
            || terminal.ends_with("-direct")
        {
            return Self::Truecolor;
        }
        if terminal.contains("256color") { Self::Indexed } else { Self::Sixteen }
    }
}

/// The semantic role of an element, which determines its style.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Role {
    /// Plain text.
    #[default]
    Text,
    /// Secondary text: column headings, axes and units.
    Dim,
    /// A pane's title.
    Title,
    /// The title of the focused pane.
    Focus,
    /// Healthy.
    Good,
    /// Needs attention.
    Warn,
    /// Needs action.
    Bad,
    /// Keys and copyable commands.
    Accent,
    /// The cursor or the selected row.
    Selected,
    /// The latency objective.
    Objective,
    /// Data being moved.
    Transfer,
    /// Missing data.
    Gap,
    /// Baseline values.
    Baseline,
}

/// A colour scheme at the terminal's colour depth.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Theme {
    pub scheme: Scheme,
    pub depth: Depth,
}

impl Theme {
    pub fn style(self, role: Role) -> Style {
        Style { fg: self.colour(role), ..Style::new() }.add_modifier(self.modifier(role))
    }

    /// The style for an intensity, clamped to the range from 0 (coldest visible) to 1 (hottest).
    pub fn heat(self, level: f64) -> Style {
        let level = if level.is_nan() { 0.0 } else { level.clamp(0.0, 1.0) };
        match self.depth {
            Depth::Mono if level > 0.66 => Style::new().add_modifier(Modifier::BOLD),
            Depth::Mono => Style::new(),
            Depth::Sixteen => Style::new().fg(colours::heat_sixteen(self.scheme, level)),
            Depth::Indexed => Style::new().fg(colours::nearest_indexed(colours::heat(self.scheme, level))),
            Depth::Truecolor => Style::new().fg(colours::heat(self.scheme, level).into()),
        }
    }

    /// Monochrome relies on modifiers alone to distinguish roles.
    fn modifier(self, role: Role) -> Modifier {
        match (self.depth, role) {
            (Depth::Mono, Role::Focus) => Modifier::BOLD | Modifier::UNDERLINED,
            (Depth::Mono, Role::Warn | Role::Accent) | (_, Role::Title | Role::Bad | Role::Focus) => {
                Modifier::BOLD
            }
            // Use a colour instead: some terminals make dim text invisible on a light background.
            (Depth::Indexed | Depth::Truecolor, Role::Dim | Role::Gap) => Modifier::empty(),
            (_, Role::Dim | Role::Gap) => Modifier::DIM,
            (_, Role::Selected) => Modifier::REVERSED,
            _ => Modifier::empty(),
        }
    }

    fn colour(self, role: Role) -> Option<Color> {
        match self.depth {
            Depth::Mono => None,
            Depth::Sixteen => colours::sixteen(self.scheme, role),
            Depth::Indexed => colours::rgb(self.scheme, role).map(colours::nearest_indexed),
            Depth::Truecolor => colours::rgb(self.scheme, role).map(Color::from),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROLES: [Role; 13] = [
        Role::Text,
        Role::Dim,
        Role::Title,
        Role::Focus,
        Role::Good,
        Role::Warn,
        Role::Bad,
        Role::Accent,
        Role::Selected,
        Role::Objective,
        Role::Transfer,
        Role::Gap,
        Role::Baseline,
    ];

    fn detect(variables: &[(&str, &str)]) -> Depth {
        Depth::detect(|name| {
            variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn detects_colour_depth() {
        assert_eq!(detect(&[("TERM", "xterm-256color"), ("COLORTERM", "truecolor")]), Depth::Truecolor);
        assert_eq!(detect(&[("TERM", "xterm-direct")]), Depth::Truecolor);
        assert_eq!(detect(&[("TERM", "screen-256color")]), Depth::Indexed);
        assert_eq!(detect(&[("TERM", "linux")]), Depth::Sixteen);
        assert_eq!(detect(&[("TERM", "dumb")]), Depth::Mono);
        assert_eq!(detect(&[("TERM", "dumb"), ("COLORTERM", "truecolor")]), Depth::Mono);
        assert_eq!(detect(&[]), Depth::Mono);
        assert_eq!(detect(&[("TERM", "xterm-256color"), ("NO_COLOR", "1")]), Depth::Mono);
        assert_eq!(detect(&[("TERM", "xterm-256color"), ("NO_COLOR", "")]), Depth::Indexed);
    }

    #[test]
    fn good_warning_and_bad_differ_in_every_theme() {
        for scheme in Scheme::value_variants() {
            for depth in [Depth::Sixteen, Depth::Indexed, Depth::Truecolor] {
                let theme = Theme { scheme: *scheme, depth };
                let [good, warn, bad] = [Role::Good, Role::Warn, Role::Bad].map(|role| theme.style(role));
                assert!(good.fg != warn.fg && warn.fg != bad.fg && good.fg != bad.fg, "{theme:?}");
            }
        }
    }

    #[test]
    fn mono_uses_no_colour_at_all() {
        for scheme in Scheme::value_variants() {
            let theme = Theme { scheme: *scheme, depth: Depth::Mono };
            let styles = ROLES
                .map(|role| theme.style(role))
                .into_iter()
                .chain([0.0, 0.5, 1.0].map(|at| theme.heat(at)));
            for style in styles {
                assert_eq!((style.fg, style.bg), (None, None));
            }
        }
    }

    #[test]
    fn heat_level_is_clamped() {
        for scheme in Scheme::value_variants() {
            for depth in Depth::value_variants() {
                let theme = Theme { scheme: *scheme, depth: *depth };
                assert_eq!(theme.heat(7.0), theme.heat(1.0));
                assert_eq!(theme.heat(-7.0), theme.heat(0.0));
                assert_eq!(theme.heat(f64::NAN), theme.heat(0.0));
            }
        }
    }
}
