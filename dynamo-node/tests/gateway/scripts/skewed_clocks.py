"""Node 1's clock is a second ahead, and node 3's two hours."""

from concurrent.futures import ThreadPoolExecutor
from itertools import permutations

import redis
from common import eventually, http, port, same, shell

one, two, three = (redis.Redis(port=port("redis", node), socket_timeout=50) for node in (1, 2, 3))

two.set("session", "v", ex=1800)
eventually(lambda: three.get("session") == b"v")
assert 0 < three.ttl("session") <= 1800
same((three.delete("session"), two.get("session")), (1, None))
three.set("session", "v", ex=1800)
assert 0 < two.ttl("session") < 1810

writers = [
    one.set,
    two.set,
    three.set,
    lambda key, value: same(http("PUT", f"/v1/buckets/redis-0/keys/{key}", value.encode(), node=2)[0], 200),
    lambda key, value: shell(f"dynamo-ctl put --bucket redis-0 {key} {value}"),
    lambda key, value: shell(f"LD_PRELOAD=./clock.so CLOCK_AHEAD_S=4 dynamo-ctl put --bucket redis-0 {key} {value}"),
]
for number, (first, second) in enumerate(permutations(writers, 2)):
    first(number, "old")
    second(number, "new")
    same((number, two.get(number)), (number, b"new"))
    one.delete(number)
    second(number, "again")
    same((number, two.get(number)), (number, b"again"))

with ThreadPoolExecutor() as pool:
    for number in range(50):
        two.set("taken", number)
        prolonged = pool.submit(one.expire, "taken", 600)
        same(two.getdel("taken"), str(number).encode())
        prolonged.result()
        same(three.get("taken"), None)

# Plain and conditional writes take effect in the order in which they were made.
for plain, conditional in permutations([one, two, three], 2):
    same([plain.set("count", 5), conditional.incr("count"), two.get("count")], [True, 6, b"6"])
    same([plain.set("count", 1), two.get("count"), conditional.incr("count")], [True, b"1", 2])
    same([plain.delete("count"), two.get("count")], [1, None])
    same([conditional.set("count", 9, nx=True, ex=600), plain.setnx("count", 0), two.get("count")], [True, False, b"9"])
