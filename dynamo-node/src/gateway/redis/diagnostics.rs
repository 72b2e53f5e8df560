//! `CLIENT LIST`, `SLOWLOG` and `MEMORY USAGE`. The first two describe this node only.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use dynamo_types::wire::observed::clients::Port;
use dynamo_types::wire::observed::slowlog::{SlowLogQuery, SlowRequest};
use dynamo_types::wire::types::Collection;

use super::codec::{Error, OK, Outcome, Prefix, Reply, integer, keyword};
use super::database::{Database, parse_key};
use crate::gateway::access::Access;
use crate::gateway::backend::{Backend, Found, now_ms};
use crate::observe::clients::{RedisSession, Tally};

/// `CLIENT LIST` shortens names to this, which bounds its reply.
const LISTED_NAME_BYTES_MAX: usize = 256;

/// Libraries fail if a numeric field is missing. Those about the internal buffers of Redis are zero.
fn client_line(backend: &Backend, tally: &Tally, name_bytes_max: usize) -> String {
    let RedisSession { id, name, database, is_resp3, command } = &tally.redis;
    let name = name.as_deref().unwrap_or_default();
    let name = String::from_utf8_lossy(name.get(..name_bytes_max).unwrap_or(name));
    let [age, idle] = [tally.opened_ms, tally.active_ms].map(|ms| now_ms().saturating_sub(ms) / 1_000);
    let user = tally.id.credential.name().map_or("default", |name| name.as_str());
    let from = tally.from;
    let resp = 2 + u8::from(*is_resp3);
    let command = command.map_or_else(|| "NULL".to_owned(), str::to_lowercase);
    let local = backend.config.redis_listen.map_or_default(|address| address.to_string());
    format!(
        "id={id} addr={from} laddr={local} name={name} age={age} idle={idle} flags=N db={database} sub=0 psub=0 ssub=0 multi=-1 qbuf=0 qbuf-free=0 \
         argv-mem=0 multi-mem=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd={command} user={user} redir=-1 resp={resp}\n"
    )
}

pub(super) fn client_info(database: &Database) -> Reply {
    let mut tally = database.caller.meter.tally();
    tally.redis.command = Some("client|info");
    tally.active_ms = now_ms();
    Reply::text(client_line(&database.backend, &tally, usize::MAX))
}

/// A token that is restricted to some buckets sees only its own connections.
pub(super) fn client_list(database: &Database, args: &[Bytes]) -> Outcome {
    let ids: Vec<i64> = match (args.first().map(|arg| keyword(arg)).as_deref(), args) {
        (None, _) => Vec::new(),
        (Some("TYPE"), [_, kind]) => match keyword(kind).as_str() {
            "NORMAL" => Vec::new(),
            "MASTER" | "REPLICA" | "SLAVE" | "PUBSUB" => return Ok(Reply::text("")),
            kind => return Err(Error::new(format_args!("Unknown client type '{kind}'"))),
        },
        (Some("ID"), [_, ids @ ..]) if (1..=1024).contains(&ids.len()) => {
            ids.iter().map(|id| integer(id)).collect::<Result<_, _>>()?
        }
        _ => return Err(Error::syntax()),
    };
    let Database { backend, caller, .. } = database;
    let can_access_all = caller.can_access_all(&backend.metadata()?.state);
    caller.meter.tally().redis.command = Some("client|list");
    let own = caller.meter.tally().id.credential.clone();
    let mut text = String::new();
    backend.clients().collect(|tally| {
        let is_wanted = ids.is_empty() || ids.contains(&tally.redis.id.cast_signed());
        if tally.id.port == Port::Redis && is_wanted && (can_access_all || tally.id.credential == own) {
            text.push_str(&client_line(backend, tally, LISTED_NAME_BYTES_MAX));
        }
    });
    Ok(Reply::text(text))
}

/// Shows the requests of all protocols, in the buckets that the caller may read.
pub(super) fn slow_log(database: &Database, args: &[Bytes]) -> Outcome {
    let (subcommand, rest) = args.split_first().ok_or_else(Error::syntax)?;
    let Database { backend, caller, .. } = database;
    let metadata = backend.metadata()?;
    let mut query = SlowLogQuery::default();
    query.after = backend.stats.slow_log_reset.load(Relaxed);
    let page = backend.clients().slow_log.page(&query);
    let can_access_all = caller.can_access_all(&metadata.state);
    let entries = page.entries.into_iter().rev().filter(|entry| {
        can_access_all
            || entry.bucket.as_ref().is_some_and(|bucket| caller.can_access(&metadata.state, bucket))
    });
    match (keyword(subcommand).as_str(), rest) {
        ("LEN", []) => Ok(Reply::number(entries.count())),
        ("GET", [] | [_]) => {
            let count = match rest.first().map_or(Ok(10), |count| integer(count))? {
                ..-1 => return Err(Error::new("count should be greater than or equal to -1")),
                count => usize::try_from(count).unwrap_or(usize::MAX),
            };
            Ok(Reply::Array(entries.take(count).map(slow_entry).collect()))
        }
        // An application cannot erase what `dynamo-ctl slowlog` shows.
        ("RESET", []) if can_access_all => {
            database.authorise(Access::Write)?;
            backend.stats.slow_log_reset.store(page.cursor, Relaxed);
            Ok(OK)
        }
        ("RESET", []) => Err(Prefix::NoPerm.error("SLOWLOG RESET requires a token for all buckets")),
        _ => Err(Error::new("use SLOWLOG GET [count], SLOWLOG LEN or SLOWLOG RESET")),
    }
}

fn slow_entry(entry: SlowRequest) -> Reply {
    let command = match entry.operation.as_str() {
        "put" => "SET".to_owned(),
        "delete" => "DEL".to_owned(),
        other => other.to_uppercase(),
    };
    let address = entry.client.address.map(|address| SocketAddr::new(address, 0).to_string());
    Reply::Array(vec![
        Reply::number(entry.id),
        Reply::number(entry.at_ms / 1_000),
        Reply::number(entry.total_us),
        Reply::Array([Reply::text(command)].into_iter().chain(entry.key.map(Reply::Bulk)).collect()),
        Reply::text(address.unwrap_or_default()),
        Reply::text(entry.client.credential.to_string()),
    ])
}

/// The length of the key and of all its siblings, or of the entries of its collection.
pub(super) async fn memory(database: &Database, args: &[Bytes]) -> Outcome {
    let Some((_, rest)) = args.split_first().filter(|(subcommand, _)| keyword(subcommand) == "USAGE") else {
        return Err(Error::new("only MEMORY USAGE is supported; see INFO memory"));
    };
    match rest {
        [_] => {}
        [_, option, count] if keyword(option) == "SAMPLES" => _ = integer(count)?,
        _ => return Err(Error::syntax()),
    }
    let key = parse_key(rest)?;
    let got = database.fetch(&key).await?.filter(|got| !matches!(Found::of(got), Found::Nothing));
    Ok(got.map_or(Reply::Null, |got| {
        let collection = got.siblings.iter().find_map(Collection::of);
        let bytes = collection.map_or_else(|| got.value_bytes(), |collection| collection.bytes());
        Reply::number(key.as_bytes().len() + bytes)
    }))
}
