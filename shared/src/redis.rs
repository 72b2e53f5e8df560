//! What the Redis port serves, for the tools that move data to and from it.

use crate::id::Name;

/// The number of databases unless `gateway.databases` is set. It is the same as in Redis.
pub const DEFAULT_DATABASES: usize = 16;

/// The entry of [`NodeReport::services`](crate::wire::node::NodeReport::services) that lists the buckets of the databases.
pub const DATABASES_SERVICE: &str = "gateway.databases";

const DEFAULT_LIST: &str = "the default";

/// The supported commands. A test of the node compares them with its command table.
const COMMANDS: &str = "append auth client command config dbsize decr decrby del discard dynamo.get dynamo.set echo eval eval_ro \
    evalsha evalsha_ro exec exists expire expireat expiretime flushall flushdb get getdel getex getrange \
    getset hdel hello hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset \
    hsetnx hstrlen hvals incr incrby incrbyfloat info keys memory mget mset multi persist pexpire pexpireat \
    pexpiretime ping psetex pttl quit rename reset role sadd scan scard script sdiff select sentinel set \
    setex setnx setrange sinter sintercard sismember slowlog smembers smismember spop srandmember srem sscan \
    strlen substr sunion time touch ttl type unlink unwatch watch";

/// The supported commands, in lower case.
pub fn commands() -> impl Iterator<Item = &'static str> {
    COMMANDS.split(' ')
}

/// The bucket that a database has by default. Its first write creates it.
pub fn default_bucket(database: usize) -> Name {
    format!("redis-{database}").parse().expect("a word and a number are a name")
}

/// The bucket of each database, by default.
pub fn default_buckets() -> Vec<Name> {
    (0..DEFAULT_DATABASES).map(default_bucket).collect()
}

/// Formats `gateway.databases` for [`DATABASES_SERVICE`].
pub fn describe_databases(configured: &[Name]) -> String {
    let names: Vec<&str> = configured.iter().map(Name::as_str).collect();
    if names.is_empty() { DEFAULT_LIST.to_owned() } else { names.join(",") }
}

/// The bucket of each database, given the result of [`describe_databases`].
pub fn buckets_of(described: &str) -> Option<Vec<Name>> {
    if described == DEFAULT_LIST {
        return Some(default_buckets());
    }
    described.split(',').map(|name| name.parse().ok()).collect()
}

/// Redis glob matching on bytes: `*`, `?`, `[a-c]`, `[^a]` and `\`. Backtracks only to the last star.
pub fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    let mut star = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            star = Some((rest, text));
            continue;
        }
        let [byte, after @ ..] = text else { return pattern.is_empty() };
        match (match_one(pattern, *byte), star) {
            (Some(rest), _) => {
                pattern = rest;
                text = after;
            }
            (None, Some((rest, [_, later @ ..]))) => {
                pattern = rest;
                text = later;
                star = Some((rest, later));
            }
            (None, _) => return false,
        }
    }
}

/// Matches the pattern's first element against `byte`, and returns the rest of the pattern.
fn match_one(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (mut class, is_negated) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => return Some(rest),
        [b'[', b'^', rest @ ..] => (rest, true),
        [b'[', rest @ ..] => (rest, false),
        [b'\\', plain, rest @ ..] | [plain, rest @ ..] => return (*plain == byte).then_some(rest),
    };
    let mut is_in = false;
    loop {
        let (from, to, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return (is_in != is_negated).then_some(rest),
            [from, b'-', to, rest @ ..] if *from != b'\\' => (from, to, rest),
            [b'\\', plain, rest @ ..] | [plain, rest @ ..] => (plain, plain, rest),
        };
        is_in |= (from.min(to)..=from.max(to)).contains(&&byte);
        class = rest;
    }
}
