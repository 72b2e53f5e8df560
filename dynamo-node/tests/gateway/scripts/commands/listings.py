"""Listings by prefix are complete for every type of key, and SCAN does not page through other keys."""

import redis
from common import eventually, http, lines, port, same, shell

client = redis.Redis(port=port("redis", 1), decode_responses=True, socket_timeout=50)
client.mset({f"other:{number}": "v" for number in range(1500)})
live = {f"user:{number}" for number in range(30)}
client.mset(dict.fromkeys([*live, "user:deleted", "user*star"], "v"))
client.hset("user:hash", "field", "v")
client.sadd("user:set", "member")
client.incr("user:counter")
live |= {"user:hash", "user:set", "user:counter"}

client.delete("user:deleted")
client.sadd("user:emptied", "member")
client.srem("user:emptied", "member")
client.set("user:expired", "v", px=1)
client.hset("user:expired-hash", "field", "v")
client.pexpire("user:expired-hash", 1)
eventually(lambda: not client.exists("user:expired", "user:expired-hash"))

cursor, calls, found = 0, 0, []
while cursor or not calls:
    cursor, keys = client.scan(cursor, match="user:*", count=10)
    calls, found = calls + 1, found + keys
same(sorted(found), sorted(live))
assert calls < 30, f"{calls} calls; paging through all keys takes 150"

assert 250 <= len(client.scan(0)[1]) < 260

same(set(client.keys("user:*")), live)
same(set(client.keys("user:?")), {f"user:{number}" for number in range(10)})
same(client.keys("user\\*s*"), ["user*star"])
same(client.dbsize(), 1501 + len(live))
same(len(lines(http("GET", "/v1/buckets/redis-0/keys?prefix=user:"))), len(live) + 1)
same(set(shell("dynamo-ctl keys -b redis-0 --prefix user:").split()), live)
same(shell("dynamo-ctl export -b redis-0 --prefix user: | grep -c '\"record\"'"), str(len(live)))
