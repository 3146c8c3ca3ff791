"""A hosted database withholds functions about its log and its replication. A REVOKE stands for that."""

import subprocess

import pytest
from client import PATIENCE, eventually
from cold import finished
from http_api import request
from own_server import binary
from sites import Sites

OF_THE_LOG = "pg_(current_wal|last_wal|last_xact|walfile|control|is_wal|get_wal|stat_get_wal_receiver)"
OF_ALL_PROCESSES = f"{OF_THE_LOG}|pg_(stat_get_wal_senders|get_replication_slots|stat_get_activity)"


def steadfast(*words):
    return subprocess.run([binary(), *map(str, words)], capture_output=True, text=True, timeout=PATIENCE, check=False)


@pytest.mark.parametrize("withheld", [OF_THE_LOG, OF_ALL_PROCESSES], ids=["log", "processes"])
def test_each_command_works(withheld, tmp_path):
    with Sites(tmp_path) as sites:
        east, west = sites.east, sites.west
        functions = east.sql(f"SELECT string_agg(oid::regprocedure::text, ', ') FROM pg_proc WHERE proname ~ '^({withheld})'")
        east.sql(f"REVOKE EXECUTE ON FUNCTION {functions} FROM PUBLIC; CREATE ROLE app LOGIN; CREATE SCHEMA steadfast AUTHORIZATION app")
        for site in (east, west):
            site.url = site.url.replace("postgres@", "app@")
        assert steadfast("migrate", "--store", east.url).returncode == 0
        east.run("init", other_site=west.url)
        sites.catch_up()
        old, new = (site.add({"--other-site": site.other.url}) for site in (east, west))
        old.await_readiness()
        finished(old.client())
        assert request("GET", "/metrics", address=old.http_address).status == 200
        for site in (east, west):
            flags = ["--store", site.url, "--site", site.name, "--other-site", site.other.url]
            report = steadfast("doctor", "--port=0", "--http-port=0", "--headless", *flags).stdout
            assert "The database of the other site can be read" in report and "permission denied" not in report, report
        eventually(lambda: east.run("status", check=False, other_site=west.url).returncode == 0)
        assert steadfast("export", tmp_path / "export", "--live", "--store", east.url).returncode == 0
        for words in (["guard", "10m"], ["guard", "off"], ["hand-over", "west"], ["hand-over", "east"]):
            east.run(*words, other_site=west.url)

        old.await_readiness()
        old.child.kill()
        old.child.wait()
        sites.catch_up()
        west.promote()
        west.run("take-over", "--other-site-is-stopped", other_site=east.url)
        new.await_readiness()
        assert west.run("lost", other_site=east.url).stdout.startswith("Nothing is lost.")
        assert "permission denied" not in old.log() + new.log()
