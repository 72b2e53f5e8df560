"""Node 3 was down while a database and a token were created. It runs again, and the other nodes are paused."""

import os
import signal
from pathlib import Path

from common import CLUSTER, eventually, exchange, http, port, same

token = Path("token").read_text().strip()


def reply(command):
    return exchange(port("redis", 3), f"{command}\r\n".encode())


def status(bucket, secret=None):
    headers = {"Authorization": f"Bearer {secret}"} if secret else {}
    return http("GET", f"/v1/buckets/{bucket}/keys/key", headers=headers, node=3)[0]


try:
    for command in ["GET key", "DEL key", "SET key other", "DBSIZE", "FLUSHDB", f"AUTH {token}"]:
        same((command, reply(command).split()[0]), (command, b"-TRYAGAIN"))
    same([status("redis-0"), status("redis-0", token)], [503, 503])
finally:
    for node in (1, 2):
        os.kill(int((CLUSTER / f"node-{node}/pid").read_text()), signal.SIGCONT)

eventually(lambda: status("redis-0", token) == 200)
same(reply("GET key"), b"$5\r\nvalue\r\n")
same([status("missing"), status("redis-0", "wrong")], [404, 401])
