//! The commands between `MULTI` and `EXEC`. None runs before `EXEC`, and none at all if one was refused.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use tokio::time::Instant;

use super::check::check;
use super::exec::Plan;
use super::watch::{Watch, across_keys, is_written_since};
use crate::gateway::memory::{Charge, Exhausted, Pool};
use crate::gateway::redis::codec::{BYTES_MAX, Error, Outcome, Prefix, Reply};
use crate::gateway::redis::database::Database;
use crate::gateway::redis::decoder;
use crate::gateway::redis::scope::Scope;
use crate::gateway::redis::session::{Session, selected};
use crate::gateway::redis::table::{Command, Run};

/// The approximate memory of the plan for each key of a command.
const STEP_BYTES: usize = 512;

pub(in crate::gateway::redis) struct Transaction {
    /// The database that the next command will run in, after the queued `SELECT`s.
    database: Arc<Database>,
    queued: Vec<(&'static Command, Vec<Bytes>)>,
    watch: Watch,
    scope: Scope,
    /// Accounts for the memory of all queued commands.
    charge: Charge,
    begun: Instant,
    /// The reply to `EXEC`, once it is known to fail.
    aborted: Option<Error>,
}

impl Transaction {
    pub(in crate::gateway::redis) fn new(database: Arc<Database>) -> Self {
        let charge = database.backend.memory.buffers.charge();
        let watch = std::mem::take(&mut *database.watch());
        let (target, aborted) = match &watch {
            Watch::Key(target, ..) => (Some(target.clone()), None),
            Watch::Failed(error) => (None, Some(discarded(Some(error)))),
            Watch::Nothing | Watch::Changed => (None, None),
        };
        let scope = Scope::new(target);
        Self { database, queued: Vec::new(), watch, scope, charge, begun: Instant::now(), aborted }
    }

    /// The caller aborts the transaction if this fails.
    pub(in crate::gateway::redis) fn queue(
        &mut self,
        command: &'static Command,
        arguments: Vec<Bytes>,
    ) -> Result<(), Error> {
        check(&self.database, command, &arguments)?;
        self.scope.add(&self.database, command, &arguments)?;
        if matches!(self.watch, Watch::Key(..)) && !self.scope.is_one_key() {
            return Err(across_keys());
        }
        self.scope.check(self.database.backend.config.multi_key_transactions)?;
        if command.name == "select" {
            self.database = selected(&self.database, &arguments)?;
        }
        if self.aborted.is_none() {
            let bytes = decoder::size(&arguments) + STEP_BYTES * command.keys(&arguments).len().max(1);
            if self.charge.bytes() + bytes > BYTES_MAX {
                return Err(Error::new(
                    "the transaction is larger than 64 MiB and will not be executed; split it",
                ));
            }
            self.charge.grow(bytes)?;
            self.queued.push((command, arguments));
        }
        Ok(())
    }

    /// The key that orders `EXEC` within a pipeline. `None` if it may change the connection, or take long.
    pub(in crate::gateway::redis) fn only_key(&self) -> Option<Bytes> {
        let is_plain =
            self.queued.iter().all(|(command, _)| matches!(command.run, Run::Key(_) | Run::Keys(..)));
        if !is_plain || !self.scope.is_one_key() {
            return None;
        }
        let (command, arguments) = self.queued.first()?;
        command.keys(arguments).next().cloned()
    }

    /// Frees the queue, and makes `EXEC` fail. Without a reason, the client has already received one.
    pub(in crate::gateway::redis) fn abort(&mut self, reason: Option<&Error>) {
        self.aborted.get_or_insert_with(|| discarded(reason));
        self.queued = Vec::new();
        self.charge.set(0);
    }

    /// Aborts a transaction that was left open if other connections are waiting for its memory.
    pub(in crate::gateway::redis) fn check_memory(&mut self, pool: &Pool) {
        if pool.evicts(self.charge.bytes(), self.begun) {
            self.abort(Some(&Exhausted::Busy.into()));
        }
    }

    pub(in crate::gateway::redis) fn execute(
        self,
        session: &mut Session,
    ) -> Result<BoxFuture<'static, Outcome>, Error> {
        self.aborted.map_or(Ok(()), Err)?;
        let mut plan = Plan::new(&self.database, self.charge);
        let mut absent = None;
        match self.watch {
            Watch::Changed => return Ok(ready(Ok(Reply::NullArray)).boxed()),
            Watch::Key(target, version, clock) => {
                let database = Arc::new(self.database.other(target.0).ok_or_else(across_keys)?);
                plan.require(&database, target.clone(), version);
                absent = version.is_absent().then_some((database, target.1, clock));
            }
            Watch::Nothing | Watch::Failed(_) => {}
        }
        for (command, arguments) in self.queued {
            plan.add(session, command, arguments).map_err(|error| discarded(Some(&error)))?;
        }
        Ok(Box::pin(async move {
            match absent {
                Some((database, key, clock)) if is_written_since(&database, &key, &clock).await? => {
                    Ok(Reply::NullArray)
                }
                _ => plan.run().await,
            }
        }))
    }
}

/// If one of a key's commands hit a limit, fails all of them and returns true. Redis would have run that
/// command, so no application expects the others to be applied without it.
pub(in crate::gateway::redis) fn abort_at_limit(outcomes: &mut [Outcome]) -> bool {
    let mut errors = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
    let Some(limit) = errors.find(|error| error.is_limit()) else { return false };
    if outcomes.len() > 1 {
        let error =
            limit.causing("the transaction left this key unchanged, because one of its commands met a limit");
        outcomes.fill(Err(error));
    }
    true
}

/// The reply to an `EXEC` that executes nothing.
pub(in crate::gateway::redis) fn discarded(reason: Option<&Error>) -> Error {
    let message = match reason {
        Some(reason) => format!("Transaction discarded because of: {reason}"),
        None => "Transaction discarded because of previous errors.".to_owned(),
    };
    Error { code: reason.and_then(|reason| reason.code), ..Prefix::ExecAbort.error(message) }
}
