//! A generated file, and the header shared by all man pages.

use roff::Roff;

/// The day of the last change to what the manual says. Not the day it was built on: a build can be repeated.
pub const DATE: &str = "2026-12-29";

/// The title of the manual. Every page carries it, so that a page of ours can be told from others'.
pub const MANUAL: &str = "Dynamo Manual";

/// A file to hand out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// Its name: `dynamo-ctl.1`, `_dynamo-ctl`.
    pub name: String,
    /// What is in it.
    pub contents: String,
}

impl Page {
    /// A manual page of this name (`dynamo-ctl-get`) in this section (`1`), its title line in front.
    pub(crate) fn of_manual(name: &str, section: &str, mut body: Roff) -> Self {
        let mut roff = Roff::new();
        let source = format!("dynamo {}", env!("CARGO_PKG_VERSION"));
        roff.control("TH", [name.to_uppercase().as_str(), section, DATE, &source, MANUAL]);
        roff.extend([std::mem::take(&mut body)]);
        Self { name: format!("{name}.{section}"), contents: roff.render() }
    }

    /// The section of the manual that it belongs to, by its name: `1`, `5`, `7`.
    pub fn section(&self) -> Option<&str> {
        self.name.rsplit_once('.').map(|(_, section)| section)
    }
}
