"""Compares the HTTP and Redis replies of released nodes with those of new ones. Additions are allowed."""

import http.client
import json
import tomllib
from collections.abc import Iterator
from pathlib import Path

from cluster import TIMEOUT_SECONDS, empty_cluster, require_all, run, wait_until

REDIS_COMMANDS = [
    *["ping", "set a 1", "get a", "set a 2 get", "set b x ex 900", "persist b", "ttl b", "expireat b 4000000000"],
    *["expiretime b", "set b y keepttl", "expiretime b", "mset c 3 d 4", "mget a c none", "exists a c none"],
    *["type a", "type none", "strlen b", "getrange b 0 0", "getset c 5", "getdel c", "get c", "del a d none"],
    *["setex e 900 v", "getex e persist", "touch e", "unlink e", "ttl e", "select 1", "set f 1", "get b", "get f"],
    *["set g 1 nx", "set g 2 nx", "set g 3 xx get", "incr g", "decrby g 2", "incrbyfloat g 0.5", "append g x", "get g"],
    *["sadd s a b", "srem s a z", "smembers s", "type s", "hset h a 1", "hincrby h a 2", "hgetall h", "del s h"],
    *["multi", "incr n", "expire n 900 nx", "exec", """eval "return redis.call('incr', KEYS[1])" 1 n"""],
    "select 0",
    *["set from 1", "expireat from 4000000000", "set to 2", "rename from to", "get to", "expiretime to"],
    *["exists from", "rename from to", "rename to to", "sadd tags a", "rename tags to", "smembers to", "ttl to"],
    *["hset row a 1", "rename row to", "hgetall to", "role", "sentinel get-master-addr-by-name none"],
]

# Method, path below /v1/buckets, and body. The put of MERGED carries the context that was read last.
MERGED = "merged"
HTTP_REQUESTS = [
    ("GET", "/default/keys/k", None),
    ("PUT", "/default/keys/k?w=3", "one"),
    ("GET", "/default/keys/k?r=3", None),
    ("PUT", "/default/keys/k?w=3", "one more"),
    ("GET", "/default/keys/k", None),
    ("GET", "/default/keys/k?all", None),
    ("PUT", "/default/keys/k?w=3&ttl=1h", MERGED),
    ("GET", "/default/keys/k", None),
    ("GET", "/default/keys", None),
    ("POST", "/default/write", '{"key":"a/b","value":"v"}\n'),
    ("GET", "/default/keys/a%2Fb", None),
    ("POST", "/default/read", '{"key":"a/b"}\n{"key":"none"}\n'),
    ("DELETE", "/default/keys/k", None),
    ("GET", "/default/keys/k", None),
    ("GET", "/none/keys/k", None),
    ("GET", "", None),
    ("POST", "/redis-0/counters/visits", '{"increment": 5}'),
    ("GET", "/redis-0/counters/visits", None),
    ("POST", "/redis-0/sets/cart", '{"add": ["milk"]}'),
    ("GET", "/redis-0/sets/cart", None),
    ("POST", "/redis-0/maps/user", '{"set": {"name": "Ada"}}'),
    ("GET", "/redis-0/maps/user", None),
    ("GET", "/redis-0/sets/user", None),
    ("DELETE", "/redis-0/maps/user", None),
]

# Other fields vary between runs, and are compared by type.
STABLE_FIELDS = (".key", ".value", ".code", ".status", ".end", ".failed", ".name")


def gateways(old: Path, new: Path) -> str:
    return require_all("HTTP and Redis results", set(gateway_results(old)), set(gateway_results(new)))


def gateway_results(programs: Path) -> Iterator[str]:
    with empty_cluster(programs) as cluster:
        configs = sorted(cluster.home.glob("cluster/node-*/node.toml"))
        nodes = [tomllib.loads(config.read_text())["gateway"] for config in configs]
        # The first Redis write creates the bucket that some HTTP requests use.
        yield from redis_results(nodes[0]["redis_listen"], REDIS_COMMANDS)
        yield from http_results(nodes[0]["http_listen"], HTTP_REQUESTS)
        yield from sentinel_results([node["redis_listen"] for node in nodes], cluster.name())


def redis_results(address: str, commands: list[str]) -> Iterator[str]:
    replies = run("redis-cli", "-u", f"redis://{address}", "--csv", stdin="\n".join(commands))
    for step, (command, reply) in enumerate(zip(commands, replies.splitlines(), strict=True)):
        yield f"{step} {command}: {reply}"


def sentinel_results(addresses: list[str], name: str) -> Iterator[str]:
    def ask(command: str) -> str:
        reply = run("redis-cli", "-u", f"redis://{addresses[0]}", "-2", "-e", "--json", "sentinel", *command.split())
        for address in addresses:
            reply = reply.replace(f'"{address.rpartition(":")[2]}"', '"a Redis port"')
        return reply.strip()

    peers = f"sentinels {name}"
    wait_until("Sentinel lists every peer", lambda: len(json.loads(ask(peers))) == len(addresses) - 1)
    for command in "get-master-addr-by-name", "replicas", "slaves":
        yield f"sentinel {command}: {ask(f'{command} {name}')}"
    for command in "masters", f"master {name}", peers:
        reply = json.loads(ask(command))
        for node in [reply] if command == f"master {name}" else reply:
            fields = dict(zip(node[::2], node[1::2], strict=True))
            for field, value in fields.items():
                yield f"sentinel {command}: {field} {'its id' if value == fields.get('runid') else value!r}"


def http_results(address: str, requests: list[tuple[str, str, str | None]]) -> Iterator[str]:
    connection, context = http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS), ""
    for step, (method, path, body) in enumerate(requests):
        connection.request(method, f"/v1/buckets{path}", body, {"Dynamo-Context": context} if body == MERGED else {})
        response = connection.getresponse()
        name, text = f"{step} {method} {path} {response.status}", response.read().decode()
        context = response.headers.get("Dynamo-Context", context)
        yield name
        yield from (f"{name} {header}" for header in ("Dynamo-Context", "ETag") if header in response.headers)
        if "json" in response.headers.get_content_type():
            yield from leaves(name, [json.loads(line) for line in text.splitlines()])
        else:
            yield f"{name} {text!r}"
    connection.close()


def leaves(path: str, value: object) -> Iterator[str]:
    match value:
        case dict():
            for field, inner in value.items():
                yield from leaves(f"{path}.{field}", inner)
        case list():
            for inner in value:
                yield from leaves(f"{path}[]", inner)
        case _:
            yield f"{path} {value if path.endswith(STABLE_FIELDS) else type(value)!r}"
