"""What operators see of two sites, and their runbook: a site is lost, comes back as a standby, and gets the work again."""

import json
from contextlib import closing

from client import eventually
from http_api import request
from moved import steadfast
from receivers import Webhook
from runbook import blocks, shell
from scene import Scene
from scraping import Scrape, reaches
from sites import Sites


class Operator:
    """`old` is the active site."""

    def __init__(self, old, new):
        self.old, self.new, self.left = old, new, set(blocks("lost-site"))

    def run(self, name, then="", **how):
        self.left.discard(name)
        variables = {"OLD": self.old.url, "NEW": self.new.url, "SITE": self.new.name, "GUARD": "10m"}
        variables |= {"PGDATA": self.old.postgres.data, "PGPORT": self.old.postgres.port}
        return shell(blocks("lost-site")[name][0] + then, variables, is_postgres=name == "rewind", **how)

    def turn_the_old_site_into_a_standby(self, then=None):
        self.run("rewind")
        if then:
            self.run(then)
        self.old, self.new = self.new, self.old


def page(site, path="/nodes"):
    reply = request("GET", path, address=site.nodes[-1].ui_address)
    assert reply.status == 200, reply.text
    return reply.text


def status(site, *flags):
    return steadfast("status", "--address", site.nodes[-1].address, *flags)


def says(site, words):
    eventually(lambda: words in status(site) or None, every=0.2)


def all_is_well(east, west):
    says(east, "east is active, generation 1, no guard; the other site follows")
    shown = json.loads(status(east, "-o", "json"))
    assert shown["sites"]["other"]["isStandby"] and not shown["needsAttention"]
    assert "Follows" in page(east) and "No guard" in page(east)
    reaches(east.nodes[0], 1, "steadfast_site_generation", site="east")
    assert Scrape(west.nodes[0])("steadfast_site_waiting") == 1


def the_sites_lose_each_other(sites, hook):
    sites.cut()
    node = sites.east.nodes[0]
    (scene := Scene(node.client())).start()
    assert hook.wait_for("SiteUnreachable")["runbookUrl"].endswith("/lost-site")
    reaches(node, 0, "steadfast_site_other_reachable")
    eventually(lambda: Scrape(node)("steadfast_site_lag_seconds") > 1 or None, every=0.2)
    assert "Unreachable since" in page(sites.east)
    overview = page(sites.east, "/namespaces/default")
    assert "cannot be read" in overview and 'href="/runbooks/lost-site"' in overview
    assert "steadfast runbook lost-site" in status(sites.east)
    return scene.id


def the_active_site_is_lost(operator, lost_id):
    operator.old.kill()
    assert "promote" in operator.run("take-over", fails=True)
    operator.new.postgres.set("synchronous_standby_names", "*")
    operator.run("promote")
    for block in ("look", "stopped"):
        assert f"{operator.new.postgres.port} cannot commit: it has synchronous_standby_names" in operator.run(block, fails=True)
    operator.run("asynchronous")
    assert "--other-site-is-stopped" in operator.run("take-over", fails=True)
    operator.run("stopped")
    operator.new.await_work()
    operator.old.postgres.start()
    assert operator.run("lost", then="jq -c '[.lost[].id]' lost.json").endswith(f'["{lost_id}"]\n')


def test_a_site_is_lost_and_gets_the_work_back(tmp_path):
    with Sites(tmp_path) as sites, closing(Webhook()) as hook:
        east, west, operator = sites.east, sites.west, Operator(sites.east, sites.west)
        sites.start(options={"--alert-after": "200ms", "--alert-webhook": hook.url})
        (kept := Scene(east.nodes[0].client())).start()
        sites.catch_up()
        assert "east" in operator.run("look")
        all_is_well(east, west)

        the_active_site_is_lost(operator, the_sites_lose_each_other(sites, hook))
        sites.join()
        hook.wait_for("SiteNotFollowing")
        operator.turn_the_old_site_into_a_standby(then="synchronous")
        east.add().await_reason("west")
        says(west, "west is active, generation 2, no guard; east follows")
        assert "rewind" in shell(f"steadfast site lost --store {west.url} --old {east.url}", {}, fails=True)

        kept.call = west.nodes[0].client()
        kept.signal("in the west")
        assert "promote now" in operator.run("switch")
        east.nodes[-1].await_readiness()
        assert operator.run("lost").startswith("Nothing is lost.")
        operator.turn_the_old_site_into_a_standby()
        kept.call = east.nodes[-1].client()
        assert kept.events()[-1].workflow_execution_signaled_event_attributes.signal_name == "in the west"

        says(east, "west follows")
        assert "Warning" not in operator.run("guard")
        assert west.sql("SHOW max_standby_streaming_delay") == "3s"
        reaches(east.nodes[-1], 600, "steadfast_site_guard_seconds")
        assert 0 < Scrape(east.nodes[-1])("steadfast_site_guard_left_seconds") <= 600 and "Guard of 10 min" in page(east)
        west.kill()
        operator.run("alone")
        says(east, "no guard; west cannot be reached")
        assert not operator.left
