//! Writes the Prometheus text format (version 0.0.4).

use std::fmt::{Display, Write};

#[derive(Default)]
pub(crate) struct Page(pub(crate) String);

pub(crate) type Labels<'a> = [(&'a str, &'a dyn Display)];

impl Page {
    pub(crate) fn family(&mut self, name: &str, kind: &str, help: &str) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    pub(crate) fn line(&mut self, name: &str, labels: &Labels<'_>, value: &dyn Display) {
        self.0.push_str(name);
        for (index, (label, of)) in labels.iter().enumerate() {
            let _ = write!(self.0, "{}{label}=\"{of}\"", if index == 0 { '{' } else { ',' });
        }
        let close = if labels.is_empty() { "" } else { "}" };
        let _ = writeln!(self.0, "{close} {value}");
    }

    pub(crate) fn single(&mut self, name: &str, kind: &str, help: &str, value: &dyn Display) {
        self.family(name, kind, help);
        self.line(name, &[], value);
    }

    /// A family with one label, without the missing values. It is a counter if its name ends in `_total`.
    pub(crate) fn series<L: Display, V: Display>(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        values: impl IntoIterator<Item = (L, Option<V>)>,
    ) {
        self.family(name, if name.ends_with("_total") { "counter" } else { "gauge" }, help);
        for (of, value) in values.into_iter().filter_map(|(of, value)| Some((of, value?))) {
            self.line(name, &[(label, &of)], &value);
        }
    }
}

pub(crate) fn seconds(us: u64) -> String {
    let text = format!("{}.{:06}", us / 1_000_000, us % 1_000_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
