"""One piece of recurring work, through the JSON API."""

from client import eventually
from own_service import own


class Work:
    def __init__(self, server, kind, work_id, namespace="default"):
        self.key = {"kind": f"RECURRING_KIND_{kind}", "id": work_id}
        self.place = {"address": server.http_address, "namespace": namespace}

    def describe(self):
        return own("DescribeRecurringWork", **self.place, **{f"key.{name}": value for name, value in self.key.items()})

    def change(self, action, **more):
        return own("ChangeRecurringWork", {"key": self.key, "action": f"RECURRING_ACTION_{action}", **more}, **self.place)

    def list(self, **query):
        """All pages of its kind."""
        reply = own("ListRecurringWork", kind=self.key["kind"], **self.place, **query)
        assert reply.status == 200, reply.text
        token = reply.json.get("nextPageToken")
        return reply.json.get("work", []) + (self.list(**{**query, "nextPageToken": token}) if token else [])

    def becomes(self, state):
        """Waits until the list says so, and returns the description."""
        eventually(lambda: [it["state"] for it in self.list() if it["key"] == self.key] == [f"RECURRING_STATE_{state}"])
        return self.describe().json["work"]


def outcomes(work):
    return [run["outcome"].removeprefix("RUN_OUTCOME_") for run in work.get("runs", [])]
