"""Over its quota a bucket refuses values on every interface, and still serves reads, removals and TTL changes."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from uuid import uuid4

import redis
from common import error_of, eventually, http, port, same, shell

client = redis.Redis(port=port("redis", 1), socket_timeout=50)
KEYS = "/v1/buckets/redis-0/keys"


def put_status():
    return http("PUT", f"{KEYS}/a", b"1")[0]


for key in "abcdef":
    client.set(key, 1)
client.sadd("set", *range(300))
client.hset("hash", mapping={"a": 1, "b": 2})
shell("dynamo-ctl bucket set redis-0 --quota-keys 1")
eventually(lambda: put_status() == 507)
for write in [lambda: client.set("g", 1), lambda: client.set("g", 1, nx=True), lambda: client.incr("g")]:
    assert "quota exceeded: bucket redis-0" in error_of(write)
put = ["dynamo-ctl", "put", "-b", "redis-0", "g", "1"]
refused = subprocess.run(put, check=False, capture_output=True, text=True)
same((refused.returncode, "quota exceeded" in refused.stderr), (9, True))

CALL = "return redis.call(ARGV[1], KEYS[1], ARGV[2])"
for words in ["set srem 0", "hash hdel a", "set expire 900", "hash expire 900", "f expire 900"]:
    same(client.eval(CALL, 1, *words.split()), 1)
transaction = client.pipeline()
for member in range(1, 201):
    transaction.srem("set", member)
same(transaction.execute(), [1] * 200)
# Concurrent scripts share a commit, but not its refusal.
with ThreadPoolExecutor(16) as pool:
    pairs = [[pool.submit(client.eval, CALL, 1, "set", *words) for words in [("sadd", "new"), ("srem", n)]] for n in range(201, 231)]
same([("quota exceeded" in str(added.exception()), removed.result()) for added, removed in pairs], [(True, 1)] * 30)
same([client.expire("b", 900), client.getex("c", ex=900), client.persist("c")], [True, b"1", True])

same([client.get("g"), client.get("b"), client.getdel("b"), client.delete("c")], [None, b"1", b"1", 1])
shell("dynamo-ctl delete -b redis-0 d && dynamo-ctl delete -b redis-0 --prefix e --yes")
same(put_status(), 507)
client.flushdb()
eventually(lambda: put_status() < 300)

# In a bucket with siblings, a TTL change rewrites the value.
shell("dynamo-ctl bucket set redis-1")
siblings = redis.Redis(port=port("redis", 1), db=1, socket_timeout=50)
siblings.mset({"a": 1, "b": 2})
shell("dynamo-ctl bucket set redis-1 --quota-keys 1")
eventually(lambda: http("PUT", "/v1/buckets/redis-1/keys/" + uuid4().hex, b"1")[0] == 507)
same([siblings.expire("a", 900), siblings.ttl("a") > 0, siblings.get("a")], [True, True, b"1"])
