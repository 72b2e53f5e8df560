//! Shows what a bulk resolve would do, and asks about it.

use std::sync::Arc;

use dynamo_types::key::Value;
use dynamo_types::wire::client::Got;
use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;

use super::bulk::CONCURRENT_BATCHES;
use super::groups::Groups;
use super::progress::KeyProgress;
use super::prompt::GroupAnswers;
use super::resolver::{Plan, Resolver, Shown};
use super::strategy::Strategy;
use super::targets::{Target, Targets};
use super::warning::{self, WarningCounts};
use crate::app::consent::{announce, can_prompt_on_tty, confirm_on_tty};
use crate::bulk::audit::record_resolve;
use crate::command::conflict::excerpt::excerpt;
use crate::command::conflict::gzip;
use crate::command::conflict::json::Json;
use crate::output::terminal_columns;
use crate::prelude::*;
use crate::progress::Mode;
use crate::schema::sibling::names;
use crate::text::aligned;

/// With these limits, the prompt fits a terminal of 24 rows.
const KEYS_SHOWN_MAX: usize = 3;
const SIBLINGS_SHOWN_MAX: usize = 3;

/// The columns before a value.
const LABEL_WIDTH: usize = 26;

/// Announces the resolve, has it confirmed, and records it in the audit log.
pub(super) async fn confirm(
    app: &mut App,
    resolver: &mut Resolver,
    targets: &Targets,
    assume_yes: bool,
    mode: Mode,
) -> Result<GroupAnswers, Stop> {
    let in_bucket = |(bucket, keys): (&Name, &u64)| format!("{} in bucket {bucket}", count(*keys, "key"));
    let counts: Vec<_> = targets.buckets.iter().map(in_bucket).collect();
    let effect = format!("{} {}", resolver.strategy.describe(), counts.join(", "));
    let output = &mut app.output;
    announce(output, &resolver.client.map().name, &effect);
    let mut answers = GroupAnswers::default();
    let mut exception = "";
    if !assume_yes && can_prompt_on_tty(output) {
        let forecast = forecast(output, resolver, targets, mode).await?;
        match &mut resolver.strategy {
            Strategy::ThreeWay(three_way) => {
                output
                    .eprint(&[vec![forecast.headline()], forecast.lines(), forecast.groups.lines()].concat());
                answers = GroupAnswers::ask(output, &forecast.groups).await?;
                Arc::make_mut(three_way).newest_groups = answers.newest();
                if answers.skips_any(&forecast.groups) {
                    exception = ", except those with a skipped path";
                }
            }
            // An editor shows each result by itself.
            Strategy::Edit(_) => output.eprint(&forecast.lines()),
            _ => {
                show_first(output, resolver, targets).await?;
                output.eprint(&forecast.lines());
            }
        }
    }
    confirm_on_tty(output, assume_yes, &format!("resolve {}{exception}?", count(targets.len(), "key")))
        .await?;
    record_resolve(app, resolver.strategy.option(), &targets.buckets).await;
    Ok(answers)
}

/// What would happen to all keys.
#[derive(Default)]
struct Forecast {
    merged: u64,
    undecided: u64,
    failed: u64,
    warnings: WarningCounts,
    groups: Groups,
}

impl Forecast {
    fn headline(&self) -> String {
        format!("keys that merge: {}; with undecided paths: {}", self.merged, self.undecided)
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = self.warnings.lines(true);
        if self.failed > 0 {
            lines.push(format!("keys that are missing, or cannot be read or merged: {}", self.failed));
        }
        lines
    }
}

