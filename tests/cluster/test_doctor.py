"""What `doctor` says at each site of a cluster."""

import subprocess

from client import PATIENCE, eventually
from own_server import binary
from sites import Sites


def doctor(flags):
    command = [binary(), "doctor", "--port=0", "--http-port=0", "--headless", *(f"{k}={v}" for k, v in flags.items())]
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False).stdout


def test_doctor_examines_both_sites(tmp_path):
    with Sites(tmp_path) as sites:
        east, west = sites.east, sites.west
        assert "because it is a standby" in doctor({"--store": west.url})
        east.run("init")
        sites.catch_up()
        assert "The site east is the active one" in doctor(east.flags)
        assert "No server starts without --site" in doctor({"--store": east.url})
        advice = doctor(west.flags)
        assert "is not damaged" in advice and "ok    Nodes of the site west wait" in advice, advice
        assert "hot_standby_feedback" not in advice
        west.postgres.set("hot_standby_feedback", "on")
        eventually(lambda: all("hot_standby_feedback = on" in doctor(site.flags) for site in (east, west)))
