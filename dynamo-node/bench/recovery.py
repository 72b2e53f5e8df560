#!/usr/bin/env python3
"""Measures recovery and bulk work on a local three-node cluster. Values are JSON documents of about 1 KiB."""

import argparse
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

LOAD_KEYS = 2000
LOAD = f"bench --prefix load: --keys {LOAD_KEYS}"
TIMEOUT_SECONDS = 900


def wait_for(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"no result after {TIMEOUT_SECONDS} s")
        time.sleep(0.1)


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def documents(count: int) -> Iterator[tuple[str, str]]:
    rng = random.Random(1)
    items = [
        json.dumps(
            {
                "sku": f"SKU-{rng.randrange(10**6):06}",
                "quantity": rng.randrange(1, 5),
                "price_cents": rng.randrange(9999),
                "currency": "EUR",
            }
        )
        for _ in range(20000)
    ]
    for number in range(count):
        yield f"cart:{number}", f'{{"user": {number}, "items": [{", ".join(rng.choices(items, k=13))}]}}'


class Lab:
    """A temporary home directory and the processes that run in it."""

    def __init__(self, home: Path, programs: Path) -> None:
        self.home = home
        self.env = {"HOME": str(home), "PATH": f"{programs}:{os.environ['PATH']}"}
        self.children: list[subprocess.Popen[bytes]] = []

    def spawn(self, command: str, log: str) -> subprocess.Popen[bytes]:
        with (self.home / log).open("w") as out, (self.home / "errors").open("a") as errors:
            child = subprocess.Popen(command.split(), cwd=self.home, env=self.env, stdout=out, stderr=errors)
        self.children.append(child)
        return child

    def run(self, command: str, *more: str, check: bool = True) -> str:
        words = [*command.split(), *more]
        done = subprocess.run(words, cwd=self.home, env=self.env, capture_output=True, text=True, check=False)
        if check and done.returncode:
            raise RuntimeError(f"`{command}` failed: {done.stderr}")
        return done.stdout

    def ctl(self, command: str, *more: str, check: bool = True) -> str:
        return self.run(f"dynamo-ctl {command}", *more, check=check)

    def close(self) -> None:
        while self.children:
            child = self.children.pop()
            child.terminate()
            child.wait()

    def start_cluster(self, options: str = "") -> None:
        dev = self.spawn(f"dynamo-node dev --dir cluster --base-port 0 {options}", "dev")
        wait_for(lambda: dev.poll() is not None or (self.home / "dev").read_text().startswith("ready"))
        if dev.poll() is not None:
            raise RuntimeError(f"the cluster did not start: {(self.home / 'errors').read_text()}")

    def pid(self, node: int) -> int:
        return int((self.home / f"cluster/node-{node}/pid").read_text())

    def kill_third(self) -> None:
        os.kill(self.pid(3), signal.SIGKILL)
        time.sleep(2)

    def restart_third(self, records: int) -> None:
        self.spawn("dynamo-node run --config cluster/node-3/node.toml", "third")
        has_all = f'any(.items[]; .name == "node-3" and .records >= {records})'
        self.ctl(f"status --watch=200ms --timeout {TIMEOUT_SECONDS}s --until", has_all)

    def peak_mib(self) -> int:
        statuses = [Path(f"/proc/{self.pid(node)}/status").read_text() for node in (1, 2, 3)]
        return max(int(status.split("VmHWM:")[1].split()[0]) for status in statuses) >> 10

    def disk(self) -> str:
        total, tables = (
            self.run(f"du -sm cluster/node-1/data/{part}", check=False).split()[0] for part in ("db", "db/keyspaces")
        )
        return f"{total} MiB on disk, {tables} MiB of it in tables"


def report(job: str, keys: int, seconds: float, note: str = "") -> None:
    print(f"| {job} | {seconds:.2f} s | {keys / seconds:,.0f} keys/s | {note} |", flush=True)


def latency(timeline: Path, began: float, ended: float) -> str:
    rows = [line.split(",") for line in timeline.read_text().splitlines()[1:]]
    rows = [row for row in rows if began <= int(row[0]) / 1e6 <= ended]
    latencies = sorted(int(row[1]) / 1000 for row in rows)
    p99, p999 = (latencies[int(len(latencies) * share)] for share in (0.99, 0.999))
    failed = sum(row[3] != "ok" for row in rows)
    return f"p99 {p99:.0f} ms, p99.9 {p999:.0f} ms, {failed} of {len(rows)} failed"


@contextmanager
def beside_load(lab: Lab, job: str, keys: int, rate: int) -> Iterator[None]:
    """Reports the rate of a job, and the latency of the requests that were due while it ran."""
    command = f"dynamo-ctl {LOAD} --no-fill --rate {rate}/s --duration 24h --warm-up 0s --timeline timeline"
    load = lab.spawn(command, "load") if rate else None
    time.sleep(4)
    began = time.time()
    yield
    ended, note = time.time(), "idle"
    if load:
        time.sleep(1)
        load.terminate()
        load.wait()
        note = f"{rate} requests/s: {latency(lab.home / 'timeline', began, ended)}"
    report(job, keys, ended - began, f"{note}; peak memory {lab.peak_mib()} MiB")


