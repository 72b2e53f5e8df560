//! Describes the writes at risk, in the same words for a plan, `health --if-lost` and the finding of a forced commit.

use dynamo_types::wire::risk::{LossRisk, Period};

use crate::format::{abbreviate, count};

/// One line for each period, and then what is known about their end. `time` formats Unix milliseconds.
pub fn describe(risk: &LossRisk, time: impl Fn(u64) -> String) -> Vec<String> {
    let mut lines: Vec<String> = risk.periods.iter().map(|period| describe_period(period, &time)).collect();
    let end = "the period lasts until those nodes stop or lose their data";
    lines.push(match risk.last_response_ms {
        Some(at_ms) => format!("{end}; their last response was at {}", time(at_ms)),
        None => end.to_owned(),
    });
    if risk.hints > 0 {
        lines.push(format!("they last reported {} for other nodes", count(risk.hints, "undelivered hint")));
    }
    lines
}

fn describe_period(period: &Period, time: impl Fn(u64) -> String) -> String {
    let writes = match period.since_ms {
        Some(since_ms) => format!("writes since {}", time(since_ms)),
        None => "writes of any age".to_owned(),
    };
    let partitions = count(period.partitions.len() as u64, "partition");
    if period.needs_fallback {
        format!("{writes} to {partitions}, but only if one of those nodes took them as a fallback")
    } else {
        format!("{writes} to {partitions}: {}", abbreviate(&period.partitions))
    }
}
