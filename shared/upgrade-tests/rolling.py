"""A rolling upgrade from the last release and a downgrade to it, under load, as dynamo-upgrade(7) describes them."""

import json
import signal
import subprocess
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from cluster import BASE_PORTS, Cluster, Incompatible, empty_home, require_equal, require_text, run, wait_until
from records import records
from released import RELEASE
from stored_data import finish_upgrade

NODES = ("node-1", "node-2", "node-3")
REQUESTS_MIN = 1000

# Exit statuses of dynamo-ctl.
REFUSED = 9
CONDITION_FALSE = 16

REDIS_STEPS = [
    (["SET", "$", "1"], "OK"),
    (["SET", "$", "9", "NX"], ""),
    (["INCR", "$"], "2"),
    (["EVAL", "return redis.call('INCR', KEYS[1])", "1", "$"], "3"),
    (["GETSET", "$", "a"], "3"),
    (["DEL", "$"], "1"),
    (["DEL", "$"], "0"),
    (["SADD", "$", "milk"], "1"),
    (["SMEMBERS", "$"], "milk"),
    (["SET", "$", "b"], "OK"),
    (["GETDEL", "$"], "b"),
]


class Upgrade:
    """A cluster that the old release created. Each node and each command can be of either release."""

    def __init__(self, old: Cluster, new: Cluster) -> None:
        self.old = old
        self.new = new
        self.tools = {"old": old, "new": new}
        self.restarts = 0
        with old.running(f"--base-port={next(BASE_PORTS)}", "--partitions=64"):
            old.ctl("put", "first", "kept")
            old.ctl("bucket", "set", "shop", "--conflicts=lww")
        self.nodes = {name: old.start(f"cluster/{name}") for name in NODES}
        old.await_status()

    def restart(self, name: str, release: Cluster) -> None:
        self.new.ctl("node", "drain", name)
        self.nodes[name].stop()
        self.nodes[name] = release.start(f"cluster/{name}")
        self.nodes[name].await_log("is ready")
        self.restarts += 1
        for age, tools in self.tools.items():
            tools.await_status()
            tools.ctl("put", f"{age}:{self.restarts}", "milk")
            require_equal("a value after a restart", tools.ctl("get", f"{age}:{self.restarts}"), "milk")

    def renew_certificates(self, tools: Cluster) -> None:
        """Each node makes its own key, so after its next restart another release may read it."""
        authority = f"--dir={tools.home}/cluster/certificates"
        tools.ctl("cert", "renew", "--nodes", authority)
        tools.ctl("cert", "renew", tools.home / "cluster/certificates/admin.pem", authority)
        issued = tools.home / f"issued-{self.restarts}"
        tools.ctl("cert", "issue", "--role=client", "--name=shop", "--out", issued, authority)
        for name in NODES:
            profile = f"{issued.name}-{name}"
            tools.ctl(
                "profile", "add", profile, "--address", self.config(name)["listen"], "--cert", issued / "shop.pem"
            )
            for reader in self.tools.values():
                require_equal("the value", reader.ctl("get", "first", "--profile", profile), "kept")

    def check_features(self, phase: str) -> None:
        for count, tools in enumerate(self.tools.values(), 1):
            for command in "client list", "slowlog", "node config", "bucket largest", "token list":
                tools.ctl(*command.split())
            require_equal("the counter", tools.ctl("counter", "add", phase, "--bucket=shop"), f"{count}\n")
            tools.ctl("bucket", "set", phase, "--linearizable")
        lock = ["put", "lock", "held", "--if-absent", "--bucket", phase]
        self.old.ctl(*lock)
        self.new.ctl_error(CONDITION_FALSE, *lock)
        # The keys differ in their first owner, and each command enters at the next node.
        for key in range(6):
            for turn, (template, reply) in enumerate(REDIS_STEPS, key):
                node = NODES[turn % len(NODES)]
                words = [f"{phase}:{key}" if word == "$" else word for word in template]
                url = f"redis://{self.config(node)['gateway']['redis_listen']}"
                require_equal(f"the reply of {node} to {words}", run("redis-cli", "-u", url, *words).strip(), reply)

    def check_finishing_is_refused(self) -> None:
        self.await_finding('.code == "upgrade"')
        error = self.new.ctl_error(REFUSED, "upgrade", "finish", f"--confirm={self.new.name()}")
        require_text("`upgrade finish`", error, f"node-1 still runs release {RELEASE}")

    def check_old_tools_on_conditional_writes(self, bucket: str) -> None:
        flag = f"--bucket={bucket}"
        for key in "kept", "replaced", "deleted":
            self.new.ctl("put", key, "conditional", "--if-absent", flag)
        require_equal("the value", self.old.ctl("get", "kept", flag), "conditional")
        for command in "put replaced plain --update", "put added plain", "delete deleted":
            self.old.ctl(*command.split(), flag)
        expected = ["added=plain", "kept=conditional", "replaced=plain"]
        require_equal("the export", pairs(self.old.ctl("export", flag)), expected)
        self.old.ctl("backup", "create", self.old.home / bucket, flag)
        for age, tools in self.tools.items():
            tools.ctl("restore", self.old.home / bucket, flag, "--into", f"{bucket}-{age}")
            require_equal("the restored bucket", pairs(tools.ctl("export", f"--bucket={bucket}-{age}")), expected)
        self.new.ctl("put", "deleted", "again", "--if-absent", flag)
        self.new.ctl_error(CONDITION_FALSE, "put", "added", "again", "--if-absent", flag)
        require_equal("the value", self.new.ctl("get", "replaced", flag), "plain")

    def check_downgrade_is_refused(self) -> None:
        self.nodes["node-2"].stop()
        refusing = self.old.start("cluster/node-2")
        refusing.await_log("holds a store of format")
        wait_until("the old node has exited", refusing.has_exited)
        self.new.start("cluster/node-2").await_log("is ready")
        self.new.await_status()

    def await_finding(self, condition: str) -> None:
        self.new.ctl("doctor", "--until", f"any(.items[]; {condition})", "--watch=500ms")

    def config(self, name: str) -> dict[str, Any]:
        return tomllib.loads((self.old.home / "cluster" / name / "node.toml").read_text())


