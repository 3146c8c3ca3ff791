"""The Helm chart: what it renders, and whether the server runs with that."""

import http.client
import re
import socket
import tomllib
from contextlib import ExitStack, closing

import kubernetes_validate
import pytest
from cassandra_ring import Ring
from cassandra_settings import PASSWORDS
from certificates import authority
from kubelet import CHART, EVERYTHING, EVERYTHING_ON_CASSANDRA, ON_CASSANDRA, Pod, render, template
from programs import ADMIN_KEY, ADMIN_PASSWORD, ROOT, get, passes, steadfast, tool

DEPLOYMENT = "Deployment/jobs-steadfast"
JOB = "Job/jobs-steadfast-migrate"
ADMIN = {"steadfast-admin": {"password": ADMIN_PASSWORD, "api-key": ADMIN_KEY}}
# Tests stay on loopback.
ON_OWN_IP = {"listenAddress": "$(POD_IP)"}


def test_the_chart_passes_lint_and_has_the_servers_version():
    passes(tool("helm", "lint", "--strict", CHART))
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    [container] = render({})[DEPLOYMENT]["spec"]["template"]["spec"]["containers"]
    assert container["image"] == f"steadfast:{version}"


@pytest.mark.parametrize("values", [{}, EVERYTHING, EVERYTHING_ON_CASSANDRA, {"store": "sqlite", "auth": {"enabled": False}}])
def test_objects_fit_the_schemas_of_kubernetes_and_each_other(values):
    objects = render(values)
    server = objects[DEPLOYMENT]["spec"]["template"]
    ports = [port["name"] for port in server["spec"]["containers"][0]["ports"]]
    jobs = [it["spec"]["template"] for it in objects.values() if it["kind"] == "Job"]

    def selects(selector, it):
        return selector.get("matchLabels", selector).items() <= it["metadata"]["labels"].items()

    for it in objects.values():
        kind, spec = it["kind"], it.get("spec", {})
        if kind == "ServiceMonitor":
            assert selects(spec["selector"], objects["Service/jobs-steadfast-metrics"])
            assert not selects(spec["selector"], objects["Service/jobs-steadfast"])
            continue
        kubernetes_validate.validate(it, "1.34", strict=True)
        if selector := spec.get("selector") or spec.get("podSelector"):
            assert selects(selector, server) and not any(selects(selector, job) for job in jobs), kind
        if kind == "Service":
            assert {port["targetPort"] for port in spec["ports"]} <= set(ports) - {"cluster"}


def test_the_defaults_keep_three_servers_and_close_the_cluster_port():
    objects = render({})
    spec = objects[DEPLOYMENT]["spec"]
    assert (spec["replicas"], spec["strategy"]["rollingUpdate"]["maxUnavailable"]) == (3, 0)
    assert objects["PodDisruptionBudget/jobs-steadfast"]["spec"]["maxUnavailable"] == 1
    rules = objects["NetworkPolicy/jobs-steadfast"]["spec"]["ingress"]
    peers = [rule.get("from") for rule in rules if {"port": 7253} in rule["ports"]]
    assert peers == [[{"podSelector": spec["selector"]}]]
    # An upgrade would undo what the autoscaler has decided.
    assert "replicas" not in render({"autoscaling": {"enabled": True}})[DEPLOYMENT]["spec"]
    # Only new pods read a new configuration.
    assert render({"config": {"log-level": "warn"}})[DEPLOYMENT]["spec"]["template"] != spec["template"]


@pytest.mark.parametrize("waits", [False, True])
def test_a_site_that_waits_is_upgraded_without_a_migration_or_a_ready_pod(waits):
    objects = render({"site": {"name": "west", "otherSecret": "east", "waits": waits}})
    spec = objects[DEPLOYMENT]["spec"]
    variables = spec["template"]["spec"]["containers"][0]["env"]
    assert {"name": "STEADFAST_SITE", "value": "west"} in variables
    assert {"name": "STEADFAST_OTHER_SITE", "valueFrom": {"secretKeyRef": {"name": "east", "key": "url"}}} in variables
    assert (JOB not in objects) == waits
    assert spec["strategy"]["rollingUpdate"]["maxUnavailable"] == ("100%" if waits else 0)


