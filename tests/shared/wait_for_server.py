"""Waits until the server is ready, and prints an error if it does not start."""

import sys

import grpc
from client import ADDRESS, Client, eventually


def serving():
    try:
        return Client()("DescribeNamespace", namespace="default")
    except grpc.RpcError as error:
        raise AssertionError(error.details()) from None


try:
    eventually(serving)
except AssertionError as error:
    sys.exit(f"no server of the API at {ADDRESS}: {error}")
