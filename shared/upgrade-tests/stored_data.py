"""Stores, backups and exports that releases wrote.

Each data.tar.xz is a stopped development cluster, and the records.jsonl.xz beside it is that release's export of it.
A release's main cluster has four nodes, with siblings, TTLs, tombstones, binary keys and undelivered hints. From 0.2
on it includes a full and an incremental backup, and from 0.3 on counters, sets, maps and a linearizable bucket. From
0.4 on it has a key index, a moved partition and backups by Merkle leaf, and cluster.toml has its settings.

Subdirectories hold further clusters:

sites        Two sites with local quorums, stopped during a cut.
ring-change  Stopped while node-4 was leaving, with transfers paused.
unfinished   Created by 0.3, and then run by this release without `upgrade finish`.
"""

import json
import re
import threading
import tomllib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from cluster import (
    HEALTHY,
    Cluster,
    Incompatible,
    attempt,
    empty_cluster,
    empty_home,
    is_at_least,
    require_all,
    require_equal,
    run,
    wait_until,
)
from records import compare, export, read_xz, records, values

HINTS_DELIVERED = f"{HEALTHY} and all(.items[]; .hints == 0)"
THREE_CAUGHT_UP = "[.items[] | select(.partitions_uncompared == 0)] | length == 3"

PORT_LOCKS: dict[int, threading.Lock] = {}


@contextmanager
def unpacked(fixtures: Path, programs: Path) -> Iterator[Cluster]:
    """Waits for any other fixture that has the same ports. They stay locked until its nodes have been killed."""
    with ExitStack() as held, empty_home(programs) as cluster:
        run("tar", "-C", cluster.home, "-xJf", fixtures / "data.tar.xz")
        for config in cluster.home.rglob("*.toml"):
            config.write_text(re.sub(r'"/[^"]*?/cluster/', f'"{cluster.home}/cluster/', config.read_text()))
        create_keys(cluster.home / "cluster")
        first_port = tomllib.loads((cluster.home / "cluster/dev.toml").read_text())["ports"][0]
        held.enter_context(PORT_LOCKS.setdefault(first_port, threading.Lock()))
        yield cluster


def require_whole(fixtures: Path, cluster: Cluster, replicas: int = 3) -> str:
    return compare(fixtures / "records.jsonl.xz", export(cluster, replicas))


def store(fixtures: Path, programs: Path) -> str:
    """A majority of the members must be enough to open it. The hints are for node-3, which starts last."""
    with unpacked(fixtures, programs) as cluster:
        for number in 1, 2, 4:
            cluster.start(f"cluster/node-{number}")
        if fixtures.name == "0.1":
            read_by_key(fixtures, cluster)
        else:
            cluster.await_status(THREE_CAUGHT_UP)
            require_whole(fixtures, cluster, replicas=2)
        cluster.start("cluster/node-3")
        cluster.await_status(HINTS_DELIVERED)
        if is_at_least(fixtures.name, "0.4"):
            cluster.ctl("apply", fixtures / "cluster.toml", "--dry-run", "--exit-code")
            list_by_prefix(fixtures, cluster)
            continue_backups(fixtures, cluster)
        finish_upgrade(cluster)
        for node in cluster.nodes:
            node.stop()
        with cluster.running():
            cluster.await_status()
            return require_whole(fixtures, cluster) + " with a majority, and with all members after `upgrade finish`"


def sites(fixtures: Path, programs: Path) -> str:
    """Each site must receive what the other wrote during the cut."""
    with unpacked(fixtures, programs) as cluster, cluster.running():
        cluster.await_status(HINTS_DELIVERED)
        for zone in "a", "b":
            cluster.env["DYNAMO_ZONE"] = zone
            summary = require_whole(fixtures, cluster)
        return summary + " in each site"


def ring_change(fixtures: Path, programs: Path) -> str:
    with unpacked(fixtures, programs) as cluster, cluster.running():
        require_equal("the operation", cluster.ctl("op", "list", "--jq", ".items[0].state").strip(), "running")
        require_whole(fixtures, cluster)
        cluster.ctl("transfer", "resume")
        cluster.ctl("op", "wait")
        cluster.await_status(f"{HEALTHY} and (.items | length) == 3")
        return require_whole(fixtures, cluster) + ", during and after the change"


