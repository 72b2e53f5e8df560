"""Unmodified Python and JavaScript libraries work through two nodes: 1 and 3, or those in NODES."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import django
import flask
import flask_caching
import flask_session
import limits
import redis
from common import port, same
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import caches
from dogpile.cache import make_region

PORTS = [port("redis", int(node)) for node in os.environ.get("NODES", "1 3").split()]
URLS = [f"redis://127.0.0.1:{number}?socket_timeout=50" for number in PORTS]
clients = [redis.Redis(port=number, retry=None, socket_timeout=50) for number in PORTS]
limiters = [limits.strategies.FixedWindowRateLimiter(limits.storage.RedisStorage(url)) for url in URLS]
settings.configure(
    SECRET_KEY="test",
    CACHES={
        "default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": URLS[0]},
        "django-redis": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URLS[1]},
    },
)
django.setup()


def concurrently(count, action):
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(action, range(count)))


def django_cache(alias):
    settings.SESSION_CACHE_ALIAS = alias
    session = SessionStore()
    session["user"] = "ann"
    session.save()
    session.cycle_key()
    session["user"] = "bob"
    session.save()
    key = session.session_key
    same(SessionStore(key)["user"], "bob")
    session.flush()
    assert not session.exists(key)

    cache = caches[alias]
    same([cache.add("hits", 0), cache.add("hits", 9), cache.get_or_set("page", "text")], [True, False, "text"])
    same(sorted(concurrently(12, lambda _: caches[alias].incr("hits"))), list(range(1, 13)))
    same([cache.touch("hits", 900), cache.decr("hits", 2)], [True, 10])
    cache.set_many({"many:a": 1, "many:b": [2]}, 900)
    same(cache.get_many(["many:a", "many:b", "none"]), {"many:a": 1, "many:b": [2]})
    if alias == "django-redis":
        same(cache.delete_pattern("many:*"), 2)
        same([cache.sadd("tags", "a", "b"), cache.srem("tags", "a"), cache.smembers("tags")], [2, 1, {"b"}])
    cache.clear()
    same(cache.get("hits"), None)


def flask_extensions():
    app = flask.Flask("shop")
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=clients[0], CACHE_TYPE="RedisCache", CACHE_REDIS_URL=URLS[1])
    flask_session.Session(app)
    cache = flask_caching.Cache(app)

    @app.route("/")
    def visit():
        flask.session["visits"] = flask.session.get("visits", 0) + 1
        return [flask.session["visits"], cache.cache.inc("visits"), cache.add("first", 1, 900)]

    browser = app.test_client()
    same([browser.get("/").json for _ in range(2)], [[1, 1, True], [2, 2, False]])


def dogpile():
    arguments = {"url": URLS[0], "redis_expiration_time": 900, "distributed_lock": True, "thread_local_lock": False}
    region = make_region().configure("dogpile.cache.redis", arguments=arguments)
    same(len(set(concurrently(4, lambda number: region.get_or_create("made", lambda: number)))), 1)
    region.set_multi({"one": 1, "two": 2})
    same(region.get_multi(["one", "two"]), [1, 2])


def redis_py():
    same(clients[0].pipeline(transaction=False).set("total", 0).incr("n").expire("n", 900).get("n").execute(), [True, 1, True, b"1"])

    def add_under_lock(number):
        client = clients[number % 2]
        with client.lock("lock", timeout=900, sleep=0.02, blocking_timeout=50) as lock:
            client.set("total", int(client.get("total")) + 1)
            assert lock.extend(60) and lock.reacquire()

    concurrently(6, add_under_lock)
    same(clients[1].mget("total", "lock"), [b"6", None])

    same(clients[0].pipeline().hset("user", mapping={"name": "ann"}).sadd("tags", "a", "b").execute(), [1, 2])
    same([dict(clients[1].hscan_iter("user")), clients[1].smembers("tags")], [{b"name": b"ann"}, {b"a", b"b"}])


if __name__ == "__main__":
    for alias in settings.CACHES:
        django_cache(alias)
    flask_extensions()
    dogpile()
    redis_py()
    same(sum(concurrently(20, lambda number: limiters[number % 2].hit(limits.parse("5/day"), "ann"))), 5)
    subprocess.run(["node", Path(__file__).with_suffix(".js"), str(PORTS[1])], check=True)
