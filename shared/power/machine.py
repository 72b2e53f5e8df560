"""A virtual machine with its own kernel. Killing the emulator loses its page cache, as a power cut does."""

import contextlib
import random
import re
import socket
import subprocess
import threading
import time
from pathlib import Path
from typing import NamedTuple

from disk import Disk, Trigger
from errors import TIMEOUT_SECONDS, Fault, RigError, wait_until

# These exist only in the run's own network namespace.
HOST = "192.0.2.1"
GUEST = "192.0.2.2"
SHELL_PORT = 23

INIT = f"""#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
for module in /modules/*; do insmod $module; done
ip link set lo up
ip address add {GUEST}/24 dev eth0
ip link set eth0 up
export HOME=/tmp LD_LIBRARY_PATH=/lib NO_COLOR=1 DYNAMO_CONFIG=/seed/config.toml
ulimit -n 65536
exec nc -ll -p {SHELL_PORT} -e /bin/sh
"""

KERNEL_OPTIONS = (
    "console=ttyS0 quiet panic=-1 mitigations=off random.trust_cpu=on cryptomgr.notests init_on_alloc=0 no_timer_check"
)


class Result(NamedTuple):
    # None if the machine is off.
    status: int | None
    output: str


class Machine:
    def __init__(self, kernel: Path, file_system: str, rng: random.Random) -> None:
        self.kernel = max(kernel.glob("boot/vmlinuz-*"))
        self.file_system = file_system
        self.rng = rng
        self.disk = Disk(file_system, rng)
        self.is_off = threading.Event()
        self.is_off.set()
        self.emulator: subprocess.Popen[bytes] | None = None
        self.disk_server: threading.Thread | None = None
        self.connections: list[socket.socket] = []
        self.boots = 0
        self.cuts = 0
        for command in "link set lo up", "tuntap add tap0 mode tap", f"address add {HOST}/24 dev tap0":
            subprocess.run(["ip", *command.split()], check=True)
        subprocess.run(["ip", "link", "set", "tap0", "up"], check=True)

    def boot(self) -> None:
        """Boots, and mounts the disk on /data."""
        Path("nbd").unlink(missing_ok=True)
        listener = socket.socket(socket.AF_UNIX)
        listener.bind("nbd")
        listener.listen()
        self.boots += 1
        self.is_off.clear()
        # KVM would be faster, but build machines seldom have it.
        self.emulator = emulator = subprocess.Popen(
            [
                *("qemu-system-x86_64", "-accel", "tcg", "-cpu", "qemu64,+rdrand", "-m", "1024", "-nodefaults"),
                *("-display", "none", "-no-reboot", "-serial", f"file:console.{self.boots}"),
                *("-kernel", self.kernel, "-initrd", "initramfs", "-append", KERNEL_OPTIONS),
                *("-drive", "file=nbd:unix:nbd,format=raw,if=virtio,cache=writeback"),
                *("-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no"),
                *("-device", "virtio-net-pci,netdev=net,romfile="),
            ],
            stdin=subprocess.DEVNULL,
        )
        self.disk_server = threading.Thread(target=self.disk.serve, args=(listener, self.switch_off), daemon=True)
        self.disk_server.start()

        def has_shell() -> bool:
            if emulator.poll() is not None:
                raise RigError("the machine did not boot")
            with contextlib.suppress(OSError), socket.create_connection((GUEST, SHELL_PORT), timeout=0.5):
                return True
            return False

        wait_until("the machine has booted", has_shell, RigError)
        self.must(f"mount -t {self.file_system} /dev/vda /data")

    def connect(self, host: str, port: int) -> socket.socket:
        """Opens a connection that a cut closes. The machine itself cannot, once it is off."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not self.is_off.is_set() and time.monotonic() < deadline:
            with contextlib.suppress(TimeoutError):
                connection = socket.create_connection((host, port), timeout=1)
                connection.settimeout(TIMEOUT_SECONDS)
                # TLS takes over the original.
                self.connections.append(connection.dup())
                if not self.is_off.is_set():
                    return connection
        raise ConnectionError(f"{host} does not answer")

    def run(self, script: str) -> Result:
        output = b""
        with contextlib.suppress(OSError), self.connect(GUEST, SHELL_PORT) as shell:
            shell.sendall(f'({script}\n) </dev/null 2>&1; printf "\\nstatus $?\\n"; exit\n'.encode())
            while more := shell.recv(65536):
                output += more
                if end := re.search(rb"\nstatus (\d+)\n\Z", output):
                    return Result(int(end[1]), output[: end.start()].decode(errors="replace").strip())
        if not self.is_off.wait(1):
            raise RigError(f"the machine did not finish `{script}`: {output!r}")
        return Result(None, output.decode(errors="replace"))

    def must(self, script: str, error: type[Exception] = RigError) -> str:
        status, output = self.run(script)
        if status != 0:
            raise error(f"`{script}` exited with {status}: {output}")
        return output

    def console(self) -> str:
        """What the kernel and the node have logged since the last boot."""
        path = Path(f"console.{self.boots}")
        return path.read_text(errors="replace") if path.exists() else ""

    def arm(self, trigger: Trigger) -> None:
        """Lets the disk cut the power. `cut` has to follow."""
        self.disk.trigger = trigger

    def await_cut(self) -> None:
        if not self.is_off.wait(TIMEOUT_SECONDS):
            raise Fault("the flush at which the cut was aimed never came")
        self.cut()

    def cut(self, kept_share: float | None = None) -> None:
        """Cuts the power, unless a trigger already has. The disk keeps none, half or all of its unflushed blocks."""
        self.shut_down()
        self.disk.lose_power(self.rng.choice([0, 0.5, 0.5, 1]) if kept_share is None else kept_share)
        self.cuts += 1

    def shut_down(self) -> None:
        if self.emulator and self.disk_server:
            self.switch_off()
            self.emulator.wait()
            self.disk_server.join(10)
        self.emulator = None
        while self.connections:
            self.connections.pop().close()

    def switch_off(self) -> None:
        if self.emulator:
            self.emulator.kill()
        self.is_off.set()
        # Replies that have left the machine count as acknowledgements.
        time.sleep(0.05)
        for connection in self.connections.copy():
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
