"""Stores and backups that earlier releases wrote.

Each data.tar.xz is a stopped four-node development cluster with siblings, TTLs, tombstones, binary keys and
undelivered hints. From 0.2 on it includes a full and an incremental backup, and from 0.3 on counters, sets, maps
and a linearizable bucket. records.jsonl.xz has its contents. From 0.4 on it has a key index, a moved partition and
backups by Merkle leaf, and cluster.toml has its settings. Their ports are between 24100 and 24255.
The first TTLs expire in November 2034.

From 0.5 on, the directory sites has a second cluster: two sites with local quorums, stopped during a cut.
"""

import json
import lzma
import re
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from cluster import Cluster, Incompatible, empty_cluster, is_at_least, require_all, run, wait_until

Sibling = dict[str, Any]

HINTS_DELIVERED = '.health == "healthy" and all(.items[]; .hints == 0)'

PORT_LOCKS: dict[str, threading.Lock] = {}


@contextmanager
def unpacked(fixtures: Path, programs: Path) -> Iterator[Cluster]:
    """Waits for any other fixture that has the same ports."""
    with tempfile.TemporaryDirectory() as home:
        run("tar", "-C", home, "-xJf", fixtures / "data.tar.xz")
        for config in Path(home).rglob("*.toml"):
            config.write_text(re.sub(r'"/[^"]*?/cluster/', f'"{home}/cluster/', config.read_text()))
        create_keys(Path(home, "cluster"))
        first_port = min(re.findall(r":(241\d\d)", Path(home, "cluster/node-1/node.toml").read_text()))
        with PORT_LOCKS.setdefault(first_port, threading.Lock()):
            yield Cluster(programs, Path(home))


def store(fixtures: Path, programs: Path) -> str:
    with unpacked(fixtures, programs) as cluster:
        with cluster.running():
            cluster.ctl("status", "--until", HINTS_DELIVERED)
            compare(fixtures, export(cluster), whole)
            if is_at_least(fixtures.name, "0.4"):
                cluster.ctl("apply", fixtures / "cluster.toml", "--dry-run", "--exit-code")
                list_by_prefix(fixtures, cluster)
                continue_backups(fixtures, cluster)
            wait_until("gossip has spread each member's release", lambda: finish_upgrade(cluster))
        with cluster.running():
            cluster.ctl("status", "--until", '.health == "healthy"')
            return compare(fixtures, export(cluster), whole) + ", before and after `upgrade finish`"


def sites(fixtures: Path, programs: Path) -> str:
    """Each site must receive what the other wrote during the cut."""
    with unpacked(fixtures, programs) as cluster, cluster.running():
        cluster.ctl("status", "--until", HINTS_DELIVERED)
        for zone in "a", "b":
            cluster.env["DYNAMO_ZONE"] = zone
            summary = compare(fixtures, export(cluster), whole)
        return summary + " in each site"


def finish_upgrade(cluster: Cluster) -> bool:
    """Returns False if the node does not know its peers' new release yet, which no command shows."""
    try:
        cluster.ctl("upgrade", "finish", "--confirm=" + cluster.ctl("status", "--jq", ".cluster").strip())
    except Incompatible as error:
        if re.search("has not reported its release|only supports up to protocol", str(error)):
            return False
        raise
    return True


def list_by_prefix(fixtures: Path, cluster: Cluster) -> None:
    """Unlike an export, this reads the key index."""
    keys = (line["key"].get("utf8", "") for line in expected_records(fixtures) if line["bucket"] == "clicks")
    expected = {key for key in keys if key.startswith("click:1")}
    listed = set(cluster.ctl("keys", "--bucket", "clicks", "--prefix", "click:1", "-o", "name").splitlines())
    require_all("listed keys", expected | listed, expected & listed)


def continue_backups(fixtures: Path, cluster: Cluster) -> None:
    """Unlike a restore, the next backup reads the Merkle leaves of the last one."""
    cluster.ctl("backup", "create", cluster.home / "backups")
    compare(fixtures, cluster.ctl("backup", "cat", cluster.home / "backups"), values)


def backup(fixtures: Path, programs: Path) -> str:
    with empty_cluster(programs) as cluster:
        run("tar", "-C", cluster.home, "-xJf", fixtures / "data.tar.xz", "backups")
        cluster.ctl("backup", "verify", cluster.home / "backups")
        cluster.ctl("restore", cluster.home / "backups")
        return compare(fixtures, export(cluster), values)


def whole(siblings: list[Sibling]) -> list[str]:
    return sorted(json.dumps(sibling | {"written_by": None}, sort_keys=True) for sibling in siblings)


def values(siblings: list[Sibling]) -> list[str]:
    def contents(sibling: Sibling) -> str:
        return json.dumps([sibling.get(field) for field in ("type", "value", "members", "fields")], sort_keys=True)

    # A restore merges equal siblings, and may move an expiry by some milliseconds.
    return sorted({f"{contents(one)} {(one.get('expires_ms') or 0) // 3_600_000}" for one in siblings})


def export(cluster: Cluster) -> str:
    return cluster.ctl("export", "--all-buckets", "--r", "3")


def records(text: str) -> list[dict[str, Any]]:
    lines = (json.loads(line) for line in text.split("\n") if line)
    return [line for line in lines if "key" in line]


def expected_records(fixtures: Path) -> list[dict[str, Any]]:
    return records(lzma.decompress((fixtures / "records.jsonl.xz").read_bytes()).decode())


def compare(fixtures: Path, text: str, describe: Callable[[list[Sibling]], list[str]]) -> str:
    expected, exported = (
        {f"{line['bucket']} {line['key']} {describe(line['siblings'])}" for line in lines}
        for lines in (expected_records(fixtures), records(text))
    )
    require_all("exported keys", exported, expected)
    return require_all("keys", expected, exported)


def create_keys(directory: Path) -> None:
    """The fixtures hold no private keys, so each certificate gets a new one and is signed again."""
    ca = directory / "certificates/ca.pem"
    for cert in [ca, *(cert for cert in directory.rglob("*.pem") if cert != ca)]:
        key = cert.with_suffix(".key")
        run("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
        x509 = ["openssl", "x509", "-copy_extensions", "copy"]
        request = run(*x509, "-x509toreq", "-in", cert, "-key", key)
        signer: list[str | Path] = ["-key", key] if cert == ca else ["-CA", ca, "-CAkey", ca.with_suffix(".key")]
        cert.write_text(run(*x509, "-req", "-days", "365", *signer, stdin=request))
