"""Compares exports."""

import json
import lzma
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cluster import Cluster, require_all

Record = dict[str, Any]
Sibling = dict[str, Any]

HOUR_MS = 3_600_000


def read_xz(path: Path) -> str:
    return lzma.decompress(path.read_bytes()).decode()


def export(cluster: Cluster, replicas: int) -> str:
    return cluster.ctl("export", "--all-buckets", f"--r={replicas}")


def records(text: str) -> list[Record]:
    lines = (json.loads(line) for line in text.split("\n") if line)
    return [line for line in lines if "key" in line]


def whole(siblings: list[Sibling]) -> list[str]:
    return sorted(json.dumps(sibling | {"written_by": None}, sort_keys=True) for sibling in siblings)


def values(siblings: list[Sibling]) -> list[str]:
    def contents(sibling: Sibling) -> str:
        return json.dumps([sibling.get(field) for field in ("type", "value", "members", "fields")], sort_keys=True)

    # A restore merges equal siblings, and may move an expiry by some milliseconds.
    return sorted({f"{contents(one)} {(one.get('expires_ms') or 0) // HOUR_MS}" for one in siblings})


def compare(expected: Path, text: str, describe: Callable[[list[Sibling]], list[str]] = whole) -> str:
    """Compares an export with a stored one. Keys whose TTL has run out since then are left out."""
    wanted = records(read_xz(expected))
    soon = time.time() * 1000 + HOUR_MS
    expired = {name_of(line) for line in wanted if any(one.get("expires_ms", soon) < soon for one in line["siblings"])}

    def described(lines: list[Record]) -> set[str]:
        return {f"{name_of(line)} {describe(line['siblings'])}" for line in lines if name_of(line) not in expired}

    before = described(wanted)
    now = described(records(text))
    summary = require_all("keys", before, now)
    require_all("exported keys", now, before)
    return summary


def name_of(record: Record) -> str:
    return f"{record['bucket']} {record['key']}"
