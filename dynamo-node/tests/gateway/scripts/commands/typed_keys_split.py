"""Redis clients on both sides of a network partition. Zone a has nodes 1 and 3, and zone b has nodes 2 and 4."""

import json

import redis
from common import CLUSTER, eventually, exchange, http, port, same, shell

clients = {node: redis.Redis(port=port("redis", node), retry=None, socket_timeout=50, decode_responses=True) for node in [1, 2, 3, 4]}


def states(node):
    """The states of the members, as one node sees them."""
    shell(f"dynamo-node dev --dir '{CLUSTER}' clients {'ba'[node % 2]}")
    return sorted(shell("dynamo-ctl status --jq '.items[].code' || true").split())


def contents(client):
    try:
        return [client.smembers("cart"), client.get("visits"), client.hgetall("user")]
    except redis.ResponseError:
        return None


same([clients[1].sadd("cart", "milk", "eggs"), clients[2].incr("visits"), clients[3].hset("user", "name", "Ada")], [2, 1, 1])
for key in ["cart", "visits", "user"]:
    eventually(lambda key=key: shell(f"dynamo-ctl inspect -b redis-0 {key} --jq '[.replicas[].state] | unique[]' || true") == "current")


def sides(key):
    """A node on the side that has two of the key's three owners, and one on the other."""
    owners = json.loads(shell(f"dynamo-ctl inspect -b redis-0 {key} -o json"))["replicas"]
    return (1, 2) if sum(owner["node"] in ["node-1", "node-3"] for owner in owners) == 2 else (2, 1)


larger, smaller = (clients[node] for node in sides("cart"))
majority, minority = sides("visits")

shell(f"dynamo-node dev --dir '{CLUSTER}' cut b")
for node in [1, 2]:
    eventually(lambda node=node: states(node) == ["DN", "DN", "UN", "UN"])
same([larger.srem("cart", "eggs"), larger.hset("user", "city", "London")], [1, 1])
same([smaller.sadd("cart", "bread"), smaller.hset("user", "born", 1815)], [1, 1])
same(clients[majority].incrby("visits", 10), 11)
for refused in ["INCR visits\r\n", "DEL visits\r\n", "MULTI\r\nINCR visits\r\nEXPIRE visits 900\r\nEXEC\r\n"]:
    same(exchange(port("redis", minority), refused.encode()).splitlines()[-1].split()[0], b"-TRYAGAIN")
same(http("POST", "/v1/buckets/redis-0/counters/visits", b'{"increment": 100}', node=minority)[0], 200)
same(larger.smembers("cart"), {"milk"})

shell(f"dynamo-node dev --dir '{CLUSTER}' heal")
merged = [{"milk", "bread"}, "111", {"name": "Ada", "city": "London", "born": "1815"}]
for client in clients.values():
    eventually(lambda client=client: contents(client) == merged)
