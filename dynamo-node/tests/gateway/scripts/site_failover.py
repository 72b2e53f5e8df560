"""Users move to zone b during a cut, and back. Database 0 has local conditions, and database 1 has not."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis
from common import CLUSTER, error_of, eventually, http, port, same, shell

TTL = 15


def sites(database):
    return [redis.Redis(port=port("redis", node), db=database, retry=None, socket_timeout=50, decode_responses=True) for node in [1, 2]]


def patiently(action):
    """On a busy machine, the other site can seem unresponsive."""
    for _ in range(100):
        try:
            return action()
        except redis.ResponseError as error:
            assert "nothing was written" in str(error), error
            time.sleep(0.1)
    return action()


def collect(database, key, take):
    a, b = sites(database)
    with ThreadPoolExecutor() as pool:
        counting, taken = pool.submit(lambda: [(b.incr(key), time.sleep(0.02)) for _ in range(50)]), 0
        while not counting.done():
            taken += int(patiently(lambda: take(a, key)) or 0)
        counting.result()
    eventually(lambda: taken + int(a.get(key) or 0) == 50)


def transactions(client, key):
    same(client.pipeline().set(key, "x").expire(key, 900).execute(), [True, True])
    same(client.pipeline().delete(key).hset(key, "a", 1).execute(), [1, 1])
    error_of(client.pipeline().delete(key).sadd(key, *range(5000)).execute)
    same(client.hgetall(key), {"a": "1"})
    long = client.pipeline().delete(key)
    for field in range(200):
        long.hset(key, field, 1)
    same([sum(long.execute()), client.hlen(key)], [201, 200])


def conditional_http(node):
    path = "/v1/buckets/redis-0/keys/page"
    _, created, _ = http("PUT", path, b"1", {"If-None-Match": "*"}, node)
    same(http("GET", path, node=node)[1]["ETag"], created["ETag"])
    same([http("PUT", path, b"2", {"If-Match": created["ETag"]}, node)[0] == 412 for _ in range(2)], [False, True])


assert "each site can grant the same lock" in shell("dynamo-ctl bucket set redis-0 --conflicts lww --local-conditions 2>&1")
assert "linearizable bucket cannot" in shell("! dynamo-ctl bucket set redis-0 --linearizable 2>&1")
shell("dynamo-ctl bucket set redis-1 --conflicts lww")
for database in [0, 1]:
    collect(database, "swapped", lambda client, key: client.getset(key, 0))
    collect(database, "taken", lambda client, key: client.getdel(key))

a, b = sites(1)
with ThreadPoolExecutor() as pool:
    for key in range(3):
        same(sum(pool.map(lambda site, key=key: patiently(lambda: site.setnx(key, 1)), [a, b])), 1)

batch = a.pipeline(False).sadd("cart", "milk", "eggs").hset("user", "name", "Ada").incr("window").set("session", "ada").set("left", "bob")
keys = ["cart", "user", "window", "session", "left"]
for key in keys:
    batch.expire(key, TTL)
batch.execute()
eventually(lambda: b.exists(*keys) == len(keys))

shell(f"dynamo-node dev --dir '{CLUSTER}' cut b")
same(a.pipeline(False).sadd("cart", "tea").srem("cart", "eggs").expire("cart", 900).persist("user").execute(), [1, 1, True, True])
same([a.delete("left"), *(a.expire("session", TTL) for _ in range(3))], [1, True, True, True])
same([b.expire("session", 900), b.expire("left", 900)], [True, True])
for node, site in [(1, a), (2, b)]:
    shell(f"python3 -B '{Path(__file__).with_name('libraries.py')}'", NODES=f"{node} {node + 2}")
    transactions(site, f"multi-{node}")
    conditional_http(node)
    assert "need every zone" in error_of(lambda site=site: site.setnx("lock", 1))

eventually(lambda: b.exists("cart", "user", "window") + a.exists("session") == 0)
same(b.pipeline(False).sadd("cart", "jam").expire("cart", 900).hset("user", "city", "London").incr("window").execute(), [1, True, 1, 1])
same(b.smembers("cart"), {"jam"})

shell(f"dynamo-node dev --dir '{CLUSTER}' heal")
merged = [{"milk", "tea", "jam"}, {"name": "Ada", "city": "London"}, ["1", "ada", None]]
for site in [a, b]:
    eventually(lambda site=site: [site.smembers("cart"), site.hgetall("user"), site.mget("window", "session", "left")] == merged)
