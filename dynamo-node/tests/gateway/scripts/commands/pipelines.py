"""Pipelined commands on a key share updates and fetches, and each gets the reply that it would get alone."""

import json
import random
import re

from common import CLUSTER, eventually, http, lines, port, same, shell
from oracle import Command, Link, ordered

DEFAULT, LINEARIZABLE, ONE_REPLICA, SIBLINGS, READS_ALL, LIMITED = range(6)
for number, settings in enumerate([
    "--conflicts lww",
    "--linearizable",
    "--conflicts lww --r 1 --w 1",
    "--conflicts siblings",
    "--conflicts lww --r 3 --w 1",
    "--conflicts lww --value-max 20KiB",
]):
    shell(f"dynamo-ctl bucket set redis-{number} --create {settings}")
OK, ONE = ("+", "OK"), (":", "1")


def connect(database: int) -> Link:
    return Link(port("redis", 1), 2, database)


COMMANDS = (
    "SET #,SET # NX,SET # XX GET,SET # KEEPTTL,SET # EXAT 400000000#,GETSET #,GETDEL,GETEX PERSIST,APPEND #,GET,DEL,DEL,"
    "INCR,DECRBY #,INCRBY x,EXPIREAT 400000000#,EXPIREAT 400000000# GT,EXPIRE 0,PERSIST,EXPIRETIME,EXISTS,TYPE,"
    "SADD #,SADD 1 2,SREM 1 #,SCARD,SMEMBERS,HSET # 1,HSET 1 #,HDEL 1 #,HINCRBY 1 #,HGET 1,HGETALL"
)
chance = random.Random(1)
for database in DEFAULT, LINEARIZABLE:
    pipeline: list[Command] = []
    for text in chance.choices(COMMANDS.split(","), k=1000):
        name, *arguments = text.replace("#", chance.choice("123")).split()
        pipeline.append([name, chance.choice("abcdefgh"), *arguments])
    replies = [link.ask(*pipeline) for link in (connect(database), Link(None, 2, database))]
    for index, (command, found, wanted) in enumerate(zip(pipeline, *replies, strict=True)):
        earlier = [other for other in pipeline[:index] if other[1] == command[1]][-10:]
        assert ordered(command, found) == ordered(command, wanted), (database, earlier, command, found, wanted)

# Scripts and transactions overlap by the key that they use, which need not be the one that they declare.
APPEND = "return redis.call('append', ARGV[1], ARGV[2])"
LATE_APPEND = "for i = 1, 20000 do end; " + APPEND
for database in DEFAULT, LINEARIZABLE:
    pipeline = []
    for number in range(300):
        key, other = (f"log-{letter}" for letter in chance.sample("abcdef", 2))
        write: Command = ["APPEND", key, number]
        choices: list[list[Command]] = [
            [write],
            [["GET", key]],
            [["EVAL", APPEND, 1, key, key, number]],
            [["EVAL", APPEND, 1, other, key, number]],
            [["EVAL", APPEND, 2, other, key, key, number]],
            [["EVAL", LATE_APPEND, 1, other, key, number]],
            [["MULTI"], write, ["GET", key], ["EXEC"]],
            [["MULTI"], ["GET", other], ["GET", key], ["EXEC"]],
            [["MULTI"], write, ["DISCARD"]],
            [["WATCH", key], ["MULTI"], write, ["EXEC"]],
            [["WATCH", key], write, ["MULTI"], write, ["EXEC"]],
        ]
        pipeline += chance.choice(choices)
    same(connect(database).ask(*pipeline), Link(None, 2, database).ask(*pipeline))

