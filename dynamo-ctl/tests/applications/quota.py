"""Over its quota a bucket refuses values on every interface, and still serves reads and deletes."""

import subprocess

import redis
from common import error_of, eventually, http, port, same, shell

client = redis.Redis(port=port("redis", 1), socket_timeout=50)
KEYS = "/v1/buckets/redis-0/keys"


def put_status():
    return http("PUT", f"{KEYS}/a", b"1")[0]


for key in "abcdef":
    client.set(key, 1)
shell("dynamo-ctl bucket set redis-0 --quota-keys 1")
eventually(lambda: put_status() == 507)
for write in [lambda: client.set("g", 1), lambda: client.set("g", 1, nx=True), lambda: client.incr("g")]:
    assert "quota exceeded: bucket redis-0" in error_of(write)
put = ["dynamo-ctl", "put", "-b", "redis-0", "g", "1"]
refused = subprocess.run(put, check=False, capture_output=True, text=True)
same((refused.returncode, "quota exceeded" in refused.stderr), (9, True))

same([client.get("g"), client.get("b"), client.getdel("b"), client.delete("c")], [None, b"1", b"1", 1])
shell("dynamo-ctl delete -b redis-0 d && dynamo-ctl delete -b redis-0 --prefix e --yes")
same(put_status(), 507)
client.flushdb()
eventually(lambda: put_status() < 300)
