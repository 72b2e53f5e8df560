//! The supported commands, and the reasons why others are unsupported.

use std::slice;
use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::key::Key;
use dynamo_types::wire::update::Operation;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::call::{Call, Combine, Format, Parse};
use super::codec::{Error, Outcome, keyword};
use super::collections::{self, Algebra, View, counted_keys, hashes, sets, with_names};
use super::database::{Database, parse_key};
use super::expiry::{self, Unit};
use super::session::Session;
use super::{
    diagnostics, flush, info, keyspace, multi::check, multi::watch, rename, scripting::eval,
    scripting::scripts, sentinel, server, size, strings,
};
use crate::gateway::access::Access::{self, Read, Write};
use crate::gateway::memory::Claim;

/// One command, with the numbers that `COMMAND` reports.
pub(super) struct Command {
    pub(super) name: &'static str,
    /// The argument count, including the command name. A negative value is a minimum.
    pub(super) arity: isize,
    pub(super) access: Access,
    /// The number of keys, or -1 if every `step`th argument is a key.
    pub(super) last_key: i8,
    pub(super) step: usize,
    pub(super) run: Run,
    /// Validates the command when a transaction queues it, in addition to what `run` can parse.
    pub(super) check: Check,
    returns_value: fn(&[Bytes]) -> bool,
}

type Check = fn(&Database, &[Bytes]) -> Result<(), Error>;

impl Command {
    const fn new(name: &'static str, arity: isize, access: Access, keys: (i8, usize), run: Run) -> Self {
        let (last_key, step) = keys;
        Self { name, arity, access, last_key, step, run, check: |_, _| Ok(()), returns_value: |_| false }
    }

    /// Marks a reply that contains stored data, so that memory is reserved for it.
    const fn returns_value(self) -> Self {
        self.returns_value_if(|_| true)
    }

    const fn returns_value_if(self, returns_value: fn(&[Bytes]) -> bool) -> Self {
        Self { returns_value, ..self }
    }

    const fn checked_by(self, check: Check) -> Self {
        Self { check, ..self }
    }

    pub(super) fn keys<'a>(&self, arguments: &'a [Bytes]) -> impl ExactSizeIterator<Item = &'a Bytes> {
        if self.counts_keys() {
            return counted_keys(arguments)
                .map_or(&[][..], |(keys, _)| keys)
                .iter()
                .step_by(1)
                .take(usize::MAX);
        }
        arguments.iter().step_by(self.step.max(1)).take(usize::try_from(self.last_key).unwrap_or(usize::MAX))
    }

    /// Whether its first argument says how many keys follow.
    pub(super) fn counts_keys(&self) -> bool {
        matches!(self.run, Run::Keys(_, _, Combine::Sets(Algebra::IntersectionSize(_))))
    }

    /// The call for each key, and how to combine their replies.
    pub(super) fn calls(&self, arguments: &[Bytes]) -> Result<(Vec<(Key, Call)>, Combine), Error> {
        let (chunks, parse, combine) = match self.run {
            Run::Key(parse) => (arguments.chunks(usize::MAX), parse, Combine::Last),
            Run::Keys(_, parse, _) if self.counts_keys() => {
                let (keys, algebra) = counted_keys(arguments)?;
                (keys.chunks(1), parse, Combine::Sets(algebra))
            }
            Run::Keys(_, parse, combine) => (arguments.chunks(self.step), parse, combine),
            _ => {
                let name = self.name.to_uppercase();
                return Err(Error::unsupported(format_args!("{name} is not supported in scripts")));
            }
        };
        let calls = chunks.map(|args| Ok((parse_key(args)?, parse(args)?))).collect::<Result<_, Error>>()?;
        Ok((calls, combine))
    }

    pub(super) fn claim(&self, arguments: &[Bytes]) -> Claim {
        let mut keys = self.keys(arguments);
        let key = if keys.len() == 1 { keys.next().cloned() } else { None };
        Claim { key, access: self.access, returns_value: (self.returns_value)(arguments) }
    }
}

/// A command's handler. It receives the arguments without the command name.
pub(super) enum Run {
    Session(fn(&mut Session, &[Bytes]) -> Outcome),
    Database(Start),
    /// One operation on one key.
    Key(Parse),
    /// A multi-key command: its standalone handler, and how transactions and scripts split it by key.
    Keys(Start, Parse, Combine),
    /// EVAL or a variant. Its key is known only when it runs.
    Script,
}

type Start = fn(Arc<Database>, Vec<Bytes>) -> BoxFuture<'static, Outcome>;

