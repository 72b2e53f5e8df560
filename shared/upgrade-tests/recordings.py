"""Replays a release's recording, and compares the result with what that release printed for it.

In each recording, three nodes serve a light load, and node-3 is killed.
"""

import json
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from cluster import require_all, run
from records import read_xz

# Wording, thresholds and the timing of updates belong to the program, and not to the recording.
NOT_RECORDED = r"\.findings\[\d+\]\.(text|steps|details)|\.(objective_us|over_objective|window_ms)|\.head\.(age|at)_ms"

# Later releases declare a silent node down sooner, and rank findings and sum latencies differently.
CORRECTED = {
    "0.1": r"\.findings|\.head\.(stale|down)|\.nodes\.rows\[2\]|\]\.(reads|writes)\.p\d+_us",
    "0.2": r"\.nodes\.rows\[2\]\.uptime_ms",
}


def replay(recording: Path, programs: Path) -> str:
    return run(programs / "dynamo-top", "--replay", recording, "--batch", "--utc", "-o", "json", env={})


def recording(fixtures: Path, programs: Path) -> str:
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "recording.jsonl")
        file.write_text(read_xz(fixtures / "recording.jsonl.xz"))
        now = fields(replay(file, programs))
    ignored = re.compile(f"{NOT_RECORDED}|{CORRECTED.get(fixtures.name, NOT_RECORDED)}")
    before = {field for field in fields(read_xz(fixtures / "replay.jsonl.xz")) if not ignored.search(field)}
    return require_all("values", before, now)


def fields(updates: str) -> set[str]:
    return set(leaves("", [json.loads(line) for line in updates.splitlines()]))


def leaves(path: str, value: object) -> Iterator[str]:
    match value:
        case dict():
            for field, inner in value.items():
                yield from leaves(f"{path}.{field}", inner)
        case list():
            for index, inner in enumerate(value):
                yield from leaves(f"{path}[{index}]", inner)
        case _:
            yield f"{path} = {value!r}"
