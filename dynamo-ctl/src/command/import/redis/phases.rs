//! The order of an import: plan, confirm, copy, delete, and record.

use std::collections::BTreeMap;

use dynamo_client::Client;

use super::history::History;
use super::info::{Clock, ServerInfo};
use super::plan::{self, Step};
use super::read::Reader;
use super::session::Session;
use super::source::Source;
use super::target::{Target, create_bucket};
use super::transfer::{Extra, Transfer};
use crate::command::import::Import;
use crate::prelude::*;

pub(super) struct Phases<'a, 'args> {
    pub(super) args: &'a Import,
    pub(super) source: &'a Source,
    pub(super) info: &'a ServerInfo,
    pub(super) clock: Clock,
    pub(super) members: &'a Members,
    pub(super) client: Client,
    pub(super) history: History<'a>,
    pub(super) transfer: &'a mut Transfer<'args>,
}

impl Phases<'_, '_> {
    pub(super) async fn run(mut self, app: &mut App, targets: &[Target]) -> Result<(), Stop> {
        app.interrupt.handle();
        let interrupt = app.interrupt.clone();
        let result = tokio::select! {
            result = self.import(app, targets) => Some(result),
            () = interrupt.signalled() => None,
        };
        self.transfer.drain(app, result.is_none()).await;
        if result.is_none() && self.history.has_begun() {
            app.output.interrupted("recording what was imported; interrupt again to skip that");
        }
        self.history.end(&mut app.output).await;
        result.unwrap_or(Ok(()))
    }

    async fn import(&mut self, app: &mut App, targets: &[Target]) -> Result<(), Stop> {
        let args = &self.args.redis;
        let mut steps = self.plan(app, targets).await?;
        if !self.args.dry_run && !args.verify {
            plan::confirm(&mut app.output, &self.client.map().name, &steps, args.yes).await?;
            for Step { target, .. } in steps.iter_mut().filter(|step| !step.target.exists) {
                create_bucket(app, self.members, &self.client, &target.bucket.name).await?;
                target.exists = true;
            }
            let written: Vec<_> =
                steps.iter().filter(|step| step.may_write(args.yes)).map(|step| &step.target).collect();
            self.history.begin(app, &written).await;
        }
        for step in &steps {
            let reader = self.reader(&step.target).await?;
            self.transfer.copy(app, reader, args.verify || !step.may_write(args.yes)).await?;
        }
        for step in steps.iter().filter(|step| !step.deletions.is_empty()) {
            let reader = self.reader(&step.target).await?;
            self.transfer.delete(app, reader, &step.deletions).await?;
        }
        for target in targets.iter().filter(|target| args.verify || (args.delete && !target.is_read)) {
            self.find_extra_keys(app, target, Extra::Report).await?;
        }
        Ok(())
    }

    /// Only reads.
    async fn plan(&mut self, app: &mut App, targets: &[Target]) -> Result<Vec<Step>, Stop> {
        let mut steps = Vec::new();
        let has_keys = targets.iter().any(|target| target.is_read);
        for target in targets {
            let mut deletions = Vec::new();
            // The bucket of an empty database may belong to another application, unless an import has filled it.
            if self.args.redis.delete
                && (target.is_read || !has_keys || self.history.was_imported(target).await?)
            {
                let selected = self.find_extra_keys(app, target, Extra::Collect(&mut deletions)).await?;
                if self.source.database.is_none() {
                    plan::check_deletions(target, deletions.len() as u64, selected)?;
                }
            }
            steps.extend(target.is_read.then(|| Step { target: target.clone(), deletions, in_use: None }));
        }
        let mut changed =
            if self.args.redis.verify { BTreeMap::new() } else { self.history.changed(targets).await };
        for step in &mut steps {
            let Some(reason) = changed.remove(&step.target.bucket.name) else { continue };
            if self.args.dry_run {
                app.output.note(&format!("{reason}; an import would ask before it changes that bucket"));
            } else {
                let reader = self.reader(&step.target).await?;
                step.in_use = Some((reason, self.transfer.preview(app, reader).await?));
            }
        }
        Ok(steps)
    }

    async fn find_extra_keys(
        &mut self,
        app: &mut App,
        target: &Target,
        extra: Extra<'_>,
    ) -> Result<u64, Stop> {
        if !target.exists {
            return Ok(0);
        }
        let reader = if target.is_read { Some(self.reader(target).await?) } else { None };
        self.transfer.find_extra_keys(app, target, reader, extra).await
    }

    async fn reader(&self, target: &Target) -> Result<Reader, Problem> {
        let session = Session::open(self.source, target.database, self.info.run_id()).await?;
        Ok(Reader {
            session,
            target: target.clone(),
            clock: self.clock,
            is_nearly_full: self.info.is_nearly_full(),
        })
    }
}
