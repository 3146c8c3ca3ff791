"""Runs one CQL statement on one replica, with version 4 of the protocol. A driver would retry and choose replicas by itself."""

import json
import socket
import ssl
import struct
from contextlib import ExitStack
from dataclasses import dataclass
from io import BytesIO
from typing import Any

from cassandra_program import CassandraError

Row = dict[str, Any]

_HEADER = struct.Struct(">BBhBi")
_ERROR, _STARTUP, _AUTHENTICATE, _QUERY, _AUTH_RESPONSE = 0, 1, 3, 7, 15
_HAS_WARNINGS = 8
_ROWS = 2
_CONSISTENCIES = {"ONE": 1, "QUORUM": 4, "ALL": 5, "SERIAL": 8}


@dataclass
class Login:
    """The user and the password are sent only if the replica asks for them."""

    user: str = "cassandra"
    password: str = "cassandra"
    tls: ssl.SSLContext | None = None


def execute(address: tuple[str, int], statement: str, consistency: str = "QUORUM", login: Login | None = None) -> list[Row]:
    """Returns the rows of a SELECT, with values as in Cassandra's JSON. Other statements have no rows, also with IF."""
    login = login or Login()
    verb, rest = statement.split(maxsplit=1)
    selects = verb.upper() == "SELECT"
    query = _sized(f"SELECT JSON {rest}" if selects else statement, 4) + struct.pack(">HB", _CONSISTENCIES[consistency], 0)
    with ExitStack() as stack:
        connection = stack.enter_context(socket.create_connection(address, timeout=60))
        if login.tls:
            connection = stack.enter_context(login.tls.wrap_socket(connection))
        opcode, _ = _call(connection, _STARTUP, struct.pack(">H", 1) + _sized("CQL_VERSION", 2) + _sized("3.0.0", 2))
        if opcode == _AUTHENTICATE:
            _call(connection, _AUTH_RESPONSE, _sized(f"\0{login.user}\0{login.password}", 4))
        _, result = _call(connection, _QUERY, query)
    return _rows(result) if selects else []


def _call(connection: socket.socket, opcode: int, request: bytes) -> tuple[int, BytesIO]:
    connection.sendall(_HEADER.pack(4, 0, 0, opcode, len(request)) + request)
    _version, flags, _stream, opcode, length = _HEADER.unpack(_receive(connection, _HEADER.size))
    body = BytesIO(_receive(connection, length))
    if flags & _HAS_WARNINGS:
        for _ in range(_number(body, 2)):
            _text(body, 2)
    if opcode == _ERROR:
        raise CassandraError(f"CQL error {_number(body, 4):#06x}: {_text(body, 2)}")
    return opcode, body


def _receive(connection: socket.socket, length: int) -> bytearray:
    received = bytearray()
    while len(received) < length:
        if not (part := connection.recv(length - len(received))):
            raise CassandraError("the replica has closed the connection")
        received += part
    return received


def _rows(body: BytesIO) -> list[Row]:
    kind, _flags, columns = (_number(body, 4) for _ in range(3))
    assert (kind, columns) == (_ROWS, 1), "SELECT JSON has one column"
    _keyspace, _table, _column = (_text(body, 2) for _ in range(3))
    _type = _number(body, 2)
    return [json.loads(_text(body, 4)) for _ in range(_number(body, 4))]


def _sized(text: str, width: int) -> bytes:
    return len(text.encode()).to_bytes(width, "big") + text.encode()


def _number(body: BytesIO, width: int) -> int:
    return int.from_bytes(body.read(width), "big")


def _text(body: BytesIO, width: int) -> str:
    return body.read(_number(body, width)).decode()
