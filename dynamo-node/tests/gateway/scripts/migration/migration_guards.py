"""An import destroys nothing unasked, and reports what the cluster will do differently."""

import json
import re
import subprocess
from typing import Any

import redis
from common import eventually, port, same, shell
from source import await_exit, contents, ctl, imported, start_redis

node = port("redis", 1)


def pair(db: int, *options: str) -> tuple[str, Any, Any]:
    """The URL of a new source with 20 keys, and that database on both sides."""
    number = start_redis(*options)
    old = redis.Redis("127.0.0.1", number, db=db)
    old.mset({f"k{n}": "old" for n in range(20)})
    return f"redis://127.0.0.1:{number}", old, redis.Redis("127.0.0.1", node, db=db, socket_timeout=30)


def refused(status: int, db: int, url: str, *options: str) -> str:
    """The messages of an import that must change nothing."""
    before = (contents(node, (db,)), shell("dynamo-ctl bucket list -o name"))
    stderr = ctl(status, "import", url, *options).stderr
    same((contents(node, (db,)), shell("dynamo-ctl bucket list -o name")), before)
    return stderr


def an_import_without_a_record_asks_once_there_were_clients() -> None:
    url, old, new = pair(0)
    slow = subprocess.Popen(["dynamo-ctl", "import", url, "--rate", "1/s"])
    eventually(lambda: shell("dynamo-ctl keys -b redis-0 || true"))
    slow.kill()
    await_exit(slow)
    imported(0, url)
    # Release 0.4 leaves no record.
    shell("dynamo-ctl delete -b import-records redis-0")
    old.set("k0", "changed")
    same(imported(0, url)["replaced"], 1)
    shell("dynamo-ctl delete -b import-records redis-0")
    new.delete("k0")
    assert "may have changed redis-0" in refused(2, 0, url)
    new.flushdb()


def deleting_is_refused_or_confirmed_before_the_first_write() -> None:
    url, old, new = pair(1)
    imported(0, url)
    old.delete(*(f"k{n}" for n in range(18)))
    old.set("k19", "changed")
    other = redis.Redis.from_url(f"{url}/9")
    other.set("needs", "a new bucket")
    assert "delete 18 keys" in refused(2, 1, url, "--delete")
    old.delete("k18")
    for option in ("--yes", "--dry-run"):
        assert "19 of 20 keys" in refused(9, 1, url, "--delete", option)
    for emptied in (old, other):
        emptied.flushdb()
        assert "20 of 20 keys" in refused(9, 1, url, "--delete", "--yes")
    same((imported(0, f"{url}/1", "--delete", "--yes")["deleted"], new.dbsize()), (20, 0))


def any_change_by_an_application_needs_confirmation() -> None:
    url, old, new = pair(2)
    old.pipeline().hset("user", "name", "ada").set("session", "ada", ex=3600).set("brief", "", px=1000).execute()
    imported(0, url)
    eventually(lambda: not new.exists("brief") and not old.exists("brief"))
    old.set("k0", "changed")
    same(imported(0, url)["replaced"], 1)
    for command, replaced, created in (("SET k0 new", 1, 0), ("HSETNX user age 36", 1, 0), ("EXPIRE k1 999", 1, 0), ("DEL session", 0, 1), ("FLUSHDB", 0, 22)):
        new.execute_command(*command.split())
        stderr = refused(2, 2, url)
        assert f"cluster dev: this will overwrite {replaced} key" in stderr and f"create {created}," in stderr, stderr
        imported(0, url, "--yes")
    # An import with nothing to write does not ask, and does not take the application's key for its own.
    new.set("later", "new")
    imported(0, url)
    old.set("later", "old")
    refused(2, 2, url)


def a_queue_stays_in_redis() -> None:
    url, old, new = pair(3)
    old.pipeline().lpush("queue:mail", "job").set("queue:id", 1).set("other", 1).execute()
    selection = (f"{url}/3", "--match", "k*", "--match", "q*", "--exclude", "queue:*", "--exclude", "k1[0-9]")
    same((imported(0, *selection, "--dry-run")["written"], imported(0, *selection)["written"]), (10, 10))
    new.mset({"queue:own": 1, "unmatched": 1})
    old.delete("k0")
    same(imported(3, *selection, "--verify")["named"], {"k0": "differs"})
    same((imported(0, *selection, "--delete", "--yes")["deleted"], new.exists("queue:own", "unmatched")), (1, 2))
    imported(0, *selection, "--verify")
    assert "redis:// URL" in ctl(2, "import", "-", "--exclude", "queue:*").stderr


