//! The commands between `MULTI` and `EXEC`. None runs before `EXEC`, and none at all if one was refused. After `EXEC` they run like a
//! pipeline, without isolation or rollback.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use super::check::check;
use super::codec::{BYTES_MAX, Error};
use super::database::Database;
use super::decoder::{self, Request};
use super::session::selected;
use super::table::Command;
use crate::gateway::memory::{Charge, Exhausted, Pool};

pub(super) struct Transaction {
    /// The database that the next command will run in, after the queued `SELECT`s.
    database: Arc<Database>,
    queued: VecDeque<Request>,
    /// Covers all queued commands.
    charge: Charge,
    begun: Instant,
    /// The reply to `EXEC`, once it is known to fail.
    aborted: Option<Error>,
}

fn size(arguments: &[Bytes]) -> usize {
    size_of::<Request>() + decoder::size(arguments)
}

impl Transaction {
    pub(super) fn new(database: Arc<Database>) -> Self {
        let charge = database.backend.memory.buffers.charge();
        Self { database, queued: VecDeque::new(), charge, begun: Instant::now(), aborted: None }
    }

    /// The caller aborts the transaction if this fails.
    pub(super) fn queue(&mut self, command: &'static Command, arguments: Vec<Bytes>) -> Result<(), Error> {
        check(&self.database, command, &arguments)?;
        if command.name == "select" {
            self.database = selected(&self.database, &arguments)?;
        }
        if self.aborted.is_none() {
            let bytes = size(&arguments);
            if self.charge.bytes() + bytes > BYTES_MAX {
                return Err(Error::new(
                    "the transaction is larger than 64 MiB and will not be executed; split it",
                ));
            }
            self.charge.grow(bytes)?;
            let charge = self.database.backend.memory.buffers.charge();
            self.queued.push_back(Request {
                name: command.name.into(),
                command: Ok(command),
                arguments,
                charge,
            });
        }
        Ok(())
    }

    /// Frees the queue, and makes `EXEC` fail. Without a reason, the client has already received one.
    pub(super) fn abort(&mut self, reason: Option<&Error>) {
        self.aborted.get_or_insert_with(|| discarded(reason));
        self.queued = VecDeque::new();
        self.charge.set(0);
    }

    /// A transaction that is left open may not keep memory that others wait for.
    pub(super) fn check_memory(&mut self, pool: &Pool) {
        if pool.evicts(self.charge.bytes(), self.begun) {
            self.abort(Some(&Exhausted::Busy.into()));
        }
    }

    /// The commands to run. From here on each has its own charge.
    pub(super) fn commit(self) -> Result<VecDeque<Request>, Error> {
        drop(self.charge);
        self.queued.iter().for_each(|request| request.charge.set(size(&request.arguments)));
        self.aborted.map_or(Ok(self.queued), Err)
    }
}

/// The reply to an `EXEC` that executes nothing.
pub(super) fn discarded(reason: Option<&Error>) -> Error {
    Error(match reason {
        Some(Error(reason)) => format!("EXECABORT Transaction discarded because of: {reason}"),
        None => "EXECABORT Transaction discarded because of previous errors.".to_owned(),
    })
}
