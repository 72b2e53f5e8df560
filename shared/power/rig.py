"""A node in the virtual machine, its peers on the host, and the tools that operate them."""

import json
import os
import random
import re
import shlex
import shutil
import ssl
import subprocess
import tarfile
from pathlib import Path

import initramfs
from errors import TIMEOUT_SECONDS, Fault, RigError, wait_until
from ledger import REDIS_PORT, ErrorReply, Ledger, Redis
from machine import GUEST, INIT, Machine

PEERS = {"peer-1": "192.0.2.11", "peer-2": "192.0.2.12"}
ADDRESSES = {"guest": GUEST, **PEERS}
STORE = "/data/store"
OBJECTS = f"{STORE}/db/keyspaces/1"
FOUND_ALONE = f"cluster init --name rig --replicas 1 --partitions 16 {GUEST}:7400"

# Release 0.2 wrote this: the store of a cluster founded by FOUND_ALONE, its values, and its authority, which is valid
# for 100 years. All scenarios use that authority and node id, so that one certificate fits every store.
OLD_RELEASE = Path(__file__).resolve().with_name("release-0.2.tar.xz")

# A starved emulator can miss the timeout of a handshake. Nothing was sent then, so the command is repeated.
UNREACHABLE = 12
GUEST_CTL = f"""#!/bin/sh
for _ in 1 2 3 4 5 6 7 8; do
    dynamo-ctl --timeout {TIMEOUT_SECONDS}s "$@"
    status=$?
    [ $status = {UNREACHABLE} ] || break
done
exit $status
"""


def node_toml(name: str, data_dir: str) -> str:
    """Memtables are small and tombstones short-lived, so that a short run has flushes, compactions and purges."""
    return f"""listen = "{ADDRESSES[name]}:7400"
data_dir = "{data_dir}"
tls = {{ ca = "ca.pem", cert = "{name}.pem", key = "{name}.key" }}
store = {{ memtable_bytes = 1048576, cache_bytes = 16777216, disk_free_bytes_min = 67108864 }}
core = {{ request_timeout_max_ms = 5000, reap_after_ms = 6000, reap_interval_ms = 1000 }}
gateway = {{ redis_listen = "{ADDRESSES[name]}:{REDIS_PORT}" }}
"""


def tls_context() -> ssl.SSLContext:
    context = ssl.create_default_context(cafile="authority/ca.pem")
    context.check_hostname = False
    context.load_cert_chain("seed/admin/admin.pem", "seed/admin/admin.key")
    # Emulated AES is slow, and Python cannot choose the cipher of TLS 1.3.
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("ECDHE+CHACHA20")
    return context


