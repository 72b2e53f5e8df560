"""Random changes from two clients leave the manual's cart as if one server had applied them in turn."""

import random
import runpy
from concurrent.futures import ThreadPoolExecutor
from itertools import permutations
from threading import Barrier
from types import SimpleNamespace
from urllib.parse import quote

from common import *

NAMES = ["plain", "Ada Lovelace", "Zoë", "order#7", "who?all", "100%41", "a/../b+c&d", "..", 'tab\t"\n🛒']
ITEMS = ["tea", 'café "au lait"\n']
QUANTITIES = [1, 1, 2, 3, -1, -1, -2, -5]


class Client:
    """A copy of the program, with its own first node and clock, and a network that can lose a response."""

    def __init__(self, first_node):
        self.change = runpy.run_path("client.py")["change"]
        program = self.change.__globals__
        program["NODES"] = program["NODES"][first_node:] + program["NODES"][:first_node]
        program["time"] = SimpleNamespace(time=lambda: self.clock, sleep=lambda _: None)
        program["urlopen"] = self.urlopen
        self.clock = 0
        self.both_have_read = None
        self.loses_response = False

    def urlopen(self, request, timeout):
        is_write = not isinstance(request, str)
        if is_write and self.both_have_read:
            self.both_have_read.wait(50)
            self.both_have_read = None
        response = urllib.request.urlopen(request, timeout=50)
        if is_write and self.loses_response:
            self.loses_response = False
            raise TimeoutError
        return response


def applied(cart, changes):
    """The model: a cart is a sorted tuple of single items, and a removal takes out those that are there."""
    items = list(cart)
    for item, quantity in changes:
        items += [item] * quantity
        for _ in range(min(-quantity, items.count(item))):
            items.remove(item)
    return tuple(sorted(items))


def siblings(name):
    return len(json.loads(http("GET", f"/v1/buckets/default/keys/{quote(name, safe='')}?all")[2])["siblings"])


# The program ends with an example, whose cart another script checks.
Path("client.py").write_text(Path("cart.py").read_text().replace("cart:10", "example"))
clients = [Client(0), Client(1)]
conflicts = excess_removals = 0
for seed, name in enumerate(NAMES):
    chance = random.Random(seed)
    possible = {()}
    history = []
    for _ in range(25):
        writers = chance.sample(clients, chance.choice([1, 2]))
        changes = [(chance.choice(ITEMS), chance.choice(QUANTITIES)) for _ in writers]
        history.append(changes)
        barrier = Barrier(len(writers))
        for client in writers:
            # Clocks agree, differ and go backwards.
            client.clock = 1_800_000_000 + chance.choice([0, len(history), -3600])
            client.both_have_read = barrier
            client.loses_response = chance.random() < 0.2
        with ThreadPoolExecutor() as pool:
            running = [pool.submit(client.change, name, *change) for client, change in zip(writers, changes, strict=True)]
        returned = [tuple(sorted(call.result().elements())) for call in running]
        excess_removals += any(all(cart.count(item) < -quantity for cart in possible) for item, quantity in changes)
        possible = {applied(cart, order) for cart in possible for order in permutations(changes)}
        if len(writers) == 1:
            assert returned[0] in possible, (name, history, returned, possible)
            possible = set(returned)
        else:
            conflicts += siblings(name) > 1
    first, second = (tuple(sorted(client.change(name, "tea", 0).elements())) for client in clients)
    assert first == second and first in possible, (name, history, first, second, possible)
    assert siblings(name) == 1, name
assert conflicts > 20 and excess_removals > 20, (conflicts, excess_removals)
