"""The manual's sessions, while requests race with a logout. Zone a has nodes 1 and 3, and zone b has nodes 2 and 4.

In the model, a session has the data of its last save until it is logged out, and never exists again after that.
"""

import random
import runpy
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace

from common import *

shell("dynamo-ctl bucket set sessions --create --conflicts lww")


def application(node):
    program = runpy.run_path("sessions.py")["send"].__globals__
    program["SESSIONS"] = f"http://127.0.0.1:{port('http', node)}/v1/buckets/sessions/keys"
    return SimpleNamespace(**program)


applications = {node: application(node) for node in [1, 2, 3, 4]}
users = []


def expiry(session):
    return int(http("GET", f"/v1/buckets/sessions/keys/session:{session}")[1]["Dynamo-Expires-Ms"])


def log_in(count):
    """`possible` is what the model allows the session to hold. A request that fails may have been applied."""
    new = [SimpleNamespace(session=applications[1].log_in(b"new"), possible={b"new"}, has_left=False) for _ in range(count)]
    users.extend(new)
    return new


def browse(user, chance, saves):
    for step in range(5):
        through = applications[chance.choice([1, 2, 3, 4])]
        with suppress(OSError):
            through.load(user.session)
        if saves:
            data = b"step %d" % step
            user.possible.add(data)
            with suppress(OSError):
                if through.save(user.session, data):
                    user.possible = {data}


def leave(user, chance):
    time.sleep(chance.random() / 20)
    for node in chance.sample([1, 2, 3, 4], 4) * 5:
        with suppress(OSError):
            applications[node].log_out(user.session)
            user.has_left = True
            return


def visit(group, seed):
    with ThreadPoolExecutor(24) as pool:
        running = []
        for number, user in enumerate(group):
            running.append(pool.submit(browse, user, random.Random(f"{seed} {number}"), number % 2))
            if number % 3:
                running.append(pool.submit(leave, user, random.Random(f"{number} {seed}")))
    for call in running:
        call.result()
    same([user.has_left for user in group], [number % 3 > 0 for number in range(len(group))])


def follows_the_model(user, nodes):
    try:
        return all(applications[node].send("GET", user.session) in ({None} if user.has_left else user.possible) for node in nodes)
    except OSError:
        return False


def check(nodes):
    for user in users:
        eventually(lambda user=user: follows_the_model(user, nodes))


[first] = log_in(1)
before = expiry(first.session)
eventually(lambda: applications[2].load(first.session) == b"new" and expiry(first.session) > before)
same([applications[1].load("unknown"), applications[1].save("unknown", b"x"), applications[1].load("unknown")], [None, False, None])

visit(log_in(30), "healthy")
check([1, 2, 3, 4])

group = log_in(30)
shell(f"dynamo-node dev --dir '{CLUSTER}' cut b")
visit(group, "cut")
shell(f"dynamo-node dev --dir '{CLUSTER}' heal")
shell("""dynamo-ctl status --until '.health == "healthy"' --timeout 60s""")
check([1, 2, 3, 4])

group = log_in(30)
with ThreadPoolExecutor() as background:
    visiting = background.submit(visit, group, "kill")
    shell(f"kill -9 $(cat {CLUSTER}/node-4/pid)")
visiting.result()
check([1, 2, 3])
