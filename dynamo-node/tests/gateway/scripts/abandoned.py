"""Commands wait on node 3, which is cut off. Their clients move on to node 1, and write the same keys."""

import socket
import time

from common import CLUSTER, exchange, http, port, same, shell


def send(protocol: str, text: str) -> socket.socket:
    link = socket.create_connection(("127.0.0.1", port(protocol, 3)), 50)
    link.sendall(text.encode())
    return link


def ask(*commands: str) -> str:
    replies = exchange(port("redis", 1), "".join(f"{command}\r\n" for command in commands).encode())
    return " ".join(line for line in replies.decode().splitlines() if not line.startswith("$"))


CART = "/v1/buckets/default/keys/cart"
same(ask("SADD tags old", "SET code old"), ":1 +OK")
context = http("PUT", CART, b"old")[1]["dynamo-context"]
same(http("GET", CART, node=3)[2], b"old")

shell(f"dynamo-node dev --dir '{CLUSTER}' cut c")
abandoned = [
    send("http", f"DELETE {CART} HTTP/1.1\r\nhost: localhost\r\n\r\n"),
    # The gateway reads nothing while the PING waits, so the rest stays in the kernel.
    send("redis", "SET first old\r\nPING\r\n" + "\r\n" * 5000 + "SET name old\r\nDEL code\r\nSREM tags new\r\n"),
]
for link in abandoned:
    link.shutdown(socket.SHUT_WR)
time.sleep(1)
same(ask("SET first new", "SET name new", "SET code new", "SADD tags new"), "+OK +OK +OK :1")
same(http("PUT", CART, b"new", {"dynamo-context": context})[0], 200)
shell(f"dynamo-node dev --dir '{CLUSTER}' heal")

replies = [link.makefile("rb").read() for link in abandoned]
same(replies[1].count(b"\r\n"), 5)
same(ask("GET first", "GET name", "GET code", "SISMEMBER tags new"), "new new new :1")
same(http("GET", CART)[2], b"new")
