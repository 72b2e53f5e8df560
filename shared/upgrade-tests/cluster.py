"""Runs a development cluster under a temporary home directory."""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ("dynamo-node", "dynamo-ctl", "dynamo-top")

# Only a hang should reach it, however busy the machine is.
TIMEOUT_SECONDS = 300

# The directory of each release's programs.
Releases = Mapping[str, Path]


class Incompatible(Exception):
    """A check has failed."""


def run(*command: str | Path, env: Mapping[str, str] | None = None, stdin: str = "") -> str:
    done = subprocess.run(command, cwd=ROOT, env=env, input=stdin, capture_output=True, text=True, check=False)
    if done.returncode:
        words = " ".join(map(str, command))
        raise Incompatible(f"`{words}` exited with {done.returncode}:\n{done.stdout[-4000:]}{done.stderr}")
    return done.stdout


def require_all(what: str, wanted: set[str], found: set[str]) -> str:
    """Fails unless `found` has everything that is wanted, and something is."""
    missing = sorted(wanted - found)
    if missing or not wanted:
        raise Incompatible("\n  ".join([f"{len(missing)} of {len(wanted)} {what} do not match", *missing[:20]]))
    return f"{len(wanted)} {what}"


def require_of_each(what: str, wanted: Mapping[str, set[str]], found: set[str]) -> str:
    """Applies `require_all` to what each release wants."""
    for release, items in wanted.items():
        require_all(f"{what} of {release}", items, found)
    return f"{', '.join(str(len(items)) for items in wanted.values())} {what}"


def is_at_least(release: str, first: str) -> bool:
    return [*map(int, release.split("."))] >= [*map(int, first.split("."))]


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Incompatible(f"timed out waiting until {what}")
        time.sleep(0.25)


class Cluster:
    def __init__(self, programs: Path, home: Path) -> None:
        self.programs, self.home = programs, home
        self.env = {"PATH": os.environ["PATH"], "HOME": str(home), "XDG_CONFIG_HOME": str(home / "home/config")}

    def ctl(self, *words: str | Path) -> str:
        return run(self.programs / "dynamo-ctl", *words, "--timeout", f"{TIMEOUT_SECONDS}s", env=self.env)

    @contextmanager
    def running(self, *flags: str) -> Iterator[None]:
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
def empty_cluster(programs: Path) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as home:
        cluster = Cluster(programs, Path(home))
        with cluster.running("--base-port", "0", "--partitions", "16"):
            yield cluster
