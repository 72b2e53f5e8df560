"""A redis-py application with default retries. It works through HOST until its standard input closes; any exception fails it."""

import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import redis

WORKERS = 8
started, finished = threading.Barrier(WORKERS + 1, timeout=50), threading.Event()


def work(worker):
    client = redis.Redis(
        host=os.environ["HOST"],
        port=6380,
        password=os.environ["TOKEN"],
        ssl=True,
        ssl_ca_certs=os.environ["CA"],
        socket_timeout=50,
    )
    written = {}

    def write():
        key, value = f"{worker}:{len(written)}", os.urandom(8)
        assert client.get(key) is None
        assert client.pipeline(transaction=worker % 2 == 0).set(key, value).get(key).execute() == [True, value]
        assert client.ping()
        written[key] = value

    try:
        write()
    finally:
        started.wait()
    while not finished.wait(0.1):
        write()
    assert client.mget(list(written)) == list(written.values())


with ThreadPoolExecutor(WORKERS) as pool:
    results = pool.map(work, range(WORKERS))
    started.wait()
    print("working", flush=True)
    sys.stdin.read()
    finished.set()
    list(results)