def a_closed_connection_is_reopened() -> None:
    url, old, new = pair(4)
    imported(0, url)
    old.delete("k0")
    old.mset({f"k{n}": "changed" for n in range(1, 20)})
    slow = subprocess.Popen(["dynamo-ctl", "import", f"{url}/4", "--delete", "--yes", "--rate", "20/s"])
    eventually(lambda: b"changed" in new.mget(f"k{n}" for n in range(20)))
    # An idle timeout does the same.
    old.client_kill_filter(_type="normal", skipme=True)
    same(await_exit(slow), 0)
    imported(0, f"{url}/4", "--verify")


def a_dry_run_reports_eviction() -> None:
    url, old, _ = pair(5, "--maxmemory", "10mb", "--maxmemory-policy", "allkeys-lru")
    assert "never evicts" in ctl(0, "import", url, "--dry-run").stderr
    for n in range(400):
        old.set(n, bytes(30_000))
    before, stderr = old.dbsize(), ctl(3, "import", url, "--dry-run").stderr
    assert "reading it can evict" in stderr and old.dbsize() > before * 0.9, (stderr, before, old.dbsize())
    shell(stderr.split("`")[-2].replace("DURATION", "1d"))
    imported(0, url, "--dry-run")


def a_dry_run_reports_a_hyperloglog() -> None:
    url, old, _ = pair(6)
    old.pfadd("visitors", "ada")
    old.set("text", "HYLL is only how this value begins")
    old.config_resetstat()
    for status, options in ((3, ["--dry-run"]), (0, [])):
        assert "1 HyperLogLog, such as `visitors`" in ctl(status, "import", url, *options).stderr


def a_dry_run_names_the_collections_near_a_limit() -> None:
    url, old, new = pair(8)
    old.sadd("roomy", *range(3276))
    imported(0, url, "--dry-run")
    old.hset("index", mapping=dict.fromkeys(range(4090), ""))
    old.sadd("seen\x1b[2J", *range(3277))
    old.hset("photo", "bytes", bytes(250_000))
    message = refused(3, 8, url, "--dry-run")
    for part in "3 collections", "`index` has 4090 of at most 4096 entries", "`photo` has 250005 of at most 262144 bytes", "`seen":
        assert part in message, message
    assert "roomy" not in message and "\x1b" not in message, message
    rows = map(json.loads, ctl(3, "import", url, "--dry-run", "-o", "jsonl").stdout.splitlines())
    same({row["key"]["utf8"] for row in rows if row.get("hint")}, {"index", "seen\x1b[2J", "photo"})
    imported(0, url, "--dry-run", "--match", "k*")

    # They fit, so an import copies them. Its advice makes room.
    message = ctl(0, "import", url).stderr
    assert "`index`" in message and "`photo`" in message, message
    shell(re.findall(r"`(dynamo-ctl bucket set .*?)`", message)[0])
    imported(0, url, "--dry-run")
    same(new.hset("index", mapping=dict.fromkeys(range(4090, 4110), "")), 20)


def a_file_that_overwrites_names_the_cluster() -> None:
    assert "cluster dev: this will overwrite" in shell("""echo '{"key":"a","value":"b"}' | dynamo-ctl import --update 2>&1""")


# The first two need a cluster without other clients and keys.
an_import_without_a_record_asks_once_there_were_clients()
deleting_is_refused_or_confirmed_before_the_first_write()
any_change_by_an_application_needs_confirmation()
a_queue_stays_in_redis()
a_closed_connection_is_reopened()
a_dry_run_reports_eviction()
a_dry_run_reports_a_hyperloglog()
a_dry_run_names_the_collections_near_a_limit()
a_file_that_overwrites_names_the_cluster()
