"""Random commands get the same replies from a real Redis and from the cluster, through a random node each time.

They clash on a few keys, directly, in transactions and in scripts. SEED and STEPS choose another run.
"""

import os
import random
from collections import Counter

from common import eventually, port, same, shell
from oracle import Link, ordered

SEED, STEPS = int(os.environ.get("SEED", "1")), int(os.environ.get("STEPS", "120"))
KEYS = ["a", "b", "c"]
draw = random.Random(SEED)


def templates(text):
    return [command.split() for command in text.replace("\n", ";").split(";")]


# Lower-case words stand for what `ARGUMENTS` draws.
ON_TYPE = {
    "string": templates(
        """GET k; SET k v; SET k v NX; SET k v XX GET; SET k v KEEPTTL; SET k v NX EXAT t; SETNX k v; GETSET k v; GETDEL k
INCR k; INCR k; DECR k; INCRBY k n; DECRBY k n; INCRBYFLOAT k 0.5; APPEND k 0; SETRANGE k 1 7; STRLEN k; GETRANGE k 1 -1
GETEX k EXAT t; GETEX k PERSIST; GETEX k EXAT 1; MGET k k"""
    ),
    "set": templates(
        """SADD k m; SADD k m m m; SADD k m m; SREM k m; SREM k m m m; SMEMBERS k; SISMEMBER k m; SMISMEMBER k m m; SCARD k
SPOP k 0; SPOP k 999; SRANDMEMBER k 0; SRANDMEMBER k 999; SSCAN k 0 COUNT 999; SSCAN k 0 MATCH *e* COUNT 999; SUNION k
SINTER k k; SDIFF k k; SINTERCARD 1 k LIMIT 2"""
    ),
    "hash": templates(
        """HSET k m v; HSET k m v m v m v; HMSET k m v m v; HSETNX k m v; HGET k m; HMGET k m m m; HGETALL k; HDEL k m
HDEL k m m m; HEXISTS k m; HINCRBY k m n; HINCRBYFLOAT k m 0.25; HKEYS k; HVALS k; HLEN k; HSTRLEN k m; HRANDFIELD k 999
HRANDFIELD k 999 WITHVALUES; HSCAN k 0 COUNT 999; HSCAN k 0 MATCH [b-e]* COUNT 999"""
    ),
}
CREATING = templates("INCRBY k n; SADD k m m m m; SADD k m m; HSET k m v m v m v")
ON_ANY = templates(
    """DEL k; UNLINK k; EXISTS k; TYPE k; PERSIST k; EXPIRE k 0; EXPIREAT k t; EXPIREAT k t; EXPIREAT k t NX; EXPIREAT k t LT
EXPIREAT k t GT; EXPIRETIME k"""
)
ON_SEVERAL = templates(
    "SUNION k o; SINTER k o; SDIFF k o o; SINTERCARD 2 k o; SINTERCARD 2 k o LIMIT 1; MGET k o; EXISTS k o; DEL k o; KEYS *"
)
# Their replies differ by chance.
SAMPLES = templates(
    """SPOP k; SPOP k 2; SRANDMEMBER k; SRANDMEMBER k 2; SRANDMEMBER k -9; HRANDFIELD k; HRANDFIELD k 2; HRANDFIELD k -9
HRANDFIELD k 2 WITHVALUES; HRANDFIELD k -9 WITHVALUES"""
)
# Unlike in Redis, SADD of an existing member and DEL of a missing key also count as changes.
WHILE_WATCHED = templates("TYPE k; INCR k; SET k v; SADD k t; SREM k m; HSET k m v; HDEL k m; EXPIREAT k t; PERSIST k")
ARGUMENTS = {
    "m": lambda: draw.choice(["milk", "eggs", "bread", "7", "", b"\xff\x00\r\n"]),
    "v": lambda: draw.choice(["1", "-7", "40", "2.5", "text", ""]),
    "n": lambda: draw.randint(-9, 9),
    "t": lambda: 4102444800 + draw.randrange(10**9),
    "o": lambda: draw.choice(KEYS),
}
# Its arguments are commands, each after its length.
SCRIPT = """local replies, at = {}, 1
while ARGV[at] do
  table.insert(replies, redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])))
  at = at + ARGV[at] + 1
end
return replies"""


def fill(template, key):
    return [key if word == "k" else ARGUMENTS[word]() if word in ARGUMENTS else word for word in template]


def each_ordered(commands, reply):
    """The reply to a transaction or script."""
    kind, items = reply
    return (kind, [ordered(*pair) for pair in zip(commands, items, strict=True)]) if isinstance(items, list) else reply


def leaves(reply):
    return [leaf for item in reply[1] for leaf in leaves(item)] if isinstance(reply[1], list) else [reply]


def shape(reply):
    kind, content = reply
    return kind, [shape(item) for item in content] if isinstance(content, list) else isinstance(content, bytes) or content


