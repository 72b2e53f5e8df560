"""Cuts one member of a cluster, whose other members run on the host."""

from disk import at_flush
from errors import Fault, RigError, wait_until
from machine import GUEST
from rig import ADDRESSES, PEERS, Rig

PEER = PEERS["peer-1"]


def replica(rig: Rig) -> None:
    """Cuts one of three replicas, while clients write through all of them."""
    found(rig, ["guest", *PEERS], replicas=3)
    rig.ledger.hosts = [*ADDRESSES.values()]
    rig.ledger.start(100)
    rig.machine.arm(at_flush(rig.rng.randrange(20)))
    rig.machine.await_cut()
    rig.restart()
    rig.await_healthy()
    rig.ledger.check(GUEST)
    rig.ledger.check(PEER)


def join(rig: Rig) -> None:
    """Cuts a joining node while it receives partitions, and again once the former owner has dropped them."""
    rig.machine.must(f"""sed -i '1i seeds = ["{PEER}:7400"]' /data/etc/node.toml && sync""")
    found(rig, ["peer-1"], replicas=1)
    wait_until("the cluster knows the waiting node", lambda: "guest" in rig.must("node list"))
    cut_during(rig, "node join guest")
    cut_afterwards(rig)


def leave(rig: Rig) -> None:
    """Cuts a node that takes over from a leaving one, and then while it leaves itself."""
    found(rig, ["guest", *PEERS], replicas=1)
    cut_during(rig, "node leave peer-2")
    cut_afterwards(rig)
    cut_during(rig, "node leave guest")
    # Nothing may depend on a node that has left.
    rig.stop("KILL")
    rig.ledger.check(PEER)


def found(rig: Rig, members: list[str], replicas: int) -> None:
    """With one replica, no other copy hides a record that a transfer has lost."""
    for name in PEERS.keys() & members:
        rig.start_peer(name)
    rig.start()
    rig.must("profile use peer-1")
    addresses = " ".join(f"{ADDRESSES[name]}:7400" for name in members)
    rig.must(f"cluster init --name rig --replicas {replicas} --partitions 16 {addresses}")
    rig.await_healthy()
    rig.ledger.hosts = [PEER]
    rig.ledger.value_bytes = [40, 200, 4000, 16000]
    rig.ledger.load(300)


def cut_during(rig: Rig, change: str) -> None:
    """Cuts under load during a ring change, which must then finish by itself."""
    # Slow enough to outlast the flushes before the cut.
    rig.must("transfer limit --rate-bytes 4KiB --partitions 2")
    rig.must(change)
    rig.must("plan commit --yes")
    rig.ledger.start()
    rig.machine.arm(at_flush(rig.rng.randrange(30)))
    rig.machine.await_cut()
    if rig.must("op list --jq '.items[0].state'") != "running":
        raise RigError(f"`{change}` had ended before the cut")
    rig.restart()
    rig.await_writable()
    rig.must("transfer limit --rate-bytes none", Fault)
    rig.must("op wait", Fault)


def cut_afterwards(rig: Rig) -> None:
    rig.machine.cut()
    rig.restart()
    rig.await_healthy()
    rig.ledger.check(PEER)
