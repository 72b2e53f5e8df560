"""Deploys the new programs from a release's deployment.tar.xz.

It holds an authority with an encrypted key, and an admin certificate. From 0.4 on it also has the cluster file
deployment.toml, and the profile and bundles that were prepared from it. That release installed node-a.
The keys protect nothing, and the certificates are valid until 2125.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import Cluster, empty_home, require_equal, run


@contextmanager
def unpacked(fixtures: Path, programs: Path) -> Iterator[Cluster]:
    with empty_home(programs) as cluster:
        run("tar", "-C", cluster.home, "--no-same-owner", "-xJf", fixtures / "deployment.tar.xz")
        for config in cluster.home.rglob("*.toml"):
            config.write_text(re.sub(r'"/[^"]*?/(admin|node-a)/', rf'"{cluster.home}/\1/', config.read_text()))
        yield cluster


def write_passphrase(cluster: Cluster) -> None:
    (cluster.home / "passphrase").touch(0o600)
    (cluster.home / "passphrase").write_text("the passphrase of a test authority\n")


def authority_flags(cluster: Cluster) -> list[str]:
    return [f"--dir={cluster.home}/authority", f"--passphrase-file={cluster.home}/passphrase"]


def authority(fixtures: Path, programs: Path) -> str:
    with unpacked(fixtures, programs) as cluster:
        admin = cluster.home / "admin"
        cluster.ctl("cert", "renew", admin / "admin.pem", "--out", cluster.home / "renewed", *authority_flags(cluster))
        run("openssl", "verify", "-CAfile", admin / "ca.pem", cluster.home / "renewed/admin.pem")
    return "renewed its certificate with its encrypted key"


def deployment(fixtures: Path, programs: Path) -> str:
    with unpacked(fixtures, programs) as cluster:
        file = cluster.home / "cluster.toml"
        nodes = [cluster.start("node-a"), *(cluster.start(install(cluster, name)) for name in ("node-b", "node-c"))]
        for node in nodes:
            node.await_log("is ready")
        cluster.ctl("apply", file, "--yes")
        cluster.await_status()
        cluster.ctl("apply", file, "--dry-run", "--exit-code")

        cluster.ctl("cert", "renew", "--nodes", *authority_flags(cluster))
        cluster.ctl("put", "key", "kept", "--bucket", "sessions")
        require_equal("the value", cluster.ctl("get", "key", "--bucket", "sessions"), "kept")

        add_node(cluster, file, f"127.{fixtures.name}.4:9400")
        cluster.start(install(cluster, "node-d")).await_log("is ready")
        cluster.ctl("apply", file, "--yes")
        cluster.ctl("apply", file, "--dry-run", "--exit-code")
    return "installed its bundles, applied its cluster file, and renewed and added nodes with its authority"


def mixed_deployment(fixtures: Path, old: Path, new: Path) -> str:
    """The reverse: the last release must accept the authority, bundles and cluster file of the new tools."""
    with empty_home(new) as now:
        before = now.using(old)
        file = now.home / "cluster.toml"
        file.write_text((fixtures / "deployment.toml").read_text().replace("NETWORK", "127.1.0"))
        write_passphrase(now)
        now.ctl("cluster", "prepare", file, *authority_flags(now))
        hosts = {"node-a": before, "node-b": before, "node-c": now}
        for node in [host.start(install(host, name)) for name, host in hosts.items()]:
            node.await_log("is ready")
        now.ctl("apply", file, "--yes")
        before.await_status()
        before.ctl("cert", "renew", "--nodes", *authority_flags(now))
        for writer, reader in (before, now), (now, before):
            reader.ctl("apply", file, "--dry-run", "--exit-code")
            (now.home / "exported.toml").write_text(writer.ctl("cluster", "export"))
            reader.ctl("apply", now.home / "exported.toml", "--dry-run", "--exit-code")
    return "ran on the new authority and bundles, and gives cluster files the same meaning"


def add_node(cluster: Cluster, file: Path, address: str) -> None:
    file.write_text(file.read_text() + f'node-d = {{ address = "{address}", zone = "rack-4" }}\n')
    cluster.ctl("cluster", "prepare", file, *authority_flags(cluster))


def install(cluster: Cluster, name: str) -> str:
    """Returns the node's directory."""
    data = cluster.home / name / "data"
    data.mkdir(parents=True)
    bundle = cluster.home / f"bundles/{name}.bundle"
    env = cluster.env | {"DYNAMO_NODE_DATA_DIR": str(data)}
    run(
        cluster.programs / "dynamo-node",
        "install",
        bundle,
        "--config",
        data.with_name("node.toml"),
        "--no-start",
        env=env,
    )
    return name
