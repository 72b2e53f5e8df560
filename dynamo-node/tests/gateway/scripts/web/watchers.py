"""The watchers of a key share one poll, and get an ordinary answer when the node stops."""

import os
import re
import signal
import socket
import time
import tomllib
import urllib.request

from common import CLUSTER, eventually, port, same

WATCHERS = 50
address = tomllib.loads((CLUSTER / "node-1/node.toml").read_text())["http"]["listen"]


def gets():
    metrics = urllib.request.urlopen(f"http://{address}/metrics").read().decode()
    return sum(map(int, re.findall(r'dynamo_operations_total\{.*op="get".*\} (\d+)', metrics)))


begun, before = time.monotonic(), gets()
links = [socket.create_connection(("127.0.0.1", port("http", 1)), 50) for _ in range(WATCHERS)]
for link in links:
    link.sendall(b"GET /v1/buckets/default/keys/k?wait=10m HTTP/1.1\r\nHost: localhost\r\n\r\n")
eventually(lambda: gets() - before >= WATCHERS + 3)
# One read each, then five a second for all. A slow machine only polls less.
polls = gets() - before - WATCHERS
assert polls <= 5 * (time.monotonic() - begun), polls

os.kill(int((CLUSTER / "node-1/pid").read_text()), signal.SIGTERM)
same({link.makefile("rb").read(12) for link in links}, {b"HTTP/1.1 304"})