const fn key(name: &'static str, arity: isize, access: Access, parse: Parse) -> Command {
    Command::new(name, arity, access, ONE_KEY, Run::Key(parse))
}

const fn split(mut command: Command, combine: Combine, parse: Parse) -> Command {
    if let Run::Database(start) = command.run {
        command.run = Run::Keys(start, parse, combine);
    }
    command
}

const fn of_sets(command: Command, algebra: Algebra) -> Command {
    split(command, Combine::Sets(algebra), |_| Ok(sets::members()))
}

/// The commands that a script calls are checked for write access.
const fn script(name: &'static str) -> Command {
    Command::new(name, -3, Read, NO_KEY, Run::Script).checked_by(|_, args| eval::split(args).map(drop))
}

const fn session(name: &'static str, arity: isize, run: fn(&mut Session, &[Bytes]) -> Outcome) -> Command {
    Command::new(name, arity, Read, NO_KEY, Run::Session(run))
}

const NO_KEY: (i8, usize) = (0, 0);
const ONE_KEY: (i8, usize) = (1, 1);
const TWO_KEYS: (i8, usize) = (2, 1);
const KEYS: (i8, usize) = (-1, 1);
const PAIRS: (i8, usize) = (-1, 2);

macro_rules! data {
    ($name:literal, $arity:literal, $access:ident, $keys:ident, $run:path) => {{
        let start: Start = |database, args| async move { $run(&database, &args).await }.boxed();
        Command::new($name, $arity, $access, $keys, Run::Database(start))
    }};
}

