//! Resolves the keys of `--from`, after showing the first results.

use std::collections::BTreeMap;

use dynamo_types::key::Value;
use futures_util::{StreamExt, stream};

use super::from::Target;
use super::one::{KeyOutcome, Proposal, Resolver};
use super::progress::KeyProgress;
use super::report::{Report, Resolution};
use super::strategy::{CONCURRENCY, Strategy};
use super::warning::{self, WarningCounts};
use crate::app::consent::{announce, can_prompt_on_tty, confirm_on_tty};
use crate::app::interrupt::Interrupt;
use crate::bulk::audit::record_resolve;
use crate::command::conflict::excerpt::excerpt;
use crate::command::conflict::gzip;
use crate::command::conflict::json::Json;
use crate::output::terminal_columns;
use crate::prelude::*;
use crate::progress::Mode;
use crate::text::aligned;

/// With these limits, the prompt fits a terminal of 24 rows.
const KEYS_SHOWN_MAX: usize = 3;
const SIBLINGS_SHOWN_MAX: usize = 3;

/// The columns before a value.
const LABEL_WIDTH: usize = 26;

/// The results that the user has confirmed.
pub(super) type Shown = BTreeMap<Target, Proposal>;

/// Announces the resolve, has it confirmed, and records it in the audit log.
pub(super) async fn confirm(
    app: &mut App,
    resolver: &Resolver,
    targets: &[Target],
    assume_yes: bool,
    mode: Mode,
) -> Result<Shown, Stop> {
    let mut buckets = BTreeMap::<&Name, u64>::new();
    targets.iter().for_each(|target| *buckets.entry(&target.bucket).or_default() += 1);
    let counts: Vec<_> =
        buckets.iter().map(|(bucket, keys)| format!("{} in bucket {bucket}", count(*keys, "key"))).collect();
    let effect = format!("{} {}", resolver.strategy.describe(), counts.join(", "));
    announce(&mut app.output, &resolver.client.map().name, &effect);
    let mut shown = Shown::new();
    if !assume_yes && can_prompt_on_tty(&app.output) {
        // An editor shows each result by itself.
        if resolver.strategy != Strategy::Edit {
            shown = show_first(&mut app.output, resolver, targets).await;
        }
        let forecast = forecast(&mut app.output, resolver, targets, mode).await?;
        app.output.eprint(&forecast);
        if resolver.save.is_none() {
            app.output.note("without --save FILE, this cannot be undone");
        }
    }
    let question = format!("resolve {}?", count(targets.len() as u64, "key"));
    confirm_on_tty(&mut app.output, assume_yes, &question).await?;
    record_resolve(app, resolver.strategy.option(), &buckets).await;
    Ok(shown)
}

async fn show_first(output: &mut Output, resolver: &Resolver, targets: &[Target]) -> Shown {
    let mut shown = Shown::new();
    let mut failures = 0;
    // A list that is used again begins with keys that are already resolved.
    let mut reads = stream::iter(targets)
        .map(|target| async move { (target, resolver.read(target).await) })
        .buffered(CONCURRENCY);
    let mut conflicts = Vec::new();
    while conflicts.len() + failures < KEYS_SHOWN_MAX
        && let Some((target, got)) = reads.next().await
    {
        match got {
            Ok(got) => conflicts.extend((got.siblings.len() > 1).then_some((target, got))),
            Err(problem) => {
                failures += 1;
                output.eprint(&[title(target), format!("  {}", problem.error)]);
            }
        }
    }
    drop(reads);
    for (target, got) in conflicts {
        let proposal = resolver.propose(target, got).await;
        let kinds = proposal.choice.as_ref().map_or_default(|choice| warning::kinds(&choice.warnings));
        let heading = format!("{}  {}", title(target), warning::names(&kinds)).trim_end().to_owned();
        output.eprint(&[vec![heading], describe(&proposal)].concat());
        shown.insert(target.clone(), proposal);
    }
    shown
}

/// Counts the warnings of all keys, because the first few may have none.
async fn forecast(
    output: &mut Output,
    resolver: &Resolver,
    targets: &[Target],
    mode: Mode,
) -> std::io::Result<Vec<String>> {
    let mut progress = KeyProgress::begin("check", targets.len(), mode, output)?;
    let mut all = stream::iter(targets).map(|target| resolver.foresee(target)).buffer_unordered(CONCURRENCY);
    let mut counts = WarningCounts::default();
    let mut failures = 0;
    while let Some(warnings) = all.next().await {
        match &warnings {
            Some(warnings) => counts.add(&warning::kinds(warnings)),
            None => failures += 1,
        }
        progress.advance(warnings.is_none(), output)?;
    }
    progress.end();
    let mut lines = counts.lines(true);
    lines.extend(
        (failures > 0).then(|| format!("keys that are missing, or cannot be read or merged: {failures}")),
    );
    Ok(lines)
}

fn title(target: &Target) -> String {
    format!("{}/{}", target.bucket, preview(target.key.as_bytes(), 60))
}

/// A line for each sibling, and one for the result.
fn describe(Proposal { got, choice }: &Proposal) -> Vec<String> {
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
    rows.push(match choice {
        Ok(choice) => row("result", choice.value.as_ref()),
        Err(problem) => vec!["  result".to_owned(), "none".to_owned(), problem.error.clone()],
    });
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

pub(super) async fn resolve(
    app: &mut App,
    resolver: &Resolver,
    targets: &[Target],
    mut shown: Shown,
    mut report: Report,
    mode: Mode,
) -> Result<Exit, Stop> {
    let interrupt = app.interrupt.clone();
    interrupt.handle();
    let mut progress = KeyProgress::begin("resolve", targets.len(), mode, &mut app.output)?;
    let mut resolutions = stream::iter(targets)
        .map(|target| resolve_listed(resolver, target, shown.remove(target), &interrupt))
        .buffered(resolver.strategy.concurrency());
    while let Some(resolution) = resolutions.next().await {
        let Some(resolution) = resolution else {
            report.skip();
            continue;
        };
        progress.advance(resolution.has_failed(), &mut app.output)?;
        match report.take(&mut app.output, resolution) {
            // A closed pipe exits 0, so it must not leave the work half done.
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe && !resolver.dry_run => {}
            printed => printed?,
        }
    }
    progress.end();
    app.if_interrupted = None;
    report.end(&mut app.output)
}

/// `None` if Ctrl-C came before the write. A write that has begun is awaited, so that the summary is exact.
async fn resolve_listed(
    resolver: &Resolver,
    target: &Target,
    shown: Option<Proposal>,
    interrupt: &Interrupt,
) -> Option<Resolution> {
    let plan = tokio::select! {
        biased;
        () = interrupt.signalled() => return None,
        plan = resolver.plan(target, shown) => plan,
    };
    let result = async { resolver.apply(target, plan?).await }.await;
    // A missing key fails, because the list may have been misread.
    let is_missing = matches!(result, Ok(KeyOutcome::NoConflict { siblings: 0 }));
    let resolution = Resolution::new(target, result);
    Some(if is_missing { resolution.key_not_found(target) } else { resolution })
}
