"""Compares the CSV headers of released and new tools on one cluster. New columns must come last."""

from pathlib import Path

from cluster import TIMEOUT_SECONDS, Cluster, Incompatible, attempt, empty_cluster, require_all

SETUP = [
    *["put k one", "put k two", "token issue shop", "bucket set shop --conflicts lww", "bucket set weak --r 1 --w 1"],
    *["counter add n -b shop", "set add s a -b shop", "map set m a 1 -b shop", "backup create {home}/backups"],
    *["node weight node-3 2", "plan commit --yes --force --wait"],
]

# Each can be repeated.
COMMANDS = [
    *["status", "status --from all", "health", "doctor", "doctor --thresholds", "latency", "slowlog", "version"],
    *["get --all k", "keys", "trace k", "put p v --update", "delete --prefix k --dry-run", "inspect s -b shop"],
    *["counter get n -b shop", "set members s -b shop", "map list m -b shop"],
    *["conflict list", "conflict show k", "conflict stats", "conflict resolve k --newest --dry-run"],
    *["bucket list", "bucket show default", "bucket largest", "bucket set shop --r 2", "cluster show"],
    *["node list", "node show node-1", "node config node-1", "ring show", "ring owners k", "ring history"],
    *["token list", "token issue other --dry-run", "client list", "client errors", "audit list", "upgrade show"],
    *["hint list", "op list", "repair status", "profile list", "config show"],
    *["backup list {home}/backups", "backup verify {home}/backups", "restore {home}/backups --dry-run"],
    *["cluster export", "apply {home}/cluster.toml --dry-run", "node restart --command true --dry-run"],
    *["rebalance --by bytes --dry-run", "ring move --key k --to {secondary} --dry-run"],
    "cert renew --nodes --dir {home}/cluster/certificates --dry-run",
    "--config {home}/other/config.toml cluster prepare {home}/other/cluster.toml --no-passphrase",
]

TOP_PANES = [
    *["ring", "nodes", "latency", "matrix", "moves", "maintenance", "events", "findings"],
    *["clients", "buckets", "slowlog", "zones"],
    *["conflicts", "range-detail", "node-detail", "largest-keys"],
]

LINES = [
    *(f"dynamo-ctl {command} --timeout {TIMEOUT_SECONDS}s" for command in COMMANDS),
    *(f"dynamo-top --demo --batch -n 1 --pane {pane}" for pane in TOP_PANES),
]


def set_up(cluster: Cluster) -> dict[str, str]:
    """Returns the values of the commands' placeholders."""
    for command in SETUP:
        cluster.ctl(*(word.format(home=cluster.home) for word in command.split()))
    (cluster.home / "other").mkdir()
    file = cluster.ctl("cluster", "export") + "\n[bucket.added]\n"
    (cluster.home / "cluster.toml").write_text(file)
    # `cluster prepare` creates no CA for addresses at which nodes respond.
    (cluster.home / "other/cluster.toml").write_text(file.replace("127.0.0.1", "127.1.1.1"))
    return {"home": str(cluster.home), "secondary": cluster.ctl("ring", "owners", "k", "-o", "name").split()[1]}


def columns(cluster: Cluster, programs: Path, command: str, placeholders: dict[str, str]) -> set[str]:
    program, *words = (word.format_map(placeholders) for word in command.split())
    # Some commands report the cluster's health in their exit status.
    done = attempt(programs / program, *words, "-o", "csv", env=cluster.env)
    if not done.stdout:
        raise Incompatible(f"`{command}` of {programs} printed no CSV:\n{done.stderr}")
    names = done.stdout.splitlines()[0].split(",")
    return {f"{command}: {name} in column {number}" for number, name in enumerate(names, 1)}


def csv_columns(old: Path, new: Path) -> str:
    before: set[str] = set()
    now: set[str] = set()
    with empty_cluster(new) as cluster:
        placeholders = set_up(cluster)
        for command in LINES:
            before |= columns(cluster, old, command, placeholders)
            now |= columns(cluster, new, command, placeholders)
    return require_all("CSV columns", before, now)
