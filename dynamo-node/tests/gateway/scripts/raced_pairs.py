"""Races every pair of writes through two nodes. Replies, value and TTL must match a serial order on a real Redis.

Usage: raced_pairs.py [STATE...]. ROUNDS repeats each race, and SHARD=1/4 runs every fourth race, from the second.
"""

import itertools
import os
import random
import shlex
import sys
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from http.client import HTTPConnection

from common import port, same
from oracle import Command, Link, Reply, ordered

NODES, WORKERS = [1, 2, 3, 4], 4
# TTLs are compared in this unit, in seconds, so that elapsed time does not matter.
TTL_UNIT = 10_000

# `@` is the key. `#` is 1 for one racer and 2 for the other.
STATES = {
    "absent": "EXISTS @",
    "string": "SET @ 5 EX 50000",
    "counter": "SET @ 4 NX EX 50000; INCR @",
    "hash": "HSET @ f 5; EXPIRE @ 50000",
    "set": "SADD @ m",
}
# These are sent over HTTP. Redis gets the equivalent command.
HTTP: dict[str, tuple[str, dict[str, str], str]] = {
    "HTTP PUT": ("PUT", {}, "SET @ #9"),
    "HTTP PUT if absent": ("PUT", {"If-None-Match": "*"}, "SET @ #9 NX"),
    "HTTP DELETE": ("DELETE", {}, "DEL @"),
}
# WATCH precedes the race.
WATCHED = "MULTI; SET @ #8; EXEC"
WRITES = [
    "SET @ #0",
    "SET @ #0 EX #0000",
    "SET @ #0 NX",
    "SET @ #0 XX",
    "SET @ #0 KEEPTTL",
    "GETSET @ #0",
    "GETDEL @",
    "GETEX @ EX #0000",
    "DEL @",
    "EXPIRE @ #0000",
    "EXPIRE @ #0000 NX",
    "PERSIST @",
    "APPEND @ #",
    "INCR @",
    "HSET @ f #",
    "HINCRBY @ f #",
    "HDEL @ f",
    "SADD @ n",
    "SREM @ m",
    "MULTI; INCR @; EXPIRE @ #0000 NX; EXEC",
    "MULTI; HSET @ g #; EXPIRE @ #0000 NX; EXEC",
    "MULTI; DEL @; SADD @ #; EXEC",
    """EVAL "return redis.call('get', KEYS[1]) == '5' and redis.call('del', KEYS[1])" 1 @""",
    """EVAL "return {redis.call('exists', KEYS[1]), redis.call('set', KEYS[1], #7)}" 1 @""",
    WATCHED,
    *HTTP,
]
OK, NIL, ABORTED, WRONG_TYPE = ("+", "OK"), ("$", "-1"), ("*", "-1"), ("-", "WRONGTYPE")

Pair = tuple[str, str]
# The replies of both racers, and what the key holds afterwards.
Result = tuple[Reply, Reply, list[Reply]]


@cache
def parse(text: str, racer: int) -> list[list[str]]:
    return [shlex.split(command) for command in text.replace("#", str(racer + 1)).split(";")]


def commands(text: str, key: str, racer: int = 0) -> list[Command]:
    return [[key if word == "@" else word for word in words] for words in parse(text, racer)]


def comparable(reply: Reply) -> Reply:
    """Drops the wording of type errors, which differs inside scripts."""
    kind, content = reply
    if isinstance(content, list):
        return kind, [comparable(item) for item in content]
    return WRONG_TYPE if kind == "-" and "WRONGTYPE" in content else reply


def contents(link: Link, key: str) -> list[Reply]:
    reads = commands("GET @; HGETALL @; SMEMBERS @; TTL @", key)
    *values, (_, ttl) = map(ordered, reads, link.ask(["MULTI"], *reads, ["EXEC"])[-1][1])
    held = [value for value in map(comparable, values) if value not in (WRONG_TYPE, NIL, ("*", []))]
    return [*held, ("ttl", ttl if int(ttl) < 0 else round(int(ttl) / TTL_UNIT) * TTL_UNIT)]


