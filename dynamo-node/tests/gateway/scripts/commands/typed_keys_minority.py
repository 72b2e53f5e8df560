"""Node 1 is alone, with R and W of 1. Convergent commands work, and conditional ones write nothing."""

import redis
from common import error_of, port, same

client = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, decode_responses=True)

same([client.incr("alone"), client.decrby("alone", 3), client.expire("alone", 900)], [1, -2, True])
same([client.getex("alone", persist=True), client.ttl("alone")], ["-2", -1])
same([client.sadd("basket", "milk", "eggs"), client.srem("basket", "eggs")], [2, 1])
same([client.hset("profile", mapping={"a": 1, "b": 2}), client.hdel("profile", "b")], [2, 1])
same(client.pipeline().incr("window").expire("window", 900, nx=True).execute(), [1, True])
same(client.pipeline().sadd("basket", "bread").expire("basket", 900).scard("basket").execute(), [1, True, 2])
same(client.pipeline().hset("profile", "c", 3).expire("profile", 900).execute(), [1, True])

for conditional in [lambda: client.spop("basket"), client.pipeline().hset("profile", "d", 4).hincrby("profile", "a").execute]:
    assert "[quorum-not-met]" in error_of(conditional)
same(client.pipeline().hgetall("profile").hlen("profile").execute(), [{"a": "1", "c": "3"}, 2])
same([client.sunion("basket", "none"), client.delete("basket"), client.type("basket")], [{"milk", "bread"}, 1, "none"])
