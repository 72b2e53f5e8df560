"""Real Redis servers on loopback, and imports from them."""

import atexit
import json
import os
import socket
import subprocess
import tempfile
from typing import Any

import redis
from common import eventually


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def start_redis(*options: str, tls_port: bool = False, **variables: str) -> int:
    """Returns the port of a server that runs until the script ends."""
    for _ in range(20):
        number, directory = free_port(), tempfile.mkdtemp(dir=".")
        ports = ["--port", "0", "--tls-port", str(number)] if tls_port else ["--port", str(number)]
        line = ["redis-server", *ports, "--bind", "127.0.0.1", "--save", "", "--dir", directory, *options]
        server = subprocess.Popen(line, env=os.environ | variables, stdout=subprocess.PIPE, text=True)
        atexit.register(server.kill)
        # It exits if another process has taken the port meanwhile.
        if any("Ready to accept" in logged for logged in server.stdout or []):
            return number
    raise AssertionError(f"redis-server does not start with {options}")


def ctl(status: int, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(["dynamo-ctl", *arguments], check=False, env=os.environ | variables, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert done.returncode == status, (arguments, done.returncode, done.stdout[-3000:], done.stderr[-3000:])
    return done


def imported(status: int, url: str, *options: str, **variables: str) -> dict[str, Any]:
    """The summary, with `named` mapping each key that failed to its error code."""
    summary: dict[str, Any] = json.loads(ctl(status, "import", url, "-o", "json", *options, **variables).stdout)
    summary["named"] = {item["key"].get("utf8"): item["code"] for item in summary["items"]}
    return summary


def contents(port: int, databases: tuple[int, ...]) -> dict[tuple[int, bytes], tuple[Any, int]]:
    """Every key's value and deadline."""
    found = {}
    for number in databases:
        client: Any = redis.Redis("127.0.0.1", port, db=number, socket_timeout=30)
        keys = list(client.scan_iter(count=1000))
        batch = client.pipeline(transaction=False)
        for key in keys:
            batch.type(key).pexpiretime(key)
        described = batch.execute()
        read = {b"string": batch.get, b"hash": batch.hgetall, b"set": batch.smembers}
        for key, kind in zip(keys, described[::2], strict=True):
            read[kind](key)
        for key, value, deadline in zip(keys, batch.execute(), described[1::2], strict=True):
            found[number, key] = (value, deadline)
    return found


def await_exit(process: subprocess.Popen[Any]) -> int:
    eventually(lambda: process.poll() is not None)
    return process.returncode
