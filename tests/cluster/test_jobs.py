"""Job queues on three nodes."""

import signal

from job_load import job_load


def test_no_job_is_lost_or_doubled_when_nodes_come_and_go(cluster):
    own, killed, stopped = cluster.start(3)
    with job_load(own.http_address) as progress:
        progress()
        for node, how in [(stopped, signal.SIGTERM), (killed, signal.SIGKILL), (own, signal.SIGKILL)]:
            node.child.send_signal(how)
            node.child.wait()
            node.start()
            node.await_readiness()
            progress()
