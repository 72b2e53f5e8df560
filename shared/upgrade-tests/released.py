"""The programs of earlier releases. As a script, it prints the directory of the release that it is given."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import PROGRAMS, ROOT

COMMITS = {"0.1": "314a506", "0.2": "739000f", "0.3": "2e9501f", "0.4": "1ad7844", "0.5": "ece4036", "0.6": "974b54f"}


def released_programs(release: str) -> Path | None:
    """Finds or builds a release. Returns None if the clone lacks its commit."""
    if named := os.environ.get("DYNAMO_RELEASES"):
        return Path(named, release).resolve()
    programs = ROOT / "target/releases" / release
    if all((programs / name).exists() for name in PROGRAMS):
        return programs
    archive = subprocess.run(["git", "archive", COMMITS[release]], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        return None
    print(f"building release {release} from git history", file=sys.stderr)
    programs.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=programs.parent) as source:
        subprocess.run(["tar", "-x"], cwd=source, input=archive.stdout, check=True)
        env = os.environ | {"CARGO_INCREMENTAL": "0", "CARGO_PROFILE_DEV_DEBUG": "false"}
        build = ["cargo", "build", "--quiet", "--locked", "--target-dir", "target"]
        subprocess.run([*build, *(f"--package={name}" for name in PROGRAMS)], cwd=source, env=env, check=True)
        for name in PROGRAMS:
            shutil.move(Path(source, "target/debug", name), programs / name)
    return programs


if __name__ == "__main__":
    wanted = sys.argv[1]
    print(released_programs(wanted) or sys.exit(f"error: fetch commit {COMMITS[wanted]}, or set DYNAMO_RELEASES"))