def test_the_servers_and_the_migration_get_the_cold_store():
    objects = render({"coldStore": EVERYTHING["coldStore"], "extraEnvFrom": EVERYTHING["extraEnvFrom"]})
    for name in (DEPLOYMENT, JOB):
        [container] = objects[name]["spec"]["template"]["spec"]["containers"]
        assert {"name": "STEADFAST_COLD_STORE", "value": "s3://east/jobs,s3://west/jobs"} in container["env"]
        assert container["envFrom"] == [{"secretRef": {"name": name}} for name in ("more", "buckets")]


@pytest.mark.parametrize(
    "values, words",
    [
        ({"replicas": 5}, "replicas"),
        ({"store": "mysql"}, "store"),
        ({"store": "sqlite", "autoscaling": {"enabled": True}}, "autoscaling needs store: postgres"),
        ({"ingress": {"ui": {"enabled": True}}}, "ingress.ui.host is missing"),
        ({"ingress": {"ui": {"path": "jobs"}}}, "path"),
        ({"ingress": {"grpc": {"path": "/jobs"}}}, "path"),
        ({"sidecars": [{"name": "proxy"}]}, "image"),
        ({"tls": {"clientCaKey": "ca.crt"}}, "needs tls.existingSecret"),
        ({"site": {"otherSecret": "east"}}, "need site.name"),
        ({"store": "sqlite", "site": {"name": "west"}}, "site.name needs store: postgres"),
        ({"store": "cassandra", "site": {"name": "west"}}, "site.name needs store: postgres"),
        ({"store": "cassandra", "coldStore": {"urls": ["s3://a/b"]}}, "has no cold store"),
        ({"store": "cassandra", "config": {"cold-store": ["s3://a/b"]}}, "has no cold store"),
        ({"store": "cassandra", "cassandra": None}, "--reset-then-reuse-values"),
        ({"store": "cassandra", "cassandra": {"migrate": None}}, "migrate"),
        ({"coldStore": {"urls": ["histories"]}}, "coldStore"),
        ({"config": {"port": 1}}, "config.port: the chart sets this itself"),
        ({"config": {"alert-webhook": "https://a"}}, "set STEADFAST_ALERT_WEBHOOK from a Secret"),
    ],
)
def test_wrong_values_are_refused(values, words):
    result = template(values)
    assert result.returncode != 0 and words in result.stderr, result.stderr


def test_the_migration_and_the_replicas_run_on_postgresql(postgres, tmp_path):
    config = {
        "namespace": ["billing"],
        "alert-disk-free": 5,
        "log-config": True,
        "search-attribute": {"CustomerId": "Keyword"},
        "dynamic-config-value": {"limit.blobSize.error": 4194304},
    }
    objects = render(ON_OWN_IP | {"config": config, "postgres": {"clusterName": "jobs"}})
    secrets = ADMIN | {"steadfast-postgres": {"url": postgres.url(postgres.create_database())}}
    with Pod(objects, JOB, secrets, tmp_path) as job:
        assert job.child.wait() == 0 and "created the tables" in job.output()

    with ExitStack() as running:
        count = objects[DEPLOYMENT]["spec"]["replicas"]
        pods = [running.enter_context(Pod(objects, DEPLOYMENT, secrets, tmp_path)) for _ in range(count)]
        # They start together, so each of them tries to create the first admin.
        for pod in pods:
            pod.wait_until_ready()
        for pod in pods:
            for port in pod.container["ports"]:
                socket.create_connection((pod.ip, port["containerPort"])).close()
            billing = (pod.ip, pod.port("http"), "/api/v1/namespaces/billing")
            pod.wait_until(lambda: get(*billing, key=ADMIN_KEY) == 200)
            assert get(*billing) == 403
            assert get(pod.ip, pod.port("metrics"), "/metrics") == 200
            pod.wait_until(lambda: "blob_size_error: 4194304" in pod.output())
            assert "http://jobs-steadfast.shop.svc:7243/namespaces/{namespace}/nexus/callback" in pod.output()
        assert pods[0].delete() == 0
        for pod in pods[1:]:
            pod.wait_until_ready()
        assert not any(secret in pod.output() for pod in pods for secret in (ADMIN_KEY, ADMIN_PASSWORD))


