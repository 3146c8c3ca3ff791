"""Finds out what a program offers. Each `missing` function returns the given entries of a list in `released/` that it lacks."""

import functools
import re
import subprocess
from pathlib import Path

import grpc
from client import PATIENCE
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)
from http_api import request
from own_server import binary

HERE = Path(__file__).resolve().parent


def steadfast(*arguments, **process):
    return subprocess.run([binary(), *arguments], check=False, capture_output=True, text=True, env={}, timeout=PATIENCE, **process)


@functools.cache
def flags_of(command):
    """For each flag in a command's help: its names, its variable, and its possible values with `=` before them."""
    done = steadfast(*command.split(), "--help")
    if done.returncode:
        return None
    flags = []
    for block in re.split(r"(?m)^(?= {2}-\w, --| {6}--\w)", done.stdout.split("\nExamples:")[0])[1:]:
        short, long = re.match(r" +(?:(-\w), )?(--[\w-]+)", block).groups()
        values = re.findall(r"(?m)^ +- ([\w-]+)(?::|$)", block)
        for listed in re.findall(r"\[possible values: (.*?)\]", block):
            values += listed.split(", ")
        flags.append([long, *filter(None, [short]), *re.findall(r"\[env: (\w+)", block), *(f"={value}" for value in values)])
    return flags


def missing_flags(entries):
    def exists(entry):
        command, _, flag = entry.partition(" --")
        flags = flags_of(command)
        return flags is not None and (not flag or any(set(f"--{flag}".split()) <= set(found) for found in flags))

    return [entry for entry in entries if not exists(entry)]


def missing_hidden_flags(entries):
    # The program reads its arguments in order, so it only prints the help if it knows all before.
    return [entry for entry in entries if steadfast(*entry.split(), "--help").returncode]


def missing_keys(entries, folder):
    def exists(key):
        # No key takes a fraction, so the command ends before it does anything.
        (folder / "steadfast.toml").write_text(f"{key} = 0.5")
        return f"steadfast.toml:1: {key} must be" in steadfast("doctor", "--config", "steadfast.toml", cwd=folder).stderr

    return [key for key in entries if not exists(key)]


def missing_routes(entries, address):
    """The server has nothing that is called `absent`, so a route refuses the request. But it does not say that it is unknown."""

    def exists(entry):
        method, path = entry.split()
        reply = request(method, re.sub(r"\{.*?\}", "absent", path), None if method == "GET" else {}, address=address)
        return reply.status != 405 and not re.search(r'"(Not Found|Method Not Allowed)"|unknown variant|The path of a stream is', reply.text)

    return [entry for entry in entries if not exists(entry)]


def methods_of_page(path, address):
    """No page takes OPTIONS, and the refusal lists what it does take."""
    reply = request("OPTIONS", re.sub(r"\{.*?\}", "default", path), address=address)
    return reply.headers.get("allow", "").split(",") if reply.status == 405 else []


def missing_pages(entries, address):
    return [entry for entry in entries if entry.split()[0] not in methods_of_page(entry.split()[1], address)]


def missing_rpcs(entries, channel):
    """An RPC may refuse a request that is nearly empty, but not as UNIMPLEMENTED."""
    pool = DescriptorPool(ProtoReflectionDescriptorDatabase(channel))

    def message(entry):
        service, name = entry.split("/")
        try:
            kind = GetMessageClass(pool.FindServiceByName(service).methods_by_name[name].input_type)
        except (KeyError, grpc.RpcError):
            return b""
        # Without a namespace, a server would refuse the request before it finds that it does not serve the RPC.
        is_named = "namespace" in kind.DESCRIPTOR.fields_by_name and not name.endswith("Namespace")
        return kind(**{"namespace": "default"} if is_named else {}).SerializeToString()

    def exists(entry):
        call = channel.unary_stream(f"/{entry}")(message(entry), timeout=PATIENCE)
        try:
            next(call)
        except grpc.RpcError as error:
            return error.code() not in (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.UNAVAILABLE)
        call.cancel()
        return True

    return [entry for entry in entries if not exists(entry)]


def mcp_tools(address):
    """Each tool, each of its arguments, and each value that an argument lists."""
    headers = {"Content-Type": "application/json", "Accept": "application/json, text/event-stream"}
    reply = request("POST", "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/list"}, headers, address=address)
    for tool in reply.json["result"]["tools"]:
        yield tool["name"]
        for argument, schema in tool["inputSchema"].get("properties", {}).items():
            yield f"{tool['name']} {argument}"
            yield from (f"{tool['name']} {argument} ={value}" for value in schema.get("enum", []))


def missing(entries, offered):
    offered = set(offered)
    return [entry for entry in entries if entry not in offered]
