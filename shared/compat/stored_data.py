"""Stores and backups that earlier releases wrote.

Each data.tar.xz is a stopped four-node development cluster with siblings, TTLs, tombstones, binary keys and
undelivered hints. From 0.2 on it includes a full and an incremental backup, and from 0.3 on counters, sets, maps
and a linearizable bucket. records.jsonl.xz has its contents. The nodes use UDP ports between 24100 and 24123.
"""

import json
import lzma
import re
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from cluster import Cluster, Incompatible, empty_cluster, require_all, run

Sibling = dict[str, Any]


def store(fixtures: Path, programs: Path) -> str:
    def whole(siblings: list[Sibling]) -> list[str]:
        return sorted(json.dumps(sibling | {"written_by": None}, sort_keys=True) for sibling in siblings)

    with tempfile.TemporaryDirectory() as home:
        run("tar", "-C", home, "-xJf", fixtures / "data.tar.xz")
        for config in Path(home).rglob("*.toml"):
            config.write_text(re.sub(r'"/[^"]*?/cluster/', f'"{home}/cluster/', config.read_text()))
        create_keys(Path(home, "cluster"))
        cluster = Cluster(programs, Path(home))
        with cluster.running():
            cluster.ctl("status", "--until", '.health == "healthy" and all(.items[]; .hints == 0)')
            compare(fixtures, cluster, whole)
            finish_upgrade(cluster)
        with cluster.running():
            cluster.ctl("status", "--until", '.health == "healthy"')
            return compare(fixtures, cluster, whole) + ", before and after `upgrade finish`"


def finish_upgrade(cluster: Cluster) -> None:
    """It is refused until gossip has spread each member's release."""
    command = ["upgrade", "finish", "--confirm=" + cluster.ctl("status", "--jq", ".cluster").strip()]
    for _ in range(30):
        with suppress(Incompatible):
            cluster.ctl(*command)
            return
        time.sleep(1)
    cluster.ctl(*command)


def backup(fixtures: Path, programs: Path) -> str:
    def contents(sibling: Sibling) -> str:
        return json.dumps([sibling.get(field) for field in ("type", "value", "members", "fields")], sort_keys=True)

    def values(siblings: list[Sibling]) -> list[str]:
        # A restore merges equal siblings, and may move an expiry by some milliseconds.
        return sorted({f"{contents(one)} {(one.get('expires_ms') or 0) // 3_600_000}" for one in siblings})

    with empty_cluster(programs) as cluster:
        run("tar", "-C", cluster.home, "-xJf", fixtures / "data.tar.xz", "backups")
        cluster.ctl("backup", "verify", cluster.home / "backups")
        cluster.ctl("restore", cluster.home / "backups")
        return compare(fixtures, cluster, values)


def compare(fixtures: Path, cluster: Cluster, describe: Callable[[list[Sibling]], list[str]]) -> str:
    def records(text: str) -> set[str]:
        lines = (json.loads(line) for line in text.split("\n") if line)
        return {f"{line['bucket']} {line['key']} {describe(line['siblings'])}" for line in lines if "key" in line}

    expected = records(lzma.decompress((fixtures / "records.jsonl.xz").read_bytes()).decode())
    exported = records(cluster.ctl("export", "--all-buckets", "--r", "3"))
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
