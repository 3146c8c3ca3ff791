"""A web server whose answers a test writes. It stands for the host of an app, or for what a step fetches."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        site = self.server
        site.callers.add(self.client_address)
        site.lines.append(f"{self.command} {self.path}")
        site.asked.append((self.headers, self.rfile.read(int(self.headers["content-length"] or 0))))
        answer = site.answers.pop(0)
        status, kind, body, *more = answer() if callable(answer) else answer
        self.send_response(status)
        for header in [("content-type", kind), ("x-answered", "yes"), ("content-length", len(body)), *more]:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST


class Site(ThreadingHTTPServer):
    """Its `answers` are those to the next calls: a status, a type, a body, and any more headers. Or a function that gives these."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.asked, self.lines, self.callers, self.url = [], [], set(), f"http://127.0.0.1:{self.server_port}/"
        threading.Thread(target=self.serve_forever, daemon=True).start()


def registration(url, **function):
    """Of an app with one function, which the event `f` starts."""
    steps = {"step": {"id": "step", "runtime": {"type": "http", "url": url}}}
    return {"appName": "other", "url": url, "sdk": "js:v4", "functions": [{"id": "other-f", "triggers": [{"event": "f"}], "steps": steps, **function}]}
