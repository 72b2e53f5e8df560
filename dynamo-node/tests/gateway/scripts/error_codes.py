"""One failure has one code: in dynamo-ctl, HTTP and Redis replies, `client errors` and metrics."""

import json
import re
from collections import Counter
from pathlib import Path

from common import eventually, exchange, http, port, same, shell
from observed import items, metrics

CALL = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"
# A quota is checked when the script commits, so that call succeeds.
RETHROW = "local ok, why = pcall(redis.call, ARGV[1], KEYS[1], unpack(ARGV, 2)) if not ok then error(why) end"


def redis(*commands):
    """The codes in brackets in the replies. Replies that Redis itself has carry none."""
    sent = "".join(f"*{len(args)}\r\n" + "".join(f"${len(arg)}\r\n{arg}\r\n" for arg in args) for args in commands)
    return set(re.findall(r"\[([a-z-]+)\]", exchange(port("redis", 1), sent.encode()).decode()))


def counted(protocol):
    """The errors by code, on which `client errors` and the metrics must agree."""
    listed = Counter()
    for row in items("client errors"):
        if row["protocol"] == protocol:
            listed[row["code"]] += row["total"]
    family = f'dynamo_request_errors_total{{protocol="{protocol}"'
    same({name.split('"')[3]: count for name, count in metrics().items() if name.startswith(family)}, listed)
    return listed


def check_redis(code, *connections):
    before = counted("redis")
    for commands in connections:
        same(redis(*commands) - {code}, set())
    same(counted("redis") - before, {code: len(connections)})


def check(code, ctl, request, body, command, database=0):
    quic, before = counted("quic"), counted("http")
    same(json.loads(shell(f"! dynamo-ctl {ctl} -b redis-{database} -o json 2>&1"))["code"], code)
    # The node counts only the requests that it refuses as a whole.
    same(set(counted("quic") - quic) - {code}, set())

    method, path = request.split()
    same(json.loads(http(method, f"/v1/buckets/redis-{database}/{path}", json.dumps(body).encode())[2])["code"], code)
    same(counted("http") - before, {code: 1})

    name, key, *rest = args = command.split()
    ways = [[args], [["MULTI"], args, ["EXEC"]], *([["EVAL", lua, "1", key, name, *rest]] for lua in [CALL, RETHROW])]
    check_redis(code, *([["SELECT", str(database)], *commands] for commands in ways))


redis(["SET", "text", "x"], ["SET", "most", str(2**63 - 1)])
shell("dynamo-ctl bucket set redis-1")
large, members = "x" * 1_100_000, [f"{number:0500}" for number in range(2_400)]
Path("large").write_text(large)
Path("members").write_text(" ".join(members))

check("wrong-type", "set add text a", "POST sets/text", {"add": ["a"]}, "SADD text a")
check("not-an-integer", "counter add text", "POST counters/text", {"increment": 1}, "INCR text")
check("overflow", "counter add most", "POST counters/most", {"increment": 1}, "INCR most")
check("value-too-long", "put k @large", "PUT keys/k", large, f"SET k {large}")
check("collection-too-large", "set add k $(cat members)", "POST sets/k", {"add": members}, "SADD k " + " ".join(members))
check("bucket-keeps-siblings", "set add k a", "POST sets/k", {"add": ["a"]}, "SADD k a", database=1)

check_redis("script-limit", [["EVAL", "redis.call('get', 'a') redis.call('get', 'b')", "1", "a"]])
check_redis("refused-command", [["EVAL", CALL, "1", "k", "XLEN"]], [["EVAL", "redis.setresp(3)", "0"]])
# The wording of a message does not decide its code.
check_redis("malformed", [["EVAL", "error('this coupon is not supported')", "0"]])

shell("dynamo-ctl bucket set redis-0 --quota-keys 1")
eventually(lambda: http("PUT", "/v1/buckets/redis-0/keys/text", b"x")[0] == 507)
check("over-quota", "put k v", "PUT keys/k", "v", "SET k v")
same((redis(["SET", "k", "v"]), counted("quic")["over-quota"]), ({"over-quota"}, 1))
