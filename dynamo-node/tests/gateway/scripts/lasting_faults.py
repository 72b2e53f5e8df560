"""One round of the drill in lasting_faults.rs. The arguments are the nodes that are running."""

import json
import os
import random
import re
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis
from common import CLUSTER, eventually, http, port, same, shell

NODES = [int(node) for node in sys.argv[1:]]
ROUND = os.environ["ROUND"]
ACKNOWLEDGED = Path("acknowledged.json")
random.seed(ROUND)


def is_ready(node: int) -> bool:
    return http("GET", "/health/ready", node=node)[0] == 200


def put_session(name: str) -> int:
    return http("PUT", f"/v1/buckets/sessions/keys/{ROUND}-{name}?ttl=1s", b"user", node=random.choice(NODES))[0]


def peak_mib(node: int) -> int:
    pid = (CLUSTER / f"node-{node}/pid").read_text().split()[0]
    return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) >> 10


try:
    eventually(lambda: all(map(is_ready, NODES)))
except AssertionError as error:
    error.add_note(str({node: http("GET", "/health/ready", node=node)[2] for node in NODES}))
    error.add_note(shell("dynamo-ctl status 2>&1; dynamo-ctl hint list 2>&1; true"))
    raise
clients = [redis.Redis(port=port("redis", node), socket_timeout=50, decode_responses=True) for node in NODES]
written = json.loads(ACKNOWLEDGED.read_text()) if ACKNOWLEDGED.exists() else {}

# At most ten sessions are live, under a quota of 200.
sessions: Counter[int] = Counter()
for step in range(300):
    key, value = f"key-{random.randrange(400)}", random.randbytes(random.choice([8, 2_000])).hex()
    same(random.choice(clients).set(key, value), True)
    written[key] = value
    sessions[put_session(str(step))] += 1
    assert is_ready(random.choice(NODES))
    time.sleep(0.1)
assert all(status < 300 for status in sessions), f"sessions got {sessions}"
same([key for key, value in written.items() if random.choice(clients).get(key) != value], [])
ACKNOWLEDGED.write_text(json.dumps(written))

siblings, readers = 16, 200
document, gateway = f"/v1/buckets/default/keys/{ROUND}", random.choice(NODES)
for _ in range(siblings):
    assert http("PUT", document, random.randbytes(1_000_000), node=gateway)[0] < 300
with ThreadPoolExecutor(readers) as pool:
    reads = Counter(pool.map(lambda _: http("GET", document, node=gateway)[0], range(readers)))
assert min(reads) < 500, f"readers got {reads}"
same({node: peak_mib(node) for node in NODES if peak_mib(node) >= 1024}, {})