def recovery(lab: Lab, source: Path, keys: int, load: str, jobs: list[str]) -> None:
    lab.start_cluster()
    lab.ctl(f"{LOAD} --count 1")
    if load == "half":
        load = lab.ctl(f"{LOAD} --no-fill --duration 4s --jq", ".items[0].per_second / 2 | floor")
    rate = int(load)
    if "handoff" not in jobs:
        report("import", keys, timed(lambda: lab.ctl("import", str(source))))
    else:
        lab.kill_third()
        lab.ctl("import", str(source))
        with beside_load(lab, "hinted handoff", keys, rate):
            lab.restart_third(keys + LOAD_KEYS)
    if "backup" in jobs:
        time.sleep(5)
        for job in ("full backup", "unchanged backup"):
            report(job, keys, timed(lambda: lab.ctl("backup create backups")), lab.disk())
    if "rebuild" in jobs:
        lab.kill_third()
        shutil.rmtree(lab.home / "cluster/node-3/data")
        with beside_load(lab, "rebuild", keys, rate):
            lab.restart_third(keys + LOAD_KEYS)
    if "join" in jobs:
        lab.spawn("dynamo-node dev --dir cluster --join", "fourth")
        wait_for(lambda: "node-4" in lab.ctl("node list", check=False))
        lab.ctl("node join node-4")
        with beside_load(lab, "join", keys * 3 // 4, rate):
            lab.ctl(f"plan commit --yes --wait --timeout {TIMEOUT_SECONDS}s")


def sessions(lab: Lab, keys: int, rate: int) -> None:
    """Writes new keys with a TTL of 5 s. The grace period is 20 s, so that several rounds fit in a few minutes."""
    lab.start_cluster()
    lab.close()
    for config in lab.home.glob("cluster/node-*/node.toml"):
        config.write_text(config.read_text() + "\n[core]\nrequest_timeout_max_ms = 5000\nreap_after_ms = 20000\n")
    lab.start_cluster()
    lab.ctl("bucket set sessions --ttl 5s")
    load = f"--keys {keys} --count {keys} --rate {rate}/s --distribution sequential --reads 0 --no-fill"
    began = time.monotonic()
    writer = lab.spawn(f"dynamo-ctl bench --bucket sessions {load} --warm-up 0s", "load")
    while writer.poll() is None:
        time.sleep(20)
        records = lab.ctl("status --jq .items[0].records").strip()
        print(f"| {time.monotonic() - began:.0f} s | {records} records | {lab.disk()} |", flush=True)
    print((lab.home / "load").read_text(), f"peak memory {lab.peak_mib()} MiB")


def start_redis(lab: Lab) -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port: int = probe.getsockname()[1]
    lab.spawn(f"redis-server --bind 127.0.0.1 --port {port} --dbfilename {port} --repl-diskless-sync-delay 0", "redis")
    wait_for(lambda: "PONG" in lab.run(f"redis-cli -p {port} ping", check=False))
    return port


def redis_resync(lab: Lab, keys: int) -> None:
    primary, replica = start_redis(lab), start_redis(lab)
    commands = "".join(f"SET {key} '{value}'\r\n" for key, value in documents(keys)).encode()
    subprocess.run(["redis-cli", "-p", str(primary), "--pipe"], input=commands, capture_output=True, check=True)
    lab.run(f"redis-cli -p {replica} replicaof 127.0.0.1 {primary}")
    seconds = timed(lambda: wait_for(lambda: lab.run(f"redis-cli -p {replica} dbsize").strip() == str(keys)))
    report("Redis full resync", keys, seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="the directory with dynamo-node and dynamo-ctl")
    parser.add_argument("jobs", nargs="+", choices=["backup", "handoff", "rebuild", "join", "sessions", "redis"])
    parser.add_argument("--keys", type=int, default=200_000)
    parser.add_argument("--load", default="0", help="requests a second, or `half` for half of saturation")
    args = parser.parse_args()
    if not args.load.isdigit() and args.load != "half":
        parser.error("--load takes a number or `half`")
    if {"backup", "handoff"} <= set(args.jobs) or (len(args.jobs) > 1 and {"sessions", "redis"} & set(args.jobs)):
        parser.error("run sessions and redis alone, and backup apart from handoff")
    if args.jobs == ["sessions"] and args.load in ("0", "half"):
        parser.error("sessions needs --load with a number of writes a second")
    with tempfile.TemporaryDirectory() as home:
        lab, source = Lab(Path(home), args.programs.resolve()), Path(home, "documents.jsonl")
        with source.open("w") as lines:
            lines.writelines(json.dumps({"key": key, "value": value}) + "\n" for key, value in documents(args.keys))
            os.fsync(lines)
        try:
            if args.jobs == ["redis"]:
                redis_resync(lab, args.keys)
            elif args.jobs == ["sessions"]:
                sessions(lab, args.keys, int(args.load))
            else:
                recovery(lab, source, args.keys, args.load, args.jobs)
        finally:
            lab.close()


if __name__ == "__main__":
    main()
