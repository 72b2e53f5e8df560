"""Debian hosts under systemd-nspawn, on a bridge with no other link. They share this machine's kernel."""

import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

PACKAGES = "systemd-sysv,dbus,openssh-server,ca-certificates,procps,iproute2,curl,jq"
NETWORK = f"dynamo-hosts-{os.getpid()}"

PREPARE_IMAGE = """
ssh-keygen -qt ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
sed 's/^/* /' /etc/ssh/ssh_host_ed25519_key.pub >/etc/ssh/ssh_known_hosts
systemctl enable systemd-networkd
systemctl mask console-getty apt-daily.timer apt-daily-upgrade.timer
rm -rf /var/cache/apt/archives/*.deb /var/lib/apt/lists/* /var/lib/dbus/machine-id /etc/apt/sources.list /etc/resolv.conf
: >/etc/machine-id
touch /prepared
"""


class Failed(Exception):
    """A command exited with an error."""


def run(*words: object, cwd: Path | None = None) -> str:
    done = subprocess.run(list(map(str, words)), check=False, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise Failed(f"exit status {done.returncode}: {words[-1]}\n{done.stdout[-500:]}{done.stderr[-3000:]}")
    return done.stdout.strip()


def retry(action: Callable[[], str]) -> str:
    deadline = time.monotonic() + 150
    while True:
        try:
            return action()
        except Failed:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)


def cgroups() -> Iterator[Path]:
    """Where the hosts get their cgroups: below this process's own, in each hierarchy that systemd uses."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controller, own = line.split(":", 2)
        kind = {"": ["-t", "cgroup2"], "name=systemd": ["-O", "name=systemd"]}.get(controller)
        if kind:
            yield Path(run("findmnt", "-nfo", "TARGET", *kind) + own) / NETWORK


class Host:
    def __init__(self, name: str, number: int, root: Path) -> None:
        self.name, self.root = name, root
        self.process: subprocess.Popen[bytes] | None = None
        self.write("etc/hostname", name)
        self.set_address(number)

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(exist_ok=True)
        (self.root / path).write_text(text + "\n")

    def set_address(self, number: int) -> None:
        """Takes effect at the next boot, or with `networkctl reload`."""
        self.address = f"192.0.2.{number}"
        self.write(
            "etc/systemd/network/00-lan.network",
            f"[Match]\nName=host0\n[Network]\nAddress={self.address}/24\nLinkLocalAddressing=no",
        )

    def init(self) -> int:
        assert self.process
        return int(run("pgrep", "--newest", "--parent", self.process.pid, "^systemd(-shutdow)?$"))

    def __call__(self, script: str) -> str:
        """Runs a script as root, and stops at its first error."""
        shell = ["env", "-iC", "/root", "HOME=/root", "timeout", 600, "bash", "-leo", "pipefail", "-c"]
        return run("nsenter", "--all", "--target", self.init(), *shell, script)

    def until(self, script: str) -> str:
        return retry(lambda: self(script))

    def boot(self) -> None:
        enter = "".join(f"mkdir -p '{group}/{self.name}'; echo $$ >'{group}/{self.name}/cgroup.procs'; " for group in cgroups())
        nspawn = (
            f"systemd-nspawn -bD '{self.root}' -M {self.name}-{os.getpid()} --network-bridge=lan --keep-unit --register=no "
            "--resolv-conf=off --link-journal=no --console=read-only"
        )
        line = f"{enter}exec nsenter --net=/run/netns/{NETWORK} {nspawn} >>'{self.root}.log' 2>&1"
        self.process = subprocess.Popen(["sh", "-ec", line], stdin=subprocess.DEVNULL, start_new_session=True)
        self.until(f"systemctl is-active ssh; ip address | grep {self.address}/")

    def stop(self, *, cleanly: bool) -> None:
        if self.process and self.process.poll() is None:
            # systemd powers off at this signal.
            os.kill(self.init(), signal.SIGRTMIN + 4 if cleanly else signal.SIGKILL)
            self.process.wait(150)


@contextmanager
def hosts(directory: Path, numbers: dict[str, int]) -> Iterator[list[Host]]:
    """Boots new hosts. Their files stay in `directory` afterwards, and the next run reuses only the image."""
    image, roots = directory / "image", directory / "roots"
    if not (image / "prepared").exists():
        run("rm", "-rf", "--one-file-system", image)
        run("debootstrap", "--variant=minbase", f"--include={PACKAGES}", "bookworm", image)
        run("chroot", image, "sh", "-ec", PREPARE_IMAGE)
    shutil.rmtree(roots, ignore_errors=True)
    roots.mkdir()
    with ExitStack() as cleanup:
        run("ip", "netns", "add", NETWORK)
        cleanup.callback(run, "ip", "netns", "delete", NETWORK)
        run("ip", "-n", NETWORK, "link", "add", "lan", "up", "type", "bridge")
        for group in cgroups():
            group.mkdir()
            cleanup.callback(run, "find", group, "-type", "d", "-delete")
        booted = []
        for name, number in numbers.items():
            run("cp", "-a", image, roots / name)
            booted.append(Host(name, number, roots / name))
            cleanup.callback(booted[-1].stop, cleanly=False)
            booted[-1].boot()
        yield booted
