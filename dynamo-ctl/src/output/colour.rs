//! Decides whether to use colour.

use clap::ValueEnum;
use dynamo_cli::environment::has_colour;

/// Whether to use colour.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Colour {
    /// Only on a terminal that supports it.
    #[default]
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// The flag takes precedence over the environment.
pub(super) fn is_coloured(
    colour: Colour,
    is_terminal: bool,
    variable: impl Fn(&str) -> Option<String>,
) -> bool {
    match colour {
        Colour::Always => true,
        Colour::Never => false,
        Colour::Auto => has_colour(is_terminal, variable),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colour_follows_flag_environment_and_terminal_in_this_order() {
        let set = |set: &'static str| move |name: &str| (name == set).then(|| "1".to_owned());
        let unset = set("");
        let no_color = set("NO_COLOR");
        let force = set("CLICOLOR_FORCE");
        assert!(is_coloured(Colour::Always, false, no_color));
        assert!(!is_coloured(Colour::Never, true, force));
        assert!(!is_coloured(Colour::Auto, true, no_color));
        assert!(is_coloured(Colour::Auto, false, force));
        assert!(!is_coloured(Colour::Auto, false, unset));
    }
}
