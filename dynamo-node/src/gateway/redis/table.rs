//! Every command that is served, and the reason for each that is not.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;

use super::codec::{Error, Outcome, keyword};
use super::database::Database;
use super::expiry::{self, Unit};
use super::session::Session;
use super::{info, keyspace, server, strings};
use crate::gateway::access::Access::{self, Read, Write};
use crate::gateway::memory::Claim;

/// One command, with the numbers that `COMMAND` reports.
pub(super) struct Command {
    pub(super) name: &'static str,
    /// How many words it has with its name; negative: at least so many.
    pub(super) arity: isize,
    pub(super) access: Access,
    /// 0: it has no key; 1: one; -1: every `step`th argument is one.
    pub(super) last_key: i8,
    pub(super) step: usize,
    pub(super) run: Run,
}

impl Command {
    pub(super) fn keys<'a>(&self, arguments: &'a [Bytes]) -> impl ExactSizeIterator<Item = &'a Bytes> {
        arguments.iter().step_by(self.step.max(1)).take(usize::try_from(self.last_key).unwrap_or(usize::MAX))
    }

    pub(super) fn claim(&self, arguments: &[Bytes]) -> Claim {
        let returns_value = match self.name {
            "set" => arguments.iter().skip(2).any(|option| option.eq_ignore_ascii_case(b"get")),
            name => matches!(
                name,
                "get" | "getset" | "getdel" | "getex" | "getrange" | "substr" | "mget" | "dynamo.get"
            ),
        };
        let key = arguments.first().filter(|_| self.keys(arguments).len() == 1).cloned();
        Claim { key, access: self.access, returns_value }
    }
}

