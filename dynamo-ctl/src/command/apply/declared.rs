//! The cluster's record of what its files have declared. `apply` resets only that, so changes made by hand survive it.

use dynamo_types::level::Durability;
use dynamo_types::quorum::Quorum;
use dynamo_types::wire::settings::{ClusterConfig, Declarations};

use crate::cluster_file::{ClusterFile, DEFAULT_REPLICAS};
use crate::prelude::*;

/// The cluster-wide settings of a file. The arrays below have this order.
pub(super) const SETTINGS: [&str; 5] = ["replicas", "r", "w", "strict", "durability"];

pub(super) async fn fetch(members: &Members) -> Result<Declarations, Problem> {
    members.fetch(&Query::Declarations).await
}

/// Records a file that has been applied.
pub(super) async fn record(app: &mut App, file: &ClusterFile) -> Result<(), Stop> {
    let members = Members::find(app).await?;
    let before = fetch(&members).await?;
    let settings =
        SETTINGS.into_iter().zip(Wanted::of(file, &Declarations::default(), DEFAULT_REPLICAS).are_set());
    let after = Declarations {
        settings: settings.filter(|(_, is_set)| *is_set).map(|(key, _)| key.to_owned()).collect(),
        ..Declarations::default()
    };
    if after != before {
        members.apply(app, &Command::Declare(after), &["status"]).await?;
    }
    Ok(())
}

/// The cluster-wide settings to apply. `None` leaves one alone.
#[derive(Debug, Default)]
pub(super) struct Wanted {
    replicas: Option<u8>,
    /// Declared and reset together with `replicas`.
    local_quorums: Option<bool>,
    r: Option<u8>,
    w: Option<u8>,
    strict: Option<bool>,
    durability: Option<Durability>,
}

impl Wanted {
    /// The file's settings, and the defaults of those that it no longer declares.
    pub(super) fn of(file: &ClusterFile, declared: &Declarations, current_replicas: u8) -> Self {
        let resets = |key: &str| declared.settings.contains(key);
        let replicas =
            file.replicas.or(file.replicas_per_zone).or(resets("replicas").then_some(DEFAULT_REPLICAS));
        let majority = replicas.unwrap_or(current_replicas) / 2 + 1;
        Self {
            replicas,
            local_quorums: replicas.map(|_| file.replicas_per_zone.is_some()),
            r: file.r.or(resets("r").then_some(majority)),
            w: file.w.or(resets("w").then_some(majority)),
            strict: file.strict.or(resets("strict").then_some(false)),
            durability: file.durability.or(resets("durability").then_some(Durability::Synced)),
        }
    }

    fn are_set(&self) -> [bool; 5] {
        [
            self.replicas.is_some(),
            self.r.is_some(),
            self.w.is_some(),
            self.strict.is_some(),
            self.durability.is_some(),
        ]
    }

    /// N, R and W afterwards. A change of N scales the quorums that are left alone.
    pub(super) fn quorum(&self, file: &ClusterFile, current: Quorum) -> Result<Quorum, Problem> {
        let resized = self.replicas.map_or(Ok(current), |replicas| current.resized(replicas));
        let quorum = resized.map_err(|error| file.error(&["replicas"], error))?;
        let quorum = quorum.with(self.r, None).map_err(|error| file.error(&["r"], error))?;
        quorum.with(None, self.w).map_err(|error| file.error(&["w"], error))
    }

    pub(super) fn applied_to(&self, mut settings: ClusterConfig) -> ClusterConfig {
        settings.r = self.r.unwrap_or(settings.r);
        settings.w = self.w.unwrap_or(settings.w);
        settings.strict = self.strict.unwrap_or(settings.strict);
        settings.durability = self.durability.unwrap_or(settings.durability);
        settings.local_quorums = self.local_quorums.or(settings.local_quorums);
        settings
    }

    /// Describes each setting that is left at another value than its default, with the command that resets it.
    pub(super) fn kept(&self, replicas: u8, settings: &ClusterConfig) -> Vec<String> {
        let mut defaults = ClusterConfig::default();
        defaults.r = replicas / 2 + 1;
        defaults.w = replicas / 2 + 1;
        defaults.durability = Durability::Synced;
        let pairs = values(replicas, settings).into_iter().zip(values(DEFAULT_REPLICAS, &defaults));
        let all = SETTINGS.into_iter().zip(self.are_set()).zip(pairs);
        all.filter(|((_, is_set), (value, default))| !is_set && value != default)
            .map(|((key, _), (value, default))| {
                let flag = match key {
                    "strict" => "sloppy".to_owned(),
                    "replicas" if settings.local_quorums == Some(true) => {
                        format!("replicas-per-zone {default}")
                    }
                    _ => format!("{key} {default}"),
                };
                format!(
                    "{key} {value} is not in the file; to reset it, run `dynamo-ctl cluster set --{flag}`"
                )
            })
            .collect()
    }
}

pub(super) fn values(replicas: u8, all: &ClusterConfig) -> [String; 5] {
    [
        replicas.to_string(),
        all.r.to_string(),
        all.w.to_string(),
        all.strict.to_string(),
        all.durability.to_string(),
    ]
}