class Rig:
    """Keeps its files in the working directory."""

    def __init__(self, programs: Path, kernel: Path, file_system: str) -> None:
        self.programs = programs
        self.rng = random.Random()
        self.machine = Machine(kernel, file_system, self.rng)
        self.peers: list[subprocess.Popen[bytes]] = []
        self.env = {"PATH": os.environ["PATH"], "HOME": str(Path.cwd()), "DYNAMO_CONFIG": "seed/config.toml"}
        with tarfile.open(OLD_RELEASE) as archive:
            archive.extractall()
        node_id = Path("store/FORMAT").read_text().split()[-1]
        self.must(f"cert issue --dir authority --role node --name guest --node-id {node_id} --out seed/guest")
        for name in PEERS:
            self.must(f"cert issue --dir authority --role node --name {name} --out seed/{name}")
        self.must("cert issue --dir authority --role admin --name admin --out seed/admin")
        for name, address in ADDRESSES.items():
            self.must(f"profile add {name} --address {address}:7400 --cert seed/admin/admin.pem")
        self.must("profile use guest")
        Path("seed/guest/node.toml").write_text(node_toml("guest", STORE))
        for name, address in PEERS.items():
            Path(f"seed/{name}/node.toml").write_text(node_toml(name, str(Path(name).absolute())))
            subprocess.run(["ip", "address", "add", f"{address}/24", "dev", "tap0"], check=True)

        seed = (path for path in Path("seed").rglob("*") if path.is_file())
        files = {str(path): path.read_bytes().replace(bytes(Path.cwd()), b"") for path in seed}
        files |= {"init": INIT.encode(), "bin/ctl": GUEST_CTL.encode(), OLD_RELEASE.name: OLD_RELEASE.read_bytes()}
        in_guest = {f"bin/{name}": programs / name for name in ("dynamo-node", "dynamo-ctl")}
        initramfs.pack(Path("initramfs"), kernel, file_system, in_guest, files)

        self.tls = tls_context()
        self.ledger = Ledger(self.machine, self.tls, [GUEST])

    def reset(self, seed: str) -> None:
        """Leaves a running machine with only the node's configuration on its disk."""
        self.rng.seed(seed)
        self.ledger.stop()
        self.ledger = Ledger(self.machine, self.tls, [GUEST])
        self.stop_peers()
        self.must("profile use guest")
        self.machine.disk.trigger = None
        if self.machine.is_off.is_set():
            self.machine.shut_down()
            self.machine.boot()
        self.stop("KILL")
        self.machine.must("rm -rf /data/* /tmp/.cache && cp -a /seed/guest /data/etc && sync")
        shutil.rmtree(".cache", ignore_errors=True)

    def plant_old_store(self) -> None:
        """Replaces the node's store, and the ledger's values, with those of the old release."""
        self.stop("KILL")
        self.machine.must(f"rm -rf {STORE} && tar -C /data -xJf /{OLD_RELEASE.name} store && sync")
        values = json.loads(Path("values.json").read_text())
        self.ledger.allowed = {key.encode(): {value.encode()} for key, value in values.items()}

    def ctl(self, line: str, until_cut: bool = False) -> tuple[int, str]:
        """Runs a tool on the host, and returns its exit status and output."""
        command = [str(self.programs / "dynamo-ctl"), "--timeout", f"{TIMEOUT_SECONDS}s", *shlex.split(line)]
        for _ in range(8):
            with Path("ctl.out").open("w") as output, Path("ctl.err").open("w") as errors:
                process = subprocess.Popen(
                    command, env=self.env, stdin=subprocess.DEVNULL, stdout=output, stderr=errors
                )
            while until_cut and process.poll() is None:
                if self.machine.is_off.wait(0.01):
                    process.kill()
                    break
            if process.wait() != UNREACHABLE:
                break
        output_text = Path("ctl.out").read_text()
        return process.returncode, output_text + (Path("ctl.err").read_text() if process.returncode else "")

    def succeeds_before_cut(self, line: str) -> bool:
        return self.ctl(line, until_cut=True)[0] == 0

    def must(self, line: str, error: type[Exception] = RigError) -> str:
        status, output = self.ctl(line)
        if status:
            raise error(f"`dynamo-ctl {line}` exited with {status}: {output}")
        return output.strip()

    def start(self) -> str | None:
        """Starts the node. Returns the result of its recovery, or None if the power goes first."""
        seen = len(self.machine.console())
        node = 'dynamo-node run --config /data/etc/node.toml & echo $! >/tmp/pid; wait $!; echo "exited $?"'
        self.machine.run(f"({node}) >/dev/console 2>&1 &")

        def logged(pattern: str) -> list[str]:
            return re.findall(pattern, self.machine.console()[seen:], re.MULTILINE)

        ready = r"recovery=(\w+)\s"
        wait_until("the node is ready", lambda: logged(ready) or logged(r"^exited \d") or self.machine.is_off.is_set())
        if logged(r"^exited \d"):
            raise Fault("the node did not start")
        return next(iter(logged(ready)), None)

    def stop(self, signal: str = "TERM") -> None:
        """Also waits for the line on the console, which the next start would take for its own."""
        seen = len(self.machine.console())
        if self.machine.run(f"kill -{signal} $(cat /tmp/pid) && rm /tmp/pid").status == 0:
            wait_until("the node has stopped", lambda: re.search(r"exited \d", self.machine.console()[seen:]))

    def start_peer(self, name: str) -> None:
        shutil.rmtree(name, ignore_errors=True)
        log = Path(f"{name}.log")
        command = [str(self.programs / "dynamo-node"), "run", "--config", f"seed/{name}/node.toml"]
        with log.open("w") as errors:
            self.peers.append(subprocess.Popen(command, env=self.env, stdin=subprocess.DEVNULL, stderr=errors))
        wait_until(f"{name} is ready", lambda: "recovery=" in log.read_text(), RigError)

    def stop_peers(self) -> None:
        while self.peers:
            self.peers[-1].kill()
            self.peers.pop().wait()

    def found(self, options: str = "") -> None:
        """Founds a cluster of the one node, so that no replica hides a loss."""
        self.start()
        self.must(f"{FOUND_ALONE} {options}")
        self.await_writable()

    def redis(self) -> Redis:
        return Redis(self.machine, self.tls, GUEST)

    def await_writable(self) -> None:
        def accepts_a_write() -> bool:
            try:
                return self.redis().send((b"SET", b"ready", b"yes")) == [b"OK"]
            except (OSError, ErrorReply):
                return False

        wait_until("the node accepts writes", accepts_a_write)

    def await_healthy(self) -> None:
        self.must("""status --until '.health == "healthy" and all(.items[]; .hints == 0)'""", Fault)

    def restart(self) -> None:
        """Boots after a cut. The node must start unaided, and report neither loss nor damage."""
        self.ledger.stop()
        self.machine.boot()
        recovery = self.start()
        if recovery != "Intact":
            raise Fault(f"the node started with recovery={recovery}")

    def recover(self) -> None:
        """Like `restart`, and the node must have every acknowledged change."""
        self.restart()
        self.await_writable()
        self.ledger.check(GUEST)

    def close(self) -> None:
        self.machine.shut_down()
        self.stop_peers()
