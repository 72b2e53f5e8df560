//! The output schema of the cluster-wide settings.

use dynamo_types::id::Name;
use dynamo_types::wire::settings::ClusterConfig;
use serde::Serialize;

use crate::text::{aligned, becomes};
use crate::units::format_bytes;

/// The settings, with N.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SettingsForm {
    pub n: u8,
    /// Whether read and write quorums overlap: R+W>N.
    pub overlaps: bool,
    #[serde(flatten)]
    pub config: ClusterConfig,
}

impl SettingsForm {
    pub fn new(n: u8, config: ClusterConfig) -> Self {
        Self { n, overlaps: config.r.saturating_add(config.w) > n, config }
    }

    /// The settings to compare with those of `other`.
    fn settings(&self, other: &Self) -> Vec<(&'static str, String)> {
        let mut settings = vec![
            ("r", self.config.r.to_string()),
            ("w", self.config.w.to_string()),
            ("quorum", if self.config.strict { "strict" } else { "sloppy" }.to_owned()),
            ("durability", self.config.durability.to_string()),
            ("value-max", format_bytes(self.config.value_bytes_max)),
            ("siblings-max", self.config.siblings_max.to_string()),
        ];
        if let Some(background) = self.config.background {
            settings.extend([
                ("latency-objective", format!("{}ms", background.latency_objective_ms)),
                ("background-min", format!("{}%", background.min_percent)),
                ("background-max", format!("{}%", background.max_percent)),
            ]);
        }
        if let Some(zones) = &self.config.no_primary_zones {
            let names: Vec<&str> = zones.iter().map(Name::as_str).collect();
            settings
                .push(("no-primaries-in", if names.is_empty() { "-".to_owned() } else { names.join(",") }));
        }
        let is_local = |form: &Self| form.config.local_quorums == Some(true);
        if is_local(self) || is_local(other) {
            settings.push((
                "replicas-per-zone",
                if is_local(self) { self.n.to_string() } else { "off".to_owned() },
            ));
        }
        settings
    }

    /// The settings that differ from `before`, in one line.
    pub fn changes_since(&self, before: &Self) -> String {
        let changed =
            self.settings(before).into_iter().zip(before.settings(self)).filter(|(is, was)| is != was);
        changed
            .map(|((name, is), (_, was))| format!("{name} {}", becomes(&was, &is)))
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// One setting per line, showing changes from `before` as `old -> new`.
    pub fn lines_since(&self, before: &Self) -> Vec<String> {
        let both = self.settings(before).into_iter().zip(before.settings(self));
        let rows: Vec<Vec<String>> =
            both.map(|((name, is), (_, was))| vec![name.to_owned(), becomes(&was, &is)]).collect();
        aligned(&rows)
    }
}

/// A warning if read and write quorums do not overlap.
pub fn overlap_warning(n: u8, r: u8, w: u8) -> Option<String> {
    (r.saturating_add(w) <= n)
        .then(|| format!("R={r} + W={w} <= N={n}: a read may miss an acknowledged write"))
}
