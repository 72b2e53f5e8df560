//! Every command, and what it may change. The lines use what `mod.rs` sets up; node-c has not heard of anything named `late`.

use Guard::{Adds, Announces, Asks, Files, Idle, OneNode};

/// How a command line protects the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Guard {
    /// It announces its effect, and goes on only with this confirmation.
    Asks(&'static str),
    /// It announces its effect, and goes on.
    Announces,
    /// It only adds, stages or throttles, or changes the one key that it names.
    Adds,
    /// It has nothing to do in a healthy cluster. Debug builds check its announcement in its own tests.
    Idle,
    /// Like `Adds`, and it needs only the node that it names.
    OneNode,
    /// It changes the workstation's files, and must refuse this line.
    Files,
}

/// Each command that changes something, with its arguments. Confirmed lines run in this order.
pub(super) const CHANGES: &[(&str, &str, Guard)] = &[
    ("put", "-b late new value", Adds),
    ("trace", "-b late new --put value", Adds),
    ("delete", "late:1 --if-exists", Adds),
    ("counter add", "-b sessions late:counter", Adds),
    ("counter compact", "-b sessions late:counter", Adds),
    ("set add", "-b sessions late:set b", Adds),
    ("set remove", "-b sessions late:set a", Adds),
    ("map set", "-b sessions late:map b 2", Adds),
    ("map remove", "-b sessions late:map a", Adds),
    ("bench", "-b late --count 5 --keys 5", Adds),
    ("bench", "--prefix late: --keys 5 --count 5 --hdr keys.txt", Files),
    ("conflict resolve", "-b late --from keys.txt --newest", Asks("--yes")),
    ("import", "-b late values.jsonl --update", Announces),
    ("delete", "--prefix late:", Asks("--yes")),
    ("delete", "-b late --from keys.txt", Asks("--yes")),
    ("restore", "backups --bucket default --overwrite", Asks("--yes")),
    ("backup create", "new-backups --retry-for 1s", Adds),
    ("backup prune", "backups --keep-last 1", Files),
    ("export", "--all-buckets --to all.jsonl", Adds),
    ("bucket set", "sessions --ttl 1h", Announces),
    ("bucket set", "late --no-create --conflicts lww", Announces),
    ("bucket delete", "late", Asks("--confirm late")),
    ("token issue", "other --bucket late", Adds),
    ("token set", "late --rate 5", Adds),
    ("token revoke", "late", Asks("--yes")),
    ("cluster init", "--name other --replicas 1 192.0.2.3:7400", Idle),
    ("cluster set", "--sloppy", Announces),
    ("node join", "node-d", Idle),
    ("node leave", "node-d", Idle),
    ("node replace", "node-a --by node-d", Idle),
    ("node remove", "node-d", Idle),
    ("node weight", "node-b 3", Adds),
    ("node zone", "node-b late --new", Adds),
    ("ring move", "0 --to node-d", Idle),
    ("plan apply", "plan.json", Idle),
    ("plan commit", "--wait", Asks("--yes")),
    ("plan clear", "", Announces),
    ("apply", "cluster.toml", Asks("--yes")),
    ("rebalance", "", Idle),
    ("op cancel", "0123", Idle),
    ("transfer limit", "--partitions 3", Adds),
    ("transfer pause", "", Adds),
    ("transfer resume", "", Adds),
    ("upgrade finish", "", Idle),
    ("hint send", "", Idle),
    ("hint drop", "--owner node-a --accept-loss --confirm node-a", Idle),
    ("repair start", "--bucket late", Adds),
    ("repair verify", "--acknowledge-loss", Adds),
    ("repair quarantine restore", "--all --bucket late", Idle),
    ("repair quarantine drop", "--all --bucket late", Idle),
    ("doctor", "--fix --wait 1s", Idle),
    ("node reload", "node-c", OneNode),
    ("node drain", "node-c --undo", OneNode),
    ("node restart", "node-c --command 'ssh root@$NODE_HOST systemctl restart dynamo-node'", Announces),
    ("node drain", "node-c", Announces),
    ("cert revoke", "--serial 4f3a9c0d11", Asks("--confirm 4f3a9c0d11")),
    ("cert renew", "keys.txt --dir authority --passphrase-file ~/passphrase", Files),
    ("cert init", "--dir authority --no-passphrase", Files),
    (
        "cert issue",
        "--dir authority --role admin --name admin --out admin --passphrase-file ~/passphrase",
        Files,
    ),
    ("cert retire", "--dir backups", Files),
    ("cluster prepare", "cluster.toml --dir second --no-passphrase", Files),
    ("profile add", "first --cert admin/admin.pem --address 192.0.2.2:7400", Files),
    ("completion", "--install --system --prefix keys.txt", Files),
    ("man", "--install --system --prefix keys.txt", Files),
    ("profile use", "unknown", Files),
    ("profile remove", "unknown", Files),
];

/// These write only files, so a protected profile allows them.
pub(super) const COPIES: &[&str] = &["backup create", "export"];

/// The commands that change nothing, although a few can save their output.
pub(super) const READS: &str = "audit list, backup cat, backup list, backup verify, bucket largest, bucket list, \
    bucket show, cert inspect, cert list-revoked, client errors, client list, cluster export, cluster show, \
    config check, config show, conflict diff, conflict list, conflict show, conflict stats, \
    conflict watch, counter get, explain, get, health, hint list, inspect, keys, latency, map count, \
    map fields, map get, map list, metrics, node config, node list, node show, op list, op show, op wait, \
    plan diff, plan export, plan propose, plan show, profile list, profile show, repair quarantine list, repair status, \
    ring diff, ring history, ring owners, ring show, set contains, set count, set members, slowlog, status, \
    token list, transfer list, upgrade show, version";
