"""Builds the packages under test."""

import os
import shutil
from pathlib import Path

from rig import run

REPOSITORY = Path(__file__).resolve().parents[3]
OLD_VERSION, OLD_COMMIT = "0.7", "e5de92c"
PACK = ["cargo", "deb", "-p", "dynamo-node", "--compress-type", "gzip", "--compress-system", "--fast", "--output"]


def build(directory: Path) -> None:
    """Writes the last release to old.deb, the debug build to new.deb, and that with another template to next.deb."""
    tree, unpacked = directory / "old", directory / "next"
    if not (directory / "old.deb").exists():
        tree.mkdir(parents=True, exist_ok=True)
        run("bash", "-eo", "pipefail", "-c", f"git archive {OLD_COMMIT} | tar -xC '{tree}'", cwd=REPOSITORY)
        prebuilt = Path(os.environ.get("DYNAMO_RELEASES", REPOSITORY / "target/releases")) / OLD_VERSION
        if prebuilt.exists():
            shutil.copytree(prebuilt, tree / "target/debug", dirs_exist_ok=True)
        else:
            run("cargo", "build", "--locked", cwd=tree)
        run(*PACK, directory / "old.deb", "--no-build", "--profile", "dev", cwd=tree)
    run(*PACK, directory / "new.deb", "--no-build", "--profile", "dev", cwd=REPOSITORY)
    shutil.rmtree(unpacked, ignore_errors=True)
    run("dpkg-deb", "-R", directory / "new.deb", unpacked)
    run("sed", "-i", "/^Version/s/$/.1/", unpacked / "DEBIAN/control")
    run("sed", "-i", "$a# Changed.", *unpacked.rglob("node.toml"))
    run("dpkg-deb", "-Znone", "-b", unpacked)
