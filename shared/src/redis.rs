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
