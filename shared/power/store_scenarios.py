"""Cuts while a single node writes, repairs or migrates its store."""

import re
import time

from disk import at_flush
from errors import Fault, RigError
from ledger import Ledger
from machine import GUEST
from rig import FOUND_ALONE, OBJECTS, STORE, Rig

# Bytes by which a flush is recognised.
TABLE = b"LSM\x03"
MANIFEST = b"blob_gc_stats"
FORMAT_FILE = b"FORMAT.new"


def control(rig: Rig) -> None:
    """The rig must lose an unsynced file, and notice the writes that a disk without flushes loses."""
    rig.found()
    rig.machine.must("echo kept >/data/synced && sync")
    rig.machine.disk.ignores_flushes = True
    rig.ledger.load(40)
    rig.machine.cut(kept_share=0)
    rig.machine.boot()
    rig.start()
    if not rig.ledger.wrong_keys(GUEST):
        raise RigError("the disk ignored flushes, but no loss was noticed")
    rig.machine.must("echo lost >/data/unsynced")
    rig.machine.cut(kept_share=1)
    rig.machine.boot()
    if rig.machine.run("cat /data/synced /data/unsynced 2>/dev/null").output != "kept":
        raise RigError("the cut did not lose exactly the unsynced file")


def first_start(rig: Rig) -> None:
    """Cuts at one of the flushes between the first start and the first write."""
    before = rig.machine.disk.flushes
    rig.found()
    flushes = rig.machine.disk.flushes - before
    rig.stop()
    rig.machine.must(f"rm -r {STORE} && sync")
    rig.machine.arm(at_flush(rig.rng.randrange(flushes)))
    is_founded = rig.start() and rig.succeeds_before_cut(FOUND_ALONE)
    rig.machine.cut()
    rig.machine.boot()
    recovery = rig.start()
    if recovery not in ("Fresh", "Intact"):
        raise Fault(f"the node started with recovery={recovery}")
    if not is_founded:
        # This is refused if the first attempt took effect.
        rig.ctl(FOUND_ALONE)
    rig.await_writable()


def writes(rig: Rig) -> None:
    """Cuts under load in a commit, a table and a manifest. The last recovery is cut too."""
    rig.found()
    rig.ledger.load(200)
    for marker, flushes in (b"", 40), (TABLE, 4), (MANIFEST, 6):
        rig.ledger.start(20)
        rig.machine.arm(at_flush(rig.rng.randrange(flushes), marker))
        rig.machine.await_cut()
        if marker == MANIFEST:
            rig.ledger.stop()
            cut_start(rig)
        rig.recover()
    rig.must("repair verify --wait", Fault)


def cut_start(rig: Rig) -> None:
    """Boots, and cuts at one of the flushes of the node's start."""
    rig.machine.boot()
    rig.machine.arm(at_flush(rig.rng.randrange(25)))
    rig.start()
    rig.machine.cut()


def rotation(rig: Rig) -> None:
    """Cuts while the engine begins its second journal or deletes the first, which takes 64 MB of writes."""
    rig.found()
    rig.ledger.value_bytes = [200, 200, 500_000]
    rig.machine.arm(at_flush(rig.rng.randrange(rig.rng.choice([4, 60])), b"1.jnl"))
    while not rig.machine.is_off.is_set():
        rig.ledger.load(50)
    rig.machine.cut()
    rig.recover()


def buffered(rig: Rig) -> None:
    """Buffered writes may be lost, but only recent ones, and a torn journal must not count as corrupt."""
    rig.found("--durability buffered")
    rig.ledger.load(60)
    # Many times the interval at which such writes are synced.
    time.sleep(5)
    recent = Ledger(rig.machine, rig.tls, [GUEST], prefix=b"recent")
    recent.start(40)
    rig.machine.arm(at_flush(rig.rng.randrange(6)))
    rig.machine.await_cut()
    recent.stop()
    rig.recover()


def corrupt_table(rig: Rig) -> None:
    """Cuts after a start that has dropped a corrupt table. The other tables must survive."""
    rig.found()
    while len(rig.machine.must(f"ls {OBJECTS}/tables").split()) < 2:
        rig.ledger.load(30)
    rig.stop()
    # Otherwise the repairing start would flush the journal, and replace the repaired manifest at once.
    rig.start()
    time.sleep(3)
    rig.stop()
    rig.machine.must(f"cd {OBJECTS}/tables && truncate -s 100 $(ls | sort -n | head -1) && sync")
    if rig.start() != "LostData":
        raise RigError("the node did not notice the corrupt table")
    rig.machine.cut()
    rig.machine.boot()
    rig.start()
    if found := re.search(r"the objects in \S+ cannot be read", rig.machine.console()):
        raise Fault(f"the intact tables were discarded: {found[0]}")


def empty_manifest(rig: Rig) -> None:
    """Plants the empty manifest that a cut in a flush can leave, and cuts the next start."""
    rig.found()
    rig.ledger.load(200)
    rig.stop()
    rig.machine.must(f"cd {OBJECTS} && : >v$(($(ls | sed -n 's/^v//p' | sort -n | tail -1) + 1)) && sync")
    rig.machine.arm(at_flush(rig.rng.randrange(10)))
    rig.start()
    rig.machine.cut()
    rig.recover()


def migration(rig: Rig) -> None:
    """Cuts the first start on an old release's store, the upgrade that the node makes alone, and `upgrade finish`."""
    for marker, flushes in (b"", range(25)), (FORMAT_FILE, range(6)), (FORMAT_FILE, range(6, 30)):
        rig.plant_old_store()
        rig.machine.arm(at_flush(rig.rng.choice(flushes), marker))
        rig.start()
        rig.ledger.start()
        rig.machine.await_cut()
        rig.recover()
        check_listing(rig)

    finish = "upgrade finish --confirm=rig"
    unfinished = store_format(rig)
    rig.ledger.start(10)
    rig.machine.arm(at_flush(rig.rng.randrange(6), FORMAT_FILE))
    rig.succeeds_before_cut(finish)
    rig.machine.await_cut()
    rig.recover()
    rig.must(finish, Fault)
    if store_format(rig) == unfinished:
        raise Fault(f"the store still has the format `{unfinished}`")
    rig.must("repair verify --wait", Fault)


def check_listing(rig: Rig) -> None:
    """A listing reads the key index, which the migration has built."""
    listed = {key.encode() for key in rig.must("keys --bucket redis-0 -o name", Fault).split()}
    if wrong := [key for key, values in rig.ledger.allowed.items() if (key in listed) not in map(bool, values)]:
        raise Fault(f"the listing is wrong about {len(wrong)} keys, such as {wrong[:3]}")


def store_format(rig: Rig) -> str:
    return rig.machine.must(f"head -1 {STORE}/FORMAT")
