"""Commands and output fields. Additions and new wording are allowed."""

import json
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from cluster import PROGRAMS, ROOT, attempt, require_all
from released import RELEASE

Command = tuple[str, ...]


def output_fields(old: Path, new: Path) -> str:
    def types(shapes: Path) -> dict[str, set[str]]:
        commands = json.loads(shapes.read_text()).items()
        return {f"{name} {field}": set(str(kind).split("|")) for name, of in commands for field, kind in of.items()}

    before, now = types(old), types(new)
    return require_all("fields", set(before), {field for field in now if now[field] & before.get(field, set())})


def command_line(old: Path, new: Path) -> str:
    """The release notes must name whatever is no longer accepted."""
    require_every_command(new)
    notes = (ROOT / "shared/docs/reference/release-notes.md").read_text().partition(f"## Changes in {RELEASE}")[0]

    def is_announced(name: str) -> bool:
        return bool(re.search(rf"(?<![\w-]){re.escape(name)}`", notes))

    before: set[str] = set()
    now: set[str] = set()
    for command in (command for program in PROGRAMS for command in commands_from(old, program)):
        if not help_of(new, *command) and is_announced(" ".join(command[1:])):
            continue
        words = set(accepted_words(help_of(old, *command)))
        # A command's help omits the global options, and flags that it accepts without effect.
        helps = help_of(new, *command) + help_of(new, command[0]).partition("Global options:")[2]
        accepted = {*accepted_words(helps), *option_values(helps)}
        accepted.update(word for word in words - accepted if word.startswith("-") and help_of(new, *command, word))
        before.update(" ".join([*command, word]) for word in words if word in accepted or not is_announced(word))
        now.update(" ".join([*command, word]) for word in accepted)
    return require_all("flags, arguments, values and variables", before, now)


def require_every_command(programs: Path) -> None:
    """A new layout of the help could hide commands from the comparison. Each has a man page, so none goes unnoticed."""
    pages = {page.stem for page in (ROOT / "man").glob("*.1")}
    found = {"-".join(command) for program in PROGRAMS for command in commands_from(programs, program)}
    require_all("commands with a man page", pages, found)


@cache
def help_of(programs: Path, program: str, *words: str) -> str:
    """Is empty if there is no such command."""
    return attempt(programs / program, *words, "--help", env={"COLUMNS": "200"}).stdout


def commands_from(programs: Path, *command: str) -> Iterator[Command]:
    """The command and all below it, under headings such as `Commands:` and `Data commands:`."""
    yield command
    listed = "".join(re.findall(r"(?mi)^(?:\w+ )*commands:\n((?:.+\n)+)", help_of(programs, *command)))
    for name in re.findall(r"(?m)^  ([a-z][\w-]*)", listed):
        if name != "help":
            yield from commands_from(programs, *command, name)
    for aliases in re.findall(r"\[alias(?:es)?:([^\]]+)\]", listed):
        yield from ((*command, alias.strip()) for alias in aliases.split(","))


def option_values(help_text: str) -> Iterator[str]:
    """The usage line omits the value names of optional flags, and a flag that also takes free text lists no values."""
    for name, summary in re.findall(r"(?m)^ +(?:-\w, )?--[\w-]+ <([A-Z_-]+)>\n(.*)", help_text):
        yield name
        yield from re.findall(r": `([\w-]+)`, or ", summary)


def accepted_words(help_text: str) -> Iterator[str]:
    # A wrapped example can start a line with another command's flag.
    for line in re.sub(r"(?m)^Examples:\n(?:.+\n)+", "", help_text).splitlines():
        if line.startswith("Usage: "):
            yield from re.findall(r"[<\[]([A-Z][A-Z_-]*)[>\]]", line)
        if re.match(r"\s+-", line):
            yield from re.findall(r"(?<![\w-])--?[a-zA-Z][\w-]*", line)
        yield from re.findall(r"^\s+- ([\w-]+):", line)
    yield from re.findall(r"\[env:\s+(\w+)", help_text)
