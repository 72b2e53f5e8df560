"""Counters, sets and maps over HTTP, and the other routes on such keys."""

import json
from concurrent.futures import ThreadPoolExecutor

from common import eventually, http, lines, same, shell

BINARY = {"base64": "/wA="}


def call(method, path, body=None, headers=None, node=1):
    """Status and JSON."""
    sent = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    status, _, answer = http(method, path, sent, headers or {}, node)
    return status, json.loads(answer)


def ok(*request, **more):
    status, answer = call(*request, **more)
    assert status == 200, (request, answer)
    return answer


def refused(status, code, *request):
    found, problem = call(*request)
    same((found, problem.get("code"), problem.get("outcome")), (status, code, "unchanged"))
    return problem["detail"]


def tag(path):
    return http("GET", path)[1]["ETag"]


def counters(at):
    visits = f"{at}/counters/visits"
    same(ok("GET", visits), {"type": "counter", "value": 0, "expires_ms": None})
    sums = ThreadPoolExecutor(6).map(lambda node: ok("POST", visits, {"increment": 1}, node=node)["value"], [1, 2, 3] * 10)
    same(len(list(sums)), 30)
    same(ok("POST", visits, {"increment": -32}), {"value": -2})
    same(http("GET", f"{at}/keys/visits", node=2)[::2], (200, b"-2"))
    written = http("PUT", f"{at}/keys/visits", b"9223372036854775806")[1]["ETag"]
    same(written, tag(visits))
    same(ok("POST", visits, {"increment": 1}), {"value": 2**63 - 1})
    refused(409, "overflow", "POST", visits, {"increment": 1})
    http("PUT", f"{at}/keys/text", b"007")
    for method, body in [("GET", None), ("POST", {"increment": 1}), ("DELETE", None)]:
        refused(409, "not-an-integer", method, f"{at}/counters/text", body)


def sets_and_maps(at):
    cart, user = f"{at}/sets/cart", f"{at}/maps/user/1"
    same(ok("GET", cart), {"type": "set", "members": [], "expires_ms": None})
    same(ok("POST", cart, {"add": ["milk", "eggs", "milk"]}), {"added": 2, "removed": 0, "size": 2})
    changed = ok("POST", cart, {"add": [BINARY, ""], "remove": ["eggs", "tea"]}, node=2)
    same(changed, {"added": 2, "removed": 1, "size": 3})
    same(ok("GET", cart, node=3)["members"], ["", "milk", BINARY])
    ok("POST", user, {"set": {"name": "Ada", "city": "London", "photo": BINARY}})
    same(ok("POST", user, {"set": [[BINARY, "x"]], "remove": ["city"]}), {"added": 1, "removed": 1, "size": 3})
    found = ok("GET", user, node=2)
    same((found["fields"], found["binary_fields"]), ({"name": "Ada", "photo": BINARY}, [[BINARY, "x"]]))


def expiry(at):
    session = f"{at}/sets/session"
    ok("POST", session + "?ttl=1h&keep_ttl", {"add": ["a"]})
    deadline = ok("GET", session)["expires_ms"]
    ok("POST", session + "?ttl=2h&keep_ttl", {"add": ["a"]})
    ok("POST", session, {"add": ["b"], "remove": ["a"]})
    same(ok("GET", session), {"type": "set", "members": ["b"], "expires_ms": deadline or "a deadline"})
    ok("POST", session + "?ttl=never", {"add": []})
    same(ok("GET", session)["expires_ms"], None)
    ok("POST", session + "?ttl=50ms", {"add": ["c"]})
    eventually(lambda: ok("GET", session)["members"] == [])


def wrong_types(at):
    before = http("GET", f"{at}/sets/cart")
    for method, path, body, headers in [
        ("GET", "keys/cart", None, {}),
        ("GET", "keys/cart?all", None, {}),
        ("GET", "keys/cart?wait=10m", None, {}),
        ("GET", "keys/cart", None, {"Accept": "multipart/mixed"}),
        ("GET", "keys/cart", None, {"If-None-Match": before[1]["ETag"]}),
        ("GET", "maps/cart", None, {}),
        ("GET", "counters/cart", None, {}),
        ("DELETE", "maps/cart", None, {}),
        ("POST", "maps/cart?ttl=1ms", {"set": {"a": "b"}}, {}),
        ("POST", "maps/cart?ttl=1ms", {"remove": []}, {}),
        ("POST", "counters/cart?ttl=1ms", {"increment": 1}, {}),
    ]:
        assert f"{at}/sets/" in refused(409, "wrong-type", method, f"{at}/{path}", body, headers), path
    same(http("GET", f"{at}/keys/cart")[1]["Dynamo-Context"], None)
    assert f"{at}/keys/" in refused(409, "wrong-type", "POST", f"{at}/sets/text", {"add": ["a"]})
    for too_much in [[str(n) for n in range(4096)], ["x" * 300_000]]:
        refused(409, "collection-too-large", "POST", f"{at}/sets/cart?ttl=1ms", {"add": too_much, "remove": ["milk"]})
    same(http("GET", f"{at}/sets/cart")[2], before[2])


