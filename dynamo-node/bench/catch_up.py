#!/usr/bin/env python3
"""Measures how long a zone takes to catch up, with and without delay between three zones of two nodes each.

Each job makes zone c miss new keys of about 1 KiB, and times its return under continuing writes:

  hints      its nodes were killed, and get hints
  no-hints   the same after `hint drop`, so that they compare Merkle trees
  cut        it was cut off and the hints were dropped, so that scheduled repair finds the keys
  wiped      its nodes lost their disks, and with them the keys of the jobs before

A job ends when the zone has every key and both nodes have caught up. It is timed from the restart or the
healing, and also from the first key, which leaves out the time to start and to reconnect.
"""

import argparse
import json
import os
import shutil
import signal
import tempfile
import time
from pathlib import Path

from recovery import LOAD, LOAD_KEYS, TIMEOUT_SECONDS, Lab, documents, latency

JOBS = ["hints", "no-hints", "cut", "wiped"]
ZONE_NODES = [3, 6]
DOWN_AFTER_SECONDS = 6
IMPORT_CONCURRENCY = 1024
IN_ZONE = '.items[] | select(.name == "node-3" or .name == "node-6")'


class Zones(Lab):
    """A cluster of three zones, and the keys that were written to it."""

    keys = LOAD_KEYS

    def start(self, delay: str, partitions: int) -> None:
        self.start_cluster(f"--nodes 6 --zones 3 --latency {delay} --partitions {partitions}")
        self.ctl(f"{LOAD} --count 1")

    def dev(self, command: str) -> None:
        self.run(f"dynamo-node dev {command} --dir cluster")

    def await_status(self, condition: str) -> None:
        self.ctl(f"status --watch=100ms --timeout {TIMEOUT_SECONDS}s --until", condition)

    def write(self, job: str, keys: int) -> None:
        with (self.home / "documents.jsonl").open("w") as lines:
            lines.writelines(json.dumps({"key": f"{job}:{k}", "value": v}) + "\n" for k, v in documents(keys))
        self.ctl(f"import documents.jsonl --concurrency {IMPORT_CONCURRENCY} --timeout 60s")
        self.keys += keys

    def fall_behind(self, job: str, keys: int) -> None:
        if job == "cut":
            self.dev("cut c")
        else:
            for node in ZONE_NODES:
                os.kill(self.pid(node), signal.SIGKILL)
        self.await_status(f"[{IN_ZONE} | .records] == [null, null]")
        time.sleep(DOWN_AFTER_SECONDS)
        if job != "wiped" or self.keys == LOAD_KEYS:
            self.write(job, keys)
        if job != "hints":
            for node in ZONE_NODES:
                # It exits with 3, because the zone's other node does not report its hints.
                drop = f"hint drop --owner node-{node} --confirm=node-{node} --timeout {TIMEOUT_SECONDS}s"
                self.ctl(drop, check=False)
            self.await_status("([.items[].hints] | add) == 0")
        if job == "wiped":
            for node in ZONE_NODES:
                shutil.rmtree(self.home / f"cluster/node-{node}/data")

    def catch_up(self, job: str, keys: int) -> float:
        """Brings the zone back and waits for it. Returns when the first missed key was seen there."""
        if job == "cut":
            self.dev("heal")
        else:
            for node in ZONE_NODES:
                self.spawn(f"dynamo-node run --config cluster/node-{node}/node.toml", f"node-{node}")
        records = f"([{IN_ZONE} | .records] | add)"
        self.await_status(f"{records} > {0 if job == 'wiped' else self.keys - keys}")
        first = time.time()
        self.await_status(f"{records} >= {self.keys} and [{IN_ZONE} | .partitions_uncompared] == [0, 0]")
        return first

    def measure(self, job: str, keys: int, rate: int) -> tuple[float, float]:
        """The seconds that a job takes in all, and from its first key."""
        self.fall_behind(job, keys)
        writes = f"--no-fill --reads 0 --rate {rate}/s --duration 24h --warm-up 0s --timeline timeline"
        load = self.spawn(f"dynamo-ctl {LOAD} {writes}", "load")
        time.sleep(3)
        began = time.time()
        first = self.catch_up(job, keys)
        ended = time.time()
        time.sleep(1)
        load.terminate()
        load.wait()
        print(f"  {job}: {ended - began:.2f} s; writes: {latency(self.home / 'timeline', began, ended)}", flush=True)
        return ended - began, ended - first


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the directory with dynamo-node and dynamo-ctl")
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=JOBS)
    parser.add_argument("--keys", type=int, default=100_000, help="keys missed in each job")
    parser.add_argument("--load", type=int, default=200, help="writes a second")
    parser.add_argument("--latency", default="40ms", help="one-way delay between zones")
    parser.add_argument("--partitions", type=int, default=256)
    args = parser.parse_args()
    if min(args.keys, args.load) < 1:
        parser.error("--keys and --load must be at least 1")
    jobs = [job for job in JOBS if job in args.jobs]
    seconds: dict[tuple[str, str], tuple[float, float]] = {}
    for delay in ("0ms", args.latency):
        print(f"{delay} one way", flush=True)
        with tempfile.TemporaryDirectory() as home:
            lab = Zones(Path(home), args.programs.resolve())
            try:
                lab.start(delay, args.partitions)
                for job in jobs:
                    seconds[job, delay] = lab.measure(job, args.keys, args.load)
            finally:
                lab.close()
    print(f"\n| Job | No delay | {args.latency} one way | Ratio |\n|---|---|---|---|")
    for job in jobs:
        names = (job, f"{job}, from the first key")
        for name, near, far in zip(names, seconds[job, "0ms"], seconds[job, args.latency], strict=True):
            print(f"| {name} | {near:.2f} s | {far:.2f} s | {far / near:.2f} |")


if __name__ == "__main__":
    main()
