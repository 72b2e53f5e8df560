"""Compares the CSV headers of released and new tools on one cluster. New columns must come last."""

import subprocess
from pathlib import Path

from cluster import TIMEOUT_SECONDS, Cluster, Incompatible, Releases, empty_cluster, is_at_least, require_of_each

SETUP = [
    *["put k one", "put k two", "token issue shop", "bucket set shop --conflicts lww", "bucket set weak --r 1 --w 1"],
    *["counter add n -b shop", "set add s a -b shop", "map set m a 1 -b shop", "backup create {home}/backups"],
    *["node weight node-3 2", "plan commit --yes --insist --wait"],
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
]

COMMANDS_SINCE_0_4 = [
    *["cluster export", "apply {home}/cluster.toml --dry-run", "node restart --command true --dry-run"],
    *["rebalance --by bytes --dry-run", "ring move --key k --to {secondary} --dry-run"],
    "cert renew --nodes --dir {home}/cluster/certificates --dry-run",
    "--config {home}/other/config.toml cluster prepare {home}/other/cluster.toml --no-passphrase",
]

TOP_PANES = [
    *["ring", "nodes", "latency", "matrix", "moves", "upkeep", "events", "findings"],
    *["clients", "buckets", "slowlog", "zones"],
]

TOP_PANES_SINCE_0_4 = ["conflicts", "range-detail", "node-detail", "largest-keys"]


def commands_of(release: str) -> list[str]:
    commands, panes = COMMANDS, TOP_PANES
    if is_at_least(release, "0.4"):
        commands, panes = commands + COMMANDS_SINCE_0_4, panes + TOP_PANES_SINCE_0_4
    return [
        *(f"dynamo-ctl {command} --timeout {TIMEOUT_SECONDS}s" for command in commands),
        *(f"dynamo-top --demo --batch -n 1 --pane {pane}" for pane in panes),
    ]


def set_up(cluster: Cluster) -> dict[str, str]:
    """Returns the values of the commands' placeholders."""
    for command in SETUP:
        cluster.ctl(*(word.format(home=cluster.home) for word in command.split()))
    (cluster.home / "other").mkdir()
    file = cluster.ctl("cluster", "export") + "\n[bucket.added]\n"
    for path in "cluster.toml", "other/cluster.toml":
        (cluster.home / path).write_text(file)
    return {"home": str(cluster.home), "secondary": cluster.ctl("ring", "owners", "k", "-o", "name").split()[1]}


def columns(cluster: Cluster, programs: Path, command: str, placeholders: dict[str, str]) -> set[str]:
    program, *words = (word.format_map(placeholders) for word in command.split())
    # Some commands report the cluster's health in their exit status.
    done = subprocess.run(
        [programs / program, *words, "-o", "csv"], env=cluster.env, capture_output=True, text=True, check=False
    )
    if not done.stdout:
        raise Incompatible(f"`{command}` of {programs} printed no CSV:\n{done.stderr}")
    names = done.stdout.splitlines()[0].split(",")
    return {f"{command}: {name} in column {number}" for number, name in enumerate(names, 1)}


def csv_columns(releases: Releases, new: Path) -> str:
    before: dict[str, set[str]] = {release: set() for release in releases}
    now: set[str] = set()
    with empty_cluster(new) as cluster:
        placeholders = set_up(cluster)
        for command in commands_of([*releases][-1]):
            for release, old in releases.items():
                if command in commands_of(release):
                    before[release] |= columns(cluster, old, command, placeholders)
            now |= columns(cluster, new, command, placeholders)
    return require_of_each("CSV columns", before, now)
