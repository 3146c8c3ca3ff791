"""An OTLP collector that decodes with the official definitions, and keeps the spans."""

import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import grpc
from client import eventually
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as messages
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2_grpc as service


def attributes(of):
    return {it.key: getattr(it.value, it.value.WhichOneof("value")) for it in of.attributes}


class Collector(service.TraceServiceServicer):
    """Refuses its first `refusals` requests. While `is_open` is not set, it does not answer. Over gRPC, it can have a
    `certificate`."""

    def __init__(self, protocol, refusals=0, certificate=None):
        self.protocol, self.refusals = protocol, refusals
        self.spans, self.bytes, self.asked = [], b"", 0
        self.answer, self.retry_after = messages.ExportTraceServiceResponse(), "0"
        self.is_open = threading.Event()
        self.is_open.set()
        self.url = self._serve_grpc(certificate) if protocol == "grpc" else self._serve_http()

    def _serve_grpc(self, certificate):
        self.server = grpc.server(ThreadPoolExecutor(2))
        service.add_TraceServiceServicer_to_server(self, self.server)
        if certificate:
            pair = certificate.key.read_bytes(), certificate.cert.read_bytes()
            port = self.server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([pair]))
        else:
            port = self.server.add_insecure_port("127.0.0.1:0")
        self.server.start()
        return f"{'https' if certificate else 'http'}://127.0.0.1:{port}"

    def Export(self, request, context):
        if not self._take(request, dict(context.invocation_metadata())):
            context.abort(grpc.StatusCode.UNAVAILABLE, "later")
        return self.answer

    def _serve_http(self):
        collector = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                assert self.path == "/v1/traces"
                assert self.headers["content-type"] == "application/x-protobuf"
                body = self.rfile.read(int(self.headers["content-length"]))
                request = messages.ExportTraceServiceRequest.FromString(body)
                self.send_response(200 if collector._take(request, self.headers) else 503)
                self.send_header("Retry-After", collector.retry_after)
                self.end_headers()
                if answer := collector.answer.SerializeToString():
                    self.wfile.write(answer)

            def log_message(self, *_):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()
        return f"http://127.0.0.1:{self.server.server_port}"

    def _take(self, request, headers):
        self.asked += 1
        self.is_open.wait()
        if self.asked <= self.refusals:
            return False
        (resource,) = request.resource_spans
        self.headers, self.resource = headers, attributes(resource.resource)
        self.bytes += request.SerializeToString()
        self.spans += [span for scope in resource.scope_spans for span in scope.spans]
        return True

    def calls(self, method):
        return [span for span in self.spans if span.name.endswith(f"/{method}")]

    def wait_for(self, method):
        return eventually(lambda: (self.calls(method) or [None])[0])

    def children(self, parent):
        """By name."""
        ids = parent.trace_id, parent.span_id
        return {it.name: it for it in self.spans if (it.trace_id, it.parent_span_id) == ids}

    def linked(self, span):
        (link,) = span.links
        ids = link.trace_id, link.span_id
        return next(it for it in self.spans if (it.trace_id, it.span_id) == ids)

    def close(self):
        self.is_open.set()
        if self.protocol == "grpc":
            self.server.stop(0)
        else:
            self.server.shutdown()
            self.server.server_close()
