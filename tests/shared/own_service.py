"""Calls of Steadfast's own service, as JSON over HTTP. May depend on `http_api`."""

import re
from pathlib import Path
from urllib.parse import quote

from http_api import request

_DEFINITION = "crates/proto/proto/steadfast/api/v1/service.proto"
_TEXT = (Path(__file__).resolve().parents[2] / _DEFINITION).read_text()
# The methods and paths of each RPC.
_PATHS = {
    rpc: re.findall(r'(get|post|delete): "([^"]+)"', options)
    for rpc, options in re.findall(r"\n  rpc (\w+)[^;{]*{\n(.*?)\n  }", _TEXT, re.DOTALL)
}
_FIELD = re.compile(r"{([\w.]+)}")


def own(rpc, body=None, **fields):
    """Calls an RPC by its name, on the path that names the most fields. The others become parameters."""
    fields = {"namespace": "default", **fields}
    possible = [way for way in _PATHS[rpc] if fields.keys() >= set(_FIELD.findall(way[1]))]
    method, path = max(possible, key=lambda way: len(_FIELD.findall(way[1])))
    named = {"namespace", *_FIELD.findall(path)}
    rest = {name: value for name, value in fields.items() if name not in named}
    path = _FIELD.sub(lambda field: quote(fields[field[1]], safe=""), path)
    return request(method.upper(), path, body, **rest)
