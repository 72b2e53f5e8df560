"""The programs of the last release. Earlier releases are checked only through their fixtures."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import PROGRAMS, ROOT

RELEASE = "0.7"
COMMIT = "e5de92c"


def released_programs() -> Path:
    """Finds or builds the release."""
    if named := os.environ.get("DYNAMO_RELEASES"):
        return Path(named, RELEASE).resolve()
    programs = ROOT / "target/releases" / RELEASE
    if all((programs / name).exists() for name in PROGRAMS):
        return programs
    archive = subprocess.run(["git", "archive", COMMIT], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        sys.exit(f"error: this clone lacks release {RELEASE}\nhint: fetch commit {COMMIT}, or set DYNAMO_RELEASES")
    print(f"building release {RELEASE} from git history", file=sys.stderr)
    programs.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=programs.parent) as source:
        subprocess.run(["tar", "-x"], cwd=source, input=archive.stdout, check=True)
        env = os.environ | {"CARGO_INCREMENTAL": "0", "CARGO_PROFILE_DEV_DEBUG": "false"}
        build = ["cargo", "build", "--quiet", "--locked", "--target-dir", "target"]
        subprocess.run([*build, *(f"--package={name}" for name in PROGRAMS)], cwd=source, env=env, check=True)
        for name in PROGRAMS:
            shutil.move(Path(source, "target/debug", name), programs / name)
    return programs
