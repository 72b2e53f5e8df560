//! A generated file, and the header shared by all man pages.

use roff::Roff;

/// The date of the last change to the manual. The build date would make builds irreproducible.
pub const DATE: &str = "2027-01-08";

/// The title in every man page, which also marks the page as ours.
pub const MANUAL: &str = "Dynamo Manual";

/// How a link starts. `man` resolves the path from the root of the installed manual.
pub const LINK: &str = ".so man1/";

/// A man page or completion script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The file name, such as `dynamo-ctl.1` or `_dynamo-ctl`.
    pub name: String,
    pub contents: String,
}

impl Page {
    /// Renders a man page with its title line, given a name such as `dynamo-ctl-get` and a section such as
    /// `1`.
    pub(crate) fn of_manual(name: &str, section: &str, mut body: Roff) -> Self {
        let mut roff = Roff::new();
        let source = format!("dynamo {}", env!("CARGO_PKG_VERSION"));
        roff.control("TH", [name.to_uppercase().as_str(), section, DATE, &source, MANUAL]);
        roff.extend([std::mem::take(&mut body)]);
        Self { name: format!("{name}.{section}"), contents: roff.render() }
    }

    /// A page of section 1 that stands for another, given both names without their section.
    pub(crate) fn link(name: &str, target: &str) -> Self {
        Self { name: format!("{name}.1"), contents: format!("{LINK}{target}.1\n") }
    }

    /// The file name of the page that this one links to.
    pub fn target(&self) -> Option<&str> {
        self.contents.strip_prefix(LINK).map(str::trim_end)
    }

    /// The man section from the file name: `1`, `5` or `7`.
    pub fn section(&self) -> Option<&str> {
        self.name.rsplit_once('.').map(|(_, section)| section)
    }
}