/// How a command is answered. Both get the arguments without the name.
pub(super) enum Run {
    Session(fn(&mut Session, &[Bytes]) -> Outcome),
    Database(fn(Arc<Database>, Vec<Bytes>) -> BoxFuture<'static, Outcome>),
}

const fn session(name: &'static str, arity: isize, run: fn(&mut Session, &[Bytes]) -> Outcome) -> Command {
    Command { name, arity, access: Read, last_key: 0, step: 0, run: Run::Session(run) }
}

const NO_KEY: (i8, usize) = (0, 0);
const ONE_KEY: (i8, usize) = (1, 1);
const KEYS: (i8, usize) = (-1, 1);
const PAIRS: (i8, usize) = (-1, 2);

macro_rules! data {
    ($name:literal, $arity:literal, $access:ident, $keys:ident, $run:path $(, $more:expr)*) => {
        Command {
            name: $name,
            arity: $arity,
            access: $access,
            last_key: $keys.0,
            step: $keys.1,
            run: Run::Database(|database, words| async move { $run(&database, &words $(, $more)*).await }.boxed()),
        }
    };
}

/// A command with options or values also needs a line in `check`.
pub(super) static COMMANDS: &[Command] = &[
    data!("get", 2, Read, ONE_KEY, strings::get),
    data!("set", -3, Write, ONE_KEY, strings::set),
    data!("setex", 4, Write, ONE_KEY, strings::set_expiring, Unit::Seconds),
    data!("psetex", 4, Write, ONE_KEY, strings::set_expiring, Unit::Milliseconds),
    data!("getset", 3, Write, ONE_KEY, strings::get_set),
    data!("getdel", 2, Write, ONE_KEY, strings::get_delete),
    data!("getrange", 4, Read, ONE_KEY, strings::range),
    data!("substr", 4, Read, ONE_KEY, strings::range),
    data!("strlen", 2, Read, ONE_KEY, strings::length),
    data!("mget", -2, Read, KEYS, strings::get_many),
    data!("mset", -3, Write, PAIRS, strings::set_many),
    data!("dynamo.get", 2, Read, ONE_KEY, strings::get_siblings),
    data!("dynamo.set", -4, Write, ONE_KEY, strings::set_with_context),
    data!("del", -2, Write, KEYS, keyspace::delete),
    data!("unlink", -2, Write, KEYS, keyspace::delete),
    data!("exists", -2, Read, KEYS, keyspace::exists),
    data!("touch", -2, Read, KEYS, keyspace::exists),
    data!("type", 2, Read, ONE_KEY, keyspace::kind),
    data!("scan", -2, Read, NO_KEY, keyspace::scan),
    data!("keys", 2, Read, NO_KEY, keyspace::keys),
    data!("dbsize", 1, Read, NO_KEY, keyspace::size),
    data!("flushdb", -1, Write, NO_KEY, keyspace::flush),
    data!("flushall", -1, Write, NO_KEY, keyspace::flush_all),
    data!("getex", -2, Write, ONE_KEY, expiry::get_expiring),
    data!("expire", -3, Write, ONE_KEY, expiry::expire, Unit::Seconds),
    data!("pexpire", -3, Write, ONE_KEY, expiry::expire, Unit::Milliseconds),
    data!("expireat", -3, Write, ONE_KEY, expiry::expire, Unit::UnixSeconds),
    data!("pexpireat", -3, Write, ONE_KEY, expiry::expire, Unit::UnixMilliseconds),
    data!("persist", 2, Write, ONE_KEY, expiry::persist),
    data!("ttl", 2, Read, ONE_KEY, expiry::tell, Unit::Seconds),
    data!("pttl", 2, Read, ONE_KEY, expiry::tell, Unit::Milliseconds),
    data!("expiretime", 2, Read, ONE_KEY, expiry::tell, Unit::UnixSeconds),
    data!("pexpiretime", 2, Read, ONE_KEY, expiry::tell, Unit::UnixMilliseconds),
    session("multi", 1, |session, _| session.multi()),
    session("exec", 1, |session, _| session.exec()),
    session("discard", 1, |session, _| session.discard()),
    session("unwatch", 1, |session, _| Ok(session.unwatch())),
    session("hello", -1, Session::hello),
    session("auth", -2, Session::auth),
    session("select", 2, Session::select),
    session("client", -2, Session::client),
    session("reset", 1, |session, _| Ok(session.reset())),
    session("quit", -1, |session, _| Ok(session.quit())),
    session("ping", -1, |_, words| server::ping(words)),
    session("echo", 2, |_, words| server::ping(words)),
    session("time", 1, |_, _| Ok(server::time())),
    session("info", -1, |session, words| Ok(info::info(&session.database.backend, words))),
    session("role", 1, |_, _| Ok(server::role())),
    session("config", -2, |session, words| server::config(&session.database.backend.config, words)),
    session("command", -1, |_, words| server::command(COMMANDS, words)),
];

pub(super) const NO_CONDITIONS: &str = "both sides of a network partition accept writes, so two clients could both succeed; keep locks in a \
 consensus store, or write with DYNAMO.SET and merge";

/// Commands of Redis that are not served, with why and what to do instead.
const REFUSED: &[(&str, &str)] = &[
    ("SETNX MSETNX RENAMENX", NO_CONDITIONS),
    (
        "WATCH",
        "an always-writable store cannot make EXEC conditional, so the next EXEC fails unless UNWATCH comes first; read with DYNAMO.GET, and write with DYNAMO.SET",
    ),
    (
        "EVAL EVALSHA EVAL_RO EVALSHA_RO SCRIPT FCALL FCALL_RO FUNCTION",
        "an always-writable store cannot run a script atomically; read with DYNAMO.GET, compute in the client, and write with DYNAMO.SET",
    ),
    (
        "INCR INCRBY INCRBYFLOAT DECR DECRBY",
        "concurrent increments would be lost; give each writer its own key and sum them",
    ),
    (
        "APPEND SETRANGE SETBIT BITFIELD BITOP RENAME COPY MOVE SWAPDB",
        "it could lose a concurrent write; read with DYNAMO.GET, and write with DYNAMO.SET",
    ),
    (
        "HSET HSETNX HMSET HGET HMGET HGETALL HDEL HEXISTS HINCRBY HINCRBYFLOAT HKEYS HVALS HLEN HSCAN SADD SREM SMEMBERS SISMEMBER SCARD SPOP \
         SSCAN SUNION SINTER SDIFF LPUSH RPUSH LPOP RPOP BLPOP BRPOP LRANGE LLEN LINDEX LSET LREM LTRIM LMOVE ZADD ZREM ZRANGE ZRANGEBYSCORE \
         ZSCORE ZCARD ZRANK ZINCRBY ZPOPMIN ZSCAN XADD XREAD XRANGE PFADD PFCOUNT GEOADD",
        "the only data type is string; store the collection as JSON, and merge it with DYNAMO.GET and \
         DYNAMO.SET",
    ),
    (
        "SUBSCRIBE PSUBSCRIBE PUBLISH MONITOR",
        "there is no pub/sub; to watch a key, use an HTTP GET with ?wait",
    ),
    ("CLUSTER READONLY READWRITE SENTINEL", "any node serves any key; use your client's standalone mode"),
    (
        "WAIT WAITAOF SAVE BGSAVE BGREWRITEAOF REPLICAOF SLAVEOF SHUTDOWN ACL",
        "acknowledged writes are already on W replicas; manage the cluster with dynamo-ctl",
    ),
];

/// The command of that name, if it takes so many arguments.
pub(super) fn find(name: &[u8], arguments: usize) -> Result<&'static Command, Error> {
    let Some(command) = COMMANDS.iter().find(|command| command.name.as_bytes().eq_ignore_ascii_case(name))
    else {
        let name = keyword(name);
        return Err(match REFUSED.iter().find(|(names, _)| names.split(' ').any(|known| known == name)) {
            Some((_, why)) => Error::new(format_args!("{name} is not supported: {why}")),
            None => Error::new(format_args!(
                "unknown command '{name}'; COMMAND LIST shows the supported commands"
            )),
        });
    };
    let least = command.arity.unsigned_abs() - 1;
    let fits = arguments == least
        || (command.arity < 0 && arguments > least && arguments.is_multiple_of(command.step.max(1)));
    if fits {
        Ok(command)
    } else {
        Err(Error::new(format_args!("wrong number of arguments for '{}' command", command.name)))
    }
}
