"""The node has a budget of 32 MiB. Slow clients neither exceed it nor starve others, and each limit has an error reply."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor

import redis
from common import error_of, eventually, exchange, http, lines, port, same

MIB = 2**20
BUCKET = "/v1/buckets/redis-0"
LARGE = b"x" * MIB
client = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50)
client.mset({"large": LARGE, "small": "s"})


def used():
    return client.info("memory")["dynamo_gateway_memory"]


def stuck(protocol, sent):
    """A client that sends this, and then neither sends nor reads. Small segments keep the kernel from buffering the replies."""
    link = socket.socket()
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
    link.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
    link.settimeout(50)
    link.connect(("127.0.0.1", port(protocol, 1)))
    link.sendall(sent.encode())
    return link


def head(method, path, length=0):
    return f"{method} {BUCKET}/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n"


def release(links):
    for link in links:
        link.close()
    eventually(lambda: used() < 16384)


def is_served():
    try:
        return client.set("large", LARGE) and client.get("large") == LARGE
    except redis.exceptions.TryAgainError:
        return False


# A few slow readers ask for 1 GiB. They are slowed down, and nobody else notices.
body = '{"key":"large"}\n' * 200
slow = [stuck("redis", "GET large\r\n" * 200) for _ in range(3)] + [stuck("http", head("POST", "read", len(body)) + body) for _ in range(2)]
eventually(lambda: used() > 8 * MIB)
for _ in range(5):
    assert is_served() and used() <= 32 * MIB
# This client reads only after it has sent more than the sockets hold.
echo = f"$50000\r\n{'e' * 50000}\r\n"
patient = stuck("redis", f"*2\r\n$4\r\nECHO\r\n{echo}" * 40)
same(patient.makefile("rb").read(len(echo) * 40), echo.encode() * 40)
same(client.info()["evicted_clients"], 0)
release([*slow, patient])

# So many that they fill the budget. They lose their memory to a client that needs it.
for protocol, sent in [
    ("redis", "GET large\r\n" * 200),
    ("http", head("GET", "keys/large") * 10),
    ("redis", f"*3\r\n$3\r\nSET\r\n$5\r\nsmall\r\n${MIB}\r\n"),
    ("http", head("PUT", "keys/small", MIB)),
]:
    slow = [stuck(protocol, sent) for _ in range(24)]
    eventually(lambda: client.info()["evicted_clients"] > 0)
    assert used() <= 40 * MIB
    eventually(is_served)
    release(slow)

# Small replies make the node expect more of them. Large ones that share a fetch still stay within the budget.
surprise = stuck("redis", "GET small\r\n" * 100 + "GET large\r\n" * 200)
eventually(lambda: used() > 8 * MIB)
assert max(used() for _ in range(50)) <= 32 * MIB
release([surprise])

# Clients that read their replies may ask for more than the budget together.
with ThreadPoolExecutor() as threads:
    same(list(threads.map(lambda _: exchange(port("redis", 1), b"GET large\r\n" * 15).count(LARGE), range(4))), [15] * 4)

# After each refusal the same connection goes on, and nothing was written.
connection = client.client_id()
assert "64 MiB" in error_of(lambda: client.set("small", LARGE * 65))
assert "memory_bytes_max" in error_of(lambda: client.mset({key: LARGE for key in ["small", *range(20)]}))
assert "memory_bytes_max" in error_of(lambda: client.mget(["large"] * 40))
same(client.client_id(), connection)
transaction = client.pipeline()
for _ in range(2000):
    transaction.set("small", "x" * 10_000)
assert "memory_bytes_max" in error_of(transaction.execute)
assert b"too big inline request" in exchange(port("redis", 1), b"SET small " + LARGE * 20)

same(http("PUT", f"{BUCKET}/keys/small", iter([LARGE] * 30))[0], 413)
same(http("PUT", f"{BUCKET}/keys/small?tll=1h", LARGE * 30)[0], 400)
sent = [{"key": "first", "value": "1"}, {"key": "small", "value": [[0]] * 1000}, {"key": "small", "value": "x" * 30 * MIB}]
first, array, end = lines(http("POST", f"{BUCKET}/write", "\n".join(map(json.dumps, sent)).encode()))
same((first["key"], array["line"], end["end"], end["count"], end["failed"]), ("first", 2, False, 2, 1))
assert "line 3" in end["error"]["detail"]
same(client.mget("first", "small"), [b"1", b"s"])
release([])
