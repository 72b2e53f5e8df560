"""200 clients read 16 siblings of 1 MB, through an owner and through a node that is none."""

import random
import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from common import CLUSTER, eventually, http, same, shell

DOCUMENT, OTHER = "/v1/buckets/default/keys/document", "/v1/buckets/default/keys/other"


def peak_mib(node):
    pid = (CLUSTER / f"node-{node}/pid").read_text().split()[0]
    return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) >> 10


eventually(lambda: http("PUT", OTHER, b"small")[0] < 300)
for _ in range(16):
    eventually(lambda: http("PUT", DOCUMENT, random.randbytes(1_000_000))[0] < 300)
owners = {int(number) for number in re.findall(r"node-(\d)", shell("dynamo-ctl inspect document --jq '.replicas[].node' || true"))[:3]}
for node in [min(owners), *{1, 2, 3, 4} - owners]:
    with ThreadPoolExecutor(200) as pool:
        reads = pool.map(lambda _, node=node: http("GET", DOCUMENT, node=node)[0], range(200))
        eventually(lambda node=node: http("GET", OTHER, node=node)[0] == 200)
        print(node, Counter(reads), [peak_mib(node) for node in [1, 2, 3, 4]])
    eventually(lambda node=node: http("GET", DOCUMENT, node=node)[0] < 500)
same({node: peak_mib(node) for node in [1, 2, 3, 4] if peak_mib(node) >= 1024}, {})

context = http("GET", DOCUMENT)[1]["Dynamo-Context"]
assert http("PUT", DOCUMENT, b"resolved", {"Dynamo-Context": context})[0] < 300
same(http("GET", DOCUMENT)[2], b"resolved")
