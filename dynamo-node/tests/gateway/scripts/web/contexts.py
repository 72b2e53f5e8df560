"""A context protects later writes, and PATCH changes only a TTL. The bucket `shop` is last-writer-wins."""

from common import *

SHOP = "/v1/buckets/shop"


def seen(path):
    return {"Dynamo-Context": http("GET", path)[1]["Dynamo-Context"]}


def code(answer):
    return answer[0], json.loads(answer[2]).get("code")


cart = f"{SHOP}/sets/cart"
same(http("POST", cart, b'{"add": ["tea"]}')[0], 200)
stale = seen(cart)
same(http("POST", cart, b'{"add": ["jam"]}', node=2)[0], 200)
same(code(http("DELETE", cart, None, stale, node=3)), (409, "conflict"))
same(code(http("POST", cart, b'{"remove": ["jam"]}', stale)), (400, "malformed"))
same(json.loads(http("GET", cart)[2])["members"], ["jam", "tea"])
same([http("DELETE", cart, None, seen(cart))[0], json.loads(http("GET", cart)[2])["members"]], [200, []])

key = f"{SHOP}/keys/plain"
http("PUT", key, b"first")
stale = seen(key)
http("PUT", key, b"second", node=2)
same([code(http("PUT", key, b"lost", stale)), code(http("DELETE", key, None, stale))], [(409, "conflict")] * 2)
line = json.dumps({"key": "plain", "value": "lost", "context": stale["Dynamo-Context"]}).encode()
same(lines(http("POST", f"{SHOP}/write", line))[-1]["failed"], 1)
reply = exchange(port("redis", 1), b"SET r 1\r\nDYNAMO.GET r\r\nSET r 2\r\n").split(b"\r\n")
assert exchange(port("redis", 2), b"DYNAMO.SET r %s lost\r\nGET r\r\n" % reply[3]).endswith(b"]\r\n$1\r\n2\r\n"), reply

for header in ["If-None-Match", "If-Match"]:
    for malformed in ["'*'", "true", "null", "undefined", "*, null"]:
        same(code(http("PUT", key, b"lost", {header: malformed})), (400, "malformed"))
same(code(http("PUT", key, b"lost", {"If-None-Match": '"*"'})), (400, "malformed"))
same(http("GET", key)[2], b"second")

for path in [key, "/v1/buckets/default/keys/plain", "/v1/buckets/exact/keys/plain"]:
    same(code(http("PATCH", path + "-missing?ttl=1h")), (404, "not-found"))
    http("PUT", path, b"second")
    expires_ms = json.loads(http("PATCH", path + "?ttl=1h")[2])["expires_ms"]
    _, headers, body = http("GET", path, node=2)
    same((body, int(headers["Dynamo-Expires-Ms"])), (b"second", expires_ms))
    same([http("PATCH", path)[0], http("PATCH", path + "?ttl=1h", b"body")[0], http("PATCH", path + "?ttl=never")[0]], [400, 400, 200])
    assert "Dynamo-Expires-Ms" not in http("GET", path)[1]

buckets = json.loads(http("GET", "/v1/buckets")[2])["buckets"]
same([bucket["name"] for bucket in buckets if bucket["linearizable"]], ["exact"])
