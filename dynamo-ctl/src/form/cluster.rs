//! The output schema of the cluster-wide settings.

use serde::Serialize;
use shared::level::Durability;
use shared::map::ClusterSettings;
use shared::wire::background::BackgroundSettings;

use crate::text::{aligned, becomes};
use crate::units::bytes_for_people;

/// The settings, with N.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SettingsForm {
    pub n: u8,
    pub r: u8,
    pub w: u8,
    /// Whether read and write quorums overlap: R+W>N.
    pub overlaps: bool,
    pub strict: bool,
    pub durability: Durability,
    pub value_bytes_max: u64,
    pub siblings_max: u32,
    /// Null until the upgrade to protocol 3 is finished.
    pub background: Option<BackgroundSettings>,
}

impl SettingsForm {
    pub fn new(n: u8, settings: ClusterSettings, background: Option<BackgroundSettings>) -> Self {
        let ClusterSettings { r, w, strict, durability, value_bytes_max, siblings_max } = settings;
        Self {
            n,
            r,
            w,
            overlaps: r.saturating_add(w) > n,
            strict,
            durability,
            value_bytes_max,
            siblings_max,
            background,
        }
    }

    /// A warning if read and write quorums do not overlap.
    pub fn warning(&self) -> Option<String> {
        (!self.overlaps).then(|| {
            format!("R={} + W={} <= N={}: a read may miss an acknowledged write", self.r, self.w, self.n)
        })
    }

    fn settings(&self) -> Vec<(&'static str, String)> {
        let mut settings = vec![
            ("r", self.r.to_string()),
            ("w", self.w.to_string()),
            ("quorum", if self.strict { "strict" } else { "sloppy" }.to_owned()),
            ("durability", self.durability.to_string()),
            ("value-max", bytes_for_people(self.value_bytes_max)),
            ("siblings-max", self.siblings_max.to_string()),
        ];
        if let Some(background) = self.background {
            settings.extend([
                ("latency-objective", format!("{}ms", background.latency_objective_ms)),
                ("background-min", format!("{}%", background.min_percent)),
                ("background-max", format!("{}%", background.max_percent)),
            ]);
        }
        settings
    }

    /// One setting per line, showing changes from `before` as `old -> new`.
    pub fn lines_since(&self, before: &Self) -> Vec<String> {
        let both = self.settings().into_iter().zip(before.settings());
        let rows: Vec<Vec<String>> =
            both.map(|((name, is), (_, was))| vec![name.to_owned(), becomes(&was, &is)]).collect();
        aligned(&rows)
    }
}
