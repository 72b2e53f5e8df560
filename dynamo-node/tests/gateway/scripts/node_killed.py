"""redis-py, redis-cli, curl and two JavaScript clients work through node 1 while node 2 is killed. No request fails."""

import signal

import redis
from common import *

script = Path(__file__).with_suffix(".js")
javascript = subprocess.Popen(["node", script, str(port("redis", 1))], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
same(javascript.stdout.readline(), b"working\n")
client = redis.Redis(port=port("redis", 1), retry=None, socket_timeout=50)
for number in range(20):
    if number == 5:
        os.kill(int((CLUSTER / "node-2/pid").read_text()), signal.SIGKILL)
    client.set(f"python:{number}", number)
    same(shell(f"redis-cli -p {port('redis', 1)} set cli:{number} {number}"), "OK")
    shell(f"curl -sf -X PUT -d {number} http://127.0.0.1:{port('http', 1)}/v1/buckets/redis-0/keys/curl:{number}")
javascript.communicate()
same(javascript.returncode, 0)
for name in ["python", "cli", "curl"]:
    same([int(value) for value in redis.Redis(port=port("redis", 3)).mget(f"{name}:{n}" for n in range(20))], list(range(20)))
