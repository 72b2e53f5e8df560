"""A real Redis to compare the cluster with, and connections that keep the type of every reply."""

import atexit
import socket
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

from common import eventually

Command = Sequence[Any]
Reply = tuple[str, Any]

SOCKET = tempfile.mkdtemp(dir=".") + "/socket"
server = subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", SOCKET, "--save", ""], stdout=subprocess.DEVNULL)
atexit.register(server.kill)
eventually(lambda: subprocess.run(["redis-cli", "-s", SOCKET, "ping"], check=False, capture_output=True).returncode == 0)


def encode(command: Command) -> bytes:
    words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Link:
    """A connection to a port, or to the real Redis. A reply is its type byte and its content."""

    def __init__(self, port: int | None, protocol: int, database: int = 0) -> None:
        self.socket = socket.socket(socket.AF_INET if port else socket.AF_UNIX)
        self.socket.settimeout(50)
        self.socket.connect(("127.0.0.1", port) if port else SOCKET)
        self.input = self.socket.makefile("rb")
        self.ask(["HELLO", protocol], ["SELECT", database])

    def send(self, *commands: Command) -> None:
        self.socket.sendall(b"".join(map(encode, commands)))

    def ask(self, *commands: Command) -> list[Reply]:
        """Sends a pipeline, and returns its replies."""
        self.send(*commands)
        return [self.read() for _ in commands]

    def read(self) -> Reply:
        line = self.input.readline().decode()
        kind, text = line[0], line[1:-2]
        if kind not in "$=*~%" or text == "-1":
            return kind, text
        if kind in "$=":
            return kind, self.input.read(int(text) + 2)[:-2]
        return kind, [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]


def ordered(command: Command, reply: Reply) -> Reply:
    """Sorts what Redis returns in no particular order."""
    name, (kind, items) = command[0].upper(), reply
    if not isinstance(items, list):
        return reply
    if name in ["SSCAN", "HSCAN"]:
        return kind, [items[0], ordered(["HGETALL" if name == "HSCAN" else "SMEMBERS"], items[1])]
    if name == "HGETALL" or (command[-1] == "WITHVALUES" and all(item[0] == "$" for item in items)):
        return kind, sorted(zip(items[::2], items[1::2], strict=True))
    if name in ["KEYS", "SMEMBERS", "SPOP", "SRANDMEMBER", "SUNION", "SINTER", "SDIFF", "HKEYS", "HVALS", "HRANDFIELD"]:
        return kind, sorted(items)
    return reply
