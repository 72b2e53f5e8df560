"""Independent clients use half of a 2 Mbit/s link, then three times its capacity, then half again."""

import itertools
import os
import time
from concurrent.futures import ThreadPoolExecutor

import redis
from common import port, same
from redis.backoff import NoBackoff
from redis.retry import Retry

client = redis.Redis(port=port("redis", 1), retry=Retry(NoBackoff(), 0), max_connections=1000)
pool, numbers, acknowledged = ThreadPoolExecutor(300), itertools.count(), {}
client.set("small", "1")


def write():
    key, value = f"key-{next(numbers)}", os.urandom(10_000)
    try:
        client.set(key, value)
    except redis.ResponseError as error:
        return str(error)
    acknowledged[key] = value
    return "OK"


def offer(per_second, seconds):
    """Starts writes at a fixed rate, with a small read beside some. Returns the futures of the writes."""
    began, writes = time.monotonic(), []
    for number in range(per_second * seconds):
        time.sleep(max(0, began + number / per_second - time.monotonic()))
        writes.append(pool.submit(write))
        if number % 12 == 0:
            reads.append(pool.submit(client.get, "small"))
    return writes


def has_recovered():
    writes = offer(12, 3)
    return all(one.done() and one.result() == "OK" for one in writes[:24])


reads = []
same({one.result() for one in offer(12, 3)}, {"OK"})
burst = offer(72, 8)
assert any(has_recovered() for _ in range(5)), "service did not return in five rounds of normal load"
results = [one.result() for one in burst]
refusals = set(results) - {"OK"}
assert refusals and all("overloaded" in result and "replica" in result for result in refusals), refusals
# The link carries 24 writes a second.
assert results.count("OK") >= 0.8 * 8 * 24, results.count("OK")
same({one.result() for one in reads}, {b"1"})
pool.shutdown()
for key, value in acknowledged.items():
    same(client.get(key), value)
