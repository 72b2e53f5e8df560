//! `doctor --thresholds`: every threshold, and where it was set.

use dynamo_ops::findings::{Adjustment, Adjustments, Criteria};
use serde::Serialize;

use crate::app::Origin;
use crate::output::{Column, Document, Item, cell};
use crate::text::variant_name;

/// Threshold overrides by origin. Flags take precedence over the profiles file.
pub(super) struct Overrides {
    file: Adjustments,
    flags: Adjustments,
}

impl Overrides {
    pub(super) fn new(file: &Adjustments, flags: &[Adjustment]) -> Self {
        Self { file: file.clone(), flags: flags.iter().copied().collect() }
    }

    pub(super) fn thresholds(&self) -> Criteria {
        Criteria::default().with(&self.file).with(&self.flags)
    }

    fn origin(&self, name: &str) -> Origin {
        let has = |adjustments: &Adjustments| adjustments.iter().any(|one| one.knob.name == name);
        match (has(&self.flags), has(&self.file)) {
            (true, _) => Origin::Flag,
            (false, true) => Origin::File,
            (false, false) => Origin::Default,
        }
    }

    pub(super) fn document(&self) -> Document<(), ThresholdRow> {
        let thresholds = self.thresholds();
        let form = |knob: &'static dynamo_ops::findings::thresholds::Knob| {
            let value = thresholds.get(knob.name).unwrap_or(knob.default);
            ThresholdRow {
                threshold: knob.name,
                value: knob.unit.text(value),
                default: knob.unit.text(knob.default),
                origin: variant_name(&self.origin(knob.name)),
                number: value,
                unit: knob.unit.base(),
                about: knob.about,
            }
        };
        Document {
            kind: "thresholds",
            head: (),
            lines: Vec::new(),
            items: Criteria::KNOBS.iter().map(form).collect(),
        }
    }
}

#[derive(Debug, Serialize)]
pub(super) struct ThresholdRow {
    threshold: &'static str,
    /// In command-line syntax.
    value: String,
    default: String,
    origin: String,
    /// The numeric value, in `unit`.
    number: u64,
    unit: &'static str,
    about: &'static str,
}

impl Item for ThresholdRow {
    const KIND: &str = "threshold";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("THRESHOLD", |row| cell(row.threshold)),
        Column::new("VALUE", |row| cell(&row.value)),
        Column::new("DEFAULT", |row| cell(&row.default)),
        Column::new("ORIGIN", |row| cell(&row.origin)),
        Column::wide("ABOUT", |row| cell(row.about)),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_override_the_file() {
        let adjustment = |text: &str| text.parse::<Adjustment>().unwrap();
        let file: Adjustments = [adjustment("late=1s"), adjustment("skew=2x")].into_iter().collect();
        let wanted = Overrides::new(&file, &[adjustment("late=2s"), adjustment("late=3s")]);
        assert_eq!((wanted.thresholds().late_ms, wanted.thresholds().skew_permille), (3_000, 2_000));
        let shown = wanted.document().items;
        let of = |name: &str| shown.iter().find(|form| form.threshold == name).unwrap();
        assert_eq!((of("late").value.as_str(), of("late").default.as_str()), ("3s", "500ms"));
        assert_eq!(
            ["late", "skew", "hints-age"].map(|name| of(name).origin.as_str()),
            ["flag", "file", "default"]
        );
    }
}
