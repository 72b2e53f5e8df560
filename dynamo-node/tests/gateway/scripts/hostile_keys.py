"""An application chooses keys with shell syntax. Completions and printed commands still address those keys, and run nothing."""

import pty
import re
import select
from functools import partial
from urllib.parse import quote

from common import *

TAILS = ["$(touch ran)", "`touch ran`", "';touch ran;'", '";touch ran;"', "\\';touch ran;#", "\\\\b", "(touch ran)", " *?{a,b}~!!&|<>", "$HOME\\"]
KEYS = [f"k{number}{tail}" for number, tail in enumerate(TAILS)]
SHELLS = {
    "bash": (["--norc"], "source <(dynamo-ctl completion bash)"),
    "zsh": (["-f"], "autoload compinit; compinit -u -D; source <(dynamo-ctl completion zsh)"),
    "fish": (["--no-config", "-C", "function fish_prompt; end"], "dynamo-ctl completion fish | source"),
}


def put(key, value):
    same(http("PUT", f"/v1/buckets/default/keys/{quote(key, safe='')}", value)[0], 200)


def ctl(*words):
    return subprocess.run(["dynamo-ctl", *words], capture_output=True, text=True)


def typed(terminal, text):
    """Everything that the shell prints until it has run the line."""
    os.write(terminal, text.encode() + b" ; echo END''ED\n")
    seen = b""
    while b"ENDED" not in seen:
        assert select.select([terminal], [], [], 50)[0], (text, seen)
        seen += os.read(terminal, 65536)
    return seen


def completes(terminal, begun, value):
    """A completion has a short deadline, so a busy machine needs several tries."""
    return value in typed(terminal, f"dynamo-ctl conflict show -o json {begun}\t")


for number, key in enumerate(KEYS):
    put(key, b"value-%d" % number)
    put(key, b"sibling")
for name, (options, load) in SHELLS.items():
    child, terminal = pty.fork()
    if child == 0:
        os.execvpe(name, [name, *options, "-i"], os.environ | {"TERM": "dumb"})
    typed(terminal, load)
    for number in range(len(KEYS)):
        for opening in ["", '"', "'"]:
            eventually(partial(completes, terminal, f"{opening}k{number}", b"value-%d" % number))
    os.kill(child, 9)
    os.waitpid(child, 0)

for name in SHELLS:
    for tail in [*TAILS, "\n touch ran"]:
        key = name + tail
        put(key, b'{"a":1}')
        put(key, b'{"a":1}')
        advice = re.search(r"^ +(dynamo-ctl conflict resolve (?:.*\\\n)*.*)", ctl("conflict", "show", key).stdout, re.MULTILINE)[1]
        subprocess.run([name, "-c", advice], capture_output=True)
        same((advice, ctl("get", key).returncode), (advice, 0))
    for tail in TAILS:
        key = name + tail
        put(key, b'{"a":2}')
        resolved = ctl("conflict", "resolve", key, "--newest", "--save", key + ".jsonl")
        undo = re.search(r"dynamo-ctl --profile dev import .*\.jsonl'", resolved.stdout + resolved.stderr)[0]
        subprocess.run([name, "-c", undo], capture_output=True)
        same((undo, ctl("get", key).returncode), (undo, 5))
assert not Path("ran").exists()
