//! `doctor --thresholds`: from where on something is said, and who wants it so.

use dynamo_client::findings::thresholds::KNOBS;
use dynamo_client::findings::{Adjustment, Adjustments, Thresholds};
use serde::Serialize;

use crate::app::Origin;
use crate::output::{Column, Document, Item, cell};

/// What stands, and where it came from: the command line goes before the file of profiles.
pub(super) struct Wanted {
    file: Adjustments,
    flags: Adjustments,
}

impl Wanted {
    pub(super) fn new(file: &Adjustments, flags: &[Adjustment]) -> Self {
        Self { file: file.clone(), flags: flags.iter().copied().collect() }
    }

    pub(super) fn thresholds(&self) -> Thresholds {
        Thresholds::default().with(&self.file).with(&self.flags)
    }

    fn origin(&self, name: &str) -> Origin {
        let has = |adjustments: &Adjustments| adjustments.iter().any(|one| one.knob.name == name);
        match (has(&self.flags), has(&self.file)) {
            (true, _) => Origin::Flag,
            (false, true) => Origin::File,
            (false, false) => Origin::Default,
        }
    }

    pub(super) fn document(&self) -> Document<(), Form> {
        let thresholds = self.thresholds();
        let form = |knob: &'static dynamo_client::findings::thresholds::Knob| {
            let value = thresholds.get(knob.name).unwrap_or(knob.default);
            Form {
                threshold: knob.name,
                value: knob.unit.text(value),
                default: knob.unit.text(knob.default),
                origin: self.origin(knob.name).as_str(),
                number: value,
                unit: knob.unit.base(),
                about: knob.about,
            }
        };
        Document { kind: "thresholds", head: (), lines: Vec::new(), items: KNOBS.iter().map(form).collect() }
    }
}

/// A threshold.
#[derive(Debug, Serialize)]
pub(super) struct Form {
    threshold: &'static str,
    /// As it is typed.
    value: String,
    default: String,
    origin: &'static str,
    /// The value as a number of the unit.
    number: u64,
    unit: &'static str,
    about: &'static str,
}

impl Item for Form {
    const KIND: &str = "threshold";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("THRESHOLD", |row| cell(row.threshold)),
        Column::new("VALUE", |row| cell(&row.value)),
        Column::new("DEFAULT", |row| cell(&row.default)),
        Column::new("ORIGIN", |row| cell(row.origin)),
        Column::wide("ABOUT", |row| cell(row.about)),
    ];

    fn name(&self) -> String {
        self.threshold.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_goes_before_the_file() {
        let adjustment = |text: &str| text.parse::<Adjustment>().unwrap();
        let file: Adjustments = [adjustment("late=1s"), adjustment("skew=2x")].into_iter().collect();
        let wanted = Wanted::new(&file, &[adjustment("late=2s"), adjustment("late=3s")]);
        assert_eq!((wanted.thresholds().late_ms, wanted.thresholds().skew_permille), (3_000, 2_000));
        let shown = wanted.document().items;
        let of = |name: &str| shown.iter().find(|form| form.threshold == name).unwrap();
        assert_eq!((of("late").value.as_str(), of("late").default.as_str()), ("3s", "500ms"));
        assert_eq!(
            [of("late").origin, of("skew").origin, of("hints-age").origin],
            ["flag", "file", "default"]
        );
    }
}