def bulk(at):
    keys = b'{"key":"cart"}\n{"key":"visits"}\n'
    cart, visits, end = lines(http("POST", f"{at}/read", keys))
    same((cart["error"]["code"], visits["siblings"][0]["value"], end["failed"]), ("wrong-type", str(2**63 - 1), 1))
    cart, _, end = lines(http("POST", f"{at}/read?collections", keys))
    same((cart["type"], cart["members"], end["failed"]), ("set", ["", "milk", BINARY], 0))
    same({line["key"] for line in lines(http("GET", f"{at}/keys"))[:-1]}, {"cart", "text", "user/1", "visits"})
    same(lines(http("GET", f"{at}/keys?values"))[-1]["failed"], 2)
    user, _ = lines(http("GET", f"{at}/keys?values&collections&prefix=user"))
    same(user["fields"]["name"], "Ada")


def conditions(at):
    team = f"{at}/sets/team"
    status, headers, _ = http("POST", team, b'{"add":["ada"]}', {"If-None-Match": "*"})
    first = headers["ETag"]
    same((status, first), (200, tag(team)))
    same(http("GET", team + "?wait=50ms", headers={"If-None-Match": first})[0], 304)
    waiting = ThreadPoolExecutor(1).submit(ok, "GET", team + "?wait=1m", None, {"If-None-Match": first}, node=2)
    ok("POST", team, {"add": ["bob"]})
    same(waiting.result()["members"], ["ada", "bob"])
    for method, body in [("POST", {"remove": ["ada"]}), ("DELETE", None)]:
        refused(412, "precondition-failed", method, team, body, {"If-Match": first})
    same(ok("POST", team, {"remove": ["ada"]}, {"If-Match": tag(team)})["size"], 1)
    ok("DELETE", team, None, {"If-Match": tag(team)})
    same(ok("GET", team)["members"], [])


def resets(at):
    for reset, status in [
        (lambda: http("PUT", f"{at}/keys/k", b"v"), 200),
        (lambda: http("POST", f"{at}/write", b'{"key":"k","value":"v"}'), 200),
        (lambda: http("POST", f"{at}/write", b'{"key":"k","delete":true}'), 404),
        (lambda: http("DELETE", f"{at}/maps/k"), 404),
    ]:
        ok("DELETE", f"{at}/keys/k")
        same(ok("POST", f"{at}/maps/k", {"set": {"a": "b"}})["added"], 1)
        same((reset()[0], http("GET", f"{at}/keys/k", node=2)[0]), (200, status))


shell("dynamo-ctl bucket set shop --conflicts lww; dynamo-ctl bucket set exact --linearizable")
for bucket in ["shop", "exact"]:
    for check in [counters, sets_and_maps, expiry, wrong_types, bulk, conditions, resets]:
        check(f"/v1/buckets/{bucket}")

default, shop = "/v1/buckets/default", "/v1/buckets/shop"
advice = refused(409, "bucket-keeps-siblings", "POST", f"{default}/sets/k", {"add": ["a"]})
assert "--create --conflicts lww" in advice and "set default" not in advice, advice
same(ok("POST", f"{default}/counters/k", {"increment": 3}), {"value": 3})
http("PUT", f"{default}/keys/k", b"4")
refused(409, "siblings", "GET", f"{default}/counters/k")

for path, bodies in {
    "counters/new": [b"", b"1", b"[1]", b"{}", {"increment": "1"}, {"increment": 1.5}, {"increment": 2**63}, {"add": ["a"]}],
    "sets/new": [b"{}", [["a"]], {"add": "a"}, {"add": [1]}, {"add": [{"base64": "!"}]}, {"add": ["a"], "remove": ["a"]}],
    "maps/new": [{"set": {"a": None}}, {"set": {"a": {"b": "c"}}}, {"set": [["a"]]}, b'{"set":{"a":"\xff"}}', b'{"set":{},"set":{}}'],
    "sets/new?w=9": [{"add": ["a"]}],
    "sets/new?tll=1h": [{"add": ["a"]}],
    "sets/": [{"add": ["a"]}],
}.items():
    for body in bodies:
        same((path, body, call("POST", f"{shop}/{path}", body)[0]), (path, body, 400))
refused(413, "value-too-long", "POST", f"{shop}/sets/new", b" " * 3_000_000)
same(http("PUT", f"{shop}/sets/new", b"{}")[1]["Allow"], "GET, HEAD, POST, DELETE")
same(http("GET", f"{shop}/keys/new")[0], 404)

reader = {"Authorization": "Bearer " + shell("dynamo-ctl token issue reader --bucket shop --read-only")}
ok("GET", f"{shop}/sets/cart", None, reader)
refused(403, "not-authorised", "POST", f"{shop}/sets/cart", {"add": ["a"]}, reader)
refused(403, "not-authorised", "DELETE", f"{shop}/sets/cart", None, reader)
refused(403, "not-authorised", "GET", "/v1/buckets/exact/sets/cart", None, reader)
