"""Compares the CSV headers of two releases' tools on one cluster. New columns must come last."""

import subprocess
from pathlib import Path

from cluster import Cluster, Incompatible, empty_cluster, require_all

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

TOP_PANES = [
    *["ring", "nodes", "latency", "matrix", "moves", "upkeep", "events", "findings"],
    *["clients", "buckets", "slowlog", "zones"],
]


def header(cluster: Cluster, programs: Path, command: str) -> list[str]:
    program, *words = (word.format(home=cluster.home) for word in command.split())
    # Some commands report the cluster's health in their exit status.
    done = subprocess.run(
        [programs / program, *words, "-o", "csv"], env=cluster.env, capture_output=True, text=True, check=False
    )
    if not done.stdout:
        raise Incompatible(f"`{command}` of {programs} printed no CSV:\n{done.stderr}")
    return done.stdout.splitlines()[0].split(",")


def csv_columns(old: Path, new: Path) -> str:
    commands = [f"dynamo-ctl {command}" for command in COMMANDS]
    commands += [f"dynamo-top --demo --batch -n 1 --pane {pane}" for pane in TOP_PANES]
    before: set[str] = set()
    now: set[str] = set()
    with empty_cluster(new) as cluster:
        for command in SETUP:
            cluster.ctl(*(word.format(home=cluster.home) for word in command.split()))
        for command in commands:
            for programs, columns in (old, before), (new, now):
                names = header(cluster, programs, command)
                columns.update(f"{command}: {name} in column {number}" for number, name in enumerate(names, 1))
    return require_all("CSV columns", before, now)
