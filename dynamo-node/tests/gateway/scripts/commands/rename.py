"""RENAME through node 2. Node 1 has multi_key_transactions = false."""

import threading
from concurrent.futures import ThreadPoolExecutor

import redis
from common import error_of, port, same, shell

r, other = (redis.Redis(port=port("redis", node), retry=None, socket_timeout=50, decode_responses=True) for node in (2, 3))
assert "no such key" in error_of(lambda: r.rename("missing", "target"))
r.set("string", "text")
r.hset("hash", mapping={"a": "1", "b": "2"})
r.sadd("set", "x", "y")
r.incrby("counter", 7)
readers = {"string": other.get, "hash": other.hgetall, "set": other.smembers, "counter": other.get}
for number, (key, read) in enumerate(readers.items()):
    if number % 2:
        r.expire(key, 1000)
    before = (read(key), other.type(key), other.pexpiretime(key))
    # The target has another type and TTL, or members that must not stay.
    r.sadd(f"new-{key}", "old")
    r.expire(f"new-{key}", 5000)
    same(r.rename(key, key), True)
    same(r.rename(key, f"new-{key}"), True)
    same((read(f"new-{key}"), other.type(f"new-{key}"), other.pexpiretime(f"new-{key}")), before)
    same(other.exists(key), 0)
same(r.incr("new-counter"), 8)
same(r.pipeline(transaction=False).hset("session", "user", "ada").rename("session", "login").hget("login", "user").execute(), [1, True, "ada"])

strict = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, decode_responses=True)
assert "multi_key_transactions" in error_of(lambda: strict.rename("login", "refused"))
same((r.exists("login"), r.exists("refused")), (1, 0))

# A failure to write the target leaves the source.
r.set("large", "x" * 2000)
shell("dynamo-ctl bucket set redis-0 --value-max 1KiB")
assert "value-too-long" in error_of(lambda: r.rename("large", "target"))
same((r.strlen("large"), r.exists("target")), (2000, 0))
shell("dynamo-ctl bucket set redis-0 --value-max default")

# Every acknowledged member ends up under exactly one of the names.
adder = threading.Thread(target=lambda: [other.sadd("inbox", member) for member in range(300)])
adder.start()
batches = 0
while adder.is_alive():
    batches += 1
    try:
        r.rename("inbox", f"batch-{batches}")
    except redis.ResponseError as error:
        same(str(error), "no such key")
names = ["inbox", *(f"batch-{batch}" for batch in range(1, batches + 1))]
same(sorted(int(member) for name in names for member in r.smembers(name)), list(range(300)))


def claim(client: redis.Redis, source: str, target: str) -> bool:
    """Renames a hash, and then adds a field to it."""
    try:
        client.rename(source, target)
    except redis.ResponseError as error:
        same(str(error), "no such key")
        return False
    client.hset(target, "claimed", "yes")
    return True


# Of concurrent renames one succeeds, and the others do not overwrite what the winner then writes.
with ThreadPoolExecutor(4) as pool:
    for number in range(60):
        r.hset(f"job-{number}", "task", "mail")
        targets = [f"taken-{number}-{worker * (number % 2)}" for worker in range(4)]
        won = list(pool.map(claim, [r, other] * 2, [f"job-{number}"] * 4, targets))
        same(sum(won), 1)
        same(r.hgetall(targets[won.index(True)]), {"task": "mail", "claimed": "yes"})

    # Renames of different keys to one target all succeed.
    r.mset({f"draft-{number}": number for number in range(60)})
    assert all(pool.map(lambda number: r.rename(f"draft-{number}", "published"), range(60)))
    same(r.keys("draft-*"), [])
