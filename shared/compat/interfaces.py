"""Commands, output fields, gateways and the client crate. Additions and new wording are allowed."""

import http.client
import json
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

from cluster import PROGRAMS, empty_cluster, require_all, run

REDIS_COMMANDS = [
    *["ping", "set a 1", "get a", "set a 2 get", "set b x ex 900", "persist b", "ttl b", "expireat b 4000000000"],
    *["expiretime b", "set b y keepttl", "expiretime b", "mset c 3 d 4", "mget a c none", "exists a c none"],
    *["type a", "type none", "strlen b", "getrange b 0 0", "getset c 5", "getdel c", "get c", "del a d none"],
    *["setex e 900 v", "getex e persist", "touch e", "unlink e", "ttl e", "select 1", "set f 1", "get b", "get f"],
]

REDIS_COMMANDS_SINCE_0_3 = [
    *["set g 1 nx", "set g 2 nx", "set g 3 xx get", "incr g", "decrby g 2", "incrbyfloat g 0.5", "append g x", "get g"],
    *["sadd s a b", "srem s a z", "smembers s", "type s", "hset h a 1", "hincrby h a 2", "hgetall h", "del s h"],
    *["multi", "incr n", "expire n 900 nx", "exec", """eval "return redis.call('incr', KEYS[1])" 1 n"""],
]

# Method, path below /v1/buckets, and body. The put of MERGED carries the context that was read last.
MERGED = "merged"
HTTP_REQUESTS = [
    ("GET", "/default/keys/k", None),
    ("PUT", "/default/keys/k?w=3", "one"),
    ("GET", "/default/keys/k?r=3", None),
    ("PUT", "/default/keys/k?w=3", "one more"),
    ("GET", "/default/keys/k", None),
    ("GET", "/default/keys/k?all", None),
    ("PUT", "/default/keys/k?w=3&ttl=1h", MERGED),
    ("GET", "/default/keys/k", None),
    ("GET", "/default/keys", None),
    ("POST", "/default/write", '{"key":"a/b","value":"v"}\n'),
    ("GET", "/default/keys/a%2Fb", None),
    ("POST", "/default/read", '{"key":"a/b"}\n{"key":"none"}\n'),
    ("DELETE", "/default/keys/k", None),
    ("GET", "/default/keys/k", None),
    ("GET", "/none/keys/k", None),
    ("GET", "", None),
]

HTTP_REQUESTS_SINCE_0_3 = [
    ("POST", "/redis-0/counters/visits", '{"increment": 5}'),
    ("GET", "/redis-0/counters/visits", None),
    ("POST", "/redis-0/sets/cart", '{"add": ["milk"]}'),
    ("GET", "/redis-0/sets/cart", None),
    ("POST", "/redis-0/maps/user", '{"set": {"name": "Ada"}}'),
    ("GET", "/redis-0/maps/user", None),
    ("GET", "/redis-0/sets/user", None),
    ("DELETE", "/redis-0/maps/user", None),
]

# Other fields vary between runs, and are compared by type.
STABLE_FIELDS = (".key", ".value", ".code", ".status", ".end", ".failed", ".name")


def client_crate(program: Path, programs: Path) -> str:
    with empty_cluster(programs) as cluster:
        return f"the program prints {run(program, env=cluster.env).strip()}"


def output_fields(old: Path, new: Path) -> str:
    def types(shapes: Path) -> dict[str, set[str]]:
        commands = json.loads(shapes.read_text()).items()
        return {f"{name} {field}": set(str(kind).split("|")) for name, of in commands for field, kind in of.items()}

    before, now = types(old), types(new)
    return require_all("fields", set(before), {field for field in now if now[field] & before.get(field, set())})


def command_line(old: Path, new: Path) -> str:
    before: set[str] = set()
    now: set[str] = set()
    commands = [[program] for program in PROGRAMS]
    while commands:
        program, *words = command = commands.pop()
        old_help, new_help = (run(at / program, *words, "--help", env={"COLUMNS": "200"}) for at in (old, new))
        before |= {" ".join([*command, word]) for word in accepted_words(old_help)}
        now |= {" ".join([*command, word]) for word in accepted_words(new_help)}
        listed = "".join(re.findall(r"(?mi)^(?:\w+ )?commands:\n((?:.+\n)+)", old_help))
        commands += [[*command, name] for name in re.findall(r"(?m)^  ([a-z][\w-]*)", listed) if name != "help"]
    return require_all("flags, arguments, values and variables", before, now)


def accepted_words(help_text: str) -> Iterator[str]:
    for line in help_text.splitlines():
        if line.startswith("Usage: "):
            yield from re.findall(r"[<\[]([A-Z][A-Z_-]*)[>\]]", line)
        if re.match(r"\s+-", line):
            yield from re.findall(r"(?<![\w-])--?[a-zA-Z][\w-]*", line)
        yield from re.findall(r"^\s+- ([\w-]+):", line)
    yield from re.findall(r"\[env:\s+(\w+)", help_text)


def gateways(old: Path, new: Path) -> str:
    has_types = " 0.2." not in run(old / "dynamo-node", "--version")
    before, now = (set(gateway_results(programs, has_types)) for programs in (old, new))
    return require_all("HTTP and Redis results", before, now)


def gateway_results(programs: Path, has_types: bool) -> Iterator[str]:
    commands = REDIS_COMMANDS + (REDIS_COMMANDS_SINCE_0_3 if has_types else [])
    with empty_cluster(programs) as cluster:
        config = tomllib.loads((cluster.home / "cluster/node-1/node.toml").read_text())["gateway"]
        yield from http_results(config["http_listen"], HTTP_REQUESTS)
        replies = run("redis-cli", "-u", f"redis://{config['redis_listen']}", "--csv", stdin="\n".join(commands))
        yield from map(str, enumerate(zip(commands, replies.splitlines(), strict=True)))
        if has_types:
            yield from http_results(config["http_listen"], HTTP_REQUESTS_SINCE_0_3)


def http_results(address: str, requests: list[tuple[str, str, str | None]]) -> Iterator[str]:
    connection, context = http.client.HTTPConnection(address, timeout=30), ""
    for step, (method, path, body) in enumerate(requests):
        connection.request(method, f"/v1/buckets{path}", body, {"Dynamo-Context": context} if body == MERGED else {})
        response = connection.getresponse()
        name, text = f"{step} {method} {path} {response.status}", response.read().decode()
        context = response.headers.get("Dynamo-Context", context)
        yield name
        yield from (f"{name} {header}" for header in ("Dynamo-Context", "ETag") if header in response.headers)
        if "json" in response.headers.get_content_type():
            yield from leaves(name, [json.loads(line) for line in text.splitlines()])
        else:
            yield f"{name} {text!r}"
    connection.close()


def leaves(path: str, value: object) -> Iterator[str]:
    match value:
        case dict():
            for field, inner in value.items():
                yield from leaves(f"{path}.{field}", inner)
        case list():
            for inner in value:
                yield from leaves(f"{path}[]", inner)
        case _:
            yield f"{path} {value if path.endswith(STABLE_FIELDS) else type(value)!r}"
