"""Keys move from a real Redis server and back, and every key that cannot is named."""

import os
import signal
import subprocess

import redis
from common import eventually, port, same, shell
from source import await_exit, contents, ctl, imported, start_redis

DATABASES = (0, 1, 7)
number, node = start_redis("--databases", "32"), port("redis", 1)
url = f"redis://127.0.0.1:{number}"
old = {db: redis.Redis("127.0.0.1", number, db=db) for db in (*DATABASES, 2, 20)}
new = {db: redis.Redis("127.0.0.1", node, db=db, socket_timeout=30) for db in (*DATABASES, 2)}
for db in DATABASES:
    with old[db].pipeline(transaction=False) as batch:
        for n in range(100):
            batch.set(f"session:{n}", f"{db}:{n}", ex=3600 + n).hset(f"user:{n}", mapping={"name": n, b"\xff": b""}).sadd(f"cart:{n}", db, b"\0")
        batch.expire("user:1", 7200).expire("cart:1", 7200).set(b"\xff\0\r\n", bytes(range(256))).set("empty", "").incrby("visits", 7).execute()
TOTAL = 909


def assert_equal(other: int) -> None:
    wanted, found = contents(number, DATABASES), contents(other, DATABASES)
    same({key: value for key, (value, _) in found.items()}, {key: value for key, (value, _) in wanted.items()})
    same([key for key, (_, deadline) in wanted.items() if abs(found[key][1] - deadline) > 2000], [])


def changes() -> int:
    return int(old[0].info("persistence")["rdb_changes_since_last_save"])


# A dry run and a verification write nothing, and create no bucket.
before = changes()
same(imported(0, url, "--dry-run")["written"], TOTAL)
same(imported(3, url, "--verify")["failed"], TOTAL)
assert "redis-" not in shell("dynamo-ctl bucket list")

slow = subprocess.Popen(["dynamo-ctl", "import", url, "--rate", "10/s"])
eventually(lambda: new[0].dbsize() > 0)
slow.send_signal(signal.SIGINT)
assert await_exit(slow) in (130, -signal.SIGINT)
summary = imported(0, url)
assert summary["unchanged"] > 0 and summary["unchanged"] + summary["written"] + summary["replaced"] == TOTAL, summary
assert_equal(node)
same((imported(0, url)["unchanged"], imported(0, url, "--verify")["unchanged"], changes()), (TOTAL, TOTAL, before))

# The application goes on: values, types and deadlines change, and keys come and go.
old[0].set("session:0", "changed")
old[0].expire("session:1", 3630)
old[0].persist("user:1")
old[0].hdel("user:2", "name")
old[0].set("cart:2", "now a string")
old[0].delete("session:2", "session:3", "cart:3")
old[0].sadd("session:2", "now a set")
old[1].set("fresh", "1")
new[2].set("other", "another application's")
differing = {"session:0", "session:1", "user:1", "user:2", "cart:2", "session:2", "fresh"}
same(set(imported(3, url, "--verify")["named"]), differing | {"session:3", "cart:3", "other"})
assert "`session:3`" in ctl(3, "import", url, "--verify").stderr
summary = imported(0, url)
same((summary["replaced"], summary["written"], new[0].exists("session:3")), (6, 1, 1))
same(imported(3, url, "--delete", "--dry-run")["deleted"], 2)
assert "--yes" in ctl(2, "import", url, "--delete").stderr
same(new[0].exists("session:3", "cart:3"), 2)
summary = imported(3, url, "--delete", "--yes")
same((summary["deleted"], summary["named"], new[2].exists("other")), (2, {"other": "differs"}, 1))
same(imported(0, f"{url}/2", "--delete", "--yes")["deleted"], 1)
imported(0, url, "--verify")
assert_equal(node)

# The way back, with a counter and a set that the cluster has changed.
for side in (old, new):
    side[1].incr("visits")
    side[1].sadd("cart:1", "milk")
shell("dynamo-ctl put not-a-redis-key x")
back = start_redis()
assert "errors: 0" in shell(f"set -o pipefail; dynamo-ctl export --format redis | redis-cli -p {back} --pipe")
assert_equal(back)
imported(0, f"redis://127.0.0.1:{back}", "--verify")
shell("dynamo-ctl put not-a-redis-key y")
assert "siblings" in ctl(3, "export", "--format", "redis", "--bucket", "default").stderr

# What does not fit is named, and the rest is copied.
old[0].lpush("queue", "job")
old[0].zadd("scores", {"ada": 1})
old[0].set("", "no name")
old[0].set("huge", bytes(2 << 20))
old[0].sadd("index", *range(5000))
old[0].hset("photo", "bytes", bytes(300_000))
old[0].set("fits", "yes")
unfit = {"queue": "wrong-type", "scores": "wrong-type", "": "bad-line", "huge": "value-too-long"}
large = {"index": "collection-too-large", "photo": "collection-too-large"}
summary = imported(3, url, "--dry-run")
same((summary["named"], [command["name"] for command in summary["unsupported_commands"]]), (unfit | large, ["LPUSH", "ZADD"]))
same((imported(3, url)["named"], new[0].get("fits")), (unfit | large, b"yes"))
shell("dynamo-ctl bucket set redis-0 --collection-entries-max 8192 --collection-bytes-max 512KiB")
same((imported(3, url)["named"], new[0].sadd("index", "more"), new[0].hstrlen("photo", "bytes")), (unfit, 1, 300_000))
old[0].delete(*unfit)
assert "LPUSH (1 call)" in ctl(3, "import", url, "--dry-run").stderr

# A hash at both of the highest limits fits.
shell("dynamo-ctl bucket set redis-2 --collection-entries-max 32768 --collection-bytes-max 1MiB")
old[2].hset("full", mapping={f"{n:016}": bytes(16) for n in range(32768)})
same((imported(0, f"{url}/2")["written"], new[2].rename("full", "moved"), new[2].hlen("moved")), (1, True, 32768))

# A wrong clock must not change how long a session lasts.
skewed = {"LD_PRELOAD": os.path.abspath("clock.so"), "CLOCK_AHEAD_S": "3600"}
assert "clock" in ctl(9, "import", url, **skewed).stderr
ahead = start_redis(tls_port=False, **skewed)
redis.Redis("127.0.0.1", ahead, db=2).pipeline().set("string", "", ex=1000).sadd("set", "").expire("set", 1000).execute()
assert "remaining TTL" in ctl(0, "import", f"redis://127.0.0.1:{ahead}/2", "--yes").stderr
assert all(0 < new[2].ttl(key) <= 1001 for key in ("string", "set"))

old[20].set("far", "away")
assert "no database 20" in ctl(9, "import", url).stderr
shell("dynamo-ctl bucket set far --linearizable")
same((imported(0, f"{url}/20", "--bucket", "far")["written"], shell("dynamo-ctl get far -b far")), (1, "away"))
assert "Redis Cluster" in ctl(9, "import", f"redis://127.0.0.1:{start_redis('--cluster-enabled', 'yes', '--cluster-port', '0')}").stderr
shell(f"redis-cli -p {number} --rdb dump.rdb")
assert "the file is binary" in ctl(2, "import", "dump.rdb").stderr
