"""Certificates for tests, made with the program `openssl`. May depend on the standard library."""

import subprocess
import tempfile
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from pathlib import Path

_CONFIG = """
[ca]
default_ca = own
[own]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
policy = any
copy_extensions = copy
[any]
commonName = optional
"""
KEYS = {"ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], "rsa": ["rsa:2048"]}
_RARE_KEYS = {"p521": ["ec", "-pkeyopt", "ec_paramgen_curve:P-521"], "ed25519": ["ed25519"], "ed448": ["ed448"]}


@dataclass
class Certificate:
    """A certificate with its intermediates in the file `cert`, and its key in the file `key`."""

    cert: Path
    key: Path
    expires: datetime | None = None
    begins: datetime | None = None
    is_root: bool = False

    def issue(self, name, alternative="", days=(-1, 90), key="ec", is_ca=False, permitted=""):
        """Signs a certificate for the common name `name`. It is valid between these days from now. `permitted` is a name
        constraint."""
        folder = Path(tempfile.mkdtemp(dir=self.cert.parent))
        for file, text in (("config", _CONFIG), ("index", ""), ("serial", "01\n")):
            (folder / file).write_text(text)
        more = ["-addext", f"basicConstraints=CA:{str(is_ca).upper()}"]
        if alternative:
            more += ["-addext", f"subjectAltName={alternative}"]
        if permitted:
            more += ["-addext", f"nameConstraints=critical,permitted;{permitted}"]
        _openssl(folder, "req", "-new", *_new_key(key, name), *more, "-out", "request")
        now = datetime.now(timezone.utc).replace(microsecond=0)
        begins, ends = (now + timedelta(days=day) for day in days)
        dates = ["-startdate", f"{begins:%y%m%d%H%M%SZ}", "-enddate", f"{ends:%y%m%d%H%M%SZ}"]
        signer = ["-config", "config", "-cert", self.cert, "-keyfile", self.key]
        files = ["-in", "request", "-out", "cert.pem"]
        _openssl(folder, "ca", "-batch", "-notext", *signer, *dates, *files)
        return Certificate(self._chain(folder), folder / "key.pem", ends, begins)

    def issue_version_1(self, name):
        """Signs a certificate of X.509 version 1, which is the default of OpenSSL before 3.2."""
        folder = Path(tempfile.mkdtemp(dir=self.cert.parent))
        signer = ["-CA", self.cert, "-CAkey", self.key, "-out", "cert.pem"]
        if "-x509v1" in _openssl(folder, "req", "-help"):
            _openssl(folder, "req", "-x509v1", "-config", "/dev/null", *_new_key("ec", name), *signer)
        else:
            _openssl(folder, "req", "-new", *_new_key("ec", name), "-out", "request")
            _openssl(folder, "x509", "-req", "-in", "request", "-set_serial", "1", *signer)
        assert "Version: 1" in _openssl(folder, "x509", "-in", "cert.pem", "-text")
        return Certificate(self._chain(folder), folder / "key.pem")

    def revoke(self, *certificates):
        """Returns a file with the list of these certificates."""
        folder = Path(tempfile.mkdtemp(dir=self.cert.parent))
        config = _CONFIG.replace("[any]", "crlnumber = number\n[any]")
        for file, text in (("config", config), ("index", ""), ("number", "01\n")):
            (folder / file).write_text(text)
        signer = ["ca", "-config", "config", "-cert", self.cert, "-keyfile", self.key]
        for certificate in certificates:
            _openssl(folder, *signer, "-revoke", certificate.cert)
        _openssl(folder, *signer, "-gencrl", "-crldays", "2", "-out", "list.pem")
        return folder / "list.pem"

    def _chain(self, folder):
        cert = folder / "cert.pem"
        if not self.is_root:
            cert.write_text(cert.read_text() + self.cert.read_text())
        return cert


def authority(parent, name, *more, key="ec"):
    """A self-signed certificate in a new folder below `parent`. `more` are arguments of `openssl req`. The default is
    the key usage that Python demands of a CA."""
    folder = Path(tempfile.mkdtemp(dir=parent))
    more = more or ("-addext", "keyUsage=digitalSignature,keyCertSign,cRLSign")
    _openssl(folder, "req", "-x509", *_new_key(key, name), *more, "-out", "cert.pem")
    return Certificate(folder / "cert.pem", folder / "key.pem", is_root=True)


def _new_key(kind, name):
    return ["-newkey", *(KEYS | _RARE_KEYS)[kind], "-nodes", "-keyout", "key.pem", "-subj", f"/CN={name}"]


def _openssl(folder, *arguments):
    done = subprocess.run(["openssl", *arguments], cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr
