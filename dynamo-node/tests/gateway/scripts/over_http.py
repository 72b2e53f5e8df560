"""The HTTP interface, and every example of its description."""

import email
from concurrent.futures import ThreadPoolExecutor

from common import *
from openapi_spec_validator import validate

# No fallback may acknowledge in the place of an owner whose keys are listed next.
shell("dynamo-ctl bucket set default --strict")
shell("dynamo-ctl bucket set shop --conflicts lww")
description = json.loads(http("GET", "/openapi.json")[2])
validate(description)
for path in description["paths"].values():
    for example in (path[method]["x-codeSamples"][0] for method in path if method != "parameters"):
        same(shell(example["source"], URL=f"http://127.0.0.1:{port('http', 1)}"), example["x-output"])

bucket = "/v1/buckets/default"
key = f"{bucket}/keys/a/b%20%FF"
binary = bytes(range(256))

# Two writers through two nodes: neither value is served alone.
for node, value in [(1, binary), (2, b"text")]:
    same(http("PUT", key, value, node=node)[0], 200)
status, headers, body = http("GET", key, node=3)
same((status, json.loads(body)["code"], len(json.loads(body)["siblings"])), (409, "siblings", 2))
_, parts, body = http("GET", key, headers={"Accept": "multipart/mixed"})
message = email.message_from_bytes(f"Content-Type: {parts['Content-Type']}\r\n\r\n".encode() + body)
same({part.get_payload(decode=True) for part in message.get_payload()}, {binary, b"text"})
seen = {"Dynamo-Context": headers["Dynamo-Context"]}
written = http("PUT", f"{key}?ttl=1h", binary, seen)[1]
status, headers, body = http("GET", key, node=4)
same((status, body, "Dynamo-Expires-Ms" in headers), (200, binary, True))

# Two edits of one version come with that version, in every JSON reply.
cart = f"{bucket}/keys/cart:edited"
first = {"Dynamo-Context": json.loads(http("PUT", cart, b'["milk"]')[2])["context"]}
for node, value in [(1, b"[]"), (2, b'["milk","eggs"]')]:
    same(http("PUT", cart, value, first, node=node)[0], 200)
bulk = http("POST", f"{bucket}/read", b'{"key":"cart:edited"}\n')[2].splitlines()[0]
for document in [http("GET", cart)[2], http("GET", f"{cart}?all")[2], bulk]:
    [ancestor] = json.loads(document)["ancestors"]
    same((ancestor["value"], ancestor["pairs"]), ('["milk"]', [[0, 1]]))
same(http("DELETE", cart)[0], 200)

tag = headers["ETag"]
same(written["ETag"], tag)
for name, value, status in [
    ("If-None-Match", "*", 304),
    ("If-None-Match", f'"other", W/{tag}', 304),
    ("If-None-Match", '"other"', 200),
    ("If-Match", "*", 200),
    ("If-Match", f'"other", {tag}', 200),
    ("If-Match", f"W/{tag}", 412),
    ("If-Match", '"other"', 412),
]:
    same((name, value, http("GET", key, headers={name: value})[0]), (name, value, status))
    same(http("GET", f"{bucket}/keys/absent", headers={name: value})[0], 404)
same(http("GET", key, headers={"Accept": "multipart/mixed;q=0, */*"})[2], binary)

# A client that closes its sending side is answered, and its long poll ends. A request behind a long poll is not lost.
for queries, statuses in [([""], [b"200"])] * 10 + [(["?wait=10m"], [b"304"]), (["?wait=300ms", ""], [b"304", b"200"])]:
    sent = "".join(f"GET {key}{query} HTTP/1.1\r\nHost: localhost\r\n\r\n" for query in queries)
    same([answer[:3] for answer in exchange(port("http", 1), sent.encode()).split(b"HTTP/1.1 ")[1:]], statuses)

# A read that waits ends with the change, or with 304.
known = {"If-None-Match": headers["ETag"]}
same(http("GET", f"{key}?wait=300ms", headers=known)[0], 304)
waiting = [ThreadPoolExecutor().submit(http, "GET", f"{key}?wait=10m", headers=known, node=2) for _ in range(5)]
same(http("GET", f"{key}?wait=300ms", node=2)[0], 304)
http("DELETE", key)
same([watcher.result(50)[0] for watcher in waiting], [404] * 5)

for status, code, *request in [
    (400, "malformed", "PUT", f"{key}?tll=1h", b"x"),
    (400, "malformed", "PUT", key, b"x", {"If-Unmodified-Since": "Thu, 01 Jan 2026 00:00:00 GMT"}),
    (400, "malformed", "PUT", key, b"6789", {"Content-Range": "bytes 6-9/10"}),
    (415, "malformed", "PUT", key, b"x", {"Content-Encoding": "gzip"}),
    (415, "malformed", "POST", f"{bucket}/write", b"x", {"Content-Encoding": "gzip"}),
    (400, "bad-quorum", "GET", f"{key}?r=4"),
    (400, "bad-quorum", "GET", f"{bucket}/keys?r=0"),
    (400, "bad-quorum", "GET", f"{bucket}/keys?r=4"),
    (400, "bad-quorum", "POST", f"{bucket}/read?r=0", b'{"key": "k"}'),
    (400, "bad-quorum", "POST", f"{bucket}/write?w=4", b'{"key": "k", "value": "x"}'),
    (400, "context-foreign", "PUT", f"{bucket}/keys/other", b"x", seen),
    (401, "not-authorised", "GET", key, None, {"Host": "shop.example"}),
    (404, "unknown-bucket", "GET", "/v1/buckets/nope/keys/k"),
    (405, "malformed", "POST", key, b""),
    (413, "value-too-long", "PUT", key, b"x" * (2**20 + 1)),
    (404, "not-found", "GET", key),
]:
    answer = http(*request)
    same((answer[0], answer[1]["Content-Type"], json.loads(answer[2])["code"]), (status, "application/problem+json", code))
    shell(f"dynamo-ctl explain {code}")

# A write that leaves siblings returns no context. Sending that back is a mistake, not a forgery.
same([json.loads(http("PUT", f"{bucket}/keys/twice", value)[2])["context"] is None for value in (b"1", b"2")], [False, True])
for missing in "null", "None", "":
    status, _, body = http("PUT", f"{bucket}/keys/twice", b"3", {"Dynamo-Context": missing})
    assert status == 400 and "read the key again" in json.loads(body)["detail"], body
same(len(json.loads(http("GET", f"{bucket}/keys/twice")[2])["siblings"]), 2)

# Lines as Windows saves them, one of them bad.
keys = [f"bulk:{number}" for number in range(500)]
sent = [json.dumps({"key": key, "value": key}) for key in keys] + ["", '{"key": "x"}']
*_, bad, end = lines(http("POST", f"{bucket}/write", "\r\n".join(sent).encode("utf-8-sig")))
same((bad["line"], end), (502, {"end": True, "count": 501, "failed": 1}))
read = lines(http("POST", f"{bucket}/read", "\n".join(json.dumps({"key": key}) for key in keys).encode()))
same([line["siblings"][0]["value"] for line in read[:-1]], keys)
listed, end = [], {"more": True}
while end["more"]:
    after = f"&after={listed[-1]}" if listed else ""
    *page, end = lines(http("GET", f"{bucket}/keys?prefix=bulk:&limit=101{after}", node=len(listed) % 4 + 1))
    listed += [line["key"] for line in page]
same(sorted(listed), sorted(keys))
