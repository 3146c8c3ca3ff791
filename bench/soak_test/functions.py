"""Sends events, and serves their functions in Inngest's protocol without an SDK. Each function ends with the text of its order.

No event has an id of its own, and no function has `idempotency`: the server must keep those for a day, whatever the retention.
"""

import asyncio
import json
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, urlsplit

import http_api
from ledger import Results, check, text_of

SHAPES = {"steps": 0, "sleep": 1, "wait": 1, "retry": 1, "invoke": 0, "debounce": 1, "batch": 1, "visitor": 0.0}
KEY = "event.data.order"
# Each order has its own key, so flow control keeps state for it, and drops nothing.
OPTIONS: dict[str, dict[str, Any]] = {
    "steps": {"concurrency": [{"key": KEY, "limit": 1}]},
    "sleep": {"throttle": {"key": KEY, "limit": 1, "period": "10s"}},
    "wait": {"cancel": [{"event": "soak/cancel", "if": f"async.data.order == {KEY}"}]},
    "retry": {"rateLimit": {"key": KEY, "limit": 1, "period": "10s"}},
    "invoke": {"singleton": {"key": KEY, "mode": "skip"}},
    "debounce": {"debounce": {"key": KEY, "period": "1s"}},
    "batch": {"batchEvents": {"key": KEY, "maxSize": 10, "timeout": "1s"}},
    "visitor": {"triggers": [{"event": "soak/visitor/*"}]},
    "invoked": {},
}


def first_step(shape: str, attempt: int) -> dict[str, Any] | None:
    """The step before the one that has the result."""
    match shape:
        case "steps":
            return {"op": "StepRun", "data": 1}
        case "sleep":
            return {"op": "Sleep", "name": "1s"}
        case "wait":
            return {"op": "WaitForEvent", "name": "soak/reply", "opts": {"timeout": "1h", "if": f"async.data.order == {KEY}"}}
        case "retry":
            return {"op": "StepRun", "data": 1} if attempt else {"op": "StepError", "error": {"message": "it fails once"}}
        case "invoke":
            return {"op": "InvokeFunction", "opts": {"function_id": "invoked", "payload": {"data": {}}}}
    return None


class App(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    # The head and the body of an answer go in one write.
    wbufsize = -1

    def __init__(self, deliver: Callable[[str, str], None], *arguments: Any) -> None:
        self._deliver = deliver
        super().__init__(*arguments)

    def do_POST(self) -> None:
        call = json.loads(self.rfile.read(int(self.headers["content-length"])))
        shape, data, steps = parse_qs(urlsplit(self.path).query)["fnId"][0], call["event"]["data"], call["steps"]
        if shape == "invoked":
            self._answer(200, "done")
        elif "first" not in steps and (step := first_step(shape, call["ctx"]["attempt"])):
            self._answer(206, [{"id": "first", **step}])
        elif "result" not in steps:
            self._answer(206, [{"id": "result", "op": "StepRun", "data": data["text"]}])
        else:
            self._deliver(data["order"], steps["result"]["data"])
            self._answer(200, "done")

    def _answer(self, status: int, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response_only(status)
        for name, text in {"x-inngest-sdk": "soak", "retry-after": "1", "content-length": str(len(body))}.items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)


def registration(url: str) -> dict[str, Any]:
    steps = {name: {"step": {"id": "step", "runtime": {"type": "http", "url": f"{url}?fnId={name}"}}} for name in OPTIONS}
    functions = [{"id": name, "triggers": [{"event": f"soak/{name}"}], "steps": steps[name], **more} for name, more in OPTIONS.items()]
    return {"appName": "soak", "url": url, "sdk": "js:v4", "functions": functions}


class Functions:
    def __init__(self, http_address: str, complain: Callable[[str], None]) -> None:
        self._address, self._results = http_address, Results(complain)

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        loop = asyncio.get_running_loop()

        def deliver(order: str, result: str) -> None:
            loop.call_soon_threadsafe(self._results.deliver, order, result)

        with ThreadingHTTPServer(("127.0.0.1", 0), partial(App, deliver)) as app:
            threading.Thread(target=app.serve_forever, daemon=True).start()
            try:
                await self._post("/fn/register", registration(f"http://127.0.0.1:{app.server_port}/"))
                yield
            finally:
                app.shutdown()

    async def run(self, order: str, shape: str) -> None:
        result = self._results.expect(order)
        name = f"soak/visitor/{order}" if shape == "visitor" else f"soak/{shape}"
        await self._post("/e/soak", {"name": name, "data": {"order": order, "text": text_of(order)}})
        # Only an event that comes after the wait has begun is sure to count.
        while shape == "wait" and not (await asyncio.wait([result], timeout=1))[0]:
            await self._post("/e/soak", {"name": "soak/reply", "data": {"order": order}})
        check(order, await result)

    async def _post(self, path: str, body: object) -> None:
        """As an SDK does, it repeats a request while the server is not ready."""
        while (reply := await asyncio.to_thread(http_api.post, path, body, address=self._address)).status == 503:
            await asyncio.sleep(0.5)
        if reply.status != 200:
            raise ValueError(f"{path} has answered {reply.status}: {reply.text}")
