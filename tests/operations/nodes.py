"""Nodes with access control, in the fixture `cluster`."""

from client import eventually
from scraping import Scrape
from secured import ADMIN_KEY, ADMIN_PASSWORD, Caller


def start_secured(cluster, options={}):
    """Starts three nodes at the same moment. The `admin` of each may do everything."""
    nodes = cluster.start(3, {"--auth": True, "--admin-key": ADMIN_KEY, "--admin-password": ADMIN_PASSWORD, **options})
    for node in nodes:
        node.admin = Caller(node, ADMIN_KEY)
    return nodes


def _has_shard_0(node):
    """Only that node counts workflows."""
    return Scrape(node)("steadfast_workflow_counts_age_seconds") is not None


def on_duty(nodes):
    """The node that sends the alerts."""
    return eventually(lambda: next(filter(_has_shard_0, nodes), None))
