"""An import over TLS, as an ACL user that can only read, into the buckets of `gateway.databases`."""

import os
from pathlib import Path

import redis
from common import port, same, shell
from source import ctl, imported, start_redis

shell("""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.pem -subj /CN=ca \
        -addext keyUsage=keyCertSign
    openssl req -x509 -CA ca.pem -CAkey ca.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout redis.key -out redis.pem \
        -subj /CN=redis -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1""")
ca, cert, key = map(os.path.abspath, ("ca.pem", "redis.pem", "redis.key"))
number = start_redis("--tls-ca-cert-file", ca, "--tls-cert-file", cert, "--tls-key-file", key, "--requirepass", "admin", tls_port=True)
old = redis.Redis("127.0.0.1", number, db=1, password="admin", ssl=True, ssl_ca_certs=ca, ssl_certfile=cert, ssl_keyfile=key)
old.execute_command("ACL", "SETUSER", "mover", "on", ">s3 cr@t", "~*", "+@read", "+info", "+select")
old.execute_command("ACL", "SETUSER", "partial", "on", ">s3 cr@t", "~session", "+@read", "+info", "+select")
old.set("session", "ada", ex=3600)
old.sadd("cart", "milk")
Path("password").write_text("s3 cr@t\r\n")
shell("dynamo-ctl bucket set carts --conflicts lww")

url, tls = f"rediss://mover@127.0.0.1:{number}", ("--redis-ca", ca, "--redis-cert", cert, "--redis-key", key)
assert "certificate" in ctl(1, "import", url, *tls[2:], REDISCLI_AUTH="s3 cr@t").stderr
assert "--redis-password-file" in ctl(13, "import", url, *tls, REDISCLI_AUTH="wrong").stderr
refused = ctl(2, "import", url.replace("@", ":hunter2@"), *tls).stderr
assert "REDISCLI_AUTH" in refused and "hunter2" not in refused
same(imported(0, url, *tls, "--redis-password-file", "password")["written"], 2)
imported(0, url, *tls, "--verify", REDISCLI_AUTH="s3 cr@t")

# A key that the user may not read is named, and is never taken for deleted.
same(imported(3, url.replace("mover", "partial"), *tls, REDISCLI_AUTH="s3 cr@t")["named"], {"cart": "redis-source"})
summary = imported(13, url.replace("mover", "partial"), *tls, "--delete", "--yes", REDISCLI_AUTH="s3 cr@t")
same((summary["lines"], summary["deleted"]), (0, 0))
new = redis.Redis("127.0.0.1", port("redis", 1), db=1)
same((new.get("session"), new.smembers("cart"), shell("dynamo-ctl get -b carts session")), (b"ada", {b"milk"}, "ada"))
