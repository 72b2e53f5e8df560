//! Counts commands and their errors, and applies the token's rate limit.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use dynamo_types::error::ErrorCode;

use super::codec::{Error, Outcome, Prefix, Reply};
use super::database::Database;
use super::decoder::Request;
use super::session::Session;
use super::table::{COMMANDS, Run, known_name};
use crate::observe::clients::{Command, ErrorKey, RequestKind, Steps};

/// Libraries and monitoring tools try these, and carry on after an error.
const PROBES: &str =
    "hello client command config info ping cluster readonly sentinel latency module slowlog memory";

/// Commands of Redis that the command table does not mention. Any other name may be a misplaced secret, and is counted as `unknown`.
const OTHER_COMMANDS: &str = "bitcount bitpos blmove blmpop brpoplpush bzpopmax bzpopmin debug dump geodist geopos geosearch getbit \
    hexpire lastsave latency lcs linsert lmpop lpos lpushx migrate module object pfmerge psync pubsub punsubscribe \
    randomkey restore rpoplpush rpushx sort spublish ssubscribe sync unsubscribe xack xautoclaim xclaim \
    xdel xgroup xinfo xlen xpending xreadgroup xrevrange xtrim zcount zinterstore zmscore zpopmax zremrangebyrank zremrangebyscore \
    zrevrange zrevrangebyscore zrevrank zunionstore";

fn find(list: &'static str, arg: &[u8]) -> Option<&'static str> {
    list.split(' ').find(|known| known.as_bytes().eq_ignore_ascii_case(arg))
}

/// The number of keys in a command, at least 1.
fn cost(request: &Request) -> u32 {
    let keys = request.command.as_ref().map_or(1, |command| command.keys(&request.arguments).len());
    u32::try_from(keys.max(1)).unwrap_or(u32::MAX)
}

/// Refuses a data command that is over the rate limit. The first one of a transaction decides for all, and the others
/// become debt. Otherwise a transaction with more commands than the rate could never run.
pub(super) fn throttle(session: &mut Session, request: &mut Request) {
    if !request.command.as_ref().is_ok_and(|command| !matches!(command.run, Run::Session(_))) {
        return;
    }
    let Database { caller, backend, .. } = &*session.database;
    let cost = cost(request);
    let admission = match session.admission.take() {
        Some(admission) if session.transaction.is_some() => {
            admission.map(|()| caller.add_cost(backend, cost as usize))
        }
        _ => caller
            .charge(backend, cost)
            .map_err(|limited| Prefix::TryAgain.error(limited).tagged(ErrorCode::RateLimited)),
    };
    if let Err(error) = &admission {
        request.command = Err(error.clone());
    }
    session.admission = Some(admission);
}

/// A command that has been dispatched.
pub(super) struct Running {
    database: Arc<Database>,
    name: &'static str,
    /// The index in the command table.
    index: Option<usize>,
    is_rejected: bool,
    /// Whether it only joins a transaction.
    is_queued: bool,
    cost: u32,
    /// `None` while it waits for earlier commands.
    began: Option<Instant>,
    pub(super) steps: Steps,
}

impl Running {
    pub(super) fn new(session: &Session, request: &Request) -> Self {
        let found = COMMANDS
            .iter()
            .enumerate()
            .find(|(_, command)| request.name.eq_ignore_ascii_case(command.name.as_bytes()));
        let name = found.map(|(_, command)| command.name);
        let name = name.or_else(|| known_name(&request.name)).or_else(|| find(OTHER_COMMANDS, &request.name));
        Self {
            database: Arc::clone(&session.database),
            name: name.unwrap_or("unknown"),
            index: found.map(|(index, _)| index),
            is_rejected: request.command.is_err(),
            is_queued: session.transaction.is_some() && request.command.is_ok(),
            cost: cost(request),
            began: None,
            steps: Steps::default(),
        }
    }

    /// Updates what `CLIENT LIST` shows.
    pub(super) fn publish(&self, session: &Session) {
        let shown = &mut self.database.caller.meter.tally().redis;
        shown.database = session.database.number;
        shown.is_resp3 = session.is_resp3;
        shown.command = Some(self.name);
        if shown.name != session.name {
            shown.name.clone_from(&session.name);
        }
    }

    pub(super) fn begin(&mut self) {
        self.began.get_or_insert_with(Instant::now);
    }

    /// `None` unless the command reads or writes keys by name. Whatever may write counts as a write.
    fn kind(&self) -> Option<RequestKind> {
        let command = COMMANDS.get(self.index?)?;
        if self.name == "exec" || (matches!(self.name, "eval" | "evalsha") && !self.is_queued) {
            return Some(RequestKind::Write);
        }
        let has_keys = command.last_key != 0 || matches!(command.run, Run::Script);
        (has_keys && !self.is_queued).then(|| command.access.into())
    }

    pub(super) fn end(self, outcome: &Outcome) {
        let stats = &self.database.backend.stats;
        let elapsed = self.began.map_or_default(|began| began.elapsed());
        if let Some(command) = self.index.and_then(|index| stats.by_command.get(index)) {
            command.record(elapsed, self.is_rejected, outcome.is_err());
        }
        self.database.caller.meter.count_command(&Command {
            name: self.name,
            kind: self.kind(),
            took: elapsed,
            error: first_error(self.name, outcome).and_then(|error| error.code),
            steps: &self.steps,
        });
        let error = first_error(self.name, outcome).and_then(|error| {
            stats.errors.fetch_add(1, Relaxed);
            let is_probe = error.prefix != Prefix::WrongPass && find(PROBES, self.name.as_bytes()).is_some();
            let bucket = self.database.bucket().ok().flatten().map(|bucket| bucket.id);
            if is_probe {
                return None;
            }
            let key = ErrorKey { code: error.code?, bucket, command: Some(self.name) };
            Some(if may_quote_input(self.name, key.code) { key.into() } else { key.with_message(error) })
        });
        self.database.caller.meter.count(self.cost.into(), error);
    }
}

/// Whether an error's message may contain a secret or a value, which operators must not see.
fn may_quote_input(command: &str, code: ErrorCode) -> bool {
    let runs_script = command.starts_with("eval") || command == "exec" || command == "script";
    command == "unknown"
        || find(OTHER_COMMANDS, command.as_bytes()).is_some()
        || (runs_script && code == ErrorCode::Malformed)
}

/// An `EXEC` fails if one of its commands does. An error that a script chooses to return is its result.
fn first_error<'a>(command: &str, outcome: &'a Outcome) -> Option<&'a Error> {
    match outcome {
        Ok(Reply::Array(replies)) if command == "exec" => {
            replies.iter().find_map(|reply| if let Reply::Error(error) = reply { Some(error) } else { None })
        }
        outcome => outcome.as_ref().err(),
    }
}
