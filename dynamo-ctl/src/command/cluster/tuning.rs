//! The flags of `cluster set` that pace background work.

use shared::wire::control::Tuning;

use crate::prelude::*;

#[derive(Debug, Default, PartialEq, Args)]
pub(super) struct TuningArgs {
    /// Background work backs off while the p99 latency of requests is above this; initially 30ms.
    #[arg(long, value_name = "DURATION", value_parser = milliseconds)]
    latency_objective: Option<u32>,
    /// Share of time guaranteed to rebuild, hinted handoff and transfers; initially 25%.
    #[arg(long, value_name = "PERCENT", value_parser = percent, allow_negative_numbers = true)]
    background_min: Option<u8>,
    /// Largest share of time for background work; initially 100%.
    #[arg(long, value_name = "PERCENT", value_parser = percent, allow_negative_numbers = true)]
    background_max: Option<u8>,
}

impl TuningArgs {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The settings before and after; `None` if the cluster has none and no flag needs them.
    pub(super) async fn resolve(&self, members: &Members) -> Result<Option<(Tuning, Tuning)>, Problem> {
        if self.is_empty() {
            return Ok(members.tuning_if_supported().await.map(|tuning| (tuning, tuning)));
        }
        if !members.supports_tuning() {
            return Err(Problem::new(
                Exit::Refused,
                "refused",
                "background settings need a finished upgrade to release 0.3",
            )
            .because(format!(
                "the cluster is at protocol {}, and they need protocol 3",
                members.view.protocol
            ))
            .try_this("upgrade every node, then run `dynamo-ctl upgrade finish`"));
        }
        let before = members.tuning().await?;
        let mut after = before;
        let background = &mut after.background;
        background.latency_objective_ms = self.latency_objective.unwrap_or(background.latency_objective_ms);
        background.min_percent = self.background_min.unwrap_or(background.min_percent);
        background.max_percent = self.background_max.unwrap_or(background.max_percent);
        background.validate().map_err(|error| {
            Problem::new(Exit::Usage, "bad-setting", error)
                .try_this("set --background-min and --background-max together")
        })?;
        Ok(Some((before, after)))
    }
}

fn milliseconds(text: &str) -> Result<u32, String> {
    let mut settings = Tuning::default().background;
    settings.latency_objective_ms =
        u32::try_from(in_ms(units::duration(text)?)).map_err(|_| "duration too long")?;
    settings.validate().map(|()| settings.latency_objective_ms)
}

fn percent(text: &str) -> Result<u8, &'static str> {
    let share = text.strip_suffix('%').unwrap_or(text).parse().ok();
    share.filter(|share| (1..=100).contains(share)).ok_or("expected a whole percentage from 1% to 100%")
}
