"""Deploys the new programs from a release's cluster file, authority directory, profile and bundles.

The release makes them during the check, because stored certificates would expire.
"""

import subprocess
import tempfile
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from cluster import Cluster, Incompatible, run, wait_until

CLUSTER_FILE = Path(__file__).with_suffix(".toml")


def deployment(old: Path, new: Path) -> str:
    with tempfile.TemporaryDirectory() as directory, ExitStack() as nodes:
        home = Path(directory)
        before, now = Cluster(old, home), Cluster(new, home)
        file, network = home / "cluster.toml", loopback_network()
        file.write_text(CLUSTER_FILE.read_text().replace("NETWORK", network))
        (home / "passphrase").touch(0o600)
        (home / "passphrase").write_text("a passphrase for this check\n")
        passphrase = f"--passphrase-file={home}/passphrase"
        before.ctl("cluster", "prepare", file, passphrase)

        # The old release installs one node, whose configuration the new one must read.
        for name, installer in ("node-a", before), ("node-b", now), ("node-c", now):
            nodes.enter_context(running_node(now, install(installer, name)))
        now.ctl("apply", file, "--yes")
        now.ctl("status", "--until", '.health == "healthy"')
        (home / "exported.toml").write_text(before.ctl("cluster", "export"))
        # Both releases must give a file the same meaning.
        for tools, matching in (before, file), (now, file), (now, home / "exported.toml"):
            tools.ctl("apply", matching, "--dry-run", "--exit-code")

        now.ctl("cert", "renew", "--nodes", "--dir", home / "authority", passphrase)
        now.ctl("put", "key", "kept", "--bucket", "sessions")
        if (value := before.ctl("get", "key", "--bucket", "sessions")) != "kept":
            raise Incompatible(f"read {value!r} after the renewal")

        file.write_text(file.read_text() + f'node-d = {{ address = "{network}.4:9400", zone = "rack-4" }}\n')
        now.ctl("cluster", "prepare", file, passphrase)
        nodes.enter_context(running_node(now, install(now, "node-d")))
        now.ctl("apply", file, "--yes")
        before.ctl("apply", file, "--dry-run", "--exit-code")
    return "installed its bundles, applied its cluster file, and renewed and added nodes with its authority"


def loopback_network() -> str:
    """Addresses of this thread's own keep the file's fixed ports free."""
    high, low = divmod(threading.get_native_id(), 256)
    return f"127.{1 + high % 254}.{low}"


def install(cluster: Cluster, name: str) -> Path:
    config, bundle = cluster.home / name / "node.toml", cluster.home / f"bundles/{name}.bundle"
    (config.parent / "data").mkdir(parents=True)
    env = cluster.env | {"DYNAMO_NODE_DATA_DIR": str(config.parent / "data")}
    run(cluster.programs / "dynamo-node", "install", bundle, "--config", config, "--no-start", env=env)
    return config


@contextmanager
def running_node(cluster: Cluster, config: Path) -> Iterator[None]:
    log = config.with_name("log")
    with log.open("w") as output:
        command = [str(cluster.programs / "dynamo-node"), "run", "--config", str(config)]
        node = subprocess.Popen(command, env=cluster.env, stdout=output, stderr=output)
    try:
        wait_until("the node is ready", lambda: node.poll() is not None or "is ready" in log.read_text())
        if node.returncode is not None:
            raise Incompatible(f"{config.parent.name} did not start:\n{log.read_text()}")
        yield
    finally:
        node.kill()
        node.wait()
