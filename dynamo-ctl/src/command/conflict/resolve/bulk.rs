//! Resolves many keys: first in batches, and then one by one those that the user wants to review.

use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt, StreamExt};

use super::progress::KeyProgress;
use super::prompt::{self, GroupAnswers, Reviewed};
use super::report::Report;
use super::resolution::Resolution;
use super::resolver::{KeyOutcome, Plan, Resolver};
use super::strategy::Strategy;
use super::targets::{Target, Targets};
use super::undo::UndoFile;
use crate::app::interrupt::Interrupt;
use crate::prelude::*;
use crate::progress::Mode;

/// As many as an import has in flight.
pub(super) const CONCURRENT_BATCHES: usize = 2;

/// Ctrl-C ends it between writes. A write that has begun is awaited, so that the summary is exact.
pub(super) struct Bulk<'a> {
    pub(super) resolver: &'a Resolver,
    pub(super) interrupt: Interrupt,
    pub(super) output: &'a mut Output,
    pub(super) report: Report,
}

impl Bulk<'_> {
    pub(super) async fn run(
        mut self,
        targets: &Targets,
        answers: &GroupAnswers,
        mode: Mode,
    ) -> Result<Exit, Stop> {
        self.interrupt.handle();
        let to_review = self.in_batches(targets, answers, mode).await?;
        self.review(&to_review).await?;
        let undo_file = self.resolver.undo.as_ref().and_then(UndoFile::used_path);
        self.report.end(self.output, targets.len(), undo_file)
    }

    /// Returns the keys that it left for review.
    async fn in_batches(
        &mut self,
        targets: &Targets,
        answers: &GroupAnswers,
        mode: Mode,
    ) -> Result<Targets, Stop> {
        let resolver = self.resolver;
        let interrupt = self.interrupt.clone();
        // Programs run one at a time, because two of them may use one file or the terminal.
        let concurrency = if resolver.strategy.is_external() { 1 } else { CONCURRENT_BATCHES };
        // An edit is written before the next begins.
        let batch_keys =
            || if matches!(resolver.strategy, Strategy::Edit(_)) { 1 } else { resolver.batch_keys() };
        let mut progress = KeyProgress::begin("resolve", targets.len(), mode, self.output)?;
        let mut to_review = Targets::new();
        let mut queue = targets.queue();
        let mut running = FuturesOrdered::new();
        loop {
            while running.len() < concurrency
                && interrupt.signalled().now_or_never().is_none()
                && let Some(batch) = queue.take(batch_keys())?
            {
                running.push_back(resolve_batch(resolver, batch, &interrupt));
            }
            let Some((mut batch, outcomes)) = running.next().await else { break };
            queue.put_back(batch.split_off(outcomes.len()));
            for (target, outcome) in batch.iter().zip(outcomes) {
                let has_failed = match &outcome {
                    Ok(KeyOutcome::Undecided { undecided, .. }) if answers.wants_review(undecided) => {
                        to_review.push(target)?;
                        false
                    }
                    _ => self.record(target, outcome)?,
                };
                progress.advance(has_failed);
            }
            progress.show(self.output)?;
        }
        progress.end();
        Ok(to_review)
    }

    /// Each key is read just before its questions and written just after, so that quitting loses no answer.
    async fn review(&mut self, targets: &Targets) -> Result<(), Stop> {
        let resolver = self.resolver;
        let Strategy::ThreeWay(three_way) = &resolver.strategy else { return Ok(()) };
        let mut queue = targets.queue();
        let mut number = 0;
        let mut has_quit = false;
        while let Some(batch) = queue.take(if has_quit { resolver.batch_keys() } else { 1 })? {
            number += 1;
            let decide = async {
                let mut plans = resolver.plan_batch(&batch).await;
                if !has_quit && let ([target], [Plan::Undecided(got, _)]) = (&batch[..], &plans[..]) {
                    let map = resolver.client.map();
                    let position = Some((number, targets.len()));
                    match prompt::review(self.output, three_way, (target, got), &map, position).await {
                        Ok(Reviewed::Decided(choice)) => {
                            plans = vec![resolver.plan_choice(target, got.clone(), choice)];
                        }
                        Ok(Reviewed::Skipped) => {}
                        Ok(Reviewed::Quit) => has_quit = true,
                        Err(problem) => plans = vec![Plan::Fail(problem)],
                    }
                }
                plans
            };
            let Some(plans) = unless_interrupted(&self.interrupt, decide).await else {
                // The summary must not continue the line of a question.
                self.output.eprint(&[String::new()]);
                break;
            };
            for (target, outcome) in batch.iter().zip(resolver.apply(&batch, plans).await) {
                self.record(target, outcome)?;
            }
        }
        Ok(())
    }

    /// Returns whether the key failed.
    fn record(&mut self, target: &Target, outcome: Result<KeyOutcome, Problem>) -> Result<bool, Stop> {
        // A missing key fails if it was listed, because the list may have been misread.
        let is_missing = matches!(outcome, Ok(KeyOutcome::NoConflict { siblings: 0 }));
        let mut resolution = Resolution::new(target, outcome);
        if is_missing && self.report.is_of_list {
            resolution = resolution.key_not_found(target);
        }
        let has_failed = resolution.has_failed();
        match self.report.take(self.output, resolution) {
            // A closed pipe exits 0, so it must not leave the work half done.
            Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe && !self.resolver.is_dry_run() => {}
            printed => printed?,
        }
        Ok(has_failed)
    }
}

/// Returns the keys, and the outcomes of the first of them. The others were not attempted.
async fn resolve_batch(
    resolver: &Resolver,
    targets: Vec<Target>,
    interrupt: &Interrupt,
) -> (Vec<Target>, Vec<Result<KeyOutcome, Problem>>) {
    let plans = unless_interrupted(interrupt, resolver.plan_batch(&targets)).await.unwrap_or_default();
    let outcomes = resolver.apply(&targets, plans).await;
    (targets, outcomes)
}

async fn unless_interrupted<T>(interrupt: &Interrupt, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        () = interrupt.signalled() => None,
        done = work => Some(done),
    }
}