def pairs(export: str) -> list[str]:
    return sorted(
        f"{line['key']['utf8']}={one['value']['utf8']}" for line in records(export) for one in line["siblings"]
    )


@contextmanager
def faultless_load(tools: Cluster) -> Iterator[None]:
    """Runs `bench` during the block, and for long enough to be meaningful on a fast machine. No request may fail."""
    flags = "--rate 100/s --reads 50 --value-size 200 --duration 30m --prefix load: --progress json -o json"
    log = tools.home / "bench.log"
    with log.open("w") as progress:
        command = [str(tools.programs / "dynamo-ctl"), "bench", *flags.split()]
        bench = subprocess.Popen(command, env=tools.env, stdout=subprocess.PIPE, stderr=progress)

    def has_done(count: int) -> bool:
        if bench.poll() is not None:
            raise Incompatible(f"the load has ended:\n{log.read_text()[-4000:]}")
        reports = (json.loads(line) for line in log.read_text().split("\n")[:-1] if line.startswith("{"))
        return any(report.get("phase") == "bench" and report["done"] >= count for report in reports)

    try:
        wait_until("the load runs", lambda: has_done(1))
        yield
        wait_until(f"the load has made {REQUESTS_MIN} requests", lambda: has_done(REQUESTS_MIN))
        bench.send_signal(signal.SIGINT)
        report = json.loads(bench.communicate()[0])
    finally:
        bench.kill()
        bench.wait()
    if report["items"][0]["failed"]:
        raise Incompatible(f"requests failed: {report}")


def rolling_upgrade(old_programs: Path, new_programs: Path) -> str:
    with empty_home(old_programs) as old:
        new = old.using(new_programs)
        upgrade = Upgrade(old, new)
        released_protocol = old.protocol()
        with faultless_load(old):
            for name in "node-2", "node-3", "node-1":
                upgrade.restart(name, new)
            upgrade.renew_certificates(new)
            for name in "node-1", "node-2":
                upgrade.restart(name, old)
            upgrade.check_finishing_is_refused()
            upgrade.check_features("mixed")
            upgrade.renew_certificates(old)
            upgrade.restart("node-1", new)
            upgrade.renew_certificates(new)
            upgrade.restart("node-2", new)
            upgrade.check_features("unfinished")
            require_equal("the protocol before `upgrade finish`", new.protocol(), released_protocol)
            upgrade.await_finding('.command == "dynamo-ctl upgrade finish"')
            finish_upgrade(new)
            upgrade.restart("node-3", new)

        for tools in old, new:
            require_equal("the protocol", tools.protocol(), released_protocol + 1)
            require_equal("the first value", tools.ctl("get", "first", "--r=3"), "kept")
        new.ctl("bucket", "set", "locks", "--linearizable")
        new.ctl("bucket", "set", "ordinary")
        for bucket in "locks", "ordinary":
            upgrade.check_old_tools_on_conditional_writes(bucket)
        upgrade.check_features("finished")
        upgrade.check_downgrade_is_refused()
    return f"no request failed in {upgrade.restarts} restarts, three renewals and the finish"
