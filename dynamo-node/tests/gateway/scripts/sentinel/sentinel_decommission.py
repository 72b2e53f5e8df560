"""Node 1 is decommissioned while an application writes through it. Its process keeps running."""

import contextlib
import subprocess
import time

import redis
from common import eventually, http, port, same, shell

PORTS = [port("redis", node) for node in (1, 2, 3, 4)]
# While it catches up, it names a peer.
eventually(lambda: http("GET", "/health/ready")[0] == 200)
client = redis.Sentinel([("127.0.0.1", number) for number in PORTS], socket_timeout=20).master_for("dev")
client.set(0, 0)
same(client.connection_pool.master_address[1], PORTS[0])

shell("""dynamo-ctl status --until '.health == "healthy"'""")
shell("dynamo-ctl node decommission node-1")
leaving, written = subprocess.Popen(["dynamo-ctl", "plan", "commit", "--yes", "--wait"]), 1
while leaving.poll() is None:
    # A command can cross the closing of its connection, but none gets an error reply.
    with contextlib.suppress(redis.ConnectionError):
        client.set(written, written)
        written += 1
    time.sleep(0.01)
same(leaving.returncode, 0)
same(client.mget(range(written)), [str(number).encode() for number in range(written)])
assert client.connection_pool.master_address[1] != PORTS[0]
