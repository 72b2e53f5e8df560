"""What an operator sees of the cluster under test."""

import json
import tomllib
import urllib.request
from typing import Any

from common import CLUSTER, shell


def items(command: str) -> Any:
    return json.loads(shell(f"dynamo-ctl {command} -o json"))["items"]


def metrics() -> dict[str, float]:
    """The samples of node-1, by name and labels."""
    address = tomllib.loads((CLUSTER / "node-1/node.toml").read_text())["http"]["listen"]
    lines = urllib.request.urlopen(f"http://{address}/metrics").read().decode().splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if not line.startswith("#"))}


def token(arguments: str) -> tuple[str, dict[str, str]]:
    """A new token's secret, and its HTTP header."""
    secret = shell(f"dynamo-ctl token issue {arguments}")
    return secret, {"Authorization": f"Bearer {secret}"}
