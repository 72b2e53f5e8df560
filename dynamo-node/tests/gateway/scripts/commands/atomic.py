"""Conditional commands, transactions and scripts are atomic when clients of three nodes race."""

import json
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha1
from threading import Event

import redis
from common import error_of, http, port, same, shell


def connect(node, **options):
    return redis.Redis(port=port("redis", node), retry=None, socket_timeout=50, **options)


nodes = [connect(node) for node in [1, 2, 3]]
first, second, third = nodes
pool = ThreadPoolExecutor(64)


def race(*actions, clients=nodes):
    return list(pool.map(lambda number: actions[number](clients[number % 3]), range(len(actions))))


def increment_watched(pipeline):
    count = int(pipeline.get("watched") or 0)
    pipeline.multi()
    pipeline.set("watched", count + 1)


# An operator may have created the scripts' bucket, with siblings and with other data.
shell("dynamo-ctl bucket set redis-scripts && dynamo-ctl put --bucket redis-scripts mine kept")
(sha,) = {node.script_load("return 7") for node in nodes}
same(len(json.loads(http("GET", f"/v1/buckets/redis-scripts/keys/{sha}?all")[2])["siblings"]), 1)
first.script_flush()
same([first.script_exists(sha), shell("dynamo-ctl get --bucket redis-scripts mine")], [[False], "kept"])

# A script that was loaded through one node runs on all of them.
ADD = first.script_load("local n = (redis.call('get', KEYS[1]) or 0) + 1 redis.call('set', KEYS[1], n) return n")
counts = race(*[lambda node: node.evalsha(ADD, 1, "scripted")] * 256)
same(sorted(counts), list(range(1, 257)))
counts = race(*[lambda node: node.incr("mixed"), lambda node: node.evalsha(ADD, 1, "mixed")] * 64)
same(sorted(counts), list(range(1, 129)))
same(race(*[lambda node: node.pipeline().incr("zero").decr("zero").execute()] * 30), [[1, 0]] * 30)
race(*[lambda node: node.transaction(increment_watched, "watched")] * 9)
same(second.get("watched"), b"9")
same(sum(race(*[lambda node: node.setnx("once", "v")] * 30)), 1)
same(race(*[lambda node: node.getdel("once")] * 30).count(b"v"), 1)

for _ in range(15):
    # Neither the TTL nor a count is lost, and a deleted value does not come back.
    same(first.incr("raced"), 1)
    race(lambda node: node.incr("raced"), lambda node: node.expire("raced", 900), lambda node: node.incr("raced"))
    same([third.get("raced"), third.ttl("raced") > 0], [b"3", True])
    race(lambda node: node.delete("raced"), lambda node: node.expire("raced", 800))
    same(third.get("raced"), None)

same([first.set("zero", 1, ifeq="9"), first.set("zero", 2, ifeq="0"), first.get("zero")], [None, True, b"2"])


def keep_incrementing(node: redis.Redis) -> int:
    count = 0
    while not finished.is_set():
        node.hincrby("busy", "n")
        count += 1
    return count


# A script gets its turn, although other clients write its key more often than it can run.
SLOW_ADD = "local n = redis.call('hget', KEYS[1], 'n') or 0 for i = 1, 1e6 do end redis.call('hset', KEYS[1], 'n', n + 1)"
finished = Event()
writers = [pool.submit(keep_incrementing, node) for node in nodes * 2]
try:
    for node in nodes * 2:
        node.eval(SLOW_ADD, 1, "busy")
finally:
    finished.set()
same(sum(writer.result() for writer in writers) + 6, int(first.hget("busy", "n")))

# A script that fails writes nothing.
for ending, error in [
    ("pcall(redis.pcall, 'get', 'other')", "second key"),
    ("redis.call('del', KEYS[1], KEYS[2])", "second key"),
    ("redis.call('flushall')", "not supported in scripts"),
    ("while true do end", "exceeded"),
]:
    script = first.register_script(f"redis.call('incr', KEYS[1]) {ending}")
    assert error in error_of(lambda script=script: script(["zero", "other"]))
same(second.get("zero"), b"2")

reader = connect(2, password=shell("dynamo-ctl token issue reader --bucket redis-0 --read-only"))
same(reader.eval("return redis.call('get', KEYS[1])", 1, "zero"), b"2")
assert "is read-only" in error_of(lambda: reader.evalsha(ADD, 1, "zero"))
assert "is read-only" in error_of(reader.script_flush)

# A stored script is run only under its own SHA-1.
shell(f"dynamo-ctl put --bucket redis-scripts {'0' * 40} 'return 1'")
same(third.script_exists("0" * 40, ADD), [False, True])

# EVAL stores only 1 MiB of ever-new scripts, and SCRIPT LOAD still shares after that.
sources = [f"return {number} --{'x' * 120_000}".encode() for number in range(10)]
same([first.eval(source, 0) for source in sources], list(range(10)))
same(second.script_exists(*[sha1(source).hexdigest() for source in sources]), [True] * 8 + [False] * 2)
same(second.evalsha(first.script_load(sources[9]), 0), 9)

# In a linearizable bucket, DEL and EXPIRE are atomic on plainly written values too.
shell("dynamo-ctl bucket set redis-1 --linearizable")
linearizable = [connect(node, db=1) for node in [1, 2, 3]]
for node in linearizable * 2:
    node.mset({"k": "v"})
same(sum(race(*[lambda node: node.expire("k", 900, nx=True)] * 12, clients=linearizable)), 1)
same(sum(race(*[lambda node: node.delete("k")] * 12, clients=linearizable)), 1)

# In a bucket with siblings, a connection replaces its own updates, and no update drops a sibling.
shell("dynamo-ctl bucket set redis-2")
one, other = connect(1, db=2), connect(2, db=2)
same([one.incr("k"), one.expire("k", 900), one.set("k", 5), one.get("k")], [1, True, True, b"5"])
other.set("k", 6)
assert "SIBLINGS" in error_of(lambda: one.incr("k")) and "SIBLINGS" in error_of(lambda: one.getset("k", 7))
same([one.setnx("k", 7), sorted(one.execute_command("DYNAMO.GET", "k")[1:])], [False, [b"5", b"6"]])
