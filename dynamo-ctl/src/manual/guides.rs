//! The pages of `shared/docs` that are also man pages, in section 7.

use dynamo_handouts::{Page, prose};

/// The source of `dynamo-first-cluster(7)`.
pub const FIRST_CLUSTER: &str = include_str!("../../../shared/docs/first-cluster.md");
/// The source of `dynamo-types(7)`.
pub const TYPES: &str = include_str!("../../../shared/docs/types.md");
/// The source of `dynamo-operations(7)`.
pub const OPERATIONS: &str = include_str!("../../../shared/docs/operations.md");
/// The source of `dynamo-sites(7)`.
pub const SITES: &str = include_str!("../../../shared/docs/sites.md");
/// The source of `dynamo-backup(7)`.
pub const BACKUP: &str = include_str!("../../../shared/docs/backup.md");
/// The source of `dynamo-authority(7)`.
pub const AUTHORITY: &str = include_str!("../../../shared/docs/certificates.md");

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
        text: include_str!("../../../shared/docs/concepts.md"),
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
        name: "dynamo-applications",
        summary: "use Dynamo over HTTP, the Redis protocol or from Rust",
        file: "applications.md",
        text: include_str!("../../../shared/docs/applications.md"),
        see_also: "`dynamo-ctl-token`(1), `dynamo-ctl-bucket-set`(1), `dynamo-node.toml`(5)",
    },
    Guide {
        name: "dynamo-migration",
        summary: "move an application from Redis, and back",
        file: "migration.md",
        text: include_str!("../../../shared/docs/migration.md"),
        see_also: "`dynamo-ctl-import`(1), `dynamo-ctl-export`(1), `dynamo-applications`(7)",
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
        summary: "monitor, maintain and size a cluster",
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
        text: include_str!("../../../shared/docs/troubleshooting.md"),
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
        summary: "rolling upgrades, downgrades and release notes",
        file: "upgrade.md",
        text: include_str!("../../../shared/docs/upgrade.md"),
        see_also: "`dynamo-ctl-upgrade`(1), `dynamo-ctl-node-drain`(1)",
    },
    Guide {
        name: "dynamo-security",
        summary: "ports, roles, access tokens and what is not protected",
        file: "security.md",
        text: include_str!("../../../shared/docs/security.md"),
        see_also: "`dynamo-ctl-cert`(1), `dynamo-ctl-token`(1), `dynamo-ctl-audit`(1)",
    },
    Guide {
        name: "dynamo-authority",
        summary: "renew and revoke certificates, and rotate the CA",
        file: "certificates.md",
        text: AUTHORITY,
        see_also: "`dynamo-ctl-cert`(1), `dynamo-ctl-doctor`(1)",
    },
];

pub(super) fn pages() -> impl Iterator<Item = Page> {
    GUIDES.iter().map(|Guide { name, summary, text, see_also, .. }| {
        let body = text.split_once('\n').map_or("", |(_title, body)| body);
        let others = GUIDES.iter().filter(|other| other.name != *name);
        let others = others.map(|other| format!("`{}`(7)", other.name)).collect::<Vec<_>>().join(", ");
        let text = format!("# {name} - {summary}\n## Description\n{body}\n## See also\n{see_also}, {others}");
        prose::linked_page(name, "7", &text, reference)
    })
}

/// Where a reader of man pages finds a linked file of `shared/docs`.
fn reference(file: &str) -> String {
    match GUIDES.iter().find(|guide| guide.file == file) {
        Some(guide) => format!("`{}`(7)", guide.name),
        None => format!("*shared/docs/{file}* in the source tree"),
    }
}
