"""A webhook and an SMTP server that keep what they get."""

import email
import email.policy
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from client import PATIENCE, eventually
from own_server import free_port


class Webhook:
    """Answers with `statuses` first, then with 200. If it `hangs`, it does not answer."""

    def __init__(self, statuses=(), hangs=False):
        self.requests, self.messages = [], []
        self.closing = threading.Event()
        self.may_answer = threading.Event()
        self.may_answer.set()
        statuses, webhook = list(statuses), self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                self.body = self.rfile.read(int(self.headers["content-length"]))
                webhook.requests.append(self)
                if hangs:
                    webhook.closing.wait()
                    return
                webhook.may_answer.wait(PATIENCE)
                status = statuses.pop(0) if statuses else 200
                self.send_response(status)
                self.end_headers()
                if status == 200:
                    webhook.messages.append(json.loads(self.body))

            def do_GET(self):
                webhook.requests.append(self)
                self.send_response(statuses.pop(0) if statuses else 200)
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}/hook/secret-path"
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def alerts(self, reason, status="firing"):
        every = [alert for message in list(self.messages) for alert in message["alerts"]]
        return [it for it in every if (it["reason"], it["status"]) == (reason, status)]

    def wait_for(self, reason, status="firing", count=1):
        """The last of so many alerts."""
        return eventually(lambda: (self.alerts(reason, status)[count - 1 :] or [None])[0])

    def close(self):
        self.closing.set()
        self.server.shutdown()
        self.server.server_close()


class Smtp:
    """`security` is starttls, tls or none. With TLS, only the user `steadfast` may send."""

    PASSWORD = "smtp secret:@/"

    def __init__(self, security, certificate=None):
        self.mails, self.port, options = [], free_port(), {}
        if security != "none":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate.cert, certificate.key)
            options = {
                "starttls": {"tls_context": context, "require_starttls": True},
                "tls": {"ssl_context": context, "auth_require_tls": False},
            }[security] | {"authenticator": self.authenticate}
        self.needs_login = security != "none"
        self.controller = Controller(
            self, "127.0.0.1", self.port, server_hostname="mail", ready_timeout=PATIENCE, **options
        )
        self.controller.start()

    def authenticate(self, server, session, envelope, mechanism, login):
        is_right = (login.login, login.password) == (b"steadfast", self.PASSWORD.encode())
        return AuthResult(success=is_right, handled=False)

    async def handle_DATA(self, server, session, envelope):
        if self.needs_login and not session.authenticated:
            return "530 Authentication required"
        self.greeting = session.host_name
        self.mails.append(email.message_from_bytes(envelope.content, policy=email.policy.default))
        return "250 OK"

    def flags(self, password=PASSWORD):
        flags = ["--alert-smtp", f"localhost:{self.port}", "--alert-email", "ops@example.com"]
        flags += ["--alert-email-from", "Steadfast <steadfast@example.com>"]
        login = ["--alert-smtp-user", "steadfast", "--alert-smtp-password", password]
        return flags + (login if self.needs_login else [])

    def close(self):
        self.controller.stop()
