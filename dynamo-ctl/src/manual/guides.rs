//! The pages of `shared/docs` that are also man pages, in section 7.

use dynamo_cli::{Page, prose};

/// The source of `dynamo-first-cluster(7)`.
pub const FIRST_CLUSTER: &str = include_str!("../../../shared/docs/guides/first-cluster.md");
/// The source of `dynamo-types(7)`.
pub const TYPES: &str = include_str!("../../../shared/docs/reference/types.md");
/// The source of `dynamo-operations(7)`.
pub const OPERATIONS: &str = include_str!("../../../shared/docs/guides/operations.md");
/// The source of `dynamo-sites(7)`.
pub const SITES: &str = include_str!("../../../shared/docs/guides/sites.md");
/// The source of `dynamo-backup(7)`.
pub const BACKUP: &str = include_str!("../../../shared/docs/guides/backup.md");
/// The source of `dynamo-authority(7)`.
pub const AUTHORITY: &str = include_str!("../../../shared/docs/guides/certificates.md");
/// Also the source of the tips for unknown commands.
pub(crate) const EQUIVALENTS: &str = include_str!("../../../shared/docs/reference/equivalents.md");

struct Guide {
    name: &'static str,
    summary: &'static str,
    file: &'static str,
    text: &'static str,
    see_also: &'static str,
}

