//! What the source says about itself in `INFO`: its role, databases, memory, clock and commands.

use std::collections::BTreeMap;

use super::DEADLINE_TOLERANCE_MS;
use super::source::{Connection, failure};
use super::target::Target;
use crate::command::import::tally::UnsupportedCommand;
use crate::prelude::*;

/// Commands that operators, replicas, monitoring and imports send, rather than applications.
const ADMINISTRATIVE: &str = "acl bgrewriteaof bgsave cluster debug failover hpttl lastsave latency lolwut module monitor \
    psync replconf replicaof save shutdown slaveof sync";

/// More than the replies in flight take.
const HEADROOM_BYTES: u64 = 32 << 20;

/// How to learn when a key expires.
#[derive(Debug, Clone, Copy)]
pub(super) enum Clock {
    /// PEXPIRETIME: the source's clock agrees with the cluster's.
    Absolute,
    /// PTTL, counted from the cluster's time, which is this far ahead of the local one.
    Relative { offset_ms: i64 },
}

/// The `name:value` lines of a reply to `INFO`.
pub(super) struct ServerInfo {
    fields: BTreeMap<String, String>,
    read_ms: u64,
}

impl ServerInfo {
    pub(super) async fn fetch(connection: &mut Connection) -> Result<Self, Problem> {
        Self::query(connection, None).await
    }

    async fn query(connection: &mut Connection, section: Option<&str>) -> Result<Self, Problem> {
        let reply: Vec<u8> =
            redis::cmd("INFO").arg(section).query_async(connection).await.map_err(failure)?;
        Ok(Self::parse(&String::from_utf8_lossy(&reply)))
    }

    fn parse(text: &str) -> Self {
        let fields = text.lines().filter_map(|line| line.split_once(':'));
        let mut fields: BTreeMap<_, _> =
            fields.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        if text.lines().any(|line| line == "# Keyspace") {
            fields.insert("keyspace".to_owned(), String::new());
        }
        Self { fields, read_ms: now_ms() }
    }

    fn is(&self, name: &str, value: &str) -> bool {
        self.fields.get(name).is_some_and(|found| found == value)
    }

    /// A number in a field such as `db0:keys=1,expires=0`.
    fn number(&self, field: &str, name: &str) -> u64 {
        let mut pairs = self.fields.get(field).into_iter().flat_map(|value| value.split(','));
        pairs.find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')?.parse().ok()).unwrap_or(0)
    }

    /// Refuses a source that has only a part of the data, or stale data.
    pub(super) fn check(&self) -> Result<(), Problem> {
        let Some((what, hint)) = self.defect() else { return Ok(()) };
        Err(Problem::new(Exit::Refused, "redis-source", format!("the source {what}; nothing was changed"))
            .with_hint(hint))
    }

    /// What makes the source unsuitable, and a hint.
    pub(super) fn defect(&self) -> Option<(&'static str, &'static str)> {
        let has_mode = |mode| self.is("redis_mode", mode) || self.is("server_mode", mode);
        let defect = if has_mode("cluster") || self.is("cluster_enabled", "1") {
            (
                "is a Redis Cluster node, which has only a part of the keys",
                "merge the shards into a standalone server with `redis-cli --cluster` tools or RedisShake, and import that",
            )
        } else if has_mode("sentinel") {
            (
                "is a Sentinel, which has no keys",
                "use the address that SENTINEL GET-MASTER-ADDR-BY-NAME returns",
            )
        } else if self.is("loading", "1") {
            ("is still loading its data", "try again when it has finished")
        } else if self.is("master_link_status", "down") {
            ("is a replica that has lost its primary", "import from the primary")
        } else if !self.fields.contains_key("keyspace") {
            ("does not list its databases in INFO", "connect to the server itself, not to a proxy")
        } else {
            return None;
        };
        Some(defect)
    }

    /// `None` for a Dynamo cluster: its keys and cursors outlive a node, and a load balancer may choose any.
    pub(super) fn run_id(&self) -> Option<&str> {
        if self.is("server_name", "dynamo") {
            return None;
        }
        self.fields.get("run_id").map(String::as_str)
    }

    fn integer(&self, field: &str) -> u64 {
        self.fields.get(field).and_then(|value| value.parse().ok()).unwrap_or(0)
    }

    pub(super) fn evicted_keys(&self) -> u64 {
        self.integer("evicted_keys")
    }

    /// `None` if the source neither evicts nor has done so.
    pub(super) fn eviction_policy(&self) -> Option<&str> {
        let policy = self.fields.get("maxmemory_policy")?;
        (self.evicted_keys() > 0 || (self.integer("maxmemory") > 0 && policy != "noeviction"))
            .then_some(policy)
    }

    /// Whether the replies to an import could take the source to its memory limit.
    pub(super) fn is_nearly_full(&self) -> bool {
        (1..self.integer("used_memory").saturating_add(HEADROOM_BYTES)).contains(&self.integer("maxmemory"))
    }

    /// Whether the database has keys without a TTL.
    pub(super) fn has_lasting_keys(&self, database: usize) -> bool {
        let field = format!("db{database}");
        self.number(&field, "keys") > self.number(&field, "expires")
    }

    /// The databases that have keys.
    pub(super) fn databases(&self) -> impl Iterator<Item = usize> {
        let numbers = self.fields.keys().filter_map(|name| name.strip_prefix("db")?.parse().ok());
        numbers.filter(|number| self.number(&format!("db{number}"), "keys") > 0)
    }

