"""Mass deletions are audited by bucket name, and a token can be issued without FLUSHDB."""

import redis
from common import error_of, port, same, shell
from observed import items, token


def connect(secret: str, database: int = 0) -> redis.Redis:
    return redis.Redis(port=port("redis", 1), password=secret, db=database, socket_timeout=50)


def audited(text: str) -> list[tuple[str, str, str | None]]:
    return [(row["who"], row["what"], row["detail"]) for row in items(f"audit list --what '{text}'")]


secret, _ = token("shop")
shop = connect(secret)
shop.mset({str(number): "v" for number in range(200)})
connect(token("sweeper")[0]).flushdb()
same(audited("(FLUSHDB)"), [("token sweeper", "delete all keys from bucket redis-0 (FLUSHDB)", "200 keys deleted")])
assert sum(row["requests"] for row in items("client list") if row["client"] == "token:sweeper") > 200

connect(secret, 1).set("k", "v")
transaction = shop.pipeline()
transaction.flushall()
transaction.execute()
same(audited("(FLUSHALL)"), [
    ("token shop", "delete all keys from bucket redis-0 (FLUSHALL)", "0 keys deleted"),
    ("token shop", "delete all keys from bucket redis-1 (FLUSHALL)", "1 key deleted"),
])

# The restriction outlasts changes of the rate, and ends with its token.
cache = connect(token("cache --no-flush --rate 100000")[0])
shell("dynamo-ctl token set cache --rate off")
cache.mset(dict.fromkeys(["guest:1", "guest:2", "a", "b"], "v"))
transaction = cache.pipeline()
transaction.delete("a")
transaction.flushdb()
for flush in cache.flushdb, cache.flushall, transaction.execute:
    assert "token cache may not run FLUSHDB" in error_of(flush)
same((cache.dbsize(), cache.delete("b")), (4, 1))
same({row["name"]: row["flush"] for row in items("token list")}, {"cache": False, "shop": True, "sweeper": True})
shell("dynamo-ctl token revoke cache --yes")
assert connect(token("cache")[0], 1).flushdb()

shell("dynamo-ctl bucket delete redis-1 --confirm=redis-1")
same([detail for _, _, detail in audited("delete bucket redis-1")], ["bucket deleted"])

shell("dynamo-ctl delete -b redis-0 --prefix guest: --dry-run && dynamo-ctl delete -b redis-0 --prefix guest: --yes")
shell("echo a | dynamo-ctl delete -b redis-0 --from - --yes")
same(
    [what for who, what, _ in audited("from bucket redis-0 by") if who],
    ["delete 2 keys from bucket redis-0 by prefix `guest:`", "delete 1 key from bucket redis-0 by list"],
)
