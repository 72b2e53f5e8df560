"""Takes commands from the manual."""

import re

from packages import REPOSITORY


def section(page: str, heading: str) -> str:
    (path,) = (REPOSITORY / "shared/docs").glob(f"*/{page}.md")
    return path.read_text().split(f"# {heading}\n")[1].split("\n##")[0]


def transcript(page: str, heading: str) -> list[tuple[str, str]]:
    """The host and the command of each prompt, with any here-document. The passphrase comes from a file."""
    found = re.findall(r"^(\w+)\$ (.*<<'EOF'(?s:.*?)^EOF|.*)$", section(page, heading), re.MULTILINE)
    assert found, f"{heading} has no commands"
    return [(host, unattended(command)) for host, command in found]


def scripts(page: str, heading: str) -> list[str]:
    return [unattended(block) for block in re.findall(r"```sh\n(.*?)```", section(page, heading), re.DOTALL)]


def unattended(script: str) -> str:
    return re.sub(r"dynamo-ctl (cluster prepare|cert issue|cert renew)", r"\g<0> --passphrase-file passphrase", script)
