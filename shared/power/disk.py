"""The machine's disk: an NBD server with a volatile write cache."""

import contextlib
import errno
import mmap
import os
import random
import socket
import struct
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

DISK_BYTES = 2 << 30
BLOCK_BYTES = 4096

# From the NBD protocol.
FIXED_NEWSTYLE = 1
OPTION_GO = 7
OPTION_REPLY_MAGIC = 0x3E889045565A9
REPLY_ACK, REPLY_INFO, REPLY_UNSUPPORTED = 1, 3, 0x80000001
HAS_FLAGS_AND_FLUSH = 0b101
READ, WRITE, FLUSH = 0, 1, 3
SIMPLE_REPLY_MAGIC = 0x67446698

# Sees the writes that a flush would make durable. If it returns True, the power goes instead.
Trigger = Callable[[list[bytes]], bool]


def at_flush(number: int, containing: bytes = b"") -> Trigger:
    """Fires at a flush. Number 0 is the first one that would make these bytes durable."""
    seen = 0

    def trigger(writes: list[bytes]) -> bool:
        nonlocal seen
        if seen or not containing or any(containing in data for data in writes):
            seen += 1
        return seen > number

    return trigger


class Write(NamedTuple):
    offset: int
    old: bytes
    new: bytes


class Disk:
    def __init__(self, file_system: str, rng: random.Random) -> None:
        self.rng = rng
        self.data = formatted(file_system)
        self.unflushed: list[Write] = []
        self.flushes = 0
        self.ignores_flushes = False
        self.trigger: Trigger | None = None

    def serve(self, listener: socket.socket, switch_off: Callable[[], None]) -> None:
        """Serves one boot."""
        with contextlib.suppress(ConnectionError), listener, listener.accept()[0] as peer:
            negotiate(peer)
            while True:
                _, _, command, handle, offset, length = struct.unpack(">IHHQQI", receive(peer, 28))
                span = slice(offset, offset + length)
                if command == WRITE:
                    new = receive(peer, length)
                    self.unflushed.append(Write(offset, self.data[span], new))
                    self.data[span] = new
                elif command == FLUSH:
                    trigger = self.trigger
                    if trigger and trigger([write.new for write in self.unflushed]):
                        switch_off()
                        return
                    self.flushes += 1
                    if not self.ignores_flushes:
                        self.unflushed.clear()
                body = self.data[span] if command == READ else b""
                peer.sendall(struct.pack(">IIQ", SIMPLE_REPLY_MAGIC, 0, handle) + body)

    def lose_power(self, kept_share: float) -> None:
        """Keeps each unflushed block with this probability."""
        for offset, old, _ in reversed(self.unflushed):
            self.data[offset : offset + len(old)] = old
        for offset, _, new in self.unflushed:
            for block in range(offset - offset % BLOCK_BYTES, offset + len(new), BLOCK_BYTES):
                start = max(block, offset)
                end = min(block + BLOCK_BYTES, offset + len(new))
                if self.rng.random() < kept_share:
                    self.data[start:end] = new[start - offset : end - offset]
        self.unflushed.clear()
        self.trigger = None
        self.ignores_flushes = False


def formatted(file_system: str) -> mmap.mmap:
    """An empty file system in memory, so that the host's own disk adds no delay."""
    image = Path("image")
    with image.open("wb") as file:
        file.truncate(DISK_BYTES)
    # Lazy initialisation would add flushes of its own.
    eager = ["-E", "lazy_itable_init=0,lazy_journal_init=0", "-N", "30000"] if file_system == "ext4" else []
    subprocess.run([f"mkfs.{file_system}", "-q", *eager, image], check=True)
    data = mmap.mmap(-1, DISK_BYTES)
    with image.open("rb") as file:
        end = 0
        try:
            while True:
                start = os.lseek(file.fileno(), end, os.SEEK_DATA)
                end = os.lseek(file.fileno(), start, os.SEEK_HOLE)
                data[start:end] = os.pread(file.fileno(), end - start, start)
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
    image.unlink()
    return data


def negotiate(peer: socket.socket) -> None:
    def reply(option: int, kind: int, body: bytes = b"") -> None:
        peer.sendall(struct.pack(">QIII", OPTION_REPLY_MAGIC, option, kind, len(body)) + body)

    peer.sendall(b"NBDMAGICIHAVEOPT" + struct.pack(">H", FIXED_NEWSTYLE))
    receive(peer, 4)
    while True:
        _, option, length = struct.unpack(">QII", receive(peer, 16))
        receive(peer, length)
        if option == OPTION_GO:
            reply(option, REPLY_INFO, struct.pack(">HQH", 0, DISK_BYTES, HAS_FLAGS_AND_FLUSH))
            reply(option, REPLY_ACK)
            return
        reply(option, REPLY_UNSUPPORTED)


def receive(peer: socket.socket, count: int) -> bytes:
    data = bytearray()
    while len(data) < count:
        more = peer.recv(count - len(data))
        if not more:
            raise ConnectionError
        data += more
    return bytes(data)