    pub(super) fn keys(&self, targets: &[Target]) -> u64 {
        targets
            .iter()
            .map(|target| self.number(&format!("db{}", target.database), "keys"))
            .fold(0, u64::saturating_add)
    }

    /// Whether a hash of the database has fields with their own TTL, as Redis 7.4 and Valkey 9 allow.
    pub(super) fn has_field_ttls(&self, database: usize) -> bool {
        ["subexpiry", "keys_with_volatile_items"]
            .iter()
            .any(|name| self.number(&format!("db{database}"), name) > 0)
    }

    /// `offset_ms` is how far the cluster's clock is ahead of the local one.
    pub(super) async fn clock(
        &self,
        connection: &mut Connection,
        offset_ms: i64,
        output: &mut Output,
    ) -> Clock {
        let source_us = self.fields.get("server_time_usec").and_then(|time| time.parse::<u64>().ok());
        let skew_ms = source_us
            .map(|source_us| (source_us / 1000).abs_diff(self.read_ms.saturating_add_signed(offset_ms)));
        match skew_ms {
            Some(skew_ms) if skew_ms > DEADLINE_TOLERANCE_MS => output.note(&format!(
                "the clocks of the source and the cluster differ by {}; keys keep their remaining TTL instead of their deadline",
                format_duration(skew_ms)
            )),
            // It is new in Redis 7.
            Some(_) if redis::cmd("PEXPIRETIME").arg("").exec_async(connection).await.is_ok() => return Clock::Absolute,
            _ => {}
        }
        Clock::Relative { offset_ms }
    }

    fn unsupported_commands(&self) -> Vec<UnsupportedCommand> {
        let mut calls = BTreeMap::<&str, u64>::new();
        for field in self.fields.keys() {
            let Some(name) = field.strip_prefix("cmdstat_").and_then(|name| name.split('|').next()) else {
                continue;
            };
            if !dynamo_types::redis::commands().chain(ADMINISTRATIVE.split(' ')).any(|known| known == name) {
                let total = calls.entry(name).or_default();
                *total = total.saturating_add(self.number(field, "calls"));
            }
        }
        let called = calls.into_iter().filter(|(_, calls)| *calls > 0);
        called.map(|(name, calls)| UnsupportedCommand { name: name.to_uppercase(), calls }).collect()
    }
}

/// The commands that the source has served, and that the Redis port would reject.
pub(super) async fn unsupported_commands(
    connection: &mut Connection,
    output: &mut Output,
) -> Vec<UnsupportedCommand> {
    // The list is never empty, since it has the earlier INFO.
    let Some(info) =
        ServerInfo::query(connection, Some("commandstats")).await.ok().filter(|info| !info.fields.is_empty())
    else {
        output.note("the source has no command statistics, so its commands were not checked");
        return Vec::new();
    };
    info.unsupported_commands()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(66), ..ProptestConfig::default() })]

        #[test]
        fn finds_every_database_among_other_lines(
            databases in prop::collection::btree_map(0..1000_usize, 0..3_u64, 0..20),
            noise in prop::collection::vec("(db|cmdstat_|# )?[a-z|]{1,8}:?[ -~]{0,20}", 0..20),
        ) {
            let listed = databases.iter().map(|(number, keys)| format!("db{number}:keys={keys},expires=7"));
            let info = ServerInfo::parse(&noise.into_iter().chain(listed).collect::<Vec<_>>().join("\r\n"));
            let mut found: Vec<_> = info.databases().collect();
            found.sort_unstable();
            prop_assert_eq!(found, databases.into_iter().filter(|(_, keys)| *keys > 0).map(|(number, _)| number).collect::<Vec<_>>());
            prop_assert!(info.unsupported_commands().iter().all(|command| command.calls > 0));
        }
    }

    #[test]
    fn only_commands_of_applications_are_unsupported() {
        let info = ServerInfo::parse(
            "cmdstat_get:calls=9\r\ncmdstat_psync:calls=1\r\ncmdstat_client|setname:calls=2\r\ncmdstat_zadd:calls=0,rejected_calls=4\r\n\
             cmdstat_hpttl:calls=5\r\ncmdstat_xinfo|stream:calls=3\r\ncmdstat_xinfo|groups:calls=4,usec=1",
        );
        assert_eq!(info.unsupported_commands(), [UnsupportedCommand { name: "XINFO".to_owned(), calls: 7 }]);
    }

    #[test]
    fn another_node_of_a_dynamo_cluster_is_not_a_restarted_source() {
        assert_eq!(ServerInfo::parse("run_id:a").run_id(), Some("a"));
        assert_eq!(ServerInfo::parse("run_id:a\r\nserver_name:dynamo").run_id(), None);
    }

    #[test]
    fn a_source_without_all_current_keys_is_refused() {
        assert!(ServerInfo::parse("master_link_status:up\r\n# Keyspace\r\n").check().is_ok());
        for state in ["cluster_enabled:1", "redis_mode:sentinel", "loading:1", "master_link_status:down"] {
            assert!(ServerInfo::parse(&format!("{state}\r\n# Keyspace\r\n")).check().is_err(), "{state}");
        }
        assert!(ServerInfo::parse("redis_version:7.0.0").check().is_err());
    }
}
