"""The manual's cart counts each change once, with concurrent writers, lost responses and a killed node."""

import itertools
import sys
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module

from common import *

sys.path.insert(0, ".")
cart = import_module("cart")
writes = itertools.count(1)


def unreliable(request, timeout):
    response = urllib.request.urlopen(request, timeout=timeout)
    if not isinstance(request, str):
        number = next(writes)
        if number == 20:
            shell(f"kill -9 $(cat {CLUSTER}/node-1/pid)")
        if number in (5, 10, 30):
            raise TimeoutError
    return response


cart.urlopen = unreliable
with ThreadPoolExecutor(4) as pool:
    list(pool.map(lambda _: cart.change("cart:10", "café", 2), range(40)))
same(cart.change("cart:10", "café", -1), {"tea": 2, "café": 79})
found = json.loads(http("GET", "/v1/buckets/default/keys/cart:10?all", node=2)[2])
assert all(sibling["expires_ms"] for sibling in found["siblings"]), found