def unfinished(fixtures: Path, programs: Path) -> str:
    with unpacked(fixtures, programs) as cluster, cluster.running():
        cluster.await_status()
        return require_whole(fixtures, cluster)


def finish_upgrade(cluster: Cluster) -> None:
    confirm = f"--confirm={cluster.name()}"

    def is_finished() -> bool:
        """A node that has just started does not know its peers' releases yet, which no command shows."""
        try:
            changed = cluster.ctl("upgrade", "finish", confirm, "--jq", ".changed")
        except Incompatible as error:
            if re.search("has not reported its release|only supports up to protocol", str(error)):
                return False
            raise
        require_equal("the field `changed` of `upgrade finish`", changed.strip(), "true")
        return True

    wait_until("gossip has spread each member's release", is_finished)


def read_by_key(fixtures: Path, cluster: Cluster) -> None:
    """This cluster has a bucket with W=1, so no replica catches up while an owner is down, and an export fails."""
    stored = [line for line in records(read_xz(fixtures / "records.jsonl.xz")) if line["bucket"] == "default"]
    siblings = {line["key"]["utf8"]: line["siblings"] for line in stored if "utf8" in line["key"]}
    get: list[str | Path] = [cluster.programs / "dynamo-ctl", "get", "cart:1"]
    wait_until("the majority serves", lambda: attempt(*get, env=cluster.env).returncode == 0)
    replies = cluster.ctl("get", "--jq", "[.key.utf8, [.items[].value]] | tojson", "--", *siblings)
    found = {f"{key} {value}" for key, of in map(json.loads, replies.splitlines()) for value in of}
    require_all("values", {f"{key} {one.get('value')}" for key, of in siblings.items() for one in of}, found)


def list_by_prefix(fixtures: Path, cluster: Cluster) -> None:
    """Unlike an export, this reads the key index."""
    stored = records(read_xz(fixtures / "records.jsonl.xz"))
    keys = (line["key"].get("utf8", "") for line in stored if line["bucket"] == "clicks")
    expected = {key for key in keys if key.startswith("click:1")}
    listed = set(cluster.ctl("keys", "--bucket", "clicks", "--prefix", "click:1", "-o", "name").splitlines())
    require_all("listed keys", expected | listed, expected & listed)


def continue_backups(fixtures: Path, cluster: Cluster) -> None:
    """Unlike a restore, the next backup reads the Merkle leaves of the last one."""
    cluster.ctl("backup", "create", cluster.home / "backups")
    compare(fixtures / "records.jsonl.xz", cluster.ctl("backup", "cat", cluster.home / "backups"), values)


def backup(fixtures: Path, programs: Path) -> str:
    with empty_cluster(programs, nodes=1) as cluster:
        run("tar", "-C", cluster.home, "-xJf", fixtures / "data.tar.xz", "backups")
        cluster.ctl("backup", "verify", cluster.home / "backups")
        cluster.ctl("restore", cluster.home / "backups")
        return compare(fixtures / "records.jsonl.xz", export(cluster, 1), values)


def exported(fixtures: Path, programs: Path) -> str:
    """An export has no settings, so the buckets are created first."""
    with empty_cluster(programs, nodes=1) as cluster:
        cluster.ctl("bucket", "set", "clicks", "--conflicts=lww")
        cluster.ctl("bucket", "set", "sessions")
        cluster.ctl("import", stdin=read_xz(fixtures / "export.jsonl.xz"))
        return compare(fixtures / "export.jsonl.xz", export(cluster, 1), values)


def create_keys(directory: Path) -> None:
    """The stores hold no private keys. Each certificate gets a new one and is signed again, so none has expired."""
    ca = directory / "certificates/ca.pem"
    for cert in [ca, *(cert for cert in directory.rglob("*.pem") if cert != ca)]:
        key = cert.with_suffix(".key")
        run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        x509 = ["openssl", "x509", "-copy_extensions", "copy"]
        request = run(*x509, "-x509toreq", "-in", cert, "-key", key)
        signer: list[str | Path] = ["-key", key] if cert == ca else ["-CA", ca, "-CAkey", ca.with_suffix(".key")]
        cert.write_text(run(*x509, "-req", "-days", "365", *signer, stdin=request))