def test_on_cassandra_one_migration_runs_before_a_cluster():
    objects = render(EVERYTHING_ON_CASSANDRA)
    assert objects[JOB]["metadata"]["annotations"]["helm.sh/hook"] == "pre-install,pre-upgrade"
    assert objects[JOB]["spec"]["podReplacementPolicy"] == "Failed"
    assert objects.keys() == render(EVERYTHING | {"site": {}}).keys()
    for owner in (DEPLOYMENT, JOB):
        pod = objects[owner]["spec"]["template"]["spec"]
        for volumes in (pod["volumes"], pod["containers"][0]["volumeMounts"]):
            assert {"cassandra-files", "ca"} <= {it["name"] for it in volumes}
    assert JOB not in render({"store": "cassandra", "cassandra": {"migrate": False}})


@pytest.mark.parametrize("store", ["postgres", "sqlite"])
def test_other_stores_ignore_the_values_for_cassandra(store):
    assert render(ON_CASSANDRA | {"store": store}) == render({"store": store})


@pytest.mark.timeout(900)
def test_the_migration_and_the_replicas_run_on_cassandra_with_a_password_and_mutual_tls(tmp_path):
    if "built without Cassandra" in steadfast("migrate", "--store", "cassandra://a@127.0.0.1/a?password_file=none", cwd=tmp_path).stderr:
        pytest.skip("the program lacks the feature `cassandra`")
    ca = authority(tmp_path, "ca")
    hosts, client = ca.issue("hosts", "IP:127.0.0.1"), ca.issue("client", "DNS:client")
    files = {"sslrootcert": ca.cert, "sslcert": client.cert, "sslkey": client.key}
    parameters = "&".join(f"{name}=/etc/steadfast/cassandra/{name}" for name in files)
    objects = render(ON_OWN_IP | ON_CASSANDRA)
    with Ring(settings=PASSWORDS, tls=hosts, client_ca=ca.cert) as ring, ExitStack() as running:
        secrets = ADMIN | {
            "steadfast-cassandra": {"url": f"cassandra://cassandra@{ring.addresses()}/jobs?sslmode=verify-ca&{parameters}"},
            "login": {"password": "cassandra"},
            "files": {name: file.read_text() for name, file in files.items()},
        }
        with Pod(objects, JOB, secrets, tmp_path) as job:
            assert job.child.wait() == 0 and "created the tables" in job.output(), job.output()
        pods = [running.enter_context(Pod(objects, DEPLOYMENT, secrets, tmp_path)) for _ in range(objects[DEPLOYMENT]["spec"]["replicas"])]
        for pod in pods:
            pod.wait_until_ready()
            pod.wait_until(lambda: get(pod.ip, pod.port("http"), "/api/v1/namespaces/default", key=ADMIN_KEY) == 200)
        watched = set(re.findall(r"steadfast_(?:database_hosts|cassandra)_\w+", (ROOT / "ops/prometheus/alerts.yml").read_text()))
        with closing(http.client.HTTPConnection(pods[0].ip, pods[0].port("metrics"))) as scraper:
            scraper.request("GET", "/metrics")
            assert watched and watched <= set(scraper.getresponse().read().decode().split())
        with Pod(objects, JOB, secrets, tmp_path) as upgrade:
            assert upgrade.child.wait() == 0 and "already" in upgrade.output(), upgrade.output()
        assert pods[0].delete() == 0


