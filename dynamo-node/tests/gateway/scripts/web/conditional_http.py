"""If-Match and If-None-Match on writes. The bucket `exact` is linearizable."""

import json
from concurrent.futures import ThreadPoolExecutor

from common import http, same, shell

CREATE = {"If-None-Match": "*"}


def increment(key, node):
    while True:
        status, headers, body = http("GET", key, node=node)
        count = 0 if status == 404 else int(body)
        status, _, body = http("PUT", key, b"%d" % (count + 1), {"If-Match": headers["ETag"]}, node)
        if status != 412:
            assert status == 200, body
            return


for bucket in ["default", "exact"]:
    key = f"/v1/buckets/{bucket}/keys/k"
    same(http("PUT", key, b"v", {"If-Match": "*"})[0], 412)
    tag = http("PUT", key + "?ttl=1h", b"v", CREATE)[1]["ETag"]
    assert "Dynamo-Expires-Ms" in http("GET", key, node=2)[1]
    for false in [
        CREATE,
        {"If-Match": '"other"'},
        {"If-Match": f"W/{tag}"},
        {"If-None-Match": f"W/{tag}"},
        {"If-Match": tag} | CREATE,
    ]:
        for method, body in [("PUT", b"lost"), ("DELETE", None)]:
            status, headers, _ = http(method, key, body, false, node=3)
            same((status, headers["ETag"], headers["Dynamo-Context"]), (412, tag, None))
    for true in [{"If-Match": f'"other", {tag}'}, {"If-Match": "*"}, {"If-None-Match": tag}]:
        status, headers, _ = http("PUT", key, b"v", true)
        same((status, headers["ETag"]), (200, http("GET", key, node=2)[1]["ETag"]))
    seen = {"Dynamo-Context": headers["Dynamo-Context"]}
    same(http("PUT", key, b"plain", seen)[0], 200)
    same(http("DELETE", key, None, {"If-Match": http("GET", key)[1]["ETag"]})[0], 200)
    list(ThreadPoolExecutor(6).map(increment, [key] * 30, [1, 2, 3] * 10))
    same(http("GET", key)[2], b"30")
assert "precondition" not in shell("dynamo-ctl client errors -o json")

# Plain writes in a linearizable bucket.
status, _, body = http("PUT", key, b"lost", seen)
same((status, json.loads(body)["code"]), (409, "conflict"))
same(http("PUT", key, b"plain")[1]["ETag"], http("GET", key)[1]["ETag"])
same(http("DELETE", key)[0], 200)

reader = {"Authorization": "Bearer " + shell("dynamo-ctl token issue reader --bucket exact --read-only")}
same(http("PUT", key, b"v", CREATE | reader)[0], 403)
same(http("PUT", key + "?w=3", b"v", CREATE)[0], 400)
same(http("PUT", key, b"v", CREATE | seen)[0], 400)
same(http("PUT", key, b"v", {"If-None-Match": ""})[0], 400)
same(http("POST", "/v1/buckets/exact/write", b'{"key":"k","value":"v"}', CREATE)[0], 400)
same(http("GET", key)[0], 404)
