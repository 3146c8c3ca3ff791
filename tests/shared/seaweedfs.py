"""SeaweedFS as a server that speaks the protocol of S3. It listens only on loopback, and sends no telemetry."""

import hashlib
import hmac
import json
import os
import signal
import subprocess
import time
import urllib.request
from contextlib import contextmanager
from pathlib import Path

from client import PATIENCE, eventually
from own_server import free_port

KEYS = {"AWS_ACCESS_KEY_ID": "steadfast", "AWS_SECRET_ACCESS_KEY": "only-for-tests"}
_PORTS = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]


class SeaweedFs:
    """It keeps its files in `folder`."""

    def __init__(self, folder):
        folder.mkdir()
        ports = self._ports = {name: free_port() for name in _PORTS}
        self.endpoint, self._filer = (f"http://127.0.0.1:{ports[name]}" for name in ("s3.port", "filer.port"))
        keys = {"accessKey": KEYS["AWS_ACCESS_KEY_ID"], "secretKey": KEYS["AWS_SECRET_ACCESS_KEY"]}
        (folder / "keys.json").write_text(json.dumps({"identities": [{"name": "tests", "credentials": [keys], "actions": ["Admin"]}]}))
        flags = {
            "dir": folder,
            "ip": "127.0.0.1",
            "ip.bind": "127.0.0.1",
            "master.telemetry": "false",
            "master.volumeSizeLimitMB": 64,
            "volume.max": 8,
            "volume.minFreeSpacePercent": 0,
            "s3": "true",
            "s3.config": folder / "keys.json",
            "s3.ip.bind": "127.0.0.1",
            "s3.port.iceberg": 0,
        }
        command = [os.environ["WEED"], "server", *(f"-{name}={value}" for name, value in (flags | ports).items())]
        self._environment = {"HOME": str(folder), "TMPDIR": str(folder), "GOMAXPROCS": "1", "WEED_MASTER_VOLUME_GROWTH_COPY_1": "1"}
        self._log = folder / "log"
        with self._log.open("w") as log:
            self._child = subprocess.Popen(command, cwd=folder, env=self._environment, stdout=log, stderr=log)
        try:
            eventually(lambda: self._ask(f"{self.endpoint}/status") is not None, every=0.2, despite=(OSError,))
        except AssertionError:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._child.kill()
        self._child.wait()
        for port in self._ports.values():
            for socket in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                socket.unlink()
        print(self._log.read_text()[-4000:])

    def create_bucket(self, name):
        self._ask(f"{self._filer}/buckets/{name}/", "POST")

    def call(self, method, path, query="", body="", headers=None):
        """A signed request of S3. `query` must be sorted and escaped, and the names of `headers` in lower case."""
        now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body.encode()).hexdigest()
        usual = {"host": self.endpoint.removeprefix("http://"), "content-type": "application/xml"}
        signed = dict(sorted((usual | {"x-amz-date": now, "x-amz-content-sha256": digest} | (headers or {})).items()))
        names, scope = ";".join(signed), f"{now[:8]}/us-east-1/s3/aws4_request"
        request = "\n".join([method, path, query, *map(":".join, signed.items()), "", names, digest])
        key = f"AWS4{KEYS['AWS_SECRET_ACCESS_KEY']}".encode()
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        proof = f"AWS4-HMAC-SHA256 Credential={KEYS['AWS_ACCESS_KEY_ID']}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
        return self._ask(f"{self.endpoint}{path}?{query}", method, body.encode(), signed | {"authorization": proof}).decode()

    def set_full(self, bucket, is_full):
        """Does what SeaweedFS does to a bucket that exceeds its quota. With a full disk, it needs half a minute to refuse a write."""
        addresses = [f"-{name}=127.0.0.1:{self._ports[f'{name}.port']}.{self._ports[f'{name}.port.grpc']}" for name in ("master", "filer")]
        command = f"fs.configure -locationPrefix=/buckets/{bucket}/ -apply {'-readOnly' if is_full else '-delete'}\n"
        shell = [os.environ["WEED"], "shell", *addresses]
        subprocess.run(shell, input=command, text=True, env=self._environment, timeout=PATIENCE, check=True)

    def url(self, bucket_and_prefix):
        return f"s3://{bucket_and_prefix}?endpoint={self.endpoint}"

    def names(self, folder=""):
        """The buckets, or what is directly in a folder such as `BUCKET/PREFIX`."""
        entries = json.loads(self._ask(f"{self._filer}/buckets/{folder}"))["Entries"] or []
        return [entry["FullPath"].rsplit("/", 1)[1] for entry in entries]

    def delete(self, bucket_and_key):
        self._ask(f"{self._filer}/buckets/{bucket_and_key}", "DELETE")

    @contextmanager
    def frozen(self):
        """In this block, it accepts connections, and answers nothing."""
        self._child.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._child.send_signal(signal.SIGCONT)

    def _ask(self, url, method="GET", body=None, headers=None):
        request = urllib.request.Request(url, body, headers or {"Accept": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as answer:
            return answer.read()
