"""Node 4 wants TLS and a token or a certificate, takes few connections, and has the bucket `default` for its Redis database."""

import socket
import ssl

import redis
from common import *

certificates = CLUSTER / "certificates"
url = f"https://localhost:{port('http', 4)}/v1/buckets"


def status(options, path="default/keys/guarded"):
    return shell(f"curl -s --cacert {certificates}/ca.pem -o /dev/null -w '%{{http_code}}' {options} {url}/{path}")


def connect(password):
    return redis.Redis(port=port("redis", 4), password=password, ssl=True, ssl_ca_certs=f"{certificates}/ca.pem", socket_timeout=50)


writer = shell("dynamo-ctl token issue writer")
reader = shell("dynamo-ctl token issue reader --bucket default --read-only")
same([status(""), status("", "nope/keys/k"), status("--oauth2-bearer wrong")], ["401"] * 3)
same(http("GET", "/v1/buckets", node=4)[0], 400)
same(status(f"--oauth2-bearer {writer} -X PUT -d 1"), "200")
same([status(f"--oauth2-bearer {reader}"), status(f"--oauth2-bearer {reader} -X DELETE")], ["200", "403"])
same(status(f"--oauth2-bearer {reader}", "redis-0/keys/k"), "403")
same([status(f"--cert {certificates}/{role}.pem --key {certificates}/{role}.key") for role in ["client", "operator"]], ["200", "401"])
assert "NOAUTH" in shell(f"redis-cli --tls --cacert {certificates}/ca.pem -p {port('redis', 4)} get guarded")
assert "is read-only" in error_of(lambda: connect(reader).delete("guarded"))
assert "is read-only" in error_of(connect(reader).pipeline().delete("guarded").execute)

# Jedis and go-redis open a connection in one of these ways. Jedis gives up at any error.
for opening in [f"AUTH {writer}", f"AUTH default {writer}\nHELLO 3", f"HELLO 3 AUTH default {writer} SETNAME till", f"hello 2 auth default {writer}"]:
    commands = f"{opening}\nCLIENT SETNAME till\nCLIENT SETINFO LIB-NAME jedis\nCLIENT SETINFO LIB-VER 5.2.0\nSELECT 0\nGET guarded\nQUIT"
    tls = ssl.create_default_context(cafile=certificates / "ca.pem")
    with tls.wrap_socket(socket.create_connection(("127.0.0.1", port("redis", 4))), server_hostname="localhost") as link:
        link.sendall(b"".join(redis.Connection().pack_commands([line.split() for line in commands.splitlines()])))
        said = link.makefile("rb").read()
    assert b"\n-" not in b"\n" + said and said.endswith(b"+OK\r\n" * 4 + b"$1\r\n1\r\n+OK\r\n"), said

# Silent strangers keep nobody out, and are sent away.
strangers = [socket.create_connection(("127.0.0.1", port("redis", 4))) for _ in range(40)]
one, other = connect(writer), connect(writer)
same(one.get("guarded"), b"1")
same(strangers[0].recv(1), b"")

# A SET replaces what its connection has read or written, and nothing else.
one.set("guarded", "2")
same(one.get("guarded"), b"2")
other.set("guarded", "beside")
for value in ["3", "4", "5"]:
    one.set("guarded", value)
assert "DYNAMO.GET" in error_of(lambda: one.get("guarded"))
context, *values = other.execute_command("DYNAMO.GET", "guarded")
same(sorted(values), [b"5", b"beside"])
one.execute_command("DYNAMO.SET", "guarded", context, "merged")
same(other.get("guarded"), b"merged")
assert "nothing was flushed" in error_of(one.flushall)

open_connection = one.connection_pool.get_connection()
shell("dynamo-ctl token revoke writer --yes")
open_connection.send_command("GET", "guarded")
assert "Authentication required" in error_of(open_connection.read_response)
same(status(f"--oauth2-bearer {writer}"), "401")
assert "revoke access token writer" in shell("dynamo-ctl audit list")
same(shell(f"grep -rlsF -e {writer} -e {reader} {CLUSTER} || true"), "")
