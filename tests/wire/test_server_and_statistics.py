"""What our own service says about the server, and about a namespace over time."""

import uuid

import pytest
from client import eventually
from commands import fail
from own_service import own

pytestmark = pytest.mark.ours


def test_describe_server():
    def describe():
        server = own("DescribeServer").json
        # Other tests can stall the shared server for longer than its probe waits. No other fault may show, even once.
        assert not server.get("fault", "").endswith("does not answer"), server["fault"]
        return server

    server = eventually(describe)
    assert 0 < server["openShards"] <= server["shards"]
    assert int(server["memory"]) > 1 << 20
    assert (server.get("fault"), server.get("faultTime")) == (None, None)


def test_describe_cluster():
    cluster = own("DescribeCluster").json
    shards = [shard for node in cluster["nodes"] for shard in node.get("shards", [])]
    assert sorted(shards + cluster.get("shardsWithoutOwner", [])) == list(range(64))
    (this,) = [node for node in cluster["nodes"] if node.get("isThisNode")]
    assert int(this["memory"]) > 1 << 20 and this["version"] and this["startTime"]


def test_statistics(w):
    kind = f"T-{uuid.uuid4().hex}"

    def of_type():
        types = own("GetStatistics").json.get("workflowTypes", [])
        # One entry stands for all types beyond a limit. It names none.
        return next((it for it in types if it.get("workflowType") == kind), None)

    w.begin(workflow_type={"name": kind})
    # The index that counts open workflows may be a moment behind.
    assert eventually(of_type)["runningCount"] == "1"
    w.terminate()
    assert eventually(lambda: of_type() if "runningCount" not in of_type() else None)[
        "closedCount"
    ] == "1"
    point = own("GetStatistics").json["points"][-1]
    assert int(point["startedCount"]) >= 1 and point["waitP50"]


def test_times_without_events_have_no_points():
    later = own("GetStatistics", startTime="2100-01-01T00:00:00Z").json
    assert "points" not in later


def test_trend(w):
    of_type = {"workType.workflowType": f"T-{uuid.uuid4().hex}"}
    w.begin(fail("no"), workflow_type={"name": of_type["workType.workflowType"]})
    assert eventually(lambda: own("GetTrend", **of_type).json["total"].get("failedCount")) == "1"
    day = own("GetTrend", period="86400s", **of_type).json
    assert (day["interval"], len(day["points"])) == ("1800s", 48)
    assert [own("GetTrend", period=period, **of_type).status for period in ["0s", "-1s", "700000s"]] == [400] * 3
    assert own("GetTrend").status == 400


def test_used_features(w):
    w.begin()
    eventually(lambda: "FEATURE_WORKFLOWS" in own("ListUsedFeatures").json.get("features", []))
