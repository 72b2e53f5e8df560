"""Node 2 is killed under a rate limiter's load. A session, a lock and every acknowledged hit survive."""

import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import limits
import redis
from common import CLUSTER, eventually, same
from django.contrib.sessions.backends.cache import SessionStore
from libraries import clients, limiters


def kill_under_load():
    """Only a hit whose outcome was reported as unknown may or may not have counted."""
    limit, stop = limits.parse("1000000/day"), threading.Event()
    counted = [0] * 8

    def hit(user):
        limiter, unknown = limiters[user % 2], 0
        while not stop.wait(0.03):
            try:
                counted[user] += limiter.hit(limit, str(user))
            except redis.ResponseError as error:
                unknown += "[outcome-unknown]" in str(error)
        used = limit.amount - limiter.get_window_stats(limit, str(user)).remaining
        assert counted[user] <= used <= counted[user] + unknown, (counted[user], used, unknown)

    with ThreadPoolExecutor(len(counted)) as pool:
        results = pool.map(hit, range(len(counted)))
        try:
            eventually(lambda: min(counted) > 2)
            os.kill(int((CLUSTER / "node-2/pid").read_text()), signal.SIGKILL)
            before = counted.copy()
            eventually(lambda: all(now > then + 2 for now, then in zip(counted, before, strict=True)))
        finally:
            stop.set()
        list(results)


login, held = SessionStore(), clients[0].lock("held", timeout=900)
login["user"] = "eve"
login.save()
assert held.acquire()

kill_under_load()

same(SessionStore(login.session_key)["user"], "eve")
assert not clients[1].lock("held").acquire(blocking=False)
held.release()
