"""Who sends what, who gets which error, and rate limits."""

import json
import re
import time

import redis
from common import error_of, eventually, http, lines, port, same, shell
from observed import items, metrics, token

KEY = "/v1/buckets/default/keys/k"


def client(name, protocol):
    [row] = [row for row in items("client list") if (row["client"], row["protocol"]) == (name, protocol)]
    return row


def errors(name):
    return {(row["code"], row["bucket"], row["command"]): row["total"] for row in items(f"client errors --client {name}")}


def tokens():
    return {row["name"]: row for row in items("token list")}


shop_secret, shop = token("shop")
cache_secret, _ = token("cache --bucket redis-0")
same(tokens()["shop"]["last_used"], None)

# Requests are summed over the nodes. A missing key and a false condition are not errors.
for number in range(10):
    same(http("PUT", f"{KEY}{number}", b"v" * 1000, shop, node=1 + number % 2)[0], 200)
same(http("GET", KEY, None, shop)[0], 404)
same(http("GET", KEY + "1", None, shop | {"If-Match": '"other"'})[0], 412)
row = client("token:shop", "http")
same((row["requests"], row["errors"], row["address"], row["bucket"]), (12, 0, "127.0.0.1", "default"))
assert 10_000 < row["bytes_in"] < 20_000 and row["bytes_out"] > 0 and row["p99_us"] > 0, row
assert tokens()["shop"]["last_used"] and not tokens()["cache"]["last_used"]
same(http("PUT", KEY, b"v" * (2 << 20), shop)[0], 413)
same(lines(http("POST", "/v1/buckets/default/read", b'{"key": "k1"}\nnot JSON\n', shop))[-1]["failed"], 1)
same(errors("shop"), {("value-too-long", "default", None): 1, ("malformed", "default", None): 1})

shell("(echo key,value; seq 40 | sed 's/$/,x/') > rows.csv && dynamo-ctl import rows.csv && dynamo-ctl get 1")
[row] = [row for row in items("client list") if row["protocol"] == "quic"]
assert row["client"].startswith("cert:") and row["requests"] > 40 and row["bytes_in"] and row["bytes_out"], row

# Refused commands are named, unless the name may be a secret. Probes are not errors.
cache = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, password=cache_secret, client_name="worker")
cache.set("small", "v", ex=1000)
cache.set("large", "v" * 5000)
for command in [["XADD", "s", "*", "a", "b"], [cache_secret], ["CLUSTER", "INFO"], ["CLIENT", "MAINT_NOTIFICATIONS", "ON"]]:
    error_of(lambda command=command: cache.execute_command(*command))
same(errors("cache"), {("refused-command", "redis-0", "xadd"): 1, ("refused-command", "redis-0", "unknown"): 1})
same(client("token:cache", "redis")["connections"], 1)
seen = metrics()
same(seen['dynamo_redis_refused_commands_total{command="xadd"}'], 1)
same(seen['dynamo_http_responses_total{status="413"}'], 1)
same(seen['dynamo_client_errors_total{protocol="redis",client="token:cache"}'], 2)
assert cache_secret.lower() not in json.dumps([seen, items("client errors"), cache.info("all")]).lower()

# Redis tools see the same, as far as their token allows.
other = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, password=shop_secret, db=1)
other.set("k", "v")
same([(row["user"], row["name"], row["db"]) for row in other.client_list()], [("cache", "worker", "0"), ("shop", "", "1")])
same([int(row["id"]) for row in cache.client_list()], [cache.client_id()])
eventually(lambda: {name: (of["keys"], of["expires"]) for name, of in other.info("keyspace").items()} == {"db0": (2, 1), "db1": (1, 0)})
same(list(cache.info("keyspace")), ["db0"])
same(cache.info("commandstats")["cmdstat_set"]["calls"], 3)
same((cache.memory_usage("large", samples=0), cache.memory_usage("absent")), (5005, None))
assert re.search(r"Biggest string found.*large.* has 5005 bytes", shell(f"redis-cli -p {port('redis', 1)} --memkeys"))

error_of(other.pipeline().incr("k").execute)
same(errors("shop")["not-an-integer", "redis-1", "exec"], 1)

