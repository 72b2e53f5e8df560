"""By default, a transaction on several keys is refused if half of it could break an invariant."""

import redis
from common import error_of, port, same

client = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, decode_responses=True)
client.mset({"from": 10, "to": 0})
client.sadd("set", "a")
client.hset("hash", "a", 1)
UPDATES = ["DECRBY from 1", "APPEND from 0", "GETDEL from", "SET from 1 XX", "SETNX new 1", "SREM set a", "SPOP set", "HDEL hash a",
           "HINCRBY hash a 1", "RENAME from new", "EVAL return(1) 1 from"]  # fmt: skip
for update in UPDATES:
    for commands in [(update, "SET to 1"), ("SET to 1", update), ("GET to", update)]:
        transaction = client.pipeline()
        for command in commands:
            transaction.execute_command(*command.split())
        error = error_of(transaction.execute)
        assert "transaction=False" in error and "multi_key_transactions" in error, (commands, error)
same([client.mget("from", "to", "new"), client.smembers("set"), client.hgetall("hash")], [["10", "0", None], {"a"}, {"a": "1"}])

same(client.pipeline(transaction=False).decr("from").incr("to").execute(), [9, 1])
same(client.pipeline().incr("to").expire("to", 900).get("to").execute(), [2, True, "2"])
blind = client.pipeline().set("a", 1, ex=900).sadd("set", "b").hset("hash", "b", 2).expire("set", 900).delete("to").get("from")
same(blind.execute(), [True, 1, 1, True, 1, "9"])
