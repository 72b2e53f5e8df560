"""The same commands go to a real Redis and to the cluster. They have to answer alike, in RESP2 and RESP3."""

import re
import shlex

import redis
from common import *
from oracle import SOCKET, Link, ordered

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
SET n 1 XX; SET n 1 NX; SET n 2 NX; SET n 3 NX GET; SET n 4 XX GET; SET n 5 NX XX; SETNX n 6; INCR n; DECRBY n 9; INCRBY n x; DECR n
SET n 9223372036854775807; INCR n; DECRBY n -9223372036854775808; SET n 007; INCR n; SET n +1; INCR n; SET n -0; INCR n; SET n ''; INCR n
INCRBYFLOAT f 0.1; INCRBYFLOAT f 0.2; INCRBYFLOAT f -0.3; INCRBYFLOAT f 5.0e3; INCR f; INCRBYFLOAT f inf; INCRBYFLOAT f nan; INCRBYFLOAT n 1
SETRANGE r 3 ''; EXISTS r; APPEND r ''; EXISTS r; SETRANGE r 2 abc; SETRANGE r 1 x; GET r; SETRANGE r -1 x; SETRANGE r 9999999999 x
WATCH w; MULTI; INCR w; EXEC; WATCH w w; SET w 5; MULTI; INCR w; EXEC; WATCH w; INCR w; GET w; MULTI; EXEC; WATCH w; MULTI; EXEC
WATCH w; DEL w; UNWATCH; MULTI; INCR w; EXEC; WATCH w; EXPIRE w 500; MULTI; GET w; EXEC; WATCH w; DEL w; MULTI; DISCARD; MULTI; GET w; EXEC
MULTI; MSET a x b 1 a y; INCR a; INCR b; EXISTS a a b; KEYS a; DEL a a b; MGET a b; EXEC
MULTI; SET t 2; WATCH t; INCR t; EXEC; SADD e a; EVAL "redis.call('srem', 'e', 'a') return redis.call('incr', 'e')" 1 e; GETDEL e
WATCH w; MULTI; INCR w; EVAL "return redis.call('incr', KEYS[1])" 1 w; GET w; EXEC; MULTI; EVAL 'return 2' 0; EXEC
SCRIPT LOAD 'return 1'; EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0; SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db no
SCRIPT FLUSH; EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0; SCRIPT LOAD 'return ('; SCRIPT KILL; EVAL return -1; EVAL return 2 a
EVAL "return redis.call('incr', 'w')" 0; EVAL "return redis.call('incr', KEYS[2])" 2 a w; EVAL_RO "return redis.call('del', 'w')" 1 w
SADD set; SADD set a; SPOP set -1; SPOP set x; SPOP set 1 2; SRANDMEMBER set x; SRANDMEMBER set 1 2; SRANDMEMBER set -3; SSCAN set x
SSCAN set 0 COUNT 0; SSCAN set 0 TYPE set; SSCAN set 0 MATCH; SINTERCARD 0 set; SINTERCARD 2 set; SINTERCARD 1 set LIMIT -1; SMISMEMBER set
SINTERCARD 1 set set; SINTERCARD 1 set LIMIT 0; SINTER no k; SDIFF no set; GET set; SET set 1 GET; SET set 1 NX GET; SPOP set; SPOP set
HSET h a; HSET h a 1 b; HMSET h a 1 b; HSET h a 9223372036854775807; HINCRBY h a 1; HINCRBY h a x; HINCRBYFLOAT h b x; HINCRBYFLOAT h b inf
HRANDFIELD h 1 VALUES; HRANDFIELD h WITHVALUES; HRANDFIELD h -2 WITHVALUES; HRANDFIELD no -2 WITHVALUES; HGETALL h; HGETALL no; HSCAN h 0
INCRBY c 9223372036854775807; INCR c; DECRBY c 9223372036854775807; DECRBY c 9223372036854775807; DECR c; DECR c; GET c; TYPE c
CLIENT GETNAME; CLIENT SETNAME till; CLIENT GETNAME; CLIENT SETNAME 'a b'; HELLO 4; NOSUCH; FLUSHALL; DBSIZE
"""

SCRIPTS = r"""
return {KEYS[1], ARGV[1], 3.9, -3.9, true, false, {1, {}}, {ok = 'fine'}, {err = 'BAD thing'}, nil, 1}
return {redis.call('set', KEYS[1], 1.5), redis.call('mget', KEYS[1]), redis.call('type', KEYS[1]).ok, redis.call('ping')}
return {redis.pcall('incr', KEYS[1]).err, pcall(redis.call, 'incr', KEYS[1])}
return redis.call('incr', KEYS[1])
redis.call('set', KEYS[1], 2^50) return redis.error_reply('MY error')
return {redis.call('getdel', KEYS[1]), redis.call('get', KEYS[1]) == false, #redis.call('time')}
return redis.call('set', KEYS[1], {})
return redis.call('multi')
redis.log(redis.LOG_DEBUG, 'x') return {redis.sha1hex('a'), redis.status_reply('a\r\nb'), redis.replicate_commands()}
return cjson.encode({1, 0.1, 1e15, 'a/"\n\1\255', {a = {}}, {[1] = true, [3] = cjson.null}, {[0] = 1}})
local t = cjson.decode(' {"a": [1.5, null, "\\u00e9"]}') return {t.a[1] * 2, t.a[2] == cjson.null, t.a[3], (pcall(cjson.decode, '{'))}
local t = {3, 1} table.insert(t, 1, 2) table.insert(t, 4) table.sort(t) return {table.remove(t, 1), table.remove(t), unpack(t)}
return {math.random(1), math.random(4, 4), xpcall(function() error('a', 0) end, string.upper)}
local x = -987654321 return {bit.band(x, 2^40 - 2, '255'), bit.bor(x, 2^31, 16), bit.bxor(x, -7), bit.bnot(x), bit.tobit(2.5)}
local x = -987654321 return {bit.lshift(x, 31), bit.rshift(x, 36), bit.arshift(x, 4), bit.rol(x, 0), bit.bswap(x), bit.tohex(x, -4)}
return {string.gsub(1231, 1, 7), string.match('k=v', '(%w+)=(%w+)')}
local t = {} for id = 1, 50 do math.randomseed(id) t[id] = {math.random(100), tostring(math.random()), math.random(-5.5, 9.9)} end return t
local t = {} for i, seed in ipairs({0, -1.7, '12', 2^31 - 1, 1798626133123}) do math.randomseed(seed) t[i] = math.random(1e9) end return t
for i = 1, 999 do local s = ('%.7f'):format(1798626133 + i / 997) if cjson.decode(s) ~= tonumber(s) then return s end end
local t = cjson.decode('[NaN, -Infinity, 1e999, +01, 1., 12345678901234567890123]') for i = 1, #t do t[i] = tostring(t[i]) end return t
return {cjson.decode(cjson.encode('\255\0\n')), cjson.decode('" a\n\\ud83d\\ude00 "'), (pcall(cjson.decode, '"\\ud83d"'))}
return {{double = 1.5}, {double = 3}, {double = -1 / 0}, {double = '1'}, {big_number = '1\r\n2'}, {map = 1, 5}}
return {{map = {a = '1'}}, {map = {{set = {a = true}}}}, {set = {false}}, {map = {}}, {verbatim_string = {format = 'md', string = 'a'}}}
leaked = 1
return io
"""

same(shell(f"redis-cli -p {port('redis', 1)} set first write"), "OK")
# No fallback may acknowledge in the place of an owner whose keys are listed next.
shell(f"dynamo-ctl bucket set redis-0 --strict && redis-cli -p {port('redis', 1)} flushall && redis-cli -p {port('redis', 1)} del first")


def comparable(reply):
    """Errors have to agree in their first word."""
    kind, content = reply
    if isinstance(content, list):
        return kind, [comparable(item) for item in content]
    return (kind, content.split()[0]) if kind == "-" else reply


commands = [["EVAL", script, 1, "s", "argument"] for script in SCRIPTS.strip().splitlines()] + [["DEL", "s"]]
commands += [shlex.split(command) for line in COMMANDS.strip().splitlines() for command in line.split(";")]
for protocol in [2, 3]:
    replies = [Link(address, protocol).ask(*commands) for address in [port("redis", protocol), None]]
    for command, found, wanted in zip(commands, *replies):
        same(*[(command, comparable(ordered(command, reply))) for reply in [found, wanted]])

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
    same(exchange(port("redis", 1), sent), exchange(SOCKET, sent))

# Lengths that no command can have are refused at once.
for sent in b"*2147483648\r\n", b"*1\r\n$536870913\r\n":
    same(exchange(port("redis", 1), sent), exchange(SOCKET, sent))

nodes = [redis.Redis(port=port("redis", node), client_name="test", socket_timeout=50) for node in [1, 2, 3, 4]]
assert nodes[0].info()["role"] == "master" and nodes[0].command()["get"]["arity"] == 2
# What `redis-cli --stat` prints, and what redis-py 5 requires of CLIENT INFO.
info = nodes[0].info()
assert all(info[name] > 0 for name in ["used_memory", "connected_clients", "total_commands_processed", "total_connections_received"]), info
same(info["blocked_clients"], 0)
assert {"id", "age", "idle", "db", "sub", "psub", "multi", "qbuf", "qbuf-free", "obl", "argv-mem", "oll", "omem", "tot-mem"} <= set(nodes[0].client_info())

# What redis-py's tests and the Prometheus exporter read.
same((info["arch_bits"], info["maxmemory"], info["tcp_port"]), (64, 0, port("redis", 1)))
same(len({node.info()["run_id"] for node in nodes * 2}), 4)
same(set(nodes[0].config_get("maxmemory", "slowlog-max-len")), {"maxmemory", "slowlog-max-len"})
same({client["laddr"] for client in nodes[0].client_list()}, {f"127.0.0.1:{port('redis', 1)}"})


def lookups(link):
    return [int(count) for count in re.findall(rb"keyspace_(?:hits|misses):(\d+)", link.ask(["INFO", "stats"])[0][1])]


def counted_by(link, commands):
    before = lookups(link)
    link.ask(*(command.split() for command in commands.split(";")))
    return [after - earlier for after, earlier in zip(lookups(link), before, strict=True)]


links = [Link(address, 2) for address in [port("redis", 1), None]]
for commands in [
    "SET hit 1", "HSET hash f 1", "INCR hit", "GET hit", "GET miss", "GET hit; GET hit; GET miss", "MGET hit miss hash", "EXISTS hit miss",
    "TTL hit", "HGET hash f", "HGET hash other", "HGET miss f", "SMEMBERS miss", "GETEX hit EX 500", "GETEX miss EX 500", "GETSET hit 2",
    "INCR hit; GET hit", "MULTI; GET hit; STRLEN hit; GET miss; EXEC", "GETDEL hit", "GET hit", "DEL hash",
]:
    same(*[(commands, counted_by(link, commands)) for link in links])

for number in range(100):
    nodes[number % 4].set("turn", number)
    same(int(nodes[number % 3].get("turn")), number)

nodes[0].mset({f"scan:{number}": "" for number in range(300)})
cursor, found = None, []
while cursor != 0:
    cursor, keys = nodes[len(found) % 4].scan(cursor or 0, match="scan:*", count=7)
    found += keys
same((len(found), len(set(found))), (300, 300))

# Redis before 7.2 writes -0.
same(nodes[0].eval("redis.call('set', KEYS[1], ARGV[1] * -1) return redis.call('incr', KEYS[1])", 1, "zero", 0), 1)

assert "one key only" in error_of(lambda: nodes[0].msetnx({"lock": 1, "count": 1}))
assert "is not supported" in error_of(nodes[0].pipeline().set("half", 1).lpush("count", 1).execute)
same(nodes[0].exists("lock", "count", "half"), 0)
shell(f"redis-benchmark -p {port('redis', 1)} -t ping,set,get,incr,mset,sadd,hset,spop -n 64 -c 2 -P 8 -r 100 -q")
shell("dynamo-ctl bucket set redis-0 --sloppy")
