//! EVAL and its variants: a script's arguments, its one key, and the commands that it calls.

use std::slice;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Instant;

use bytes::Bytes;
use dynamo_core::record::update::Draft;
use dynamo_types::error::ErrorCode;
use dynamo_types::id::Name;
use dynamo_types::key::Key;
use dynamo_types::wire::observed::clients::Credential;

use super::optimistic::{self, Step};
use crate::gateway::access::Access;
use crate::gateway::redis::call::Combine;
use crate::gateway::redis::codec::{self, Error, Outcome, Prefix, Reply, integer};
use crate::gateway::redis::database::{Database, parse_key};
use crate::gateway::redis::table::{self, Command};
use crate::gateway::redis::{lua, scripting::scripts, server};
use crate::observe::clients::Operation;

/// How often a script is restarted on a key that it did not declare first. A key that contains the time can change in between.
const RESTARTS_MAX: usize = 3;

/// One invocation of a script.
pub(in crate::gateway::redis) struct Eval {
    database: Arc<Database>,
    command: &'static str,
    /// The source, or its SHA-1.
    script: Bytes,
    keys: Vec<Bytes>,
    arguments: Vec<Bytes>,
    source: OnceLock<Bytes>,
    /// Checked at the first write, so that a read-only token can run scripts that only read.
    write_permission: OnceLock<Result<(), Error>>,
    /// The first key that the last evaluation accessed, if it was run on a different one.
    wanted: Mutex<Option<Key>>,
}

/// The `KEYS` and `ARGV` among the arguments of EVAL.
pub(in crate::gateway::redis) fn split(args: &[Bytes]) -> Result<(&[Bytes], &[Bytes]), Error> {
    let [_, count, rest @ ..] = args else { return Err(Error::syntax()) };
    let count =
        usize::try_from(integer(count)?).map_err(|_| Error::new("Number of keys can't be negative"))?;
    rest.split_at_checked(count)
        .ok_or_else(|| Error::new("Number of keys can't be greater than number of args"))
}

impl Eval {
    pub(in crate::gateway::redis) fn parse(
        database: Arc<Database>,
        command: &Command,
        args: &[Bytes],
    ) -> Result<Self, Error> {
        let (keys, arguments) = split(args)?;
        Ok(Self {
            database,
            command: command.name,
            script: args.first().cloned().unwrap_or_default(),
            keys: keys.to_vec(),
            arguments: arguments.to_vec(),
            source: OnceLock::new(),
            write_permission: OnceLock::new(),
            wanted: Mutex::default(),
        })
    }

    pub(in crate::gateway::redis) fn declared_key(&self) -> Option<Key> {
        parse_key(&self.keys).ok()
    }

