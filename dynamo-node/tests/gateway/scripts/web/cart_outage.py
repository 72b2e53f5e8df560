"""With three of five nodes stopped, the manual's carts take additions. In a last-writer-wins bucket they write nothing."""

import runpy

from common import *

shell("dynamo-ctl bucket set lww --create --conflicts lww")
PROGRAMS = {"sh": "bash -c", "js": "node --input-type=module -e"}
change = runpy.run_path("cart.py")["change"]
change.__globals__["NODES"] = change.__globals__["NODES"][:2]


def key_with_live_owners(bucket, prefix, count):
    for number in range(1000):
        owners = shell(f"dynamo-ctl ring owners -b {bucket} {prefix}{number} -o name")
        if sum(node in owners for node in ["node-1", "node-2"]) == count:
            return f"{prefix}{number}"
    raise AssertionError("no such key")


def add(language, bucket, key):
    lines = Path(f"cart.{language}").read_text().replace("default/keys/cart:9", f"{bucket}/keys/{key}").splitlines()
    source = "\n".join(line for line in lines if not line.startswith("curl"))
    return subprocess.run([*PROGRAMS[language].split(), source], capture_output=True).returncode


def names(bucket, key):
    found = json.loads(http("GET", f"/v1/buckets/{bucket}/keys/{key}?all")[2])
    return {name for sibling in found.get("siblings", []) for name in json.loads(sibling["value"])}


lists = [(bucket, key_with_live_owners(bucket, "list", count)) for bucket in ["default", "lww"] for count in [0, 1]]
carts = [key_with_live_owners("default", "cart", count) for count in [0, 1]]
for bucket, key in lists:
    same(http("PUT", f"/v1/buckets/{bucket}/keys/{key}?w=3", b'["tea"]')[0], 200)
for cart in carts:
    change(cart, "tea", 1)

others = " ".join((CLUSTER / f"node-{node}/pid").read_text().strip() for node in [3, 4, 5])
shell(f"kill -STOP {others}")
try:
    eventually(lambda: shell("dynamo-ctl status --jq '.items[].code' || true").split().count("DN") == 3)
    for bucket, key in lists:
        for language in PROGRAMS:
            same((bucket, key, language, add(language, bucket, key) == 0), (bucket, key, language, bucket == "default"))
    for cart in carts:
        change(cart, "jam", 1)
finally:
    shell(f"kill -CONT {others}")
for bucket, key in lists:
    eventually(lambda bucket=bucket, key=key: names(bucket, key) == ({"tea", "bread", "jam"} if bucket == "default" else {"tea"}))
for cart in carts:
    eventually(lambda cart=cart: change(cart, "tea", 0) == {"tea": 1, "jam": 1})
