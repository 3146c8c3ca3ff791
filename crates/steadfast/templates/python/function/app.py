import logging
from threading import Thread
from urllib.request import Request, urlopen

import inngest.flask
from client import client
from flask import Flask
from functions import greet
from werkzeug.serving import make_server

app = Flask(__name__)
inngest.flask.serve(app, client, [greet])


def start_app(port: int) -> Thread:
    """Serves the functions, and registers them. Port 0 is any free port."""
    logging.getLogger("werkzeug").setLevel(logging.WARNING)
    server = make_server("127.0.0.1", port, app, threaded=True)
    thread = Thread(target=server.serve_forever, daemon=True)
    thread.start()
    url = f"http://127.0.0.1:{server.server_port}/api/inngest"
    urlopen(Request(url, method="PUT"), timeout=30).close()
    print(f"The app is ready at {url}")
    return thread
