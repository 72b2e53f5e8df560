"""Runs nodes and tools under a temporary home directory."""

import itertools
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FIXTURES = ROOT / "shared/upgrade-tests"
PROGRAMS = ("dynamo-node", "dynamo-ctl", "dynamo-top")

# Only a hang should reach it, however busy the machine is.
TIMEOUT_SECONDS = 300
TIMEOUT = f"--timeout={TIMEOUT_SECONDS}s"

HEALTHY = '.health == "healthy"'

# A random port could be one that a stored cluster needs. A cluster's Redis ports are 100 above its others.
BASE_PORTS = itertools.count(14310, 200)


class Incompatible(Exception):
    """A check has failed."""


def attempt(
    *command: str | Path, env: Mapping[str, str] | None = None, stdin: str = ""
) -> subprocess.CompletedProcess[str]:
    limit = 2 * TIMEOUT_SECONDS
    return subprocess.run(command, env=env, input=stdin, capture_output=True, text=True, timeout=limit, check=False)


def run(*command: str | Path, env: Mapping[str, str] | None = None, stdin: str = "") -> str:
    done = attempt(*command, env=env, stdin=stdin)
    if done.returncode:
        words = " ".join(map(str, command))
        raise Incompatible(f"`{words}` exited with {done.returncode}:\n{done.stdout[-4000:]}{done.stderr}")
    return done.stdout


def require_equal(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Incompatible(f"{what} is {found!r} instead of {wanted!r}")


def require_text(what: str, text: str, wanted: str) -> None:
    if wanted not in text:
        raise Incompatible(f"{what} does not say {wanted!r}:\n{text[-4000:]}")


def require_all(what: str, wanted: set[str], found: set[str]) -> str:
    """Fails unless `found` has everything that is wanted, and something is."""
    missing = sorted(wanted - found)
    if missing or not wanted:
        heading = f"{len(missing)} of {len(wanted)} {what} do not match"
        raise Incompatible("\n  ".join([heading, *(item[:300] for item in missing[:20])]))
    return f"{len(wanted)} {what}"


def is_at_least(release: str, first: str) -> bool:
    return [*map(int, release.split("."))] >= [*map(int, first.split("."))]


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Incompatible(f"timed out waiting until {what}")
        time.sleep(0.25)


class Node:
    """A process of `dynamo-node run`."""

    def __init__(self, programs: Path, config: Path, env: Mapping[str, str]) -> None:
        self.name = config.parent.name
        self.log = config.with_name("output")
        with self.log.open("w") as output:
            command = [str(programs / "dynamo-node"), "run", "--config", str(config)]
            self.process = subprocess.Popen(command, env=env, stdout=output, stderr=output)

    def await_log(self, text: str) -> None:
        wait_until(f"{self.name} logs {text!r}", lambda: self.has_exited() or text in self.log.read_text())
        require_text(f"the log of {self.name}", self.log.read_text(), text)

    def has_exited(self) -> bool:
        return self.process.poll() is not None

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(TIMEOUT_SECONDS)


class Cluster:
    """One release's programs in a home directory. Nodes that it starts are killed when the home is removed."""

    def __init__(self, programs: Path, home: Path, nodes: list[Node]) -> None:
        self.programs = programs
        self.home = home
        self.nodes = nodes
        self.env = {"PATH": os.environ["PATH"], "HOME": str(home), "XDG_CONFIG_HOME": str(home / "home/config")}

    def using(self, programs: Path) -> Cluster:
        return Cluster(programs, self.home, self.nodes)

    def ctl(self, *words: str | Path, stdin: str = "") -> str:
        return run(self.programs / "dynamo-ctl", TIMEOUT, *words, env=self.env, stdin=stdin)

    def ctl_error(self, status: int, *words: str | Path) -> str:
        """Runs a command that must exit with this status."""
        done = attempt(self.programs / "dynamo-ctl", TIMEOUT, *words, env=self.env)
        require_equal(f"the exit status of {words}, which printed {done.stderr!r},", done.returncode, status)
        return done.stderr

    def await_status(self, condition: str = HEALTHY) -> None:
        self.ctl("status", "--until", condition, "--watch=200ms")

    def name(self) -> str:
        return self.ctl("node", "list", "--jq", ".cluster").strip()

    def protocol(self) -> int:
        return int(self.ctl("upgrade", "show", "--jq", ".protocol"))

    def start(self, directory: str) -> Node:
        """Starts the node whose node.toml is in this directory of the home."""
        self.nodes.append(Node(self.programs, self.home / directory / "node.toml", self.env))
        return self.nodes[-1]

    @contextmanager
    def running(self, *flags: str) -> Iterator[None]:
        """Runs `dynamo-node dev`."""
        command = [str(self.programs / "dynamo-node"), "dev", "--dir", str(self.home / "cluster"), *flags]
        log = self.home / "dev.log"
        with log.open("w") as errors:
            dev = subprocess.Popen(command, env=self.env, stdout=subprocess.PIPE, stderr=errors, text=True)
        try:
            if not any(line.startswith("ready") for line in dev.stdout or []):
                raise Incompatible(f"the cluster did not start:\n{log.read_text()}")
            yield
        finally:
            dev.terminate()
            dev.communicate()


@contextmanager
def empty_home(programs: Path) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home), [])
        try:
            yield cluster
        finally:
            for node in cluster.nodes:
                node.process.kill()
                node.process.wait()


@contextmanager
def empty_cluster(programs: Path, nodes: int = 3) -> Iterator[Cluster]:
    flags = [f"--nodes={nodes}", f"--base-port={next(BASE_PORTS)}", "--partitions=16"]
    with empty_home(programs) as cluster, cluster.running(*flags):
        yield cluster
