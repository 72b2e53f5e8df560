"""Leaked connections cannot take the store's descriptors, and a node without descriptors still answers."""

import os
import resource
import socket
import time

import redis
from common import eventually, exchange, http, port, same, shell
from observed import items, metrics

KEY = "/v1/buckets/default/keys/k"
FULL = b"-ERR max number of clients reached\r\n"
client = redis.Redis(port=port("redis", 1))
pid = client.info()["process_id"]
_, hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)


def limit(files):
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (files, hard))


def leak():
    link = socket.create_connection(("127.0.0.1", port("redis", 1)))
    link.sendall(b"PING\r\n")
    return link, link.recv(100)


limit(256)
allowed = client.info()["maxclients"]
leaked = [leak() for _ in range(allowed + 4)]
same([reply for _, reply in leaked], [b"+PONG\r\n"] * (allowed - 1) + [FULL] * 5)
shell("dynamo-ctl put k v")
row = items("client list --sort connections")[0]
same((row["address"], row["connections"], row["top_error"]), ("127.0.0.1", allowed, "connection-limit"))
seen = metrics()
same(seen['dynamo_port_connections{protocol="redis"}'], seen['dynamo_port_connections_max{protocol="redis"}'])
same(seen['dynamo_port_refused_connections_total{protocol="redis"}'], 5)

# The leaked connections have filled every gap, so no descriptor is free below their last ones.
used = sorted(map(int, os.listdir(f"/proc/{pid}/fd")))
limit(used[-10])
eventually(lambda: http("GET", KEY)[0] == 503)
# A new node flushes its memtables in its first seconds, which needs descriptors too.
time.sleep(3)
same(exchange(port("redis", 1), b"PING\r\n"), FULL)
limit(hard)
same(http("GET", KEY)[2], b"v")
assert metrics()['dynamo_port_accept_errors_total{protocol="http"}'] > 0
