"""A client that openapi-python-client generates from the node's description."""

import sys
from importlib import import_module
from io import BytesIO

from common import *

Path("openapi.json").write_bytes(http("GET", "/openapi.json")[2])
shell("python3 -m openapi_python_client generate --path openapi.json --meta none --output-path generated")
sys.path.insert(0, ".")
client = import_module("generated").Client(f"http://127.0.0.1:{port('http', 1)}")


def call(operation, *path, **options):
    if "body" in options:
        options["body"] = import_module("generated.types").File(BytesIO(options["body"]))
    return import_module(f"generated.api.default.{operation}").sync("default", *path, client=client, **options)


binary = bytes(range(256))
same(call("put", "a", body=b"first").siblings, 1)
found = import_module("generated.models").Siblings.from_dict(json.loads(call("get", "a", all_=True)))
same(call("put", "a", body=binary, dynamo_context=found.context).siblings, 1)
same(call("get", "a"), binary)

same(json.loads(list(call("write_many", body=b'{"key":"b","value":"1"}\n').payload)[-1])["failed"], 0)
same(json.loads(next(call("read_many", body=b'{"key":"b"}\n').payload))["siblings"][0]["value"], "1")
same({json.loads(line).get("key") for line in call("list_").payload}, {"a", "b", None})
