"""One node of three is left, after `types_http`."""

import json

from common import eventually, http, same

cart = "/v1/buckets/shop/sets/cart"
# Until the node notices that it is alone, a write can end with an unknown outcome.
eventually(lambda: http("GET", cart)[0] == 503)
same(http("POST", cart + "?w=1", b'{"add":["bread"],"remove":[]}')[0], 200)

# A removal needs R replicas. The addition beside it is not applied either.
status, _, body = http("POST", cart + "?w=1", b'{"add":["tea"],"remove":["milk"]}')
same((status, json.loads(body)["outcome"]), (503, "unchanged"))
same(http("POST", cart + "?w=1&r=1", b'{"remove":["",{"base64":"/wA="}]}')[0], 200)
same(json.loads(http("GET", cart + "?r=1")[2])["members"], ["bread", "milk"])

same(http("POST", "/v1/buckets/exact/sets/cart", b'{"add":["bread"]}')[0], 503)