# The limit applies to an open connection and across protocols. This MGET uses up a quarter of an hour.
shell("dynamo-ctl token set shop --rate 1")
other.mget(range(900))
assert "[rate-limited]" in error_of(lambda: other.get("k"))
assert "[rate-limited]" in error_of(other.pipeline().set("k", "lost").execute)
assert other.ping()
status, headers, body = http("GET", KEY, None, shop)
same((status, json.loads(body)["code"], int(headers["Retry-After"]) > 1), (429, "rate-limited", True))
same(cache.get("small"), b"v")
same(http("GET", KEY, None, shop, node=2)[0], 404)
same(errors("shop")["rate-limited", "default", None], 1)
shell("dynamo-ctl token set shop --rate off")
same(other.get("k"), b"v")

# A transaction runs whole, and its commands become debt. One that is refused adds none.
loader_secret, loader = token("loader --rate 1")


def load(value):
    transaction = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, password=loader_secret, db=1).pipeline()
    for _ in range(300):
        transaction.set("k", value)
    return transaction.execute()


same(load("loaded"), [True] * 300)
assert "[rate-limited]" in error_of(lambda: load("lost"))
status, headers, _ = http("GET", KEY, None, loader)
same((status, 1 < int(headers["Retry-After"]) <= 301, other.get("k")), (429, True, b"loaded"))
shell("dynamo-ctl token revoke loader --yes")

# One listing that finds nothing, one script, or one addition to a large set is more work than twenty reads.
other.mset(dict.fromkeys(range(600), "v"))
other.sadd("crowd", *range(1000))
workloads = {
    "reader": [["GET", "k"]] * 20,
    "lister": [["KEYS", "*absent"]],
    "scripter": [["EVAL", "local n = 0 for i = 1, 300000 do n = n + i % 7 end", 0]],
    "adder": [["SADD", "crowd", "one more"]],
}
for name, commands in workloads.items():
    connection = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, password=token(name)[0], db=1)
    for command in commands:
        connection.execute_command(*command)
ranked = [row["client"].removeprefix("token:") for row in items("client list --sort work")]
same(max(workloads, key=ranked.index), "reader")
shell(" && ".join(f"dynamo-ctl token revoke {name} --yes" for name in workloads))

# A command that walks a database pays for its keys, at a second each for FLUSHDB.
sweeper_secret, sweeper = token("sweeper --rate 1")
assert redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50, password=sweeper_secret, db=1).flushdb()
status, headers, _ = http("GET", KEY, None, sweeper)
same((status, int(headers["Retry-After"]) > 1, other.dbsize()), (429, True, 0))
shell("dynamo-ctl token revoke sweeper --yes")

# Tables fit a narrow terminal, and keep every column in a pipe.
for command, hidden in [("client list", "TOP ERROR"), ("client errors", "PROTOCOL"), ("bucket list", "SIBLINGS MAX"), ("token list", "BY")]:
    note, *table = shell(f"script -qec 'stty cols 80; dynamo-ctl {command} -o table --color never' /dev/null </dev/null | grep -v estimates").splitlines()
    assert hidden in note and hidden not in table[0] and max(map(len, table)) <= 80, (note, table)
    assert hidden in shell(f"dynamo-ctl {command} -o table")

# A bulk request is slowed down. Load can only make it slower.
_, batch = token("batch --rate 20")
same({name: row["rate"] for name, row in tokens().items()}, {"batch": 20, "cache": None, "shop": None})
began = time.monotonic()
same(lines(http("POST", "/v1/buckets/default/read", b'{"key": "k1"}\n' * 40, batch))[-1], {"end": True, "count": 40, "failed": 0})
assert time.monotonic() - began >= 1

shell("dynamo-ctl token revoke shop --yes")
same(http("GET", KEY, None, shop)[0], 401)
error_of(lambda: other.get("k"))
same({code for code, _, _ in errors("revoked-token:shop")}, {"unauthenticated"})
assert client("revoked-token:shop", "redis")["errors"]
eventually(lambda: "token shop was revoked" in json.dumps(items("audit list --refused")))
