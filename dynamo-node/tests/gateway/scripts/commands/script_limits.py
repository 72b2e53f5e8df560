"""A limit leaves a key whole, and one token's scripts do not break another's."""

import time
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha1
from threading import Event

import redis
from common import error_of, eventually, http, port, same, shell
from observed import items, token
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(secret: str | None = None, node: int = 1) -> redis.Redis:
    return redis.Redis(port=port("redis", node), password=secret, retry=Retry(NoBackoff(), 0), socket_timeout=50)


def restricted(arguments: str) -> redis.Redis:
    return connect(token(f"{arguments} --bucket redis-0")[0])


admin, other_node, shop = connect(), connect(node=2), restricted("shop")
admin.sadd("set", *range(4000))


def a_limit_aborts_the_commands_of_its_key() -> None:
    admin.hset("hash", "old", "kept")
    wide = "x" * 300_000
    cases: list[list[tuple[str | int, ...]]] = [
        [("DEL", "hash"), ("HSET", "hash", "a", wide)],
        [("HDEL", "hash", "old"), ("HSET", "hash", "a", wide)],
        [("DEL", "hash"), *[("HSET", "hash", field, "x" * 1000) for field in range(400)]],
        [("DEL", "hash"), ("SADD", "hash", *range(5000))],
        [("DEL", "hash"), ("SETRANGE", "hash", 9_000_000, "x")],
        [("DEL", "hash"), ("EVAL", "redis.pcall('hset', KEYS[1], 'a', ARGV[1])", 1, "hash", wide)],
        [("DEL", "hash"), ("EVAL", "while true do end", 1, "hash")],
    ]
    for commands in cases:
        for is_watched in [False, True]:
            transaction = admin.pipeline()
            if is_watched:
                transaction.watch("hash")  # type: ignore[no-untyped-call]
                transaction.multi()
            for command in commands:
                transaction.execute_command(*command)  # type: ignore[no-untyped-call]
            replies = transaction.execute(raise_on_error=False)
            same(admin.hgetall("hash"), {b"old": b"kept"})
            assert all("left this key unchanged" in str(reply) for reply in replies), replies


def commands_count_against_the_limits_of_a_script() -> None:
    union = "local t = {} for i = 1, ARGV[1] do t[i] = KEYS[1] end return #redis.pcall('sunion', unpack(t))"
    same(admin.eval(union, 1, "set", 2), 4000)
    admin.sadd("wide", "x" * 200_000)
    assert "memory limit" in error_of(lambda: admin.eval(union, 1, "wide", 700))
    # Members that come and go are neither kept nor committed.
    churn = "for i = 1, 50 do redis.call('sadd', KEYS[1], i .. ARGV[1]) redis.call('srem', KEYS[1], i .. ARGV[1]) end return 1"
    same([admin.eval(churn, 1, "set", "x" * 200_000), admin.scard("set")], [1, 4000])


def slow_scripts_delay_only_their_own_token() -> None:
    reports, finished = restricted("reports --read-only"), Event()

    def spin(key: str) -> None:
        while not finished.is_set():
            error_of(lambda: reports.eval("while true do ARGV[1]:upper() end", 1, key, "a" * 100_000))

    with ThreadPoolExecutor(20) as pool:
        try:
            pool.map(spin, ["lock", *map(str, range(19))])
            eventually(lambda: items("client errors --client reports"))
            for _ in range(3):
                with shop.lock("lock", blocking=False):
                    pass
        finally:
            finished.set()
    assert ("script", "script-limit") in [(row["operation"], row["error"]) for row in items("slowlog --client reports --min 2s")]
    same({row["code"] for row in items("client errors --client reports")} - {"busy"}, {"script-limit"})
    same([row["p99_us"] >= 2_000_000 for row in items("client list") if row["client"] == "token:reports"], [True])


def script_exists_costs_a_request_per_hash() -> None:
    limited = restricted("limited --rate 5")
    limited.script_exists(*["unknown"] * 3000)
    assert "rate-limited" in error_of(lambda: limited.get("k"))


def a_token_cannot_fill_or_flush_the_shared_scripts() -> None:
    greedy, padding = restricted("greedy"), "x" * 120_000
    hashes = [greedy.script_load(f"return {number} --{padding}") for number in [0] * 9 + list(range(10))]
    same([other_node.script_exists(*hashes[9:]), greedy.evalsha(hashes[-1], 0)], [[True] * 8 + [False] * 2, 9])
    loaded = shop.script_load("return 1")
    assert "all buckets" in error_of(greedy.script_flush)
    same(other_node.evalsha(loaded, 0), 1)


def the_source_of_eval_expires_within_an_hour() -> None:
    def hours_left(source: str) -> int:
        _, headers, _ = http("GET", f"/v1/buckets/redis-scripts/keys/{sha1(source.encode()).hexdigest()}")
        return round((int(headers["dynamo-expires-ms"]) / 1000 - time.time()) / 3600)

    other_node.script_load("return 'loaded'")
    for source, hours in [("return 'private'", 1), ("return 'loaded'", 7 * 24)]:
        shop.eval(source, 0)
        same(hours_left(source), hours)


def a_script_loads_when_it_cannot_be_shared() -> None:
    shell("dynamo-ctl bucket set redis-scripts --quota-keys 1")
    eventually(lambda: http("PUT", "/v1/buckets/redis-scripts/keys/probe", b"1")[0] == 507)
    same(shop.register_script("return 2")(), 2)


a_limit_aborts_the_commands_of_its_key()
commands_count_against_the_limits_of_a_script()
slow_scripts_delay_only_their_own_token()
script_exists_costs_a_request_per_hash()
a_token_cannot_fill_or_flush_the_shared_scripts()
the_source_of_eval_expires_within_an_hour()
a_script_loads_when_it_cannot_be_shared()
