"""The chart with Kustomize, and with a real API server. No controller and no kubelet runs, so no pod starts."""

import re
import secrets

import pytest
import yaml
from certificates import authority
from kubelet import CHART, EVERYTHING, EVERYTHING_ON_CASSANDRA, render, template
from own_server import free_port
from process import Process
from programs import ROOT, get, passes, tool

MANUAL = (ROOT / "docs/operate/deployment.md").read_text().split("\n## Kubernetes\n")[1]
VARIANTS = {
    "defaults": {},
    "sqlite": {"store": "sqlite"},
    "cassandra": EVERYTHING_ON_CASSANDRA,
    "waiting-site": EVERYTHING,
    "working-site": EVERYTHING | {"site": {"name": "east"}},
    "manual": yaml.safe_load("".join(re.findall(r"```yaml\n(.*?)```", MANUAL, re.DOTALL))),
}


def start_etcd(url, folder):
    peers = f"http://127.0.0.1:{free_port()}"
    flags = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peers}"]
    return Process(["etcd", *flags, f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}"], cwd=folder)


def start_api_server(port, etcd, certificate, tokens):
    flags = {
        "etcd-servers": etcd,
        "bind-address": "127.0.0.1",
        "advertise-address": "127.0.0.1",
        "endpoint-reconciler-type": "none",
        "secure-port": port,
        "tls-cert-file": certificate.cert,
        "tls-private-key-file": certificate.key,
        "token-auth-file": tokens,
        "service-account-issuer": f"https://127.0.0.1:{port}",
        "service-account-key-file": certificate.cert,
        "service-account-signing-key-file": certificate.key,
        # A controller would create the accounts.
        "disable-admission-plugins": "ServiceAccount",
    }
    return Process(["kube-apiserver", *(f"--{name}={value}" for name, value in flags.items())])


@pytest.fixture(scope="module")
def kubeconfig(tmp_path_factory):
    folder, port, token = tmp_path_factory.mktemp("kubernetes"), free_port(), secrets.token_hex()
    ca, etcd = authority(folder, "ca"), f"http://127.0.0.1:{free_port()}"
    (folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
    config = {
        "clusters": [{"name": "own", "cluster": {"server": f"https://127.0.0.1:{port}", "certificate-authority": str(ca.cert)}}],
        "users": [{"name": "own", "user": {"token": token}}],
        "contexts": [{"name": "own", "context": {"cluster": "own", "user": "own"}}],
        "current-context": "own",
    }
    (folder / "config").write_text(yaml.dump(config))
    with start_etcd(etcd, folder), start_api_server(port, etcd, ca.issue("api", "IP:127.0.0.1"), folder / "tokens") as server:
        server.wait_until(lambda: get("127.0.0.1", port, "/readyz", "https", token) == 200, timeout=180)
        yield folder / "config"


@pytest.mark.parametrize("variant", VARIANTS)
def test_kustomize_accepts_the_chart(variant, tmp_path):
    """Unlike Helm, it refuses a repeated key."""
    (tmp_path / "chart.yaml").write_text(passes(template(VARIANTS[variant])))
    (tmp_path / "kustomization.yaml").write_text("resources: [chart.yaml]\n")
    assert "kind: Deployment" in passes(tool("kubectl", "kustomize", tmp_path))


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_api_server_admits_the_chart_and_its_pods_as_restricted(variant, kubeconfig, monkeypatch):
    def run(program, *arguments, given=()):
        return tool(program, "--kubeconfig", kubeconfig, "--namespace", variant, *arguments, input=yaml.dump_all(given))

    def admit(objects):
        named = [it | {"metadata": it["metadata"] | {"name": "trial", "namespace": variant}} for it in objects]
        return run("kubectl", "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-", given=named)

    monkeypatch.setenv("KUBECACHEDIR", str(kubeconfig.with_name("cache")))
    passes(run("kubectl", "create", "namespace", variant))
    passes(run("kubectl", "label", "namespace", variant, "pod-security.kubernetes.io/enforce=restricted"))
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {}, "spec": {"containers": [{"name": "a", "image": "a"}]}}
    assert "violates PodSecurity" in admit([pod]).stderr

    # Prometheus's operator defines this kind.
    values = VARIANTS[variant] | {"serviceMonitor": {"enabled": False}}
    owners = [it for it in render(values).values() if it["kind"] in ("Deployment", "Job")]
    passes(admit(owners + [pod | it["spec"]["template"] for it in owners]))
    passes(run("helm", "install", "jobs", CHART, "--no-hooks", "-f", "-", given=[values]))
    passes(run("helm", "upgrade", "jobs", CHART, "--no-hooks", "--reuse-values", "--set", "podLabels.team=b"))
    passes(run("helm", "uninstall", "jobs", "--no-hooks"))