def test_probes_and_metrics_work_with_mutual_tls_on_sqlite(tmp_path):
    ca = authority(tmp_path, "ca")
    server = ca.issue("server", "DNS:jobs-steadfast.shop.svc")
    files = {"tls.crt": server.cert, "tls.key": server.key, "ca.crt": ca.cert}
    secrets = ADMIN | {"tls": {name: file.read_text() for name, file in files.items()}}
    objects = render(ON_OWN_IP | {"store": "sqlite", "tls": EVERYTHING["tls"]})
    assert objects[DEPLOYMENT]["spec"]["replicas"] == 1
    with Pod(objects, DEPLOYMENT, secrets, tmp_path) as pod:
        pod.wait_until_ready()
        assert get(pod.ip, pod.port("metrics"), "/metrics", "https") == 200
        assert get(pod.ip, pod.port("http"), "/api/v1/namespaces", "https", ADMIN_KEY) == 403
        assert pod.delete() == 0
    assert (tmp_path / "jobs-steadfast/steadfast.db").exists()


def test_the_server_knows_each_variable_of_the_chart():
    """It would ignore a misspelt one."""
    known = passes(steadfast("start", "--help"))
    for values in (EVERYTHING, {"store": "sqlite", "auth": {"enabled": False}}):
        [container] = render(values)[DEPLOYMENT]["spec"]["template"]["spec"]["containers"]
        names = [it["name"] for it in container["env"] if it["name"].startswith("STEADFAST_")]
        assert [name for name in names if name not in known] == []


@pytest.mark.parametrize("owner", [DEPLOYMENT, JOB])
def test_sidecars_start_first_and_end_with_the_pods_only_container(owner):
    fetch = {"name": "fetch", "image": "fetch", "securityContext": {"runAsUser": 1}}
    pod = render({"sidecars": EVERYTHING["sidecars"], "initContainers": [fetch]})[owner]["spec"]["template"]["spec"]
    [main] = pod["containers"]
    proxy = EVERYTHING["sidecars"][0] | {"restartPolicy": "Always", "securityContext": main["securityContext"]}
    assert pod["initContainers"] == [proxy, fetch]


@pytest.mark.parametrize("field", ["Labels", "Annotations"])
def test_all_pods_get_the_metadata_and_the_migration_can_leave_a_mesh(field):
    objects = render({f"pod{field}": {"team": "a", "mesh": "true"}, "postgres": {f"migratePod{field}": {"mesh": "false"}}})
    found = [objects[owner]["spec"]["template"]["metadata"][field.lower()] for owner in (DEPLOYMENT, JOB)]
    assert [(it["team"], it["mesh"]) for it in found] == [("a", "true"), ("a", "false")]


def test_an_upgrade_may_reuse_values_that_lack_the_newer_ones():
    postgres = dict.fromkeys(["migratePodLabels", "migratePodAnnotations"])
    values = {"sidecars": None, "initContainers": None, "cassandra": None, "postgres": postgres}
    ui = {"enabled": True, "host": "jobs.example.com"}
    assert render(values | {"ingress": {"ui": ui | {"path": None}}}) == render({"ingress": {"ui": ui}})


@pytest.mark.parametrize("config", [{}, {"ui-url": "https://jobs.example.com"}])
def test_the_web_ui_is_under_the_path_of_its_ingress(config, tmp_path):
    ui = {"enabled": True, "host": "jobs.example.com", "path": "/tools/jobs/"}
    objects = render(ON_OWN_IP | {"store": "sqlite", "ingress": {"ui": ui}, "config": config})
    assert objects["Ingress/jobs-steadfast-ui"]["spec"]["rules"][0]["http"]["paths"][0]["path"] == "/tools/jobs"
    with Pod(objects, DEPLOYMENT, ADMIN, tmp_path) as pod:
        pod.wait_until_ready()
        with closing(http.client.HTTPConnection(pod.ip, pod.port("ui"))) as browser:
            browser.request("GET", "/tools/jobs", headers={"Host": ui["host"], "Accept": "text/html"})
            assert browser.getresponse().headers["Location"].startswith("/tools/jobs/")