/// A `data!` command with options or values needs `checked_by`.
pub(super) static COMMANDS: &[Command] = &[
    key("get", 2, Read, |_| Ok(Operation::Get.into())).returns_value(),
    key("set", -3, Write, strings::set)
        .returns_value_if(|args| args.iter().skip(2).any(|option| option.eq_ignore_ascii_case(b"get"))),
    key("setex", 4, Write, |args| strings::set_expiring(args, Unit::Seconds)),
    key("psetex", 4, Write, |args| strings::set_expiring(args, Unit::Milliseconds)),
    key("getset", 3, Write, |args| strings::set_with(args, "GET")).returns_value(),
    key("getdel", 2, Write, |_| Ok(Operation::TAKE.into())).returns_value(),
    key("setnx", 3, Write, |args| strings::set_with(args, "NX")),
    key("incr", 2, Write, |args| strings::increment(args, 1)),
    key("incrby", 3, Write, |args| strings::increment(args, 1)),
    key("decr", 2, Write, |args| strings::increment(args, -1)),
    key("decrby", 3, Write, |args| strings::increment(args, -1)),
    key("incrbyfloat", 3, Write, |args| strings::with_value(args, Operation::IncrementFloat)),
    key("append", 3, Write, |args| strings::with_value(args, Operation::Append)),
    key("setrange", 4, Write, strings::set_range),
    key("getrange", 4, Read, strings::range).returns_value(),
    key("substr", 4, Read, strings::range).returns_value(),
    key("strlen", 2, Read, |_| Ok(Operation::Length.into())),
    split(data!("mget", -2, Read, KEYS, strings::get_many), Combine::Array, |_| {
        Ok(Call { operation: Operation::Get, format: Format::StringOrNil })
    })
    .returns_value(),
    split(data!("mset", -3, Write, PAIRS, strings::set_many), Combine::Last, strings::set),
    data!("dynamo.get", 2, Read, ONE_KEY, strings::get_siblings).returns_value(),
    data!("dynamo.set", -4, Write, ONE_KEY, strings::set_with_context).checked_by(check::set_with_context),
    key("sadd", -3, Write, |args| Ok(with_names(args, Operation::AddMembers).into())),
    key("srem", -3, Write, |args| Ok(with_names(args, Operation::RemoveMembers).into())),
    key("spop", -2, Write, sets::pop).returns_value(),
    key("smembers", 2, Read, |_| Ok(sets::members())).returns_value(),
    key("sismember", 3, Read, |args| Ok(View::First.of(with_names(args, Operation::HasMembers)))),
    key("smismember", -3, Read, |args| Ok(View::Array.of(with_names(args, Operation::HasMembers)))),
    key("scard", 2, Read, |_| Ok(Operation::CountMembers.into())),
    key("srandmember", -2, Read, sets::random).returns_value(),
    key("sscan", -3, Read, |args| collections::scan(args, Operation::Members)).returns_value(),
    of_sets(data!("sunion", -2, Read, KEYS, collections::union), Algebra::Union).returns_value(),
    of_sets(data!("sinter", -2, Read, KEYS, collections::intersection), Algebra::Intersection)
        .returns_value(),
    of_sets(data!("sdiff", -2, Read, KEYS, collections::difference), Algebra::Difference).returns_value(),
    of_sets(
        data!("sintercard", -3, Read, NO_KEY, collections::intersection_size),
        Algebra::IntersectionSize(usize::MAX),
    ),
    key("hset", -4, Write, |args| Ok(hashes::set(args, "hset")?.into())),
    key("hmset", -4, Write, |args| Ok(View::Ok.of(hashes::set(args, "hmset")?))),
    key("hsetnx", 4, Write, |args| hashes::with_value(args, Operation::SetFieldIfAbsent)),
    key("hdel", -3, Write, |args| Ok(with_names(args, Operation::RemoveFields).into())),
    key("hincrby", 4, Write, hashes::increment),
    key("hincrbyfloat", 4, Write, |args| hashes::with_value(args, Operation::IncrementFieldFloat)),
    key("hget", 3, Read, |args| Ok(View::First.of(with_names(args, Operation::GetFields)))).returns_value(),
    key("hmget", -3, Read, |args| Ok(View::Array.of(with_names(args, Operation::GetFields)))).returns_value(),
    key("hexists", 3, Read, |args| Ok(View::Exists.of(with_names(args, Operation::GetFields)))),
    key("hstrlen", 3, Read, |args| Ok(View::Length.of(with_names(args, Operation::GetFields)))),
    key("hgetall", 2, Read, |_| Ok(View::Map.of(Operation::Fields))).returns_value(),
    key("hkeys", 2, Read, |_| Ok(View::Array.of(Operation::Fields))).returns_value(),
    key("hvals", 2, Read, |_| Ok(View::Values.of(Operation::Fields))).returns_value(),
    key("hlen", 2, Read, |_| Ok(Operation::CountFields.into())),
    key("hrandfield", -2, Read, hashes::random).returns_value(),
    key("hscan", -3, Read, |args| collections::scan(args, Operation::Fields)).returns_value(),
    split(data!("del", -2, Write, KEYS, keyspace::delete), Combine::Sum, |_| Ok(Operation::Delete.into())),
    split(data!("unlink", -2, Write, KEYS, keyspace::delete), Combine::Sum, |_| Ok(Operation::Delete.into())),
    split(data!("exists", -2, Read, KEYS, keyspace::exists), Combine::Sum, |_| Ok(Operation::Exists.into())),
    split(data!("touch", -2, Read, KEYS, keyspace::exists), Combine::Sum, |_| Ok(Operation::Exists.into())),
    data!("rename", 3, Write, TWO_KEYS, rename::rename).checked_by(rename::check),
    key("type", 2, Read, |_| Ok(Call { operation: Operation::Type, format: Format::Type })),
    data!("scan", -2, Read, NO_KEY, keyspace::scan)
        .checked_by(|_, args| keyspace::parse_scan(args).map(drop)),
    data!("keys", 2, Read, NO_KEY, keyspace::keys)
        .checked_by(|_, args| args.iter().try_for_each(|arg| keyspace::pattern(arg).map(drop))),
    data!("dbsize", 1, Read, NO_KEY, size::size),
    data!("flushdb", -1, Write, NO_KEY, flush::flush)
        .checked_by(|database, args| flush::check_flush(slice::from_ref(database), args)),
    data!("flushall", -1, Write, NO_KEY, flush::flush_all)
        .checked_by(|database, args| flush::check_flush(&flush::all_databases(database), args)),
    key("getex", -2, Write, expiry::get_expiring).returns_value(),
    key("expire", -3, Write, |args| expiry::expire(args, Unit::Seconds)),
    key("pexpire", -3, Write, |args| expiry::expire(args, Unit::Milliseconds)),
    key("expireat", -3, Write, |args| expiry::expire(args, Unit::UnixSeconds)),
    key("pexpireat", -3, Write, |args| expiry::expire(args, Unit::UnixMilliseconds)),
    key("persist", 2, Write, |_| Ok(expiry::PERSIST.into())),
    key("ttl", 2, Read, |_| Ok(expiry::ttl(Unit::Seconds))),
    key("pttl", 2, Read, |_| Ok(expiry::ttl(Unit::Milliseconds))),
    key("expiretime", 2, Read, |_| Ok(expiry::ttl(Unit::UnixSeconds))),
    key("pexpiretime", 2, Read, |_| Ok(expiry::ttl(Unit::UnixMilliseconds))),
    script("eval"),
    script("evalsha"),
    script("eval_ro"),
    script("evalsha_ro"),
    data!("script", -2, Read, NO_KEY, scripts::script),
    data!("watch", -2, Read, KEYS, watch::watch),
    session("multi", 1, |session, _| session.multi()),
    session("exec", 1, |_, _| Err(Error::new("EXEC without MULTI"))),
    session("discard", 1, |session, _| session.discard()),
    session("unwatch", 1, |session, _| Ok(session.unwatch())),
    session("hello", -1, Session::hello).checked_by(check::changes_caller),
    session("auth", -2, Session::auth).checked_by(check::changes_caller),
    session("select", 2, Session::select),
    session("client", -2, Session::client),
    session("reset", 1, |session, _| Ok(session.reset())),
    session("quit", -1, |session, _| Ok(session.quit())),
    session("ping", -1, |_, args| server::ping(args)),
    session("echo", 2, |_, args| server::ping(args)),
    session("time", 1, |_, _| Ok(server::time())),
    session("info", -1, |session, args| Ok(info::info(&session.database, args))),
    session("slowlog", -2, |session, args| diagnostics::slow_log(&session.database, args)),
    data!("memory", -2, Read, NO_KEY, diagnostics::memory),
    data!("sentinel", -2, Read, NO_KEY, sentinel::sentinel),
    session("role", 1, |_, _| Ok(server::role())),
    session("config", -2, |session, args| server::config(&session.database.backend, args)),
    session("command", -1, |_, args| server::command(COMMANDS, args)),
];