class Run:
    def __init__(self, protocol, database):
        self.nodes = [Link(port("redis", node), protocol, database) for node in [1, 2, 3, 4]]
        self.real = Link(None, protocol, database)
        self.history = []

    def both(self, *commands, node=None):
        """The last reply of the cluster, and that of Redis."""
        self.history.append(commands)
        return [link.ask(*commands)[-1] for link in [node or draw.choice(self.nodes), self.real]]

    def command(self, key):
        """Mostly one that suits the key's type."""
        held = self.real.ask(["TYPE", key])[0][1]
        suitable = ON_TYPE.get(held) or draw.choice(list(ON_TYPE.values()))
        return fill(draw.choice(draw.choices([suitable, ON_ANY, *ON_TYPE.values()], [12, 4, 1, 1, 1])[0]), key)

    def commands(self, key):
        return [self.command(key) for _ in range(draw.randint(1, 5))]

    def check(self, command, node=None):
        same(*[ordered(command, reply) for reply in self.both(command, node=node)])

    def direct(self, key):
        for _ in range(3):
            self.check(self.command(key))

    def several(self, key):
        self.check(fill(draw.choice(ON_SEVERAL), key))

    def transaction(self, key, node=None, more=()):
        commands = [*self.commands(key), *more]
        same(*[each_ordered(commands, reply) for reply in self.both(["MULTI"], *commands, ["EXEC"], node=node)])

    def batch(self, key):
        self.transaction(key, more=[fill(draw.choice(ON_SEVERAL), key), self.command(draw.choice(KEYS))])

    def watched(self, key):
        watcher, other = draw.sample(self.nodes, 2)
        self.check(["WATCH", key], watcher)
        self.check(fill(draw.choice(WHILE_WATCHED), key), other)
        self.transaction(key, watcher)

    def script(self, key):
        commands = self.commands(key)
        call = ["EVAL", SCRIPT, 1, key, *[word for command in commands for word in [len(command), *command]]]
        same(*[each_ordered(commands, reply) for reply in self.both(call)])

    def sample(self, key):
        command = fill(draw.choice(SAMPLES), key)
        is_paired = command[-1] == "WITHVALUES"
        listing = "HGETALL" if is_paired else "HKEYS" if command[0] == "HRANDFIELD" else "SMEMBERS"
        (held,) = self.real.ask([listing, key])
        found, wanted = self.both(command)
        same(shape(found), shape(wanted))

        def entries(reply):
            words = [word for _, word in leaves(reply) if isinstance(word, bytes)]
            return list(zip(words[::2], words[1::2], strict=True)) if is_paired else words

        assert set(entries(found)) <= set(entries(held)), (found, held)
        assert "-9" in command or len(set(entries(found))) == len(entries(found)), found
        if command[0] == "SPOP" and entries(found):
            self.real.ask(["SADD", key, *entries(wanted)], ["SREM", key, *entries(found)], *self.deadline)

    def expiry(self, key):
        self.check(["PEXPIRE", key, 1])
        eventually(lambda: all(link.ask(["EXISTS", key]) == [(":", "0")] for link in [*self.nodes, self.real]))

    def scan(self, _):
        command = ["SCAN", 0, "COUNT", 99, "TYPE", draw.choice([*ON_TYPE, "list"])]
        same(*[ordered(["SSCAN"], reply) for reply in self.both(command)])

    def step(self):
        key = draw.choice(KEYS)
        if self.real.ask(["EXISTS", key]) == [(":", "0")] and draw.random() < 0.8:
            self.check(fill(draw.choice(CREATING), key))
        # A set that SPOP empties for a moment loses its TTL in the real Redis.
        deadline = int(self.real.ask(["PEXPIRETIME", key])[0][1])
        self.deadline = [["PEXPIREAT", key, deadline]] * (deadline > 0)
        weights = {self.direct: 8, self.transaction: 5, self.script: 4, self.sample: 3, self.several: 2, self.batch: 2}
        weights |= {self.watched: 3, self.expiry: 1, self.scan: 0.5}
        draw.choices(list(weights), list(weights.values()))[0](key)
        held = self.real.ask(["TYPE", key])[0][1]
        self.check([{"set": "SMEMBERS", "hash": "HGETALL"}.get(held, "GET"), key])
        self.check(["PEXPIRETIME", key])
        return held


# No fallback may acknowledge in the place of an owner that is read next.
shell("dynamo-ctl bucket set redis-4 --conflicts lww --strict && dynamo-ctl bucket set redis-5 --linearizable")
for database in [4, 5]:
    for protocol in [2, 3]:
        run = Run(protocol, database)
        try:
            run.check(["FLUSHDB"])
            run.check(["DBSIZE"])
            types = Counter(run.step() for _ in range(STEPS))
        except AssertionError as error:
            error.add_note(f"SEED={SEED}, database {database}, RESP{protocol}, after:")
            error.add_note("\n".join(map(str, run.history[-30:])).replace(repr(SCRIPT), "SCRIPT"))
            raise
        same(set(types), {*ON_TYPE, "none"})
