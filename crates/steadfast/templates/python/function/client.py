import json
import os
import time
from urllib.parse import urljoin
from urllib.request import Request, urlopen

import inngest

URL = os.environ.get("STEADFAST_URL") or "http://127.0.0.1:7243"
NAMESPACE = os.environ.get("TEMPORAL_NAMESPACE") or os.environ.get("STEADFAST_NAMESPACE") or "default"
API_KEY = os.environ.get("TEMPORAL_API_KEY") or os.environ.get("STEADFAST_API_KEY")
SIGNING_KEY = os.environ.get("INNGEST_SIGNING_KEY")

client = inngest.Inngest(
    app_id="hello",
    api_base_url=URL,
    event_api_base_url=URL,
    env=NAMESPACE,
    event_key=os.environ.get("INNGEST_EVENT_KEY") or API_KEY,
    # Without a signing key, the app runs its functions for anybody who reaches it.
    is_production=bool(SIGNING_KEY),
)


def result_of(event_id: str) -> object:
    """Waits until the run that an event has started is over, and returns its result."""
    key = API_KEY or SIGNING_KEY
    headers = {"x-inngest-env": NAMESPACE} | ({"Authorization": f"Bearer {key}"} if key else {})
    request = Request(urljoin(URL, f"/v1/events/{event_id}/runs"), headers=headers)
    while True:
        with urlopen(request, timeout=30) as response:
            runs = json.load(response)["data"]
        for run in runs:
            if run["status"] == "Completed":
                return run.get("output")
            if run["status"] != "Running":
                raise RuntimeError(f"{run['status']}: {run.get('output')}")
        time.sleep(0.2)
