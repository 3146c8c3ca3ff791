"""Job queues on three nodes."""

import asyncio
import signal
from functools import partial

from job_load import job_load
from workflow_jobs import each_job_runs_once


def test_no_job_is_lost_or_doubled_when_nodes_come_and_go(cluster):
    own, killed, stopped = cluster.start(3)
    with job_load(own.http_address) as progress:
        progress()
        for node, how in [(stopped, signal.SIGTERM), (killed, signal.SIGKILL), (own, signal.SIGKILL)]:
            node.restart(how)
            progress()


def test_parents_get_all_children_of_other_shards_when_nodes_come_and_go(cluster):
    own, killed, stopped = cluster.start(3)
    with job_load(own.http_address, "flow-load.js") as progress:
        progress()
        for node, how in [(stopped, signal.SIGTERM), (killed, signal.SIGKILL), (own, signal.SIGKILL)]:
            node.restart(how)
            progress()


def test_each_job_of_a_workflow_runs_once_when_nodes_come_and_go(cluster):
    own, killed, stopped = cluster.start(3)
    faults = [partial(stopped.restart, signal.SIGTERM), partial(killed.restart, signal.SIGKILL)]
    asyncio.run(asyncio.wait_for(each_job_runs_once(own, *faults), 120))
