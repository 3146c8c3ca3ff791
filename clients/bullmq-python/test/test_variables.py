"""The variables that choose the server and the namespace (docs/reference/client-variables.md)."""

import os
import subprocess
import sys

import pytest

# The server has only the namespace `default`, and names any other in its refusal.
PROGRAM = """
import asyncio, os, bullmq, steadfast_bullmq
steadfast_bullmq.register(os.environ.get("OPTION"))
steadfast_bullmq.register(os.environ.get("OPTION"))
try:
    asyncio.run(bullmq.Queue("variables").getJobCounts())
    print("default")
except steadfast_bullmq.RefusedError as error:
    print(error)
"""


@pytest.mark.parametrize(
    ("variables", "used", "warnings"),
    [
        ({"STEADFAST_JOBS_URL": "", "STEADFAST_JOBS_NAMESPACE": ""}, "shop", 0),
        ({"STEADFAST_NAMESPACE": ""}, "default", 0),
        ({"STEADFAST_JOBS_NAMESPACE": "billing"}, "billing", 0),
        ({"STEADFAST_JOBS_URL": "{url}", "STEADFAST_URL": "wrong"}, "default", 1),
        ({"STEADFAST_JOBS_URL": "{url}", "STEADFAST_JOBS_NAMESPACE": "default"}, "default", 0),
        ({"OPTION": "{url}"}, "default", 1),
        ({"STEADFAST_NAMESPACE": "shop,billing"}, "default", 1),
        ({"STEADFAST_IN_MEMORY": "true"}, "default", 1),
    ],
)
def test_the_namespace(server, variables, used, warnings):
    variables = {"STEADFAST_URL": "{url}", "STEADFAST_NAMESPACE": "shop"} | variables
    env = os.environ | {name: value.format(url=f"http://{server.http_address}") for name, value in variables.items()}
    done = subprocess.run([sys.executable, "-c", PROGRAM], env=env, capture_output=True, text=True, check=True)
    assert used in done.stdout
    assert done.stderr.count("although STEADFAST_NAMESPACE is shop") == warnings
