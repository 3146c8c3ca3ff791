"""All tests share one guest, because a boot is slow."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from machine import ROOT, boot, manual
from own_server import binary


def make_base(tree, server):
    """Stands in for the image's base, because the guest reaches no registry. Returns the lines that begin a stage with it.

    It adds the libraries of a server that is not static. Their folders go into LD_LIBRARY_PATH, because the host may know one
    only from its ld.so.conf, such as that of a newer GCC.
    """
    (tree / "etc").mkdir(parents=True)
    (tree / "etc/passwd").write_text("nonroot:x:65532:65532::/home/nonroot:/sbin/nologin\n")
    listed = subprocess.run(["ldd", server], capture_output=True, text=True, check=False).stdout
    libraries = [Path(library) for library in re.findall(r"/(\S+) \(0x", listed)]
    for library in libraries:
        (tree / library).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(f"/{library}", tree / library)
    folders = ":".join(f"/{library.parent}" for library in libraries)
    return f"FROM scratch\nCOPY {tree.name} /\nENV LD_LIBRARY_PATH={folders}"


@pytest.fixture(scope="session")
def guest(tmp_path_factory):
    files = tmp_path_factory.mktemp("files")
    context = files / "image"
    (context / "out/data").mkdir(parents=True)
    server = context / "out/steadfast"
    subprocess.run(["strip", "-o", server, binary()], check=True)
    uncompressed = os.environ | {"DPKG_DEB_COMPRESSOR_TYPE": "none"}
    subprocess.run([ROOT / "deploy/debian/pack", server, "x86_64-unknown-linux-gnu", files], env=uncompressed, check=True)

    # The last stage is the real one, except for its base.
    _, last_stage = (ROOT / "Dockerfile").read_text().rpartition("\nFROM ")[2].split("\n", 1)
    base = make_base(context / "base", server)
    (context / "Dockerfile").write_text(f"FROM scratch AS build\nCOPY out /out\n{base}\n{last_stage}")
    shutil.copy(ROOT / "LICENSE", context)
    shutil.copytree(ROOT / "deploy/compose", files / "deploy/compose", ignore=shutil.ignore_patterns(".env"))
    shutil.copy(Path(__file__).with_name("slow-app"), files)
    with boot(files) as guest:
        shutil.rmtree(files)
        yield guest


@pytest.fixture(scope="session")
def image(guest):
    guest.run(f"systemctl start docker; cd /mnt/image; {manual('docker build')}")


@pytest.fixture
def docker(guest, image):
    """The guest with the server's image, and without containers or volumes."""
    yield guest
    logs = guest.run("for it in $(docker ps --all --quiet); do docker logs $it; docker rm --force $it; done; docker volume prune --all --force")
    print(logs)
    assert "panicked" not in logs
