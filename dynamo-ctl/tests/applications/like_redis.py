"""The same commands go to a real Redis and to the cluster. They have to answer alike, in RESP2 and RESP3."""

import atexit
import shlex
import tempfile

import redis
from common import *

COMMANDS = """
PING; PING hi; ECHO 'a b'; GET k; TYPE k; TTL k; DEL k; DBSIZE; SCAN 0; SET k v; GET k; TYPE k; STRLEN k; EXISTS k k no; TTL k
SET k w GET; GETSET k ''; GET k; SET k v EXAT 4102444800; EXPIRETIME k; SET k w KEEPTTL; PEXPIRETIME k; SET k v; EXPIRETIME k
PEXPIREAT k 4102444800123 XX; PEXPIREAT k 4102444800123 GT; PEXPIREAT k 4102444800123 NX; EXPIREAT k 4102444900 LT
EXPIREAT k 4102444900 GT; PEXPIRETIME k; EXPIRE k 9 NX XX; PERSIST k; PERSIST k; GETEX k PXAT 4102444800001; PEXPIRETIME k
GETEX k PERSIST; TTL k; EXPIRE k -1; GET k; EXPIRE k 5; SETEX k 500 v; PERSIST k; PSETEX k 500000 v; GETDEL k; GETDEL k
SET k v; SET k v PXAT 1; GET k; SET k v EX 0; SET k v EX x; SET k v EX 1 PX 1; SET k v EX 9223372036854775807; SET k v FOO; SET k
MSET a 1 b 2 a 3; MSET a; MGET a no b; DEL a a no; UNLINK b; SET k abcdef; GETRANGE k 1 -2; GETRANGE k -3 99; GETRANGE k 4 1
GETRANGE k -1 -5; GETRANGE no 0 -1; MSET hello 1 hallo 1 'h*llo' 1 hllo 1; KEYS h?llo; KEYS h*l*o; KEYS h[^e]llo; KEYS h[a-b]llo
KEYS 'h\\*llo'; KEYS *x; DBSIZE; SCAN x; SCAN 0 COUNT 0; SCAN 0 MATCH k COUNT 99; SELECT 16; SELECT 1; GET k; SELECT 0
SET k v EX ' 5'; ROLE; EXEC; DISCARD; UNWATCH; MULTI; EXEC
MULTI; SET t 1; GET t; PING; MULTI; MGET t no; SELECT 1; GET t; SELECT 0; EXEC; MULTI; DEL t; DISCARD; GET t
MULTI; DEL t; NOSUCH; DEL t; EXEC; GET t; MULTI; DEL t; GET; EXEC; EXEC; MULTI; DEL t; EXEC now; GET t
CLIENT GETNAME; CLIENT SETNAME till; CLIENT GETNAME; CLIENT SETNAME 'a b'; HELLO 4; NOSUCH; FLUSHALL; DBSIZE
"""

socket = tempfile.mkdtemp(dir=".") + "/socket"
server = subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", ""], stdout=subprocess.DEVNULL)
atexit.register(server.kill)
eventually(lambda: subprocess.run(["redis-cli", "-s", socket, "ping"], capture_output=True).returncode == 0)

same(shell(f"redis-cli -p {port('redis', 1)} set first write"), "OK")
# No fallback may acknowledge in the place of an owner whose keys are listed next.
shell(f"dynamo-ctl bucket set redis-0 --strict && redis-cli -p {port('redis', 1)} flushall && redis-cli -p {port('redis', 1)} del first")


def replies(connection, commands):
    connection.send_packed_command(connection.pack_commands(commands))
    for command in commands:
        try:
            reply = connection.read_response()
            yield command, sorted(reply) if command[0] == "KEYS" else reply
        except redis.ResponseError:
            yield command, "error"


commands = [shlex.split(command) for line in COMMANDS.strip().splitlines() for command in line.split(";")]
for protocol in [2, 3]:
    ours = redis.Connection(port=port("redis", protocol), protocol=protocol, socket_timeout=50)
    real = redis.UnixDomainSocketConnection(socket, protocol=protocol, socket_timeout=50)
    for found, wanted in zip(replies(ours, commands), replies(real, commands)):
        same(found, wanted)

# Inline commands, as a text file through `redis-cli --pipe` sends them.
INLINE = r"""
"a\nb\t\a\b\q\"\\"
"caf\xc3\xA9 \xZZ \x+1"
C:\dir\f
#ff0000
'it\'s \n'
half" quoted"
""
{"a":"b"}
'a'b
"open
"""
for word in [*INLINE.strip().splitlines(), "x" * 5000]:
    sent = f"\r\n ECHO\t{word}\r\nQUIT\n".encode()
    same(exchange(port("redis", 1), sent), exchange(socket, sent))

nodes = [redis.Redis(port=port("redis", node), client_name="test", socket_timeout=50) for node in [1, 2, 3, 4]]
assert nodes[0].info()["role"] == "master" and nodes[0].command()["get"]["arity"] == 2
# What `redis-cli --stat` prints, and what redis-py 5 requires of CLIENT INFO.
info = nodes[0].info()
assert all(info[name] > 0 for name in ["used_memory", "connected_clients", "total_commands_processed", "total_connections_received"]), info
same(info["blocked_clients"], 0)
assert {"id", "age", "idle", "db", "sub", "psub", "multi", "qbuf", "qbuf-free", "obl", "argv-mem", "oll", "omem", "tot-mem"} <= set(nodes[0].client_info())
for number in range(100):
    nodes[number % 4].set("turn", number)
    same(int(nodes[number % 3].get("turn")), number)

nodes[0].mset({f"scan:{number}": "" for number in range(300)})
cursor, found = None, []
while cursor != 0:
    cursor, keys = nodes[len(found) % 4].scan(cursor or 0, match="scan:*", count=7)
    found += keys
same((len(found), len(set(found))), (300, 300))

assert "network partition" in error_of(lambda: nodes[0].set("lock", 1, nx=True))
assert "increments would be lost" in error_of(lambda: nodes[0].incr("count"))
assert "increments would be lost" in error_of(nodes[0].pipeline().set("half", 1).incr("count").execute)
same(nodes[0].exists("lock", "count", "half"), 0)
shell(f"redis-benchmark -p {port('redis', 1)} -t ping,set,get,mset -n 64 -c 2 -P 8 -r 100 -q")
shell("dynamo-ctl bucket set redis-0 --sloppy")