async fn forecast(
    output: &mut Output,
    resolver: &Resolver,
    targets: &Targets,
    mode: Mode,
) -> Result<Forecast, Stop> {
    let mut progress = KeyProgress::begin("check", targets.len(), mode, output)?;
    let mut forecast = Forecast::default();
    let mut queue = targets.queue();
    let mut running = FuturesOrdered::new();
    loop {
        while running.len() < CONCURRENT_BATCHES
            && let Some(batch) = queue.take(resolver.batch_keys())?
        {
            running.push_back(async move { (resolver.foresee(&batch).await, batch) });
        }
        let Some((plans, batch)) = running.next().await else { break };
        for (target, plan) in batch.iter().zip(plans) {
            progress.advance(matches!(plan, Plan::Skip(0) | Plan::Fail(_)));
            match plan {
                Plan::Skip(0) | Plan::Fail(_) => forecast.failed += 1,
                Plan::Skip(_) => {}
                Plan::Undecided(_, undecided) => {
                    forecast.undecided += 1;
                    forecast.groups.add(target.key.as_bytes(), &undecided);
                }
                Plan::Replace(_, choice) => {
                    forecast.merged += 1;
                    forecast.warnings.add(&warning::kinds(&choice.warnings));
                }
            }
        }
        progress.show(output)?;
    }
    progress.end();
    Ok(forecast)
}

/// Shows the first results beside their siblings.
async fn show_first(output: &mut Output, resolver: &Resolver, targets: &Targets) -> Result<(), Problem> {
    let mut left = KEYS_SHOWN_MAX;
    let mut queue = targets.queue();
    // A list that is used again begins with keys that are already resolved.
    while let Some(batch) = queue.take(resolver.batch_keys())? {
        for (target, got) in batch.iter().zip(resolver.read(&batch).await) {
            match got {
                Ok(got) if got.siblings.len() < 2 => continue,
                Ok(got) => {
                    let plan = resolver.plan(target, Ok(got.clone())).await;
                    let mut heading = title(target);
                    if let Plan::Replace(_, choice) = &plan {
                        heading = format!("{heading}  {}", warning::names(&warning::kinds(&choice.warnings)));
                    }
                    output.eprint(&[vec![heading.trim_end().to_owned()], describe(&got, &plan)].concat());
                    let shown = Shown { siblings: names(&got.siblings), plan };
                    resolver.shown.borrow_mut().insert(target.clone(), shown);
                }
                Err(problem) => output.eprint(&[title(target), format!("  {}", problem.error)]),
            }
            left -= 1;
            if left == 0 {
                return Ok(());
            }
        }
    }
    Ok(())
}

fn title(target: &Target) -> String {
    format!("{}/{}", target.bucket, preview(target.key.as_bytes(), 60))
}

/// A line for each sibling, and one for the result.
fn describe(got: &Got, plan: &Plan) -> Vec<String> {
    let width = terminal_columns().unwrap_or(0).max(80) - LABEL_WIDTH;
    let values: Vec<_> = got.siblings.iter().flat_map(|sibling| &sibling.value).map(summarise).collect();
    let row = |label: &str, value: Option<&Value>| {
        let (size, text) = value.map_or_else(|| (String::new(), b"(deleted)".to_vec()), summarise);
        vec![
            format!("  {label}"),
            size,
            excerpt(&text, values.iter().map(|(_, text)| text.as_slice()), width),
        ]
    };
    let numbered = (1..=SIBLINGS_SHOWN_MAX).zip(&got.siblings);
    let mut rows: Vec<_> =
        numbered.map(|(number, sibling)| row(&format!("sibling {number}"), sibling.value.as_ref())).collect();
    let more = got.siblings.len() - rows.len();
    rows.extend((more > 0).then(|| vec![format!("  {more} more")]));
    match plan {
        Plan::Replace(_, choice) => rows.push(row("result", choice.value.as_ref())),
        Plan::Fail(problem) => {
            rows.push(vec!["  result".to_owned(), "none".to_owned(), problem.error.clone()]);
        }
        Plan::Skip(_) | Plan::Undecided(..) => {}
    }
    aligned(&rows)
}

/// A value's size and text. JSON gets one notation, so that a result lines up with its siblings.
fn summarise(value: &Value) -> (String, Vec<u8>) {
    let bytes = format_bytes(value.len() as u64);
    let text = gzip::whole_text(value.as_bytes()).unwrap_or_else(|| value.as_bytes().to_vec());
    let Ok(json) = Json::parse(&text) else { return (bytes, text) };
    let size = if let Json::Array(items) = &json { count(items.len() as u64, "item") } else { bytes };
    (size, json.pretty().lines().map(str::trim_start).collect::<String>().into_bytes())
}
