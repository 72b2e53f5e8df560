"""Node 1 is drained, and later loses its peers, while applications still reach all nodes."""

import socket
import subprocess
from http.client import HTTPConnection
from pathlib import Path

import redis
from common import eventually, exchange, port, same, shell
from observed import items

PORTS = [port("redis", node) for node in (1, 2, 3)]
TOKENS = [shell(f"dynamo-ctl token issue app-{database} --bucket redis-{database}") for database in (0, 1)]


def connect(database: int, ports: list[int]) -> redis.Redis:
    options = {"password": TOKENS[database], "socket_timeout": 20}
    return redis.Sentinel([("127.0.0.1", number) for number in ports], sentinel_kwargs=options).master_for("dev", db=database, **options)


def writes(client: redis.Redis, value: str) -> bool:
    try:
        return bool(client.set("key", value))
    except redis.RedisError:
        return False


class Ruby:
    def __init__(self) -> None:
        command = ["ruby", Path(__file__).with_name("sentinel.rb"), TOKENS[0], *map(str, PORTS)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def write(self, value: str) -> int | str:
        """The node that took the write, or the error."""
        print(value, file=self.process.stdin, flush=True)
        line = self.process.stdout.readline().strip()
        return PORTS.index(int(line)) + 1 if line.isdigit() else line


class Direct:
    """A connection to node 1 that never reconnects."""

    def __init__(self, database: int) -> None:
        self.link = socket.create_connection(("127.0.0.1", PORTS[0]), 40)
        self.replies = self.link.makefile("rb")
        same([self.ask(f"AUTH {TOKENS[database]}"), self.ask(f"SELECT {database}")], [b"+OK"] * 2)

    def ask(self, command: str) -> bytes:
        self.link.sendall(f"{command}\r\n".encode())
        return self.replies.readline().strip()


def names_itself() -> bool:
    return str(PORTS[0]).encode() in exchange(PORTS[0], b"SENTINEL GET-MASTER-ADDR-BY-NAME dev\r\n")


shell("dynamo-ctl bucket set redis-1 --conflicts lww --r 1 --w 1")
eventually(names_itself)
ruby = Ruby()
eventually(lambda: ruby.write("first") == 1)
shell("dynamo-ctl node drain node-1")
eventually(lambda: ruby.write("drained") in (2, 3))
# A client that comes back has no other node. It stays from here on.
loyal = Direct(1)
same(loyal.ask("SET key drained"), b"+OK")
shell("dynamo-ctl node drain node-1 --undo")
eventually(names_itself)

# Jedis subscribes every five seconds, which is not the application's mistake.
assert b"Sentinel" in loyal.ask("SUBSCRIBE +switch-master")
assert b"no pub/sub" in loyal.ask("PSUBSCRIBE news.*")
eventually(lambda: "PSUBSCRIBE" in str(items("client errors")).upper())
assert "'SUBSCRIBE" not in str(items("client errors")).upper()

shop, cache, ruby = connect(0, PORTS), connect(1, PORTS[:1]), Ruby()
eventually(lambda: writes(shop, "before") and writes(cache, "before"))
same((shop.connection_pool.master_address[1], ruby.write("before")), (PORTS[0], 1))

shell('dynamo-node dev --dir "$CLUSTER" cut a')
eventually(lambda: writes(shop, "after"))
eventually(lambda: ruby.write("after") in (2, 3))
same(redis.Redis(port=PORTS[2]).mget("key", "ruby"), [b"after"] * 2)
assert Ruby().write("new") in (2, 3)

# Clients that return without asking a Sentinel are sent away too.
same(Direct(0).ask("ROLE"), b"")
late, web = Direct(0), HTTPConnection("127.0.0.1", port("http", 1))
web.request("GET", "/v1/buckets/redis-0/keys/key")
assert late.ask("GET key").startswith(b"-TRYAGAIN")
same(late.replies.read(), b"")
response = web.getresponse()
same((response.status, response.will_close), (503, True))

# A database that needs only one replica stays available there.
cache.connection_pool.disconnect()
eventually(lambda: writes(cache, "after"))
same(cache.get("key"), b"after")
same(loyal.ask("SET key alone"), b"+OK")
