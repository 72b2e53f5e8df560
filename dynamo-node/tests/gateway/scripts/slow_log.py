"""Each sync of node-3 takes at least 150 ms."""

import itertools
import json
import re
import subprocess

import redis
from common import CLUSTER, eventually, http, port, same, shell
from observed import items, token

_, shop = token("shop")
numbers, blamed = itertools.count(), {}


def write():
    number = next(numbers)
    http("PUT", f"/v1/buckets/default/keys/k{number}?w=3", b"private", shop)
    for entry in items("slowlog --client shop --bucket default --min 150ms"):
        same(entry["queue_us"] + entry["disk_us"] + entry["network_us"], entry["total_us"])
        if entry["replica"] == "node-3" and entry["disk_us"] > max(140_000, entry["total_us"] / 2):
            blamed[entry["forwarded_to"] is not None] = entry
    return len(blamed) == 2


eventually(write)
for entry in blamed.values():
    same([entry[name] for name in ["node", "protocol", "operation", "value_bytes"]], ["node-1", "http", "put", 7])
key = blamed[False]["key"]["utf8"]
shell(f"dynamo-ctl put {key} private --update --w 3")
assert any(entry["protocol"] == "quic" and entry["key"] == {"utf8": key} and entry["disk_us"] for entry in items("slowlog"))
same(items("slowlog --client nobody"), [])

# After a reload with a threshold of 0, every request is logged.
config = CLUSTER / "node-1/node.toml"
text = config.read_text()
config.write_text(re.sub(r"(?m)^\[log\]$|\Z", "\n[log]\nslow_request_ms = 0\n", text, count=1))
shell("dynamo-ctl node reload node-1")
cache = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, password=token("cache --bucket redis-0")[0])
with subprocess.Popen(["dynamo-ctl", "slowlog", "--follow", "--client", "cache", "-o", "table"], stdout=subprocess.PIPE, text=True) as follow:
    try:
        cache.set("first", "private")
        assert "NETWORK" in follow.stdout.readline() and "first" in follow.stdout.readline()
        cache.get("\x1b[2Jsecond\n")
        line = follow.stdout.readline()
        assert "second" in line and "\x1b" not in line, line
    finally:
        follow.terminate()

# A token sees only the keys of its buckets, and nobody sees values.
same([entry["command"] for entry in cache.slowlog_get(-1)], [b"GET \x1b[2Jsecond\n", b"SET first"])
everything = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50)
assert everything.slowlog_len() > cache.slowlog_len() == 2
assert "private" not in json.dumps(items("slowlog --limit 0")) + str(everything.slowlog_get(-1))
everything.slowlog_reset()
same((everything.slowlog_len(), len(items("slowlog --client cache"))), (0, 2))