const GUIDES: &[Guide] = &[
    Guide {
        name: "dynamo",
        summary: "a leaderless, eventually consistent key-value store",
        file: "concepts.md",
        text: include_str!("../../../shared/docs/reference/concepts.md"),
        see_also: "`dynamo-ctl`(1), `dynamo-node`(1), `dynamo-top`(1), `dynamo-node.toml`(5)",
    },
    Guide {
        name: "dynamo-first-cluster",
        summary: "set up a cluster on three machines",
        file: "first-cluster.md",
        text: FIRST_CLUSTER,
        see_also: "`dynamo-ctl-cluster-prepare`(1), `dynamo-node-install`(1), `dynamo-ctl-apply`(1)",
    },
    Guide {
        name: "dynamo-buckets",
        summary: "choose a bucket for carts, sessions, counters and unique names",
        file: "buckets.md",
        text: include_str!("../../../shared/docs/guides/buckets.md"),
        see_also: "`dynamo-ctl-bucket-set`(1), `dynamo-types`(7)",
    },
    Guide {
        name: "dynamo-applications",
        summary: "authentication, consistency, outcomes and limits of all interfaces",
        file: "applications.md",
        text: include_str!("../../../shared/docs/reference/applications.md"),
        see_also: "`dynamo-ctl-token`(1), `dynamo-ctl-bucket-set`(1), `dynamo-node.toml`(5)",
    },
    Guide {
        name: "dynamo-http",
        summary: "use Dynamo over HTTP",
        file: "http.md",
        text: include_str!("../../../shared/docs/reference/http.md"),
        see_also: "`dynamo-applications`(7), `dynamo-types`(7)",
    },
    Guide {
        name: "dynamo-redis",
        summary: "use Dynamo over the Redis protocol",
        file: "redis.md",
        text: include_str!("../../../shared/docs/reference/redis.md"),
        see_also: "`dynamo-applications`(7), `dynamo-migration`(7), `dynamo-types`(7)",
    },
    Guide {
        name: "dynamo-rust",
        summary: "use Dynamo from Rust",
        file: "rust.md",
        text: include_str!("../../../shared/docs/reference/rust.md"),
        see_also: "`dynamo-applications`(7), `dynamo-ctl-cert`(1)",
    },
    Guide {
        name: "dynamo-migration",
        summary: "move an application from Redis, and back",
        file: "migration.md",
        text: include_str!("../../../shared/docs/guides/migration.md"),
        see_also: "`dynamo-ctl-import`(1), `dynamo-ctl-export`(1), `dynamo-redis`(7)",
    },
    Guide {
        name: "dynamo-types",
        summary: "counters, sets and maps that merge by themselves",
        file: "types.md",
        text: TYPES,
        see_also: "`dynamo-ctl-counter`(1), `dynamo-ctl-set`(1), `dynamo-ctl-map`(1), `dynamo-ctl-inspect`(1)",
    },
    Guide {
        name: "dynamo-operations",
        summary: "monitor and maintain a cluster",
        file: "operations.md",
        text: OPERATIONS,
        see_also: "`dynamo-ctl-doctor`(1), `dynamo-ctl-metrics`(1), `dynamo-node.toml`(5)",
    },
    Guide {
        name: "dynamo-sites",
        summary: "run one cluster across several data centres",
        file: "sites.md",
        text: SITES,
        see_also: "`dynamo-node-dev`(1), `dynamo-ctl-health`(1), `dynamo-ctl-node-drain`(1)",
    },
    Guide {
        name: "dynamo-troubleshooting",
        summary: "find what causes load, errors, latency and disk usage",
        file: "troubleshooting.md",
        text: include_str!("../../../shared/docs/guides/troubleshooting.md"),
        see_also: "`dynamo-ctl-doctor`(1), `dynamo-ctl-client`(1), `dynamo-ctl-slowlog`(1), `dynamo-top`(1)",
    },
    Guide {
        name: "dynamo-backup",
        summary: "back up and restore a cluster",
        file: "backup.md",
        text: BACKUP,
        see_also: "`dynamo-ctl-backup`(1), `dynamo-ctl-restore`(1), `dynamo-ctl-import`(1)",
    },
    Guide {
        name: "dynamo-upgrade",
        summary: "rolling upgrades and downgrades",
        file: "upgrade.md",
        text: include_str!("../../../shared/docs/guides/upgrade.md"),
        see_also: "`dynamo-ctl-upgrade`(1), `dynamo-ctl-node-drain`(1)",
    },
    Guide {
        name: "dynamo-security",
        summary: "ports, roles, access tokens and what is not protected",
        file: "security.md",
        text: include_str!("../../../shared/docs/reference/security.md"),
        see_also: "`dynamo-ctl-cert`(1), `dynamo-ctl-token`(1), `dynamo-ctl-audit`(1)",
    },
    Guide {
        name: "dynamo-authority",
        summary: "renew and revoke certificates, and rotate the CA",
        file: "certificates.md",
        text: AUTHORITY,
        see_also: "`dynamo-ctl-cert`(1), `dynamo-ctl-doctor`(1)",
    },
    Guide {
        name: "dynamo-membership",
        summary: "add and remove nodes",
        file: "membership.md",
        text: include_str!("../../../shared/docs/guides/membership.md"),
        see_also: "`dynamo-ctl-plan`(1)",
    },
    Guide {
        name: "dynamo-rebalancing",
        summary: "even out the load of the nodes",
        file: "rebalancing.md",
        text: include_str!("../../../shared/docs/guides/rebalancing.md"),
        see_also: "`dynamo-ctl-rebalance`(1)",
    },
    Guide {
        name: "dynamo-conflicts",
        summary: "inspect and merge siblings",
        file: "conflicts.md",
        text: include_str!("../../../shared/docs/guides/conflicts.md"),
        see_also: "`dynamo-ctl-conflict`(1)",
    },
    Guide {
        name: "dynamo-dashboard",
        summary: "read ring load and quorum latency",
        file: "dashboard.md",
        text: include_str!("../../../shared/docs/guides/dashboard.md"),
        see_also: "`dynamo-top`(1)",
    },
    Guide {
        name: "dynamo-scripting",
        summary: "use dynamo-ctl in pipelines and scripts",
        file: "scripting.md",
        text: include_str!("../../../shared/docs/guides/scripting.md"),
        see_also: "`dynamo-ctl`(1)",
    },
    Guide {
        name: "dynamo-containers",
        summary: "run nodes in containers",
        file: "containers.md",
        text: include_str!("../../../shared/docs/guides/containers.md"),
        see_also: "`dynamo-node-run`(1)",
    },
    Guide {
        name: "dynamo-monitoring",
        summary: "metrics, health checks, background work and overload",
        file: "monitoring.md",
        text: include_str!("../../../shared/docs/reference/monitoring.md"),
        see_also: "`dynamo-ctl-metrics`(1)",
    },
    Guide {
        name: "dynamo-sizing",
        summary: "hardware, defaults and limits",
        file: "sizing.md",
        text: include_str!("../../../shared/docs/reference/sizing.md"),
        see_also: "`dynamo-node-check`(1)",
    },
    Guide {
        name: "dynamo-equivalents",
        summary: "commands for users of nodetool and riak-admin",
        file: "equivalents.md",
        text: EQUIVALENTS,
        see_also: "`dynamo-ctl`(1)",
    },
    Guide {
        name: "dynamo-storage",
        summary: "the on-disk format, and recovery from corruption",
        file: "storage.md",
        text: include_str!("../../../shared/docs/internals/storage.md"),
        see_also: "`dynamo-ctl-repair`(1)",
    },
    Guide {
        name: "dynamo-release-notes",
        summary: "what each release requires of you",
        file: "release-notes.md",
        text: include_str!("../../../shared/docs/reference/release-notes.md"),
        see_also: "`dynamo-ctl-upgrade`(1)",
    },
];

pub(super) fn pages() -> impl Iterator<Item = Page> {
    GUIDES.iter().map(|Guide { name, summary, text, see_also, .. }| {
        let body = text.split_once('\n').map_or("", |(_title, body)| body);
        let others =
            GUIDES.iter().filter(|other| other.name != *name && [*name, other.name].contains(&"dynamo"));
        let others = others.map(|other| format!("`{}`(7)", other.name)).collect::<Vec<_>>().join(", ");
        let text = format!("# {name} - {summary}\n## Description\n{body}\n## See also\n{see_also}, {others}");
        prose::linked_page(name, "7", &text, reference)
    })
}

/// Where a reader of man pages finds a linked file of `shared/docs`.
fn reference(file: &str) -> String {
    let file = file.rsplit('/').next().unwrap_or(file);
    match GUIDES.iter().find(|guide| guide.file == file) {
        Some(guide) => format!("`{}`(7)", guide.name),
        None => format!("*{file}* in the source tree"),
    }
}
