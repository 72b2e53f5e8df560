"""Three of five nodes die. The other two still take plain writes, so they keep their clients."""

import socket
import time

from common import eventually, exchange, http, port, same, shell


def names_itself(node: int) -> bool:
    own = port("redis", node)
    return str(own).encode() in exchange(own, b"SENTINEL GET-MASTER-ADDR-BY-NAME dev\r\n")


def write() -> None:
    for link in links:
        link.sendall(b"SET key value\r\n")
        same(link.recv(1000), b"+OK\r\n")


eventually(lambda: names_itself(1) and names_itself(2))
links = [socket.create_connection(("127.0.0.1", port("redis", node)), 40) for node in (1, 2)]
write()
shell('for node in 3 4 5; do kill -KILL "$(cat "$CLUSTER/node-$node/pid")"; done')
eventually(lambda: all(http("GET", "/health/ready", node=node)[0] == 503 for node in (1, 2)))
# Longer than a node waits before it sends clients to a peer.
time.sleep(4)
eventually(lambda: names_itself(1) and names_itself(2))
write()