/// Unsupported Redis commands, with the reason and an alternative.
const REFUSED: &[(&str, &str)] = &[
    (
        "MSETNX RENAMENX COPY MOVE SWAPDB BITOP",
        "commands are atomic on one key only; use one command for each key",
    ),
    ("SMOVE", "commands are atomic on one key only; use SADD, then SREM"),
    (
        "SUNIONSTORE SINTERSTORE SDIFFSTORE",
        "commands are atomic on one key only; read the result with SUNION, SINTER or SDIFF, and write it with SADD",
    ),
    ("FCALL FCALL_RO FUNCTION", "there are no stored functions; use EVAL"),
    ("SETBIT BITFIELD", "there are no bit operations; use SETRANGE or a script"),
    (
        "LPUSH RPUSH LPOP RPOP BLPOP BRPOP LRANGE LLEN LINDEX LSET LREM LTRIM LMOVE ZADD ZREM ZRANGE ZRANGEBYSCORE \
         ZSCORE ZCARD ZRANK ZINCRBY ZPOPMIN ZSCAN XADD XREAD XRANGE PFADD PFCOUNT GEOADD",
        "the data types are string, set and hash; use one of those, or store JSON in a string",
    ),
    (
        "SUBSCRIBE PSUBSCRIBE PUBLISH MONITOR",
        "there is no pub/sub; to watch a key, use an HTTP GET with ?wait",
    ),
    ("CLUSTER READONLY READWRITE", "any node serves any key; use your client's standalone or Sentinel mode"),
    (
        "WAIT WAITAOF SAVE BGSAVE BGREWRITEAOF REPLICAOF SLAVEOF SHUTDOWN ACL",
        "acknowledged writes are already on W replicas; manage the cluster with dynamo-ctl",
    ),
];

/// The name of a command that is refused with a reason.
pub(super) fn known_name(name: &[u8]) -> Option<&'static str> {
    REFUSED
        .iter()
        .flat_map(|(names, _)| names.split(' '))
        .find(|known| known.as_bytes().eq_ignore_ascii_case(name))
}

/// Looks up a command and checks its arity.
pub(super) fn find(name: &[u8], arguments: usize) -> Result<&'static Command, Error> {
    let Some(command) = COMMANDS.iter().find(|command| command.name.as_bytes().eq_ignore_ascii_case(name))
    else {
        let name = keyword(name);
        return Err(match REFUSED.iter().find(|(names, _)| names.split(' ').any(|known| known == name)) {
            Some((_, why)) => Error::unsupported(format_args!("{name} is not supported: {why}")),
            None => Error::unsupported(format_args!(
                "unknown command '{name}'; COMMAND LIST shows the supported commands"
            )),
        });
    };
    let least = command.arity.unsigned_abs() - 1;
    let fits = arguments == least
        || (command.arity < 0 && arguments > least && arguments.is_multiple_of(command.step.max(1)));
    if fits { Ok(command) } else { Err(Error::arity(command.name)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tools_know_every_command() {
        let mut served: Vec<_> = COMMANDS.iter().map(|command| command.name).collect();
        served.sort_unstable();
        assert_eq!(served, dynamo_types::redis::commands().collect::<Vec<_>>());
    }
}
