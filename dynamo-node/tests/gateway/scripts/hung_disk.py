"""The syncs of node-3 stop returning. Locks through node-1 work again, and doctor names the disk."""

import itertools

import redis
from common import CLUSTER, eventually, port, shell

client, numbers = redis.Redis(port=port("redis", 1)), itertools.count()


def takes_locks():
    try:
        return all(client.set(f"lock-{next(numbers)}", "mine", nx=True) for _ in range(40))
    except redis.ResponseError:
        return False


assert takes_locks()
(CLUSTER / "hung").touch()
try:
    eventually(takes_locks)
    eventually(lambda: "the disk of node-3 is stalled" in shell("dynamo-ctl doctor || true"))
    assert takes_locks()
finally:
    (CLUSTER / "hung").unlink()
