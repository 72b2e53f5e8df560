"""With multi_key_transactions off, a transaction is atomic or writes nothing."""

import redis
from common import error_of, port, same

client = redis.Redis(port=port("redis", 1), socket_timeout=50)
for other in ["SET b 1", "MGET a b", "FLUSHDB", "EVAL return 1 b"]:
    assert "multi_key_transactions" in error_of(client.pipeline().incr("a").execute_command(*other.split()).execute)
same(client.pipeline().incr("a").ping().expire("a", 900).execute(), [1, True, True])
