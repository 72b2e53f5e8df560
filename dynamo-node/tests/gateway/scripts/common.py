"""The cluster under test. CLUSTER names the folder of `dynamo-node dev`."""

import json
import os
import socket
import subprocess
import time
import tomllib
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

CLUSTER = Path(os.environ["CLUSTER"])


def port(protocol: str, node: int) -> int:
    config = tomllib.loads((CLUSTER / f"node-{node}/node.toml").read_text())
    return int(config["gateway"][f"{protocol}_listen"].rsplit(":", 1)[1])


def shell(line: str, **more: str) -> str:
    done = subprocess.run(["bash", "-c", line], env=os.environ | more, capture_output=True, text=True)
    assert done.returncode == 0, (line, done.stdout, done.stderr)
    return done.stdout.strip()


def http(method: str, path: str, body: Any = None, headers: dict[str, str] = {}, node: int = 1) -> tuple[int, Any, bytes]:
    """Status, headers and body."""
    request = urllib.request.Request(f"http://127.0.0.1:{port('http', node)}{path}", body, headers, method=method)
    try:
        answer = urllib.request.urlopen(request)
    except urllib.error.HTTPError as error:
        answer = error
    return answer.status, answer.headers, answer.read()


def exchange(address: str | int, sent: bytes) -> bytes:
    """Sends bytes to a port or a Unix socket, closes the sending side, and returns the whole answer."""
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as link:
        link.settimeout(50)
        link.connect(address if isinstance(address, str) else ("127.0.0.1", address))
        link.sendall(sent)
        link.shutdown(socket.SHUT_WR)
        return link.makefile("rb").read()


def lines(answer: tuple[int, Any, bytes]) -> list[Any]:
    return [json.loads(line) for line in answer[2].splitlines()]


def same(found: object, wanted: object) -> None:
    assert found == wanted, f"{found!r:.2000} is not {wanted!r:.2000}"


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 40
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def error_of(action: Callable[[], object]) -> str:
    try:
        found = action()
    except Exception as error:
        return str(error)
    raise AssertionError(f"it was answered with {found!r}")