# A limit stops only the commands that meet it.
link = connect(DEFAULT)
link.ask(["SADD", "full", *range(4095)])
first, refused, *rest = link.ask(*[[name, "full", member] for name, member in zip(["SADD", "SADD", "SREM"], "aba", strict=True)])
same((first, "[collection-too-large]" in refused[1], rest), (ONE, True, [ONE]))
link, large = connect(LIMITED), b"v" * 15_000
same(link.ask(["APPEND", "k", large], *[["GET", "k"]] * 4), [(":", "15000"), *[("$", large)] * 4])
link.ask(["SADD", "set", "a", "b"])
shell(f"dynamo-ctl bucket set redis-{LIMITED} --quota-keys 1")
eventually(lambda: link.ask(["SET", "k", 1])[0] != OK)
refused, *rest = link.ask(["SADD", "set", "c"], ["SREM", "set", "a"], ["SCARD", "set"])
same((refused[1].split()[0], rest), ("OOM", [ONE, ONE]))

# A write that has not seen another still becomes its sibling.
connect(SIBLINGS).ask(["SET", "k", 1])
first, refused = connect(SIBLINGS).ask(["SET", "k", 2], ["EXPIRE", "k", 900])
same((first, refused[1].split()[0]), (OK, "SIBLINGS"))

body = "\n".join(json.dumps({"key": f"bulk{number // 5}", "value": str(number % 5)}) for number in range(50))
same(lines(http("POST", "/v1/buckets/redis-0/write", body.encode()))[-1], {"end": True, "count": 50, "failed": 0})
same(connect(DEFAULT).ask(*[["GET", f"bulk{number}"] for number in range(10)]), [("$", b"4")] * 10)

# Reads that share a fetch see their connection's earlier writes, and each has its own reply or error.
for database in DEFAULT, LINEARIZABLE:
    reads = [["HGET", "shared", "f"], ["HLEN", "shared"], ["GET", "shared"], ["HGETALL", "shared"], ["HEXISTS", "shared", "g"]] * 30
    pipeline = [command for number in range(3) for command in [*reads, ["HSET", "shared", "f", number]]]
    pipeline += [*reads, ["SELECT", 15], *reads, ["SELECT", database], *reads, ["DEL", "shared"], *reads]
    same(connect(database).ask(*pipeline), Link(None, 2, database).ask(*pipeline))

# A read sees what another client wrote before it was sent, even while earlier reads of the key are unanswered.
reader, writer = connect(DEFAULT), connect(DEFAULT)
for number in range(10):
    writer.ask(["SET", "fresh", number])
    reader.send(*[["GET", "fresh"]] * 3000)
for number in range(10):
    assert min(int(reader.read()[1]) for _ in range(3000)) >= number

# A client that has read a value in a run of reads replaces it.
connect(SIBLINGS).ask(["SET", "seen", 1])
same(connect(SIBLINGS).ask(["STRLEN", "seen"], ["GET", "seen"], ["SET", "seen", 2], ["GET", "seen"])[-1], ("$", b"2"))

# Without a threshold, the slow log counts the updates and fetches.
config = CLUSTER / "node-1/node.toml"
config.write_text(re.sub(r"(?m)^\[log\]$|\Z", "\n[log]\nslow_request_ms = 0\n", config.read_text(), count=1))
shell("dynamo-ctl node reload node-1")


def requests(database: int, commands: list[Command]) -> int:
    link = connect(database)
    link.ask(["SLOWLOG", "RESET"])
    same(link.ask(*commands), [ONE] * len(commands))
    return int(link.ask(["SLOWLOG", "LEN"])[0][1])


def additions() -> int:
    return int(re.findall(rb"cmdstat_sadd:calls=(\d+)", link.ask(["INFO", "commandstats"])[0][1])[0])


for database in DEFAULT, LINEARIZABLE, ONE_REPLICA:
    same(requests(database, [command for key in range(20) for command in (["HSET", key, "f", 1], ["EXPIRE", key, 900])]), 20)
    before = additions()
    assert requests(database, [["SADD", "many", member] for member in range(1500)]) < 40
    same(additions() - before, 1500)
for database in DEFAULT, LINEARIZABLE:
    assert requests(database, [["SISMEMBER", "many", member] for member in range(1500)]) < 40
