"""Programs from the system's packages. May depend on the standard library."""

import fcntl
import os
import shutil
import subprocess


def installed(name):
    """The path of a program whose package has the same name. Installs it if it is missing, and if this user may."""

    def find():
        return shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin")

    # Tests run side by side. `apt-get update` does not wait for another one, and a program may be half installed.
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not find() and os.getuid() == 0 and shutil.which("apt-get"):
            for command in (["update"], ["install", "-y", "--no-install-recommends", name]):
                subprocess.run(["apt-get", "-o", "DPkg::Lock::Timeout=300", *command], stdout=subprocess.DEVNULL, check=False)
    path = find()
    assert path, f"{name} is needed: apt-get install {name}, or brew install {name}"
    return path
