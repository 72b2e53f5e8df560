"""Zone b has just restarted, and a transfer limit holds back its backlog of 200 keys."""

import json

import redis
from common import eventually, http, port, same, shell


def readiness(node):
    return http("GET", "/health/ready", node=node)


eventually(lambda: all(b"other sites" in readiness(node)[2] for node in [2, 4, 6]))
same([readiness(node)[0] for node in [1, 2]], [200, 503])
client = redis.Redis(port=port("redis", 2), retry=None, socket_timeout=50)
same([client.set("served", 1), client.get("served")], [True, b"1"])
health = json.loads(shell("dynamo-ctl health -o json --timeout 30s; [ $? = 10 ]"))
same([health["whole"], sorted(health["backlog"])], [0, ["node-2", "node-4", "node-6"]])

shell("dynamo-ctl transfer limit --rate-bytes none")
eventually(lambda: readiness(2)[0] == 200)
same(client.exists(*range(1, 201)), 200)
