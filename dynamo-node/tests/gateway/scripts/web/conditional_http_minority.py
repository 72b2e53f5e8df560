"""With only node 1 of 3 running, conditional writes fail cleanly and plain writes work."""

import json

from common import http, same

KEY = "/v1/buckets/default/keys/minority"

status, headers, body = http("PUT", KEY, b"v", {"If-None-Match": "*"})
same((status, headers["Retry-After"], json.loads(body)["outcome"]), (503, "1", "unchanged"))
same(json.loads(http("PUT", KEY + "?w=1", b"plain")[2])["siblings"], 1)
