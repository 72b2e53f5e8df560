//! The flags of `cluster set` that pace background work.

use dynamo_types::wire::observed::background::BackgroundSettings;

use crate::args::bucket_settings::bad_setting;
use crate::prelude::*;

#[derive(Debug, Default, PartialEq, Args)]
pub(super) struct BackgroundArgs {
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

impl BackgroundArgs {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn applied_to(
        &self,
        before: Option<BackgroundSettings>,
    ) -> Result<Option<BackgroundSettings>, Problem> {
        if self.is_empty() {
            return Ok(before);
        }
        let mut background = before.ok_or_else(unexpected_response)?;
        background.latency_objective_ms = self.latency_objective.unwrap_or(background.latency_objective_ms);
        background.min_percent = self.background_min.unwrap_or(background.min_percent);
        background.max_percent = self.background_max.unwrap_or(background.max_percent);
        background.validate().map_err(|error| {
            bad_setting(error).with_hint("set --background-min and --background-max together")
        })?;
        Ok(Some(background))
    }
}

fn milliseconds(text: &str) -> Result<u32, String> {
    let mut settings = BackgroundSettings::default();
    settings.latency_objective_ms =
        u32::try_from(in_ms(units::duration(text)?)).map_err(|_| "duration too long")?;
    settings.validate().map(|()| settings.latency_objective_ms)
}

fn percent(text: &str) -> Result<u8, &'static str> {
    let share = text.strip_suffix('%').unwrap_or(text).parse().ok();
    share.filter(|share| (1..=100).contains(share)).ok_or("expected a whole percentage from 1% to 100%")
}
