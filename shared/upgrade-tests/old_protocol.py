"""A new node in a cluster that has not run `upgrade finish`, and so has a protocol that the node cannot serve.

The fixture has three nodes, each with every key.
"""

import tomllib
from pathlib import Path

from cluster import BASE_PORTS, Cluster, Node, attempt, require_equal, require_text
from stored_data import require_whole, unpacked

WAITING = "node-1 serves no requests and has changed no data"
SERVING = "able to serve requests again"
OVERRIDE = "plan commit --without-majority"


def unfinished_upgrade(fixtures: Path, old_programs: Path, new_programs: Path) -> str:
    """The node must change nothing, so that the operator can choose between going back and finishing."""
    with unpacked(fixtures, old_programs) as old:
        new = old.using(new_programs)
        first, *_ = [old.start(f"cluster/node-{number}") for number in (1, 2, 3)]
        old.await_status()
        protocol = old.protocol()
        first.stop()
        before = store_format(old)

        waiting = start_waiting(new, "`dynamo-ctl upgrade finish`")
        for tools in old, new:
            doctor = attempt(tools.programs / "dynamo-ctl", "doctor", env=tools.env)
            require_text("`doctor`", doctor.stdout, "node-1 cannot serve requests")
            require_whole(fixtures, tools, replicas=2)
        waiting.stop()
        require_equal("the store's format", store_format(old), before)

        returned = old.start("cluster/node-1")
        returned.await_log("is ready")
        old.await_status()
        require_equal("the protocol", old.protocol(), protocol)
        require_whole(fixtures, old)
        returned.stop()

        waiting = start_waiting(new, "`dynamo-ctl upgrade finish`")
        old.ctl("upgrade", "finish", f"--confirm={old.name()}")
        waiting.await_log(SERVING)
        new.await_status()
        return require_whole(fixtures, new) + " beside a waiting node, after its downgrade, and after `upgrade finish`"


def without_majority(fixtures: Path, programs: Path) -> str:
    """The only survivor must name the override, which must then work as dynamo-troubleshooting(7) describes."""
    with unpacked(fixtures, programs) as cluster:
        survivor = start_waiting(cluster, f"`dynamo-ctl {OVERRIDE}`")
        refused = attempt(programs / "dynamo-ctl", "get", "plain", "--r=1", env=cluster.env)
        require_text("`get`", refused.stderr, OVERRIDE)

        for name in "node-4", "node-5":
            start_replacement(cluster, name).await_log("is ready")
        cluster.await_status('[.notices[] | select(endswith("is waiting to join"))] | length == 2')
        cluster.ctl(*OVERRIDE.split(), "--force", "--wait", f"--confirm={cluster.name()}")
        survivor.await_log(SERVING)
        cluster.await_status()
        return require_whole(fixtures, cluster) + " after the override"


def start_waiting(cluster: Cluster, advice: str) -> Node:
    node = cluster.start("cluster/node-1")
    node.await_log(WAITING)
    node.await_log(advice)
    return node


def store_format(cluster: Cluster) -> str:
    return (cluster.home / "cluster/node-1/data/FORMAT").read_text()


def start_replacement(cluster: Cluster, name: str) -> Node:
    directory = cluster.home / name
    authority = cluster.home / "cluster/certificates"
    cluster.ctl("cert", "issue", "--role=node", "--name", name, "--dir", authority, "--out", directory)
    seed = tomllib.loads((cluster.home / "cluster/node-1/node.toml").read_text())["listen"]
    (directory / "node.toml").write_text(f"""listen = "127.0.0.1:{next(BASE_PORTS)}"
seeds = ["{seed}"]
data_dir = "{directory}/data"
tls = {{ ca = "ca.pem", cert = "{name}.pem", key = "{name}.key" }}
""")
    return cluster.start(name)
