"""Cuts during and after administrative commands."""

import itertools

from disk import at_flush
from errors import Fault, RigError
from rig import Rig


def backup(rig: Rig) -> None:
    """Cuts during a backup to the machine's disk, after the next one, and after its restore."""
    rig.found()
    rig.ledger.load(60)
    rig.machine.arm(at_flush(rig.rng.randrange(12)))
    rig.machine.run("ctl backup create /data/backups")
    rig.machine.cut()
    rig.recover()

    rig.machine.must("ctl backup create /data/backups", Fault)
    rig.machine.cut()
    rig.restart()
    rig.machine.must("ctl backup verify /data/backups", Fault)

    rig.await_writable()
    rig.redis().send((b"FLUSHDB",))
    rig.machine.must("ctl restore /data/backups --deleted --yes", Fault)
    rig.machine.cut()
    rig.recover()


def renewal(rig: Rig) -> None:
    """Cuts while the node replaces its certificate and key."""
    rig.found()
    rig.ledger.load(20)
    certificate = "cat /data/etc/guest.pem"
    before = rig.machine.must(certificate)
    rig.machine.arm(at_flush(rig.rng.randrange(14), b"PRIVATE KEY"))
    is_renewed = rig.succeeds_before_cut("cert renew --nodes --dir authority")
    if not is_renewed and not rig.machine.is_off.is_set():
        raise RigError("the renewal failed before the cut")
    rig.machine.cut()
    rig.recover()
    if is_renewed and rig.machine.must(certificate) == before:
        raise Fault("a completed renewal was lost")


def metadata(rig: Rig) -> None:
    """Cuts while buckets are created and deleted, and tokens issued and revoked."""
    rig.found()
    exists: dict[tuple[str, str], bool] = {}
    rig.machine.arm(at_flush(rig.rng.randrange(20, 60)))
    for number in itertools.count():
        kind = rig.rng.choice(["bucket", "token"])
        present = [name for (other, name), is_there in exists.items() if other == kind and is_there]
        is_removal = bool(present) and rig.rng.random() < 0.4
        name = rig.rng.choice(present) if is_removal else f"name{number}"
        if kind == "bucket":
            verb = f"delete --confirm {name}" if is_removal else "set"
        else:
            verb = "revoke --yes" if is_removal else "issue"
        # Without a reply, either outcome is right.
        exists.pop((kind, name), None)
        if rig.succeeds_before_cut(f"{kind} {verb} {name}"):
            exists[kind, name] = not is_removal
        if rig.machine.is_off.is_set():
            break
        if number > 100:
            raise RigError("the commands write nothing")
    rig.machine.cut()
    rig.recover()
    listed = {(kind, name) for kind in ("bucket", "token") for name in rig.must(f"{kind} list -o name", Fault).split()}
    if wrong := [item for item, is_there in exists.items() if is_there != (item in listed)]:
        raise Fault(f"acknowledged changes were lost: {wrong}")
    rig.must("audit list", Fault)


def authority(rig: Rig) -> None:
    """Cuts after each command that writes certificates on a CA's host. All its files must be unchanged."""
    rig.machine.must(
        "cd /data && ctl cert init --dir old --no-passphrase"
        " && ctl cert init --successor-of old/ca.pem --dir new --no-passphrase"
    )
    listing = "cd /data && find . -type f | xargs md5sum"
    for command in (
        "cert issue --dir new --role node --name n1 --out n1",
        "cert renew --dir new n1/n1.pem",
        "cert retire --dir new",
    ):
        rig.machine.must(f"cd /data && ctl {command}")
        before = set(rig.machine.must(listing).splitlines())
        rig.machine.cut()
        rig.machine.boot()
        if lost := before - set(rig.machine.must(listing).splitlines()):
            raise Fault(f"`{command}` succeeded, but the cut lost {sorted(line.split()[1] for line in lost)}")
