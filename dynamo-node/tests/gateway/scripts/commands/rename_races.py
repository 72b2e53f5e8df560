"""RENAME beside other writes of its keys, through nodes 2 and 3. Each result must match a serial order."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import redis
from common import port, same, shell

MISSING = "no such key"
POOL = ThreadPoolExecutor(4)
NUMBERS = itertools.count()

# The command that adds a number to a key of each type.
ADD = {
    "string": lambda client, key, number: client.append(key, f"{number} "),
    "counter": lambda client, key, number: client.incrby(key, number),
    "hash": lambda client, key, number: client.hset(key, number, ""),
    "set": lambda client, key, number: client.sadd(key, number),
}


def connect(node: int, database: int) -> redis.Redis:
    return redis.Redis(port=port("redis", node), db=database, retry=None, socket_timeout=50, decode_responses=True)


def rename(client: redis.Redis, source: str, target: str) -> str:
    try:
        client.rename(source, target)
    except redis.ResponseError as error:
        return str(error)
    return "OK"


def together(*calls: tuple) -> list:
    barrier = threading.Barrier(len(calls))

    def run(call: tuple) -> object:
        barrier.wait()
        return call[0](*call[1:])

    return list(POOL.map(run, calls))


class Race:
    """Three new keys that hold 1, 2 and 3."""

    def __init__(self, one: redis.Redis, other: redis.Redis, kind: str, names: str) -> None:
        self.one, self.other, self.kind = one, other, kind
        number = next(NUMBERS)
        self.keys = self.a, self.b, self.c = [f"race-{number}-{name}" for name in names]
        for value, key in enumerate(self.keys, 1):
            ADD[kind](one, key, value)

    def total(self, key: str) -> int:
        read = {"hash": self.one.hkeys, "set": self.one.smembers}.get(self.kind)
        return sum(map(int, read(key) if read else (self.one.get(key) or "").split()))

    def expect(self, replies: list, *allowed: list) -> None:
        found = [*replies, *map(self.total, self.keys)]
        assert found in allowed, (self.kind, self.keys, found)

    def deleted(self) -> None:
        replies = together((rename, self.one, self.a, self.b), (self.other.delete, self.a))
        self.expect(replies, ["OK", 0, 0, 1, 3], [MISSING, 1, 0, 2, 3])

    def renamed(self) -> None:
        replies = together((rename, self.one, self.a, self.b), (rename, self.other, self.a, self.c))
        self.expect(replies, ["OK", MISSING, 0, 1, 3], [MISSING, "OK", 0, 2, 1])

    def crossed(self) -> None:
        replies = together((rename, self.one, self.a, self.b), (rename, self.other, self.b, self.a))
        self.expect(replies, ["OK", "OK", 1, 0, 3], ["OK", "OK", 0, 2, 3])

    def flushed(self) -> None:
        added, is_flushed = [1], threading.Event()

        def add() -> None:
            while not is_flushed.is_set():
                added.append(len(added) + 1)
                ADD[self.kind](self.other, self.a, added[-1])

        def flush() -> str:
            try:
                return rename(self.one, self.a, self.b)
            finally:
                is_flushed.set()

        reply, _ = together((flush,), (add,))
        same((reply, self.total(self.a) + self.total(self.b)), ("OK", sum(added)))


def main() -> None:
    shell("dynamo-ctl bucket set redis-1 --create --linearizable")
    for database, node in itertools.product((0, 1), (2, 3)):
        one, other = connect(2, database), connect(node, database)
        # The order of the names decides which key is reserved first.
        for number, kind in enumerate(ADD, database + node):
            names = ("abc", "cba")[number % 2]
            for race in (Race.deleted, Race.renamed, Race.crossed, Race.flushed):
                race(Race(one, other, kind, names))

    # With siblings, DEL does not wait for a reservation, just as when one has lapsed.
    shell("dynamo-ctl bucket set redis-2 --create --conflicts siblings")
    one, other = connect(2, 2), connect(3, 2)
    for _ in range(10):
        race = Race(one, other, "string", "abc")
        reply, _ = together((rename, one, race.a, race.b), (other.delete, race.a))
        assert reply in ("OK", MISSING) or reply.endswith("the target was restored"), reply
        race.expect([reply == "OK"], [True, 0, 1, 3], [False, 0, 2, 3])


if __name__ == "__main__":
    main()
