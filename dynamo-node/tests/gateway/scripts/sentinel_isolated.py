"""Node 1 loses its peers, while applications still reach all nodes."""

import redis
from common import eventually, port, same, shell

PORTS = [port("redis", node) for node in (1, 2, 3)]


def connect(database: int, ports: list[int]) -> redis.Redis:
    options = {"password": shell(f"dynamo-ctl token issue app-{database} --bucket redis-{database}"), "socket_timeout": 20}
    return redis.Sentinel([("127.0.0.1", number) for number in ports], sentinel_kwargs=options).master_for("dev", db=database, **options)


def writes(client: redis.Redis, value: str) -> bool:
    try:
        return bool(client.set("key", value))
    except redis.RedisError:
        return False


shell("dynamo-ctl bucket set redis-1 --conflicts lww --r 1 --w 1")
shop, cache = connect(0, PORTS), connect(1, PORTS[:1])
eventually(lambda: writes(shop, "before") and writes(cache, "before"))
same(shop.connection_pool.master_address[1], PORTS[0])

shell('dynamo-node dev --dir "$CLUSTER" cut a')
eventually(lambda: writes(shop, "after"))
same(redis.Redis(port=PORTS[2]).get("key"), b"after")

# A database that needs only one replica stays available there.
cache.connection_pool.disconnect()
eventually(lambda: writes(cache, "after"))
same(cache.get("key"), b"after")
