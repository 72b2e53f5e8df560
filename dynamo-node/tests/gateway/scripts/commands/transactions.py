"""The reply to EXEC agrees with what was written, however the commands are split into packets."""

import redis
from common import eventually, port, same

client = redis.Redis(port=port("redis", 1), socket_timeout=50)


def connect():
    return redis.Connection(port=port("redis", 1), socket_timeout=50)


def ask(link, *words):
    link.send_command(*words)
    try:
        return link.read_response()
    except redis.ResponseError as error:
        return error


# The first write of a database may be a transaction.
same(client.pipeline().set("a", "x" * 10_000).expire("a", 900).strlen("a").execute(), [True, True, 10_000])

link = connect()
same([ask(link, "MULTI"), ask(link, "SET", "b", 1), client.get("b")], [b"OK", b"QUEUED", None])
same([ask(link, "EXEC"), client.get("b")], [[b"OK"], b"1"])

for refused in [
    ["SET", "c", 1, "NX", "XX"],
    ["SET", "c", 1, "EX", 0],
    ["SET", "", 1],
    ["SETEX", "c", "soon", 1],
    ["MSET", "c", 1, "d", "x" * (2**20 + 1)],
    ["DEL", "c", "k" * 5000],
    ["EXPIRE", "c", 1, "NX", "XX"],
    ["GETEX", "c", "EX"],
    ["DYNAMO.SET", "c", "no context", 1],
    ["SCAN", "x"],
    ["FLUSHDB", "NOW"],
    ["SELECT", 99],
    ["AUTH", "other"],
    ["INCRBY", "c", "many"],
    ["EVAL", "return 1", 1],
    ["LPUSH", "c", 1],
]:
    replies = [ask(link, *words) for words in [["MULTI"], ["DEL", "a"], refused, ["DEL", "b"], ["EXEC"]]]
    assert isinstance(replies[2], redis.ResponseError) and "discarded" in str(replies[4]), (refused[0], replies)
    same(client.exists("a", "b"), 2)

# A client that has not looked at the refusal of its WATCH must not write unconditionally. Later transactions work.
assert "discarded" in str([ask(link, command) for command in ["WATCH a b", "MULTI", "DEL a", "EXEC"]][-1])
same([ask(link, command) for command in ["MULTI", "EXISTS a", "EXEC"]][-1], [1])
same([ask(link, command) for command in ["WATCH a b", "UNWATCH", "MULTI", "EXISTS a", "EXEC"]][-1], [1])

for commands in [["WATCH a", "WATCH b", "MULTI", "DEL a"], ["WATCH a", "MULTI", "DEL a", "DEL b"]]:
    replies = [ask(link, command) for command in [*commands, "EXEC"]]
    assert "WATCH across keys" in str(list(map(str, replies))) and "discarded" in str(replies[-1]), replies
    same(client.exists("a", "b"), 2)

# A key that was created and deleted again has changed.
ask(link, "WATCH brief")
same([client.set("brief", 1), client.delete("brief")], [True, 1])
same([ask(link, command) for command in ["MULTI", "INCR brief", "EXEC"]][-1], None)
same([ask(link, command) for command in ["WATCH brief", "MULTI", "DEL brief", "EXEC"]][-1], [0])

# More commands and more bytes than one update carries.
many, large = client.pipeline(), b"x" * 700_000
for _ in range(300):
    many.incr("many")
same(many.execute(), list(range(1, 301)))
same(client.pipeline().append("large", large).get("large").get("large").execute(), [len(large), large, large])
assert "value-too-long" in str(ask(link, "APPEND", "large", large))

for ending in ["DISCARD", "RESET", "QUIT"]:
    link = connect()
    for command in ["MULTI", "DEL a", ending]:
        ask(link, command)
    same(client.exists("a"), 1)

# A client that leaves during EXEC does not cut it short.
link = connect()
for command in ["MULTI", *["GET a", "PING"] * 30, "SET last 1"]:
    ask(link, command)
link.send_command("EXEC")
link.disconnect()
eventually(lambda: client.exists("last"))
