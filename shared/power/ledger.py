"""Writes through the Redis gateway, and knows which values each key may have afterwards."""

import random
import ssl
import threading
import time
from collections.abc import Sequence

from errors import Fault, wait_until
from machine import Machine

REDIS_PORT = 6380
WRITERS = 4
KEYS_PER_WRITER = 40
KEYS_PER_READ = 16

# The value of a key that does not exist.
ABSENT = b""

Command = Sequence[bytes]


class ErrorReply(Exception):
    """The outcome of the command is unknown."""


class Redis:
    def __init__(self, machine: Machine, tls: ssl.SSLContext, host: str) -> None:
        self.stream = tls.wrap_socket(machine.connect(host, REDIS_PORT)).makefile("rwb")

    def send(self, *commands: Command) -> list[bytes]:
        """After an exception, the connection must not be used again."""
        for command in commands:
            self.stream.write(b"*%d\r\n" % len(command))
            self.stream.writelines(b"$%d\r\n%s\r\n" % (len(word), word) for word in command)
        self.stream.flush()
        return [self.reply() for _ in commands]

    def reply(self) -> bytes:
        line = self.stream.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError
        kind = line[:1]
        rest = line[1:-2]
        if kind == b"-":
            raise ErrorReply(rest.decode())
        if kind != b"$":
            return rest
        if rest == b"-1":
            return ABSENT
        value = self.stream.read(int(rest) + 2)
        if len(value) < int(rest) + 2:
            raise ConnectionError
        return value[:-2]


class Ledger:
    """A key may have its last acknowledged value, or that of a later command without a reply."""

    def __init__(self, machine: Machine, tls: ssl.SSLContext, hosts: Sequence[str], prefix: bytes = b"key") -> None:
        self.machine = machine
        self.tls = tls
        self.hosts = hosts
        self.prefix = prefix
        self.allowed: dict[bytes, set[bytes]] = {}
        self.acknowledged = 0
        self.value_bytes = [40, 200, 200, 1000, 4000, 16000, 48000]
        self.writers: list[threading.Thread] = []
        self.is_stopping = threading.Event()

    def start(self, changes: int = 0) -> None:
        """Writes until `stop` or a cut. Returns after this many changes."""
        goal = self.acknowledged + changes
        self.is_stopping.clear()
        for number in range(WRITERS):
            rng = random.Random(self.machine.rng.random())
            self.writers.append(threading.Thread(target=self.write, args=(number, rng), daemon=True))
            self.writers[-1].start()
        wait_until(f"{changes} changes succeed", lambda: self.acknowledged >= goal or self.machine.is_off.is_set())

    def stop(self) -> None:
        self.is_stopping.set()
        while self.writers:
            self.writers.pop().join()

    def load(self, changes: int) -> None:
        self.start(changes)
        self.stop()

    def write(self, writer: int, rng: random.Random) -> None:
        redis = None
        while not self.is_stopping.is_set() and not self.machine.is_off.is_set():
            try:
                redis = redis or Redis(self.machine, self.tls, self.hosts[writer % len(self.hosts)])
                command, outcomes = self.draw(writer, rng)
                key = command[1]
                self.allowed.setdefault(key, {ABSENT}).update(outcomes)
                redis.send(command)
                self.allowed[key] = outcomes
                self.acknowledged += 1
            except (OSError, ErrorReply):
                # A starved emulator misses deadlines, and its node closes connections as after a pause.
                redis = None
                time.sleep(0.2)

    def draw(self, writer: int, rng: random.Random) -> tuple[Command, set[bytes]]:
        """A command on one of this writer's keys, and the values that it can leave."""
        key = b"%s%d:%d" % (self.prefix, writer, rng.randrange(KEYS_PER_WRITER))
        value = rng.randbytes(rng.choice(self.value_bytes))
        dice = rng.random()
        if dice < 0.05:
            key = b"%s%d:count" % (self.prefix, writer)
            return (b"INCR", key), {b"%d" % (int(old or 0) + 1) for old in self.allowed.get(key, {ABSENT})}
        if dice < 0.15:
            return (b"GETSET", key, value), {value}
        if dice > 0.8:
            return (b"DEL", key), {ABSENT}
        return (b"SET", key, value), {value}

    def wrong_keys(self, host: str) -> list[bytes]:
        """Reads every key, and returns those with a value that they may not have."""
        self.stop()
        unread = sorted(self.allowed)
        wrong: list[bytes] = []

        def read_rest() -> bool:
            try:
                redis = Redis(self.machine, self.tls, host)
                while page := unread[:KEYS_PER_READ]:
                    values = redis.send(*[(b"GET", key) for key in page])
                    wrong.extend(key for key, value in zip(page, values, strict=True) if value not in self.allowed[key])
                    del unread[:KEYS_PER_READ]
            except (OSError, ErrorReply):
                return False
            return True

        wait_until(f"all keys can be read through {host}", read_rest)
        return wrong

    def check(self, host: str) -> None:
        if wrong := self.wrong_keys(host):
            raise Fault(f"{len(wrong)} of {len(self.allowed)} keys lost an acknowledged change, such as {wrong[:3]}")
