"""Commands, output fields and the client crate. Additions and new wording are allowed."""

import json
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from cluster import PROGRAMS, ROOT, Releases, empty_cluster, require_all, require_of_each, run


def client_crate(program: Path, programs: Path) -> str:
    with empty_cluster(programs) as cluster:
        return f"the program prints {run(program, env=cluster.env).strip()}"


def output_fields(old: Path, new: Path) -> str:
    def types(shapes: Path) -> dict[str, set[str]]:
        commands = json.loads(shapes.read_text()).items()
        return {f"{name} {field}": set(str(kind).split("|")) for name, of in commands for field, kind in of.items()}

    before, now = types(old), types(new)
    return require_all("fields", set(before), {field for field in now if now[field] & before.get(field, set())})


def command_line(releases: Releases, new: Path) -> str:
    before: dict[str, set[str]] = {release: set() for release in releases}
    now: set[str] = set()
    require_every_command(new)
    for release, old in releases.items():
        for command in (command for program in PROGRAMS for command in commands_from(old, program)):
            for programs, words in (old, before[release]), (new, now):
                words.update(" ".join([*command, word]) for word in accepted_words(help_of(programs, *command)))
    return require_of_each("flags, arguments, values and variables", before, now)


def require_every_command(programs: Path) -> None:
    """A new layout of the help could hide commands from the comparison. Each has a man page, so none goes unnoticed."""
    pages = {page.stem for page in (ROOT / "man").glob("*.1")}
    found = {"-".join(command) for program in PROGRAMS for command in commands_from(programs, program)}
    require_all("commands with a man page", pages, found)


@cache
def help_of(programs: Path, program: str, *words: str) -> str:
    return run(programs / program, *words, "--help", env={"COLUMNS": "200"})


def commands_from(programs: Path, *command: str) -> Iterator[tuple[str, ...]]:
    """The command and all below it, under headings such as `Commands:` and `Data commands:`."""
    yield command
    listed = "".join(re.findall(r"(?mi)^(?:\w+ )*commands:\n((?:.+\n)+)", help_of(programs, *command)))
    for name in re.findall(r"(?m)^  ([a-z][\w-]*)", listed):
        if name != "help":
            yield from commands_from(programs, *command, name)
    for aliases in re.findall(r"\[alias(?:es)?:([^\]]+)\]", listed):
        yield from ((*command, alias.strip()) for alias in aliases.split(","))


def accepted_words(help_text: str) -> Iterator[str]:
    # A wrapped example can start a line with another command's flag.
    for line in re.sub(r"(?m)^Examples:\n(?:.+\n)+", "", help_text).splitlines():
        if line.startswith("Usage: "):
            yield from re.findall(r"[<\[]([A-Z][A-Z_-]*)[>\]]", line)
        if re.match(r"\s+-", line):
            yield from re.findall(r"(?<![\w-])--?[a-zA-Z][\w-]*", line)
        yield from re.findall(r"^\s+- ([\w-]+):", line)
    yield from re.findall(r"\[env:\s+(\w+)", help_text)
