//! The help layout of all subcommands.

/// Examples come first because they answer most questions.
pub(crate) const TEMPLATE: &str =
    "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";
