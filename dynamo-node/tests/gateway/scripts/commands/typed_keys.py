"""Counters, sets and hashes under concurrent clients, at their limits, and in buckets that cannot hold them."""

import re
from concurrent.futures import ThreadPoolExecutor

import redis
from common import error_of, port, same, shell


def connect(node, **options):
    return redis.Redis(port=port("redis", node), retry=None, socket_timeout=50, decode_responses=True, **options)


def race(count, action, database=0):
    clients = [connect(node, db=database) for node in [1, 2, 3]]
    with ThreadPoolExecutor(24) as pool:
        return list(pool.map(lambda number: action(clients[number % 3], number), range(count)))


def assert_refused(code, action):
    error = error_of(action)
    assert f"[{code}]" in error and "wrote nothing" in error, error


first, second, third = (connect(node) for node in [1, 2, 3])

# The first write of a database may be a script or a transaction.
same(first.eval("return redis.call('sadd', KEYS[1], 'milk')", 1, "cart"), 1)
same(connect(2, db=3).pipeline().hset("user", "name", "ann").expire("user", 900).execute(), [1, True])

shell("dynamo-ctl bucket set redis-1 --linearizable")
for database in [0, 1]:
    reader = connect(2, db=database)
    counts = race(300, lambda client, _: client.pipeline().incr("hits").expire("hits", 900).execute()[0], database)
    added = race(300, lambda client, number: client.sadd("seen", number // 2), database)
    race(60, lambda client, number: client.hset("form", number, 1) and client.hincrby("form", "total"), database)
    same([reader.get("hits"), reader.ttl("hits") > 0, reader.scard("seen")], ["300", True, 150])
    same([reader.hlen("form"), reader.hget("form", "total")], [61, "60"])
    if database == 1:
        same([sorted(counts), sum(added)], [list(range(1, 301)), 150])
    same(sorted(race(150, lambda client, _: int(client.spop("seen")), database)), list(range(150)))
    same([reader.exists("seen"), sum(race(12, lambda client, _: client.hsetnx("once", "f", 1), database))], [0, 1])

# Scripts and conditional commands merge with convergent ones, and a change of the TTL loses no update.
ADD = "redis.call('sadd', KEYS[1], ARGV[1]) return redis.call('expire', KEYS[1], 900)"
actions = [
    lambda client, number: client.sadd("mixed", number),
    lambda client, number: client.eval(ADD, 1, "mixed", number),
    lambda client, number: [client.sadd("mixed", number), client.expire("mixed", 800)],
    lambda client, number: [client.sadd("mixed", number), client.incr("n"), client.getex("n", ex=900)],
]
race(80, lambda client, number: actions[number % 4](client, number))
same([third.scard("mixed"), third.get("n"), third.ttl("n") > 0], [80, "20", True])

# Growth past a limit writes nothing, and a full collection can still change.
same(first.sadd("full", *range(4095)), 4095)
assert_refused("collection-too-large", lambda: second.sadd("full", "a", "b"))
assert_refused("collection-too-large", lambda: second.eval("redis.call('sadd', KEYS[1], 'a', 'b')", 1, "full"))
same([third.sadd("full", "a"), third.sadd("full", 1), third.srem("full", 2), third.scard("full")], [1, 0, 1, 4095])
same(len(set(first.sscan_iter("full", count=10))), 4095)
same(first.hset("wide", "a", "x" * 200_000), 1)
for size in [100_000, 2_000_000]:
    assert_refused("collection-too-large", lambda size=size: second.hset("wide", mapping={"b": "", "c": "x" * size}))
same([third.hkeys("wide"), third.memory_usage("wide")], [["a"], 200_005])

# A short command cannot ask for a huge reply.
for command in [["SRANDMEMBER", "full", 1 - 2**63], ["HRANDFIELD", "wide", -99, "WITHVALUES"], ["HMGET", "wide", *"a" * 9999]]:
    assert "would exceed" in error_of(lambda command=command: first.execute_command(*command))
    assert "would exceed" in error_of(first.pipeline().execute_command(*command).persist(command[1]).execute)
same([len(first.srandmember("full", -20_000)), first.hrandfield("wide", -99)], [20_000, ["a"] * 99])
assert len({first.srandmember("full") for _ in range(9)}) > 1 and len({first.spop("full") for _ in range(9)}) == 9

# More commands than one update carries.
many = first.pipeline()
for number in range(200):
    many.sadd("many", number).srem("many", number - 2)
many.execute()
same(second.smembers("many"), {"198", "199"})

# The context of a counter replaces it. A collection is never shown as a value.
context, value = first.execute_command("DYNAMO.GET", "hits")
same([value, first.execute_command("DYNAMO.SET", "hits", context, 5), second.incr("hits")], ["300", "OK", 6])
assert "WRONGTYPE" in error_of(lambda: first.execute_command("DYNAMO.GET", "cart"))
assert "use SADD, then SREM" in error_of(lambda: first.smove("cart", "other", "milk"))
assert "one key only" in error_of(lambda: first.sunionstore("other", "cart"))
assert "second key" in error_of(lambda: first.eval("return redis.call('sintercard', 2, 'cart', 'many')", 1, "cart"))
commands = first.command()
same([commands["hset"]["arity"], commands["sintercard"]["flags"]], [-4, ["readonly", "movablekeys"]])
assert re.search(r"Biggest +hash found.*form.* has 61 fields", shell(f"redis-cli -p {port('redis', 1)} --bigkeys"))

reader = connect(2, password=shell("dynamo-ctl token issue reader --bucket redis-0 --read-only"))
same(reader.sunion("cart", "many"), {"milk", "198", "199"})
assert "is read-only" in error_of(lambda: reader.spop("cart"))

shell("dynamo-ctl bucket set redis-2")
siblings = connect(1, db=2)
for write in [lambda: siblings.sadd("k", 1), siblings.pipeline().hset("k", "f", 1).expire("k", 900).execute]:
    assert_refused("bucket-keeps-siblings", write)
same([siblings.smembers("k"), siblings.incr("n"), siblings.dbsize()], [set(), 1, 1])
# Converting the bucket works, but is not advised: its concurrent puts would overwrite each other.
assert "bucket set redis-2" not in error_of(lambda: siblings.sadd("k", 1))
shell("dynamo-ctl bucket set redis-2 --conflicts lww")
same([siblings.sadd("k", 1), siblings.incr("n")], [1, 2])

# For the next script, in which one node is left.
shell("dynamo-ctl bucket set redis-0 --r 1 --w 1")