    /// The script's key, if it declares one and uses that.
    ///
    /// A script can use any one key, and reads no data before its first use. So a brief run up to that point finds the key.
    pub(in crate::gateway::redis) fn only_key(&self) -> Option<Bytes> {
        let [declared] = self.keys.as_slice() else { return None };
        lua::check_size(&self.script).ok()?;
        let source = self.database.backend.scripts.quick(&self.sha())?;
        let mut draft = self.database.draft(None).ok()?;
        let mut first = None;
        let mut host = |args: &[Bytes], reserve: &mut lua::Reserve<'_>| {
            Ok(self.command(args).and_then(|(command, args)| match command.keys(args).next() {
                Some(key) => {
                    first.get_or_insert_with(|| key.clone());
                    Err(Error::syntax())
                }
                None => call(&self.database.name, command, args, &mut draft, reserve),
            }))
        };
        self.database.caller.meter.charge(|| lua::probe(&source, &self.keys, &self.arguments, &mut host));
        first.filter(|first| first == declared && self.declared_key().is_some())
    }

    fn sha(&self) -> Bytes {
        if self.command.starts_with("evalsha") {
            self.script.to_ascii_lowercase().into()
        } else {
            lua::sha1_hex(&self.script).into()
        }
    }

    /// Loads the script's source. Must be called before `evaluate`.
    pub(in crate::gateway::redis) async fn load(&self) -> Result<(), Error> {
        let source = if self.command.starts_with("evalsha") {
            scripts::find(&self.database, &self.script).await?.ok_or_else(no_script)?
        } else {
            scripts::remember(&self.database, &self.script).await.map(|()| self.script.clone())?
        };
        self.source.get_or_init(|| source);
        Ok(())
    }

    /// Runs the script, restarting it if it uses a key other than its first declared one.
    pub(in crate::gateway::redis) async fn run(self) -> Outcome {
        let eval = Arc::new(self);
        let mut outcome = eval.run_on(eval.declared_key()).await?;
        for _ in 0..RESTARTS_MAX {
            let Some(key) = eval.replace_wanted(None) else { break };
            outcome = eval.run_on(Some(key)).await?;
        }
        outcome
    }

    pub(in crate::gateway::redis) async fn run_without_key(self) -> Outcome {
        Arc::new(self).run_on(None).await?
    }

    async fn run_on(self: &Arc<Self>, key: Option<Key>) -> Result<Outcome, Error> {
        let eval = Arc::clone(self);
        if let Some(key) = key {
            let outcomes = optimistic::run(&self.database, &key, vec![Step::Script(eval)], None).await?;
            return Ok(Combine::Last.of(outcomes.into_iter().flatten()));
        }
        let database = &self.database;
        let running = async {
            self.load().await?;
            let mut draft = database.draft(None)?;
            database
                .backend
                .scripts
                .workers
                .run(&credential(database), move |_| eval.evaluate(None, &mut draft))
                .await
        };
        timed(database, None, running, |outcome| outcome.as_ref().err()).await
    }

    /// Blocks while the script runs. An error leaves `draft` unchanged.
    pub(in crate::gateway::redis) fn evaluate(&self, key: Option<&Key>, draft: &mut Draft) -> Outcome {
        let began = Instant::now();
        let outcome = self.database.caller.meter.charge(|| self.interpret(key, draft));
        self.database.backend.scripts.record_run(&self.sha(), began.elapsed());
        outcome
    }

    fn interpret(&self, key: Option<&Key>, draft: &mut Draft) -> Outcome {
        let mut changed = draft.clone();
        let mut has_used_key = false;
        self.replace_wanted(None);
        let reply = lua::run(
            self.source.get().ok_or_else(no_script)?,
            &self.keys,
            &self.arguments,
            &mut |args, reserve| {
                let (command, args) = match self.command(args) {
                    Ok(found) => found,
                    Err(error) => return Ok(Err(error)),
                };
                for used in command.keys(args).filter_map(|arg| parse_key(slice::from_ref(arg)).ok()) {
                    if Some(&used) != key {
                        let error = other_key(&used);
                        self.replace_wanted((!has_used_key).then_some(used));
                        return Err(error);
                    }
                    has_used_key = true;
                }
                match call(&self.database.name, command, args, &mut changed, reserve) {
                    // Redis has no such limits, so a script that ignores errors does not expect to commit without this command.
                    Err(error) if error.is_limit() => Err(error),
                    outcome => Ok(outcome),
                }
            },
        )?;
        *draft = changed;
        Ok(reply)
    }

    /// Resolves and authorises a command that the script calls, and returns it with its arguments.
    fn command<'a>(&self, args: &'a [Bytes]) -> Result<(&'static Command, &'a [Bytes]), Error> {
        let (name, args) = args.split_first().ok_or_else(|| Error::new("redis.call needs a command"))?;
        let command = table::find(name, args.len())?;
        if command.access == Access::Write {
            if self.command.ends_with("_ro") {
                return Err(Error::new("Write commands are not allowed from read-only scripts"));
            }
            self.write_permission.get_or_init(|| self.database.authorise(Access::Write)).clone()?;
        }
        Ok((command, args))
    }

    fn replace_wanted(&self, key: Option<Key>) -> Option<Key> {
        std::mem::replace(&mut self.wanted.lock().unwrap_or_else(PoisonError::into_inner), key)
    }
}

/// The credential whose worker share and script allowance the connection uses.
pub(in crate::gateway::redis) fn credential(database: &Database) -> Credential {
    database.caller.meter.tally().id.credential.clone()
}

/// Records a script, with all its waiting, in the client's latency and the slow log.
pub(in crate::gateway::redis) async fn timed<T>(
    database: &Database,
    key: Option<&Key>,
    running: impl Future<Output = Result<T, Error>>,
    error_in: fn(&T) -> Option<&Error>,
) -> Result<T, Error> {
    let bucket = database.bucket().ok().flatten().map(|bucket| bucket.id);
    let operation = Operation::begin_script(&database.caller.meter, bucket, key.cloned());
    let result = running.await;
    let error = result.as_ref().map_or_else(Some, error_in);
    operation.end_script(error.and_then(|error| error.code));
    result
}

fn call(
    bucket: &Name,
    command: &Command,
    args: &[Bytes],
    draft: &mut Draft,
    reserve: &mut lua::Reserve<'_>,
) -> Outcome {
    match command.name {
        "ping" | "echo" => server::ping(args),
        "time" => {
            let parts = [draft.now_ms() / 1000, draft.now_ms() % 1000 * 1000];
            Ok(Reply::Array(parts.map(|part| Reply::text(part.to_string())).into()))
        }
        _ => {
            let (calls, combine) = command.calls(args)?;
            let mut outcomes = Vec::with_capacity(calls.len());
            for (key, call) in &calls {
                let outcome = call.apply(bucket, key, draft);
                reserve(codec::size(&outcome))?;
                outcomes.push(outcome);
            }
            combine.of(outcomes.into_iter())
        }
    }
}

fn no_script() -> Error {
    Prefix::NoScript.error("No matching script. Please use EVAL.")
}

fn other_key(key: &Key) -> Error {
    Error::new(format_args!(
        "a script on a second key ({key}) is not supported, and it wrote nothing; use one key, which inside MULTI must be KEYS[1]"
    )).tagged(ErrorCode::ScriptLimit)
}
