"""redis-py and ioredis write through Sentinel, with TLS and a token, while nodes are killed and restarted. Node 1 requires a token."""

import contextlib
import subprocess
import threading
import time
from pathlib import Path

import redis
from common import CLUSTER, eventually, exchange, port, same, shell

PORTS = [port("redis", node) for node in (1, 2, 3)]
ca = str(next(CLUSTER.rglob("ca.pem")))
token = shell("dynamo-ctl token issue shop --bucket redis-3")
secure = {"password": token, "ssl": True, "ssl_ca_certs": ca, "socket_timeout": 10}
nodes = [redis.Redis("127.0.0.1", number, decode_responses=True, **secure) for number in PORTS]


def master(node: int) -> int:
    return int(nodes[node - 1].execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "dev")[1])


for command in ("masters", "get-master-addr-by-name dev", "sentinels dev"):
    same(exchange(PORTS[0], f"sentinel {command}\r\n".encode()), b"-NOAUTH Authentication required.\r\n")
eventually(lambda: [master(node) for node in (1, 2, 3)] == PORTS)
same(nodes[0].execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "another"), None)
eventually(lambda: sorted(int(peer["port"]) for peer in nodes[0].sentinel_sentinels("dev")) == sorted(PORTS[1:]))
shell("dynamo-ctl node drain node-1")
eventually(lambda: master(1) in PORTS[1:])
# redis-py closes its whole pool whenever the answer changes.
eventually(lambda: len({master(1) for _ in range(40)}) == 1)
shell("dynamo-ctl node drain node-1 --undo")
eventually(lambda: master(1) == PORTS[0])

sentinels = redis.Sentinel([("127.0.0.1", number) for number in PORTS], sentinel_kwargs=secure | {"retry": None})
python = sentinels.master_for("dev", db=3, **secure)
written, stop = {"py": 0, "js": 0}, threading.Event()
script = str(Path(__file__).with_suffix(".js"))
node = subprocess.Popen(["node", script, ca, token, *map(str, PORTS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def write() -> None:
    while not stop.wait(0.02):
        # The command in flight is lost with its connection, as with Redis. The next one asks the Sentinels again.
        with contextlib.suppress(redis.ConnectionError):
            python.set(f"py:{written['py']}", written["py"])
            written["py"] += 1


def follow() -> None:
    for _ in node.stdout:
        written["js"] += 1


threads = [threading.Thread(target=work, daemon=True) for work in (write, follow)]
[thread.start() for thread in threads]


def progress() -> None:
    before = dict(written)
    eventually(lambda: all(written[client] > before[client] + 5 for client in written) or not all(each.is_alive() for each in threads))
    assert all(thread.is_alive() for thread in threads), "a command failed"


START = 'dynamo-node run --config "$CLUSTER/$NODE_NAME/node.toml" >> "$NODE_NAME.log" 2>&1 &'
STOP = 'pid=$(cat "$CLUSTER/$NODE_NAME/pid"); kill -{} $pid; while grep -qs "^State:.[^Z]" /proc/$pid/task/*/status; do sleep 0.05; done;'
progress()
began = time.monotonic()
shell(STOP.format("KILL"), NODE_NAME="node-1")
progress()
print(f"both clients had failed over after {time.monotonic() - began:.1f} s")
shell(START, NODE_NAME="node-1")
shell("""dynamo-ctl status --until '.health == "healthy"'""")
shell('dynamo-ctl node restart --command "$RESTART"', RESTART=STOP.format("TERM") + START)
progress()
stop.set()
node.stdin.close()
[thread.join() for thread in threads]
same(node.wait(), 0)
for client, count in written.items():
    same(python.mget([f"{client}:{number}" for number in range(count)]), [str(number).encode() for number in range(count)])