class Client:
    """Of one node, or of the real Redis."""

    def __init__(self, node: int | None) -> None:
        self.link = Link(node and port("redis", node), 2)
        self.http = HTTPConnection("127.0.0.1", port("http", node), timeout=50) if node else None

    def begin(self, write: str, key: str, racer: int) -> Callable[[], Reply]:
        """Sends a write. The returned function waits for its reply."""
        method, headers, text = HTTP.get(write, (None, {}, write))
        sent = commands(text, key, racer)
        if method and self.http:
            self.http.request(method, f"/v1/buckets/redis-0/keys/{key}", "".join(sent[0][2:3]), headers)
            return self.http_reply
        self.link.send(*sent)

        def reply() -> Reply:
            replies = [self.link.read() for _ in sent]
            return OK if method == "DELETE" else comparable(replies[-1])

        return reply

    def http_reply(self) -> Reply:
        assert self.http
        response = self.http.getresponse()
        return {200: OK, 412: NIL}.get(response.status, ("-", response.read()))


def prepare(clients: list[Client], state: str, pair: Pair) -> str:
    key = uuid.uuid4().hex
    for command in commands(STATES[state], key):
        [reply] = clients[0].link.ask(command)
        assert reply[0] != "-", (command, reply)
    for client, write in zip(clients, pair, strict=True):
        if write == WATCHED:
            same(client.link.ask(["WATCH", key]), [OK])
    return key


def serially(redis: list[Client], state: str, pair: Pair, order: list[int]) -> Result:
    key, replies = prepare(redis, state, pair), [ABORTED, ABORTED]
    for racer in order:
        replies[racer] = redis[racer].begin(pair[racer], key, racer)()
    for client in redis:
        client.link.ask(["UNWATCH"])
    return replies[0], replies[1], contents(redis[0].link, key)


def race(clients: list[Client], state: str, pair: Pair, order: list[int]) -> Result:
    key = prepare(clients, state, pair)
    replies = {racer: clients[racer].begin(pair[racer], key, racer) for racer in order}
    return replies[0](), replies[1](), contents(clients[1].link, key)


def check(cases: list[tuple[str, Pair]]) -> list[str | None]:
    """For each race, why its result is impossible."""
    redis, nodes, chance = [Client(None), Client(None)], [Client(node) for node in NODES], random.Random(1)
    verdicts: list[str | None] = []
    for state, pair in cases:
        allowed = [serially(redis, state, pair, order) for order in ([0, 1], [1, 0])]
        # A write that fails in both orders races with nothing.
        if any(allowed[0][racer] == allowed[1][racer] == WRONG_TYPE for racer in (0, 1)):
            continue
        # Unlike in Redis, a write that changes nothing may fail a watched transaction.
        allowed += [serially(redis, state, pair, [1 - racer]) for racer in (0, 1) if pair[racer] == WATCHED]
        for _ in range(int(os.environ.get("ROUNDS", "1"))):
            result = race(chance.sample(nodes, 2), state, pair, chance.sample([0, 1], 2))
            expected = "".join(f"\n  allowed {one}" for one in allowed)
            verdicts.append(None if result in allowed else f"{state}: {' || '.join(pair)}\n  found   {result}{expected}")
    return verdicts


def main() -> None:
    for node in NODES:
        same(Client(node).link.ask(["SET", "creates the bucket", 1]), [OK])
    shard, shards = map(int, os.environ.get("SHARD", "0/1").split("/"))
    pairs = itertools.combinations_with_replacement(WRITES, 2)
    cases = list(itertools.product(sys.argv[1:] or STATES, pairs))[shard::shards]
    with ThreadPoolExecutor(WORKERS) as pool:
        parts = pool.map(check, [cases[worker::WORKERS] for worker in range(WORKERS)])
    verdicts = list(itertools.chain(*parts))
    impossible = sorted(filter(None, verdicts))
    print(*impossible, f"{len(impossible)} of {len(verdicts)} races match no serial order", sep="\n", file=sys.stderr)
    sys.exit(bool(impossible) or not verdicts)


main()
